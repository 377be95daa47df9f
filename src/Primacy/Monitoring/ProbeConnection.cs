using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>A connection with its prepared statements, and the state that was read over it.</summary>
internal sealed class ProbeConnection(
    ConnectionSettings settings,
    PostgresConnection connection,
    EquatableArray<string> nameAddresses,
    TimeSpan probeTimeout,
    TimeProvider time
) : IAsyncDisposable
{
    /// <summary>
    /// The time after which a login or a query is given up, unless the probe's timeout is longer. A new connection may
    /// then succeed, for example if a proxy has lost this one.
    /// </summary>
    public static readonly TimeSpan GiveUpAfter = TimeSpan.FromSeconds(10);

    /// <summary>After reading details, the pause as a multiple of the time that the server took for them.</summary>
    const int DetailsPauseFactor = 20;

    const int StandbysMax = 10_000;

    /// <summary>Maximum age of the details while nothing changes.</summary>
    static readonly TimeSpan DetailsAgeMax = TimeSpan.FromSeconds(5);

    /// <summary>Maximum age of the number of clients while nothing changes and there are none.</summary>
    static readonly TimeSpan CountAgeMin = TimeSpan.FromSeconds(9);

    /// <summary>Maximum age while the same commits keep waiting or no connection is free.</summary>
    static readonly TimeSpan TroubledCountAge = TimeSpan.FromSeconds(3);

    /// <summary>
    /// Additional age for each client, so that counting costs a server with a thousand sessions no more than one with a
    /// hundred.
    /// </summary>
    static readonly TimeSpan CountAgeForEach = TimeSpan.FromMilliseconds(30);

    /// <summary>Maximum age of the facts that change slowly, and cost a scan of a catalog or directory.</summary>
    static readonly TimeSpan SlowFactsAgeMax = TimeSpan.FromSeconds(30);

    static readonly TimeSpan CollationAgeMax = TimeSpan.FromMinutes(5);

    /// <summary>By the identity of their text, which is a constant and may be long.</summary>
    readonly Dictionary<string, PreparedQuery> _prepared = new(ReferenceEqualityComparer.Instance);
    readonly Lock _gate = new();
    readonly RowReader _rows = new(connection);
    readonly ClientCounter _clients = new(time);
    readonly FullDiskCheck _disk = new(connection, time);
    readonly SenderTracker _senders = new(time);
    readonly LoginWatch _logins = new(settings, connection.IsEncrypted, time);
    EquatableArray<string> _forbidden;
    SlowFacts? _slow;
    (long? ReadAt, string? Database) _missorted;
    ServerPosition? _position;
    ServerState? _state;
    ClientUsage? _usage;
    long _detailsReadAt;
    TimeSpan _detailsTook;
    bool _areDetailsRequested;
    long _clientsReadAt;
    long _queriedAt = time.GetTimestamp();

    /// <summary>The time since the last statement was sent. Thread-safe.</summary>
    public TimeSpan SinceLastQuery => time.GetElapsedTime(Volatile.Read(ref _queriedAt));

    /// <summary>
    /// Opens a connection that waits long for a slow server, but not for a silent network: TCP repeats packets at
    /// growing intervals, so that a new connection finds the end of a partition sooner.
    /// </summary>
    public static async Task<ProbeConnection> OpenAsync(
        ConnectionSettings settings,
        TimeSpan timeout,
        bool entersFullServer,
        Action onHostReached,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var connectTimeout = settings.ConnectTimeout ?? (timeout > GiveUpAfter ? timeout : GiveUpAfter);
        var session = new SessionParameters(SessionKind.Queries, connectTimeout, timeout)
        {
            IsProbe = true,
            EntersFullServer = entersFullServer,
            OnHostReached = onHostReached,
            NetworkTimeout = timeout > ServerSocket.NetworkTimeoutMin ? timeout : ServerSocket.NetworkTimeoutMin,
        };
        var nameAddresses = await HostAddresses
            .FindSeveralAsync(settings, cancellation)
            .WaitAsync(connectTimeout, time, cancellation);
        return new(
            settings,
            await PostgresConnection.OpenAsync(settings, session, time, cancellation),
            nameAddresses,
            timeout,
            time
        );
    }

    ClosedDatabaseCheck Databases => field ??= new(ReadOneAsync);

    RollbackCounter Rollbacks => field ??= new(ReadBrieflyAsync, time);

    ShutdownWatch Shutdown => field ??= new(settings, connection, ReadOptionalAsync, new(ReadOptionalAsync), time);

    /// <summary>True if it takes the slot of a WAL sender although the server is no longer full.</summary>
    public bool ShouldReconnect => connection.IsWalSender && _usage is { Connections.Free: > 0 };

    public async Task<ServerState> QueryAsync(ProbeScope scope, bool isAddressFailing)
    {
        await Shutdown.CheckAsync();
        await _logins.CheckAsync(_state, isAddressFailing);
        // The position does not show that databases were opened again.
        _areDetailsRequested |=
            scope is ProbeScope.Details or ProbeScope.Rollbacks || _state?.ClosedDatabases is not null;
        if (_state is { } known && !AreDetailsDue(scope))
        {
            // The most frequent statement runs alone, and so saves the allocations of the queue.
            await _rows.ExecuteAsync(BeginStatement(PositionQuery.For(known.Role)));
            var position = PositionQuery.Read(await _rows.ReadAsync() ?? throw NoRow(), _position!);
            await _rows.SkipRestAsync();
            if (position is { })
                return position.ApplyTo(known);
        }
        return await ReadDetailsAsync(scope);
    }

    /// <inheritdoc cref="SessionQueries.SuccessorNotice"/>
    public Task ShowSuccessorAsync() => connection.QueryAsync(SessionQueries.SuccessorNotice);

    /// <inheritdoc cref="SessionQueries.Clearance"/>
    public Task ShowClearanceAsync() => connection.QueryAsync($"{SessionQueries.Clearance} SELECT");

    /// <summary>Closes the connection if its query has taken too long. Thread-safe.</summary>
    public void AbortIfOverdue()
    {
        if (SinceLastQuery >= GiveUpAfter)
            connection.Abort();
    }

    public ValueTask DisposeAsync() => connection.DisposeAsync();

    bool AreDetailsDue(ProbeScope scope) =>
        scope is ProbeScope.Everything
        || IsOlder(_detailsReadAt, DetailsAgeMax)
        || _logins.AreFailing != _state!.AreLoginsFailing
        || (_areDetailsRequested && IsOlder(_detailsReadAt, _detailsTook * DetailsPauseFactor));

    /// <summary>Takes two round trips: the statements of the second depend on the role of the server.</summary>
    async Task<ServerState> ReadDetailsAsync(ProbeScope scope)
    {
        var setup = _state is null ? ReadOneAsync(ProbeQuery.DisableTimeouts, _ => true) : Task.CompletedTask;
        var details = ReadServerAsync();
        var isCountDue = scope is ProbeScope.Everything || _state is null || IsCountDue(_usage!, _state);
        var count = isCountDue ? CountClientsAsync() : null;
        await QueryQueue.WhenAllAsync(setup, details, count ?? Task.CompletedTask);
        var (state, position) = await details;

        // The details may show a change of the server, after which the last count is outdated.
        if (_position is not { } earlier || !position.Matches(earlier) || IsCountDue(_usage!, state))
            count ??= CountClientsAsync();
        var usageReading = count is null ? Task.FromResult(_usage!) : CompleteUsageAsync(count, state);
        var slowReading = ReadSlowFactsAsync(state);
        await QueryQueue.WhenAllAsync(usageReading, slowReading);
        var (usage, slow) = (await usageReading, await slowReading);
        var isPausedByLimit = state.IsReplayPaused ? await ReadOptionalAsync(ProbeQuery.PausedByLimit) : null;
        var missorted = await ReadMissortedAsync(state);
        var rollbacks = await ReadRollbacksAsync(scope, state);
        (_usage, _position, _detailsReadAt) = (usage, position, time.GetTimestamp());
        _areDetailsRequested = false;
        if (_state is null)
            connection.ShrinkOutput();
        return _state = state with
        {
            Clients = state.IsReplicationHidden ? null : usage.Clients,
            Usage = state.IsReplicationHidden
                ? null
                : usage.Connections with
                {
                    WrappedDatabase = slow.WrappedDatabase,
                    ReadOnlyDatabases = slow.ReadOnlyDatabases,
                    Rollbacks = rollbacks,
                },
            AreLoginsFailing = _logins.AreFailing,
            LoginError = _logins.Error,
            ReplayWait = usage.ReplayWait,
            IsPausedByLimit = isPausedByLimit is null ? null : isPausedByLimit == "true",
            Setup = state.Setup! with
            {
                MissortedDatabase = missorted,
                Archiver = state.Setup.Archiver is { } archiver
                    ? archiver with
                    {
                        OverdueFile = slow.OverdueFile,
                    }
                    : null,
            },
            Sessions = usage.Sessions,
            Managers = usage.Managers,
            NameAddresses = nameAddresses,
        };
    }

    /// <summary>Reads the part of the details that is never carried over from an earlier reading.</summary>
    async Task<(ServerState State, ServerPosition Position)> ReadServerAsync()
    {
        var (started, sentAt) = (time.GetTimestamp(), time.GetUtcNow());
        var details = RunAsync(ProbeQuery.Details, rows => ReadDetailRowsAsync(rows, sentAt));
        var closed = Databases.ReadAsync();
        await QueryQueue.WhenAllAsync(details, closed);
        _detailsTook = time.GetElapsedTime(started);
        var ((state, position), databases) = (await details, await closed);
        state = state with
        {
            ClosedDatabases = databases.Closed,
            HasMarkedDatabases = databases.IsMarked,
            IsFenceChosen = databases.IsChosen && (databases.IsMarked || state.FenceSettings is not null),
        };
        return (state, position);
    }

    async Task<(ServerState State, ServerPosition Position)> ReadDetailRowsAsync(RowReader rows, DateTimeOffset sentAt)
    {
        var first = await rows.ReadAsync() ?? throw NoRow();
        var clockOffset = ServerStateReader.ReadClockOffset(first, sentAt, time.GetUtcNow());
        var position = ServerStateReader.ReadPosition(first);
        var state = ServerStateReader.ReadDetails(first, position, connection.RemoteEndPoint);
        var standbys = new List<StandbyLink>();
        for (var row = first; row is { }; row = await rows.ReadAsync())
        {
            if (standbys.Count == StandbysMax)
                throw MessageFraming.ProtocolViolation($"it reports more than {StandbysMax} standbys");
            if (ServerStateReader.ReadStandby(row, _senders) is { } standby)
                standbys.Add(standby);
        }
        var setup = state.Setup! with { SynchronousSince = _senders.Complete(position.Lsn) };
        return (state with { ClockOffset = clockOffset, Setup = setup, Standbys = [.. standbys] }, position);
    }

    bool IsCountDue(ClientUsage usage, ServerState state) =>
        IsOlder(_clientsReadAt, CountAgeMax(usage))
        || (_areDetailsRequested && IsSynchronous(state) && IsOlder(_clientsReadAt, WaitingAgeMax(usage)));

    /// <summary>Counts again soon while clients have trouble.</summary>
    static TimeSpan CountAgeMax(ClientUsage usage) =>
        usage.Connections is { Free: > 0, LongestWaitSeconds: 0 }
            ? CountAgeMin + (usage.Clients * CountAgeForEach)
            : TroubledCountAge;

    /// <summary>
    /// During a split, the sessions that wait for standbys are compared with the commits, which are counted every
    /// second.
    /// </summary>
    static TimeSpan WaitingAgeMax(ClientUsage usage) => TimeSpan.FromMilliseconds(300 + usage.Clients);

    static bool IsSynchronous(ServerState state) =>
        state is { Role: ServerRole.Primary, SynchronousStandbyNames: not "", FenceSettings: null };

    async Task<ClientUsage> CountClientsAsync()
    {
        var sentAt = time.GetUtcNow();
        var usage = await ReadOneAsync(ProbeQuery.Clients, _clients.Read);
        _clientsReadAt = time.GetTimestamp();
        if (usage.NewestSessionAge is { } age)
            _logins.NoteLogin(age + (time.GetUtcNow() - sentAt).Duration());
        return usage with { Connections = usage.Connections with { CountedAt = sentAt } };
    }

    async Task<ClientUsage> CompleteUsageAsync(Task<ClientUsage> count, ServerState state)
    {
        var usage = await count;
        if (!IsSynchronous(state))
            usage = usage with { Connections = usage.Connections with { CountedAt = null } };
        MarkQueried();
        return state.Role is ServerRole.Primary && await _disk.IsFullAsync()
            ? usage with
            {
                Connections = usage.Connections with { IsDiskFull = true },
            }
            : usage;
    }

    /// <summary>Reads them on a primary, and with all details while one of them keeps clients from writing.</summary>
    async Task<SlowFacts> ReadSlowFactsAsync(ServerState state)
    {
        // They do not delay the probe that finds a promotion.
        if (state is not { Role: ServerRole.Primary, IsReplicationHidden: false })
            return _slow = new(time.GetTimestamp());
        if (_slow is { WrappedDatabase: null, ReadOnlyDatabases: null } && !IsOlder(_slow.ReadAt, SlowFactsAgeMax))
            return _slow;
        // A statement that times out is not repeated with the next probe.
        _slow = new(time.GetTimestamp());
        var wrapped = ReadOptionalAsync(ProbeQuery.WrappedDatabase);
        var readOnly = ReadOptionalAsync(ProbeQuery.ReadOnlyDatabases);
        var overdue = state.Setup!.Archiver is null
            ? Task.FromResult<string?>(null)
            : ReadOptionalAsync(ProbeQuery.OverdueArchiveFile);
        await QueryQueue.WhenAllAsync(wrapped, readOnly, overdue);
        return _slow = new(_slow.ReadAt, await wrapped, await readOnly, await overdue);
    }

    /// <summary>The first answer on a connection does not wait for them, because a fence may be due.</summary>
    async ValueTask<long?> ReadRollbacksAsync(ProbeScope scope, ServerState state) =>
        scope is ProbeScope.Rollbacks && state.Role is ServerRole.Primary && _state is not null
            ? await Rollbacks.ReadAsync()
            : null;

    /// <summary>Gives a statement that may hang so little time that the probe still responds.</summary>
    async Task<long> ReadBrieflyAsync(string statement, Func<ResultRow, long> convert)
    {
        var limit = connection.QueryAsync($"SET statement_timeout = {(int)probeTimeout.TotalMilliseconds / 8}");
        var result = ReadOneAsync(statement, convert);
        var reset = connection.QueryAsync(ForGuard("RESET statement_timeout"));
        try
        {
            await QueryQueue.WhenAllAsync(limit, result, reset);
            return await result;
        }
        catch (ServerErrorException) when (reset.IsFaulted)
        {
            // Later probes must not inherit the limit.
            connection.Abort();
            throw;
        }
    }

    /// <summary>Reads it on a standby, whose libraries change only with a restart.</summary>
    async ValueTask<string?> ReadMissortedAsync(ServerState state)
    {
        if (state is not { Role: ServerRole.Standby, Version: >= 150000 })
            return null;
        if (_missorted.ReadAt is { } readAt && !IsOlder(readAt, CollationAgeMax))
            return _missorted.Database;
        _missorted.ReadAt = time.GetTimestamp();
        try
        {
            _missorted.Database = await ReadOptionalAsync(ProbeQuery.MissortedDatabase);
        }
        // A locale that cannot be loaded must not make the member unreachable.
        catch (ServerErrorException error) when (error.SqlState is ['2', '2', ..] or ['X', 'X', ..] or ['4', '2', ..])
        { }
        return _missorted.Database;
    }

    /// <summary>Returns the only value of a statement; null if the site has revoked the access that it needs.</summary>
    async Task<string?> ReadOptionalAsync(string statement)
    {
        try
        {
            return _forbidden.Contains(statement) ? null : await ReadOneAsync(statement, row => row.Text(0));
        }
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InsufficientPrivilege)
        {
            lock (_gate)
                _forbidden = [.. _forbidden, statement];
            return null;
        }
    }

    /// <summary>Starts the time of a statement, and returns its query, which is prepared the first time.</summary>
    PreparedQuery BeginStatement(string statement)
    {
        MarkQueried();
        lock (_gate)
        {
            // The names of columns would be a sixth of the memory of a monitored instance.
            if (!_prepared.TryGetValue(statement, out var query))
                _prepared[statement] = query = new($"primacy_{_prepared.Count}", ForGuard(statement))
                {
                    KeepsNames = false,
                };
            return query;
        }
    }

    /// <summary>A guard sees only the last statement of this session, so each one has the mark.</summary>
    static string ForGuard(string statement) => $"{SessionQueries.ServiceVoice} {statement}";

    /// <summary>The time of a statement starts again when the server has answered those before it.</summary>
    Task<T> RunAsync<T>(string statement, Func<RowReader, Task<T>> read) =>
        connection.Queries.RunAsync(
            BeginStatement(statement),
            rows =>
            {
                MarkQueried();
                return read(rows);
            }
        );

    Task<T> ReadOneAsync<T>(string statement, Func<ResultRow, T> convert) =>
        RunAsync(
            statement,
            async rows =>
            {
                var result = convert(await rows.ReadAsync() ?? throw NoRow());
                await rows.SkipRestAsync();
                return result;
            }
        );

    static ConnectionFailureException NoRow() => MessageFraming.ProtocolViolation($"the server returned no row");

    void MarkQueried() => Volatile.Write(ref _queriedAt, time.GetTimestamp());

    bool IsOlder(long readAt, TimeSpan age) => time.GetElapsedTime(readAt) > age;

    sealed record SlowFacts(
        long ReadAt,
        string? WrappedDatabase = null,
        string? ReadOnlyDatabases = null,
        string? OverdueFile = null
    );
}
