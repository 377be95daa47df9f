using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>A connection with its prepared statements, and the state that was read over it.</summary>
internal sealed class ProbeConnection(
    ConnectionSettings settings,
    PostgresConnection connection,
    EquatableArray<string> nameAddresses,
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
    readonly RowReader _rows = new(connection);
    readonly ClientCounter _clients = new(time);
    readonly FullDiskCheck _disk = new(connection, time);
    readonly SenderTracker _senders = new(time);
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
        Permit permit,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var connectTimeout = settings.ConnectTimeout ?? (timeout > GiveUpAfter ? timeout : GiveUpAfter);
        var session = new SessionParameters(SessionKind.Queries, connectTimeout, timeout)
        {
            IsProbe = true,
            EntersFullServer = entersFullServer,
            OnHostReached = () => permit.ExpireAfter(AdmissionControl.LoginTime),
            NetworkTimeout = timeout > ServerSocket.NetworkTimeoutMin ? timeout : ServerSocket.NetworkTimeoutMin,
        };
        var nameAddresses = await HostAddresses
            .FindSeveralAsync(settings, cancellation)
            .WaitAsync(connectTimeout, time, cancellation);
        return new(
            settings,
            await PostgresConnection.OpenAsync(settings, session, time, cancellation),
            nameAddresses,
            time
        );
    }

    ClosedDatabaseCheck Databases => field ??= new(ReadOneAsync);

    ShutdownWatch Shutdown => field ??= new(settings, connection, ReadOptionalAsync, new(ReadOptionalAsync), time);

    /// <summary>True if it takes the slot of a WAL sender although the server is no longer full.</summary>
    public bool ShouldReconnect => connection.IsWalSender && _usage is { Connections.Free: > 0 };

    public async Task<ServerState> QueryAsync(ProbeScope scope)
    {
        await Shutdown.CheckAsync();
        // The position does not show that databases were opened again.
        _areDetailsRequested |= scope is ProbeScope.Details || _state?.ClosedDatabases is not null;
        if (_state is { } known && !AreDetailsDue(scope))
        {
            var position = PositionQuery.Read(await ReadAsync(PositionQuery.For(known.Role)), _position!);
            await _rows.SkipRestAsync();
            if (position is { })
                return position.ApplyTo(known);
        }
        return await ReadDetailsAsync(scope);
    }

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
        || (_areDetailsRequested && IsOlder(_detailsReadAt, _detailsTook * DetailsPauseFactor));

    async Task<ServerState> ReadDetailsAsync(ProbeScope scope)
    {
        if (_state is null)
        {
            await ReadAsync(ProbeQuery.DisableTimeouts);
            await _rows.SkipRestAsync();
        }
        var started = time.GetTimestamp();
        var sentAt = time.GetUtcNow();
        var first = await ReadAsync(ProbeQuery.Details);
        var clockOffset = ServerStateReader.ReadClockOffset(first, sentAt, time.GetUtcNow());
        var position = ServerStateReader.ReadPosition(first);
        var state = ServerStateReader.ReadDetails(first, position, connection.RemoteEndPoint);
        var standbys = new List<StandbyLink>();
        for (var row = first; row is { }; row = await _rows.ReadAsync())
        {
            if (standbys.Count == StandbysMax)
                throw MessageFraming.ProtocolViolation($"it reports more than {StandbysMax} standbys");
            if (ServerStateReader.ReadStandby(row, _senders) is { } standby)
                standbys.Add(standby);
        }
        var synchronousSince = _senders.Complete(position.Lsn);
        var isPausedByLimit = state.IsReplayPaused ? await ReadOptionalAsync(ProbeQuery.PausedByLimit) : null;
        var databases = await Databases.ReadAsync();
        _detailsTook = time.GetElapsedTime(started);
        var isUnchanged = _position is { } earlier && position.Matches(earlier);
        var usage = _usage;
        if (scope is ProbeScope.Everything || !isUnchanged || usage is null || IsCountDue(usage, state))
            usage = await ReadUsageAsync(state);
        var slow = await ReadSlowFactsAsync(state);
        var missorted = await ReadMissortedAsync(state);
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
                },
            ReplayWait = usage.ReplayWait,
            IsPausedByLimit = isPausedByLimit is null ? null : isPausedByLimit == "true",
            ClockOffset = clockOffset,
            Setup = state.Setup! with
            {
                SynchronousSince = synchronousSince,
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
            ClosedDatabases = databases.Closed,
            HasMarkedDatabases = databases.IsMarked,
            IsFenceChosen = databases.IsChosen && (databases.IsMarked || state.FenceSettings is not null),
            NameAddresses = nameAddresses,
            Standbys = [.. standbys],
        };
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

    async Task<ClientUsage> ReadUsageAsync(ServerState state)
    {
        var sentAt = time.GetUtcNow();
        var usage = await ReadOneAsync(ProbeQuery.Clients, _clients.Read);
        if (IsSynchronous(state))
            usage = usage with { Connections = usage.Connections with { CountedAt = sentAt } };
        _clientsReadAt = time.GetTimestamp();
        MarkQueried();
        return state.Role is ServerRole.Primary && await _disk.IsFullAsync()
            ? usage with
            {
                Connections = usage.Connections with { IsDiskFull = true },
            }
            : usage;
    }

    /// <summary>Reads them on a primary, and with all details while one of them keeps clients from writing.</summary>
    async ValueTask<SlowFacts> ReadSlowFactsAsync(ServerState state)
    {
        // They do not delay the probe that finds a promotion.
        if (state is not { Role: ServerRole.Primary, IsReplicationHidden: false })
            return _slow = new(time.GetTimestamp());
        if (_slow is { WrappedDatabase: null, ReadOnlyDatabases: null } && !IsOlder(_slow.ReadAt, SlowFactsAgeMax))
            return _slow;
        // A statement that times out is not repeated with the next probe.
        _slow = new(time.GetTimestamp());
        return _slow = _slow with
        {
            WrappedDatabase = await ReadOptionalAsync(ProbeQuery.WrappedDatabase),
            ReadOnlyDatabases = await ReadOptionalAsync(ProbeQuery.ReadOnlyDatabases),
            OverdueFile = state.Setup!.Archiver is null ? null : await ReadOptionalAsync(ProbeQuery.OverdueArchiveFile),
        };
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
    async ValueTask<string?> ReadOptionalAsync(string statement)
    {
        try
        {
            return _forbidden.Contains(statement) ? null : await ReadOneAsync(statement, row => row.Text(0));
        }
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InsufficientPrivilege)
        {
            _forbidden = [.. _forbidden, statement];
            return null;
        }
    }

    /// <summary>Executes a statement, which is prepared the first time, and reads the first row.</summary>
    async ValueTask<ResultRow> ReadAsync(string statement)
    {
        MarkQueried();
        // The names of columns would be a sixth of the memory of a monitored instance.
        if (!_prepared.TryGetValue(statement, out var query))
            _prepared[statement] = query = new($"primacy_{_prepared.Count}", statement) { KeepsNames = false };
        await _rows.ExecuteAsync(query);
        return await _rows.ReadAsync() ?? throw MessageFraming.ProtocolViolation($"the server returned no row");
    }

    async ValueTask<T> ReadOneAsync<T>(string statement, Func<ResultRow, T> convert)
    {
        var result = convert(await ReadAsync(statement));
        await _rows.SkipRestAsync();
        return result;
    }

    void MarkQueried() => Volatile.Write(ref _queriedAt, time.GetTimestamp());

    bool IsOlder(long readAt, TimeSpan age) => time.GetElapsedTime(readAt) > age;

    sealed record SlowFacts(
        long ReadAt,
        string? WrappedDatabase = null,
        string? ReadOnlyDatabases = null,
        string? OverdueFile = null
    );
}
