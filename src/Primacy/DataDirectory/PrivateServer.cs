using Primacy.Postgres;

namespace Primacy.DataDirectory;

/// <summary>
/// Runs a stopped server so that only this user can reach it. As a standby without a source, it writes and archives no
/// WAL, and starts no jobs or subscriptions.
/// </summary>
internal sealed class PrivateServer(LocalServer local, ControlData control, TimeProvider time) : IAsyncDisposable
{
    const string SuperuserSql = "SELECT rolname::text FROM pg_roles WHERE rolsuper AND rolcanlogin ORDER BY oid";

    /// <summary>A standby admits queries before it has replayed all of its WAL.</summary>
    const string ReplaySql = """
        SELECT EXISTS (SELECT FROM pg_stat_activity WHERE wait_event = 'RecoveryRetrieveRetryInterval')::text,
               pg_is_wal_replay_paused()::text
        """;

    static readonly TimeSpan StartTimeout = TimeSpan.FromMinutes(10);
    static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(30);
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(25);

    static readonly string[] CommonSettings =
    [
        "listen_addresses=",
        "port=5432",
        "ssl=off",
        "hot_standby=on",
        "primary_conninfo=",
        "restore_command=",
        "archive_cleanup_command=",
        "archive_mode=off",
        "recovery_target_timeline=current",
        // With it, a standby does not write pages for their hint bits.
        "wal_log_hints=on",
        "shared_buffers=128MB",
        "huge_pages=off",
        "logging_collector=off",
        "log_destination=stderr",
        "log_min_messages=fatal",
        "lc_messages=C",
    ];

    LinkedProcess? _process;

    /// <summary>Starts the server, and returns the login of a superuser when it has replayed all of its WAL.</summary>
    /// <param name="known">A login of the cluster, by which a superuser is found.</param>
    /// <exception cref="RejoinException">It does not start, or admits no superuser.</exception>
    public async Task<ConnectionSettings> StartAsync(ConnectionSettings known, CancellationToken cancellation)
    {
        var hasReplay =
            control.Redo != control.Checkpoint
            || !control.IsShutDown
            || new LocalWal(local, control).FindLastRecord(cancellation) != control.Checkpoint;
        if (hasReplay && await local.FindReplayLimitAsync(cancellation) is { } limit)
            throw new RejoinException($"the server has {limit}, and reading it would replay all of its WAL");
        var login = await StartAsync(known, hasReplay, null, cancellation);
        if (hasReplay || await ClosedDatabases.FindAsync(login, QueryTimeout, cancellation) is not { } closed)
            return login;
        await DisposeAsync();
        return await StartAsync(login, hasReplay, closed, cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        if (_process is { } process)
            await process.DisposeAsync();
        _process = null;
    }

    async Task<ConnectionSettings> StartAsync(
        ConnectionSettings known,
        bool hasReplay,
        ClosedDatabases? closed,
        CancellationToken cancellation
    )
    {
        var directory = Directory.CreateTempSubdirectory("primacy-").FullName;
        try
        {
            var settings = Prepare(directory, hasReplay, closed).Select(setting => $"--{setting}");
            string[] arguments = ["-D", local.DataDirectory, .. local.Settings, .. settings];
            // Only a server that has changed the real data needs a clean shutdown.
            _process = new(local, directory, hasReplay ? "INT" : "QUIT", arguments);
        }
        catch
        {
            Directory.Delete(directory, recursive: true);
            throw;
        }
        var process = _process;
        var lockFile = Path.Combine(directory, "data", "postmaster.pid");
        await WaitAsync(process, () => Task.FromResult(LocalServer.IsReady(lockFile)), cancellation);
        var login = await FindSuperuserAsync(directory, known, cancellation);
        await using var connection = await PostgresConnection.OpenAsync(login, QueryTimeout, cancellation);
        await WaitAsync(process, () => HasReplayedAsync(connection), cancellation);
        return login;
    }

    /// <summary>Fills the server's directory, and returns its settings.</summary>
    List<string> Prepare(string directory, bool hasReplay, ClosedDatabases? closed)
    {
        var (links, access) = (Path.Combine(directory, "data"), Path.Combine(directory, "pg_hba.conf"));
        List<string> settings =
        [
            .. CommonSettings,
            .. LinkedDirectory.ListSettings(links, local.Major),
            $"hba_file={access}",
            $"unix_socket_directories=\"{directory}\"",
            $"external_pid_file={directory}/pid",
        ];
        if (local.Major < 16)
            settings.Add("promote_trigger_file=");
        if (hasReplay)
            LinkedDirectory.CreateShared(local.DataDirectory, links);
        else
        {
            LinkedDirectory.CreateReadOnly(local.DataDirectory, links);
            // The configuration of a primary may be one with which a standby would pause or end.
            settings.AddRange(control.Limits);
            settings.AddRange(StandbyConfiguration.RecoveryTargets.Select(name => $"{name}="));
            settings.Add("fsync=off");
        }
        if (closed is not null)
        {
            closed.Open(links, control.BlockBytes);
            settings.Add("ignore_checksum_failure=on");
        }
        File.WriteAllText(Path.Combine(links, StandbyConfiguration.SignalFile), "");
        File.WriteAllText(access, "local all all trust\nlocal replication all trust\n");
        return settings;
    }

    async Task WaitAsync(LinkedProcess process, Func<Task<bool>> condition, CancellationToken cancellation)
    {
        var started = time.GetTimestamp();
        while (!await condition())
        {
            if (process.HasEnded)
                throw new RejoinException(
                    $"the server does not start: {(await process.WaitAsync(cancellation)).FindCause()}"
                );
            if (time.GetElapsedTime(started) > StartTimeout)
                throw new RejoinException($"the server has not replayed its WAL in {StartTimeout.Minutes} minutes");
            await Task.Delay(PollInterval, time, cancellation);
        }
    }

    static async Task<bool> HasReplayedAsync(PostgresConnection connection) =>
        await connection.QueryRowAsync(ReplaySql) is [var isAtEnd, "false"]
            ? isAtEnd is "true"
            : throw new RejoinException("the replay has paused: a limit such as max_connections is too low");

    /// <summary>A fence may have closed every database but the templates.</summary>
    static async Task<ConnectionSettings> FindSuperuserAsync(
        string socket,
        ConnectionSettings known,
        CancellationToken cancellation
    )
    {
        string? refusal = null;
        foreach (var user in (string[])[known.User, Environment.UserName, "postgres"])
        foreach (var database in (string[])[known.Database, "template1"])
        {
            var login = new ConnectionSettings
            {
                Host = socket,
                User = user,
                Database = database,
                SslMode = SslMode.Disable,
            };
            try
            {
                await using var connection = await PostgresConnection.OpenAsync(login, QueryTimeout, cancellation);
                if ((await connection.QueryAsync(SuperuserSql)).Rows is [[{ } name], ..])
                    return login with { User = name };
            }
            catch (Exception fault) when (fault is ServerErrorException or ConnectionFailureException)
            {
                refusal ??= ConnectionErrors.Describe(fault);
            }
        }
        throw new RejoinException($"the server admits no superuser: {refusal ?? "none of them may log in"}");
    }
}
