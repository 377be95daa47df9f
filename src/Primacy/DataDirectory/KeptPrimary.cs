using System.Globalization;
using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.DataDirectory;

/// <summary>
/// The primary that the rejoined server follows. The connection of a standby suffices; queries are used where the user
/// may run them.
/// </summary>
internal sealed class KeptPrimary(ConnectionSettings settings, Action<string> report, TimeProvider time)
    : IAsyncDisposable
{
    // A dry run recognises these errors in the output of 'primacy rejoin', which may be another release on another
    // host. They are an interface, and must not be reworded.
    public const string NotAPrimary = " is not a primary";
    public const string IsLocalServer = "the server in this data directory itself";

    /// <summary>The sizes of the files that pg_rewind lists, with the functions that it needs.</summary>
    const string SizesSql = """
        WITH RECURSIVE files AS (
            SELECT name AS path, name AS area, size, isdir
              FROM pg_ls_dir('.', true, false) name, pg_stat_file(name, true)
            UNION ALL
            SELECT path || '/' || name, CASE path WHEN 'pg_tblspc' THEN path || '/' || name ELSE area END, s.size, s.isdir
              FROM (SELECT * FROM files WHERE isdir OFFSET 0) f,
                   pg_ls_dir(path, true, false) name, pg_stat_file(path || '/' || name, true) s
             WHERE name NOT LIKE 'pgsql\_tmp%')
        SELECT area, sum(size)::text FROM files
         WHERE NOT isdir AND (SELECT pg_read_binary_file('PG_VERSION', 0, 1, true)) IS NOT NULL GROUP BY area
        """;

    static readonly string[] LimitNames =
    [
        "max_connections",
        "max_worker_processes",
        "max_wal_senders",
        "max_prepared_transactions",
        "max_locks_per_transaction",
    ];

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>For a checkpoint, which takes minutes on a slow disk, and for listing all files.</summary>
    static readonly TimeSpan LongTimeout = TimeSpan.FromMinutes(10);

    PostgresConnection? _slotOwner;
    Dictionary<string, long>? _sizes;

    /// <summary>The settings of the standby's connection.</summary>
    public ConnectionSettings Settings => settings;

    /// <summary>The settings for queries and programs.</summary>
    public ConnectionSettings Login => field ??= LoginOf(settings);

    /// <summary>The connection string for PostgreSQL's programs, without the password.</summary>
    public required string Conninfo { get; init; }

    /// <summary>The major version of the cluster.</summary>
    public required int Major { get; init; }

    public string System { get; private set; } = "";

    public TimelineId Timeline { get; private set; }

    /// <summary>The end of the WAL at the last identification.</summary>
    public Lsn FlushedLsn { get; private set; }

    public EquatableArray<TimelineSwitch> Switches { get; private set; } = [];

    /// <summary>The settings that must be at least as high on a standby.</summary>
    public Dictionary<string, int> Limits { get; } = [];

    /// <summary>The reason why the last query was denied.</summary>
    public string? Denial { get; private set; }

    /// <summary>A WAL receiver looks up its password under this name, and is read-only only in recovery.</summary>
    ConnectionSettings AsStandby =>
        settings with
        {
            Database = "replication",
            Options = $"{settings.Options} -c default_transaction_read_only=off{IdleOption}",
        };

    /// <summary>The session that owns the slot is idle, and cannot run SET.</summary>
    string IdleOption => Major >= 14 ? " -c idle_session_timeout=0" : "";

    /// <summary>Adds the password for queries, which may be listed for replication only.</summary>
    public static ConnectionSettings LoginOf(ConnectionSettings server) =>
        server with
        {
            Password =
                server.Password ?? PassFile.Find(server) ?? PassFile.Find(server with { Database = "replication" }),
        };

    /// <summary>Returns the primary_conninfo from before its promotion; null if the login may not read it.</summary>
    public static async Task<string?> ReadFormerConninfoAsync(ConnectionSettings server, CancellationToken cancellation)
    {
        // Unlike SHOW, this causes no error in the server's log for a role without the privilege.
        const string Sql = "SELECT max(setting) FROM pg_settings WHERE name = 'primary_conninfo'";
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(LoginOf(server), Timeout, cancellation);
            return (await connection.QueryRowAsync(Sql))[0];
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            return null;
        }
    }

    /// <summary>Checks that it is a primary that admits this host as a standby, and reads its identity.</summary>
    /// <param name="local">The server on this host, which must be another one.</param>
    /// <exception cref="RejoinException">It is not a primary, or the server on this host itself.</exception>
    public async Task IdentifyAsync(LocalServer local, CancellationToken cancellation)
    {
        await using var connection = await OpenAsStandbyAsync(cancellation);
        if ((await connection.QueryRowAsync("SHOW transaction_read_only"))[0] != "off")
            throw new RejoinException($"{settings.Host}:{settings.Port}{NotAPrimary}");
        if (local.IsOwnProcess(connection.ProcessId))
            throw new RejoinException($"--primary is {IsLocalServer}");
        var row = await connection.QueryRowAsync("IDENTIFY_SYSTEM");
        (System, Timeline, FlushedLsn) = (row[0]!, new((uint)Number(row[1])), Lsn.Parse(row[2]));
        Switches = await WalServerInfo.ReadSwitchesAsync(connection, Timeline);
        foreach (var name in LimitNames)
            Limits[name] = (int)Number((await connection.QueryRowAsync($"SHOW {name}"))[0]);
    }

    /// <summary>Keeps the WAL from a position on, by a slot that ends with this process.</summary>
    public async Task HoldWalAsync(Lsn from, CancellationToken cancellation)
    {
        await DisposeAsync();
        var connection = _slotOwner = await OpenAsStandbyAsync(cancellation);
        var slot = $"primacy_rejoin_{connection.ProcessId}";
        try
        {
            await connection.QueryAsync($"CREATE_REPLICATION_SLOT {slot} TEMPORARY PHYSICAL RESERVE_WAL");
        }
        catch (ServerErrorException refusal)
        {
            report($"The primary's WAL is not held for the standby: {refusal.MessageText}.");
            return;
        }
        // A new slot begins at the last checkpoint, and moves to the position that its client confirms. Commits before
        // that position have ended long ago, so the confirmation releases none.
        await new WalStream(connection).StartAsync(new(Timeline, FlushedLsn, FlushedLsn), slot);
        FrontendMessages.StandbyStatus(connection.Output, from.Value, from.Value);
        FrontendMessages.CopyDone(connection.Output);
        await connection.SendAsync();
        while (await connection.ReadAnswerAsync(null) is not 'Z') { }
    }

    /// <summary>Releases the WAL.</summary>
    public async ValueTask DisposeAsync()
    {
        if (_slotOwner is { } connection)
            await connection.DisposeAsync();
        _slotOwner = null;
    }

    /// <summary>
    /// Has the primary write the first checkpoint since its promotion. Before it, pg_rewind takes the former timeline
    /// for the current one and finds nothing to do.
    /// </summary>
    public async Task WriteCheckpointAsync(CancellationToken cancellation)
    {
        if (await HasCheckpointAsync())
            return;
        report("Waiting for the primary's first checkpoint since its promotion.");
        if (await TryQueryAsync("CHECKPOINT", cancellation, LongTimeout) is null)
            report("It may take minutes. To have it at once, run CHECKPOINT on the primary as a superuser.");
        var started = time.GetTimestamp();
        while (!await HasCheckpointAsync())
        {
            if (time.GetElapsedTime(started) > LongTimeout)
                throw new RejoinException(
                    "the primary has not written a checkpoint since its promotion: run CHECKPOINT on it"
                );
            await Task.Delay(TimeSpan.FromSeconds(1), time, cancellation);
        }

        async Task<bool> HasCheckpointAsync() =>
            await TryQueryAsync("SELECT timeline_id::text FROM pg_control_checkpoint()", cancellation) is not [var row]
            || row[0] == Timeline.ToString();
    }

    /// <summary>Returns the timeline under which the primary stores the WAL at a position.</summary>
    public TimelineId TimelineAt(Lsn position, ulong segmentBytes) =>
        WalRange.First(Timeline, Switches, segmentBytes, position, position).Timeline;

    /// <summary>Reads WAL within one segment; null if the primary does not have it any more.</summary>
    public async Task<byte[]?> ReadWalAsync(Lsn from, int count, ulong segmentBytes, CancellationToken cancellation)
    {
        using var deadline = new Deadline(Timeout, time, cancellation);
        await using var connection = await OpenAsStandbyAsync(deadline.Token);
        var data = new byte[count];
        try
        {
            var stream = new WalStream(connection);
            await stream.StartAsync(new(TimelineAt(from, segmentBytes), from, new(from.Value + (ulong)count)));
            for (var read = 0; read < count; )
            {
                switch (await stream.ReadNextAsync())
                {
                    case WalStreamMessage.Data:
                        var part = stream.Data[..Math.Min(stream.Data.Length, count - read)];
                        part.CopyTo(data.AsMemory(read));
                        read += part.Length;
                        break;
                    case WalStreamMessage.TimelineEnd or WalStreamMessage.Shutdown:
                        return null;
                }
            }
            return data;
        }
        catch (ServerErrorException missing) when (ReplicationErrors.IsWalRemoved(missing))
        {
            return null;
        }
    }

    /// <summary>
    /// Returns whether a replication slot exists. Before version 15, a standby has no command for that.
    /// </summary>
    public async Task<bool> HasSlotAsync(string name, CancellationToken cancellation)
    {
        await using var connection = await OpenAsStandbyAsync(cancellation);
        try
        {
            await connection.QueryAsync($"CREATE_REPLICATION_SLOT {SqlText.QuoteIdentifier(name)} TEMPORARY PHYSICAL");
            return false;
        }
        catch (ServerErrorException refusal)
        {
            return refusal.SqlState is SqlStates.DuplicateObject;
        }
    }

    /// <summary>Returns the links of the tablespaces with their targets; null if the user may not query them.</summary>
    public async Task<(string Path, string Target)[]?> ReadTablespacesAsync(CancellationToken cancellation)
    {
        const string Sql = "SELECT 'pg_tblspc/' || oid, pg_tablespace_location(oid) FROM pg_tablespace";
        var rows = await TryQueryAsync(Sql, cancellation);
        return rows?.Where(row => row[1] is ['/', ..]).Select(row => (row[0]!, row[1]!)).ToArray();
    }

    /// <summary>
    /// Returns the size of each tablespace and of each entry at the top of the data directory; null if the user may not
    /// read the files, as pg_rewind does.
    /// </summary>
    public async Task<Dictionary<string, long>?> ReadSizesAsync(CancellationToken cancellation) =>
        _sizes ??= (await TryQueryAsync(SizesSql, cancellation, LongTimeout))?.ToDictionary(
            row => row[0]!,
            row => Number(row[1])
        );

    /// <summary>Returns the names of the WAL files of other timelines than the current one.</summary>
    public async Task<string[]> ListFormerWalAsync(CancellationToken cancellation)
    {
        var sql =
            $"SELECT string_agg(f, ' ') FROM pg_ls_dir('pg_wal', true, false) f WHERE f NOT LIKE '{Timeline.Value:X8}%'";
        return await TryQueryAsync(sql, cancellation) is [[{ } names]] ? names.Split(' ') : [];
    }

    /// <summary>
    /// Returns whether the standby has replayed the WAL up to <see cref="FlushedLsn"/>; null if the user may not see
    /// it.
    /// </summary>
    /// <param name="age">The standby's connection is not older than this.</param>
    public async Task<bool?> IsFollowedAsync(TimeSpan age, CancellationToken cancellation)
    {
        var standbys = await TryQueryAsync(
            $"""
            SELECT application_name, state, replay_lsn::text FROM pg_stat_replication
             WHERE backend_start IS NULL OR backend_start >= clock_timestamp() - {(long)age.TotalSeconds
                + 1} * interval '1 s'
            """,
            cancellation
        );
        var own = standbys?.Where(row => row[0] == settings.ApplicationName).ToArray();
        return own is null || own.Any(row => row[1] is null)
            ? null
            : own.Any(row => row[1] == "streaming" && Lsn.TryParse(row[2], out var replayed) && replayed >= FlushedLsn);
    }

    static long Number(string? text) => long.Parse(text ?? "", CultureInfo.InvariantCulture);

    /// <summary>Returns the rows of a statement; null if the user may not connect to the database or run it.</summary>
    async Task<IReadOnlyList<string?[]>?> TryQueryAsync(
        string sql,
        CancellationToken cancellation,
        TimeSpan? timeout = null
    )
    {
        try
        {
            await using var connection = await PostgresConnection.OpenAsync(Login, timeout ?? Timeout, cancellation);
            return (await connection.QueryAsync(sql)).Rows;
        }
        catch (Exception fault)
            when (fault
                    is ConnectionFailureException { Failure: ProbeFailure.Authentication }
                        or ServerErrorException
                        {
                            SqlState: ['2', '8', ..] or SqlStates.InvalidCatalogName or SqlStates.InsufficientPrivilege,
                        }
            )
        {
            Denial = ConnectionErrors.Describe(fault);
            return null;
        }
    }

    async Task<PostgresConnection> OpenAsStandbyAsync(CancellationToken cancellation)
    {
        try
        {
            return await PostgresConnection.OpenAsStandbyAsync(AsStandby, Timeout, cancellation);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            var lacksLine =
                fault is ConnectionFailureException { Failure: ProbeFailure.Authentication }
                && (settings.Password ?? PassFile.Find(AsStandby)) is null;
            var line = $"{settings.ServerName}:{settings.Port}:replication:{settings.User}:PASSWORD";
            var advice = lacksLine ? $". A standby needs the line {line} in {PassFile.PathOf(settings)}" : "";
            throw new RejoinException(
                $"cannot connect to the primary {settings.Host}:{settings.Port}: {ConnectionErrors.Describe(fault)}{advice}",
                fault
            );
        }
    }
}
