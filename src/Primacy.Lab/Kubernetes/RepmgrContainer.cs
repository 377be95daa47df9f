using System.Net.Sockets;
using CliWrap;
using CliWrap.Buffered;
using Npgsql;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Kubernetes;

/// <summary>
/// Starts and stops like Bitnami's postgresql-repmgr image in the postgresql-ha chart: one PostgreSQL server and one
/// repmgrd.
/// </summary>
internal sealed class RepmgrContainer(
    RepmgrSettings settings,
    PodPlacement place,
    PodAddresses addresses,
    RepmgrPrograms programs,
    TimeProvider time
)
{
    static readonly TimeSpan StartTimeout = TimeSpan.FromSeconds(60);

    readonly RepmgrFiles _files = new(settings, place, programs);
    readonly PodDatabase _database = new(
        place.Address,
        settings.Port,
        settings.SuperuserPassword,
        settings.ConnectTimeout
    );
    readonly RepmgrPartners _partners = new(settings, addresses);
    readonly TaskCompletionSource _killed = new(TaskCreationOptions.RunContinuationsAsynchronously);
    LabProcess? _server;
    LabProcess? _daemon;

    /// <summary>
    /// Completes when the container has ended by itself or was killed. The image runs repmgrd in the foreground, which
    /// exits when the server does.
    /// </summary>
    public Task Exited => Task.WhenAny(_killed.Task, _server?.Exited ?? _killed.Task, _daemon?.Exited ?? _killed.Task);

    ServerProcesses Processes => new(_files.Data, time);

    public async Task StartAsync(CancellationToken cancellation)
    {
        _files.Write();
        // Processes may be left over from a node that was killed.
        await Processes.KillAsync(cancellation);
        var found = place.IsIsolated ? null : await _partners.FindPrimaryAsync(cancellation);
        if (settings.ChooseUpstream(found, _files.WasPrimary) is { } upstream)
            await StartStandbyAsync(upstream, cancellation);
        else
            await StartPrimaryAsync(cancellation);
        string[] options = ["-f", _files.Configuration, "--daemonize=false", "--no-pid-file"];
        _daemon = Start(programs.Daemon, options, _files.DaemonLog);
    }

    /// <summary>Corresponds to the chart's probe, which runs pg_isready.</summary>
    public Task<bool> IsReadyAsync(CancellationToken cancellation) =>
        _database.TryQueryAsync<bool>("SELECT true", cancellation);

    /// <summary>
    /// The preStop hook of a primary stops PostgreSQL, which triggers a failover, and waits until there is a new
    /// primary.
    /// </summary>
    public async Task StopAsync(CancellationToken gracePeriod)
    {
        try
        {
            var isPrimary = await _database.TryQueryAsync<bool>("SELECT NOT pg_is_in_recovery()", gracePeriod);
            _server?.Send(UnixSignal.FastShutdown);
            if (_server is not null)
                await _server.Exited.WaitAsync(gracePeriod);
            while (isPrimary && await _partners.FindPrimaryAsync(gracePeriod) is var other && !IsAnother(other))
                await Task.Delay(TimeSpan.FromMilliseconds(200), time, gracePeriod);
        }
        catch (OperationCanceledException) when (gracePeriod.IsCancellationRequested)
        {
            // The remaining processes are killed.
        }
    }

    public async Task KillAsync()
    {
        if (_daemon is not null)
            await _daemon.KillAsync();
        await Processes.KillAsync(CancellationToken.None);
        if (_server is not null)
            await _server.Exited;
        _killed.TrySetResult();
    }

    bool IsAnother(string? found) => found is not null && found != settings.NetworkName;

    async Task StartPrimaryAsync(CancellationToken cancellation)
    {
        if (!_files.HasData)
            await InitializeAsync(cancellation);
        _files.WasPrimary = true;
        await StartServerAsync(cancellation);
        await CreateRepmgrDatabaseAsync(cancellation);
        await RepmgrAsync(["primary", "register", "--force"], cancellation);
    }

    /// <summary>Creates repmgr's role and database, unless they exist after an interrupted start.</summary>
    async Task CreateRepmgrDatabaseAsync(CancellationToken cancellation)
    {
        var (user, database) = (settings.User, settings.Database);
        if (!await QueryAsync($"SELECT true FROM pg_roles WHERE rolname = '{user}'"))
            await QueryAsync($"CREATE ROLE {user} SUPERUSER LOGIN PASSWORD '{settings.Password}'");
        if (!await QueryAsync($"SELECT true FROM pg_database WHERE datname = '{database}'"))
            await QueryAsync($"CREATE DATABASE {database} OWNER {user}");

        Task<bool> QueryAsync(string sql) => _database.QueryAsync<bool>(sql, cancellation);
    }

    async Task StartStandbyAsync(string upstream, CancellationToken cancellation)
    {
        if (place.IsIsolated)
            throw new LabException($"Cannot resolve {upstream}.");
        _files.WasPrimary = false;
        var isThere = await Polling.UntilAsync(
            async () => await _partners.AskAsync(upstream, cancellation) == upstream,
            StartTimeout,
            time,
            cancellation
        );
        if (!isThere)
            throw new LabException($"{upstream} did not become the primary within {StartTimeout.TotalSeconds:0} s.");
        string[] source = ["-h", addresses.Resolve(upstream), "-p", $"{settings.Port}", "-U", settings.User];
        string[] clone = ["-d", settings.Database, "standby", "clone", "--fast-checkpoint", "--force"];
        await RepmgrAsync([.. source, .. clone], cancellation);
        await StartServerAsync(cancellation);
        // repmgrd ends at once if the standby has not yet replayed its own registration.
        await RepmgrAsync(["standby", "register", "--force", "--wait-sync=60"], cancellation);
    }

    async Task InitializeAsync(CancellationToken cancellation)
    {
        programs.Account.WriteFile(_files.FirstPassword, settings.SuperuserPassword);
        string[] options = ["-U", RepmgrSettings.Superuser, "-A", "scram-sha-256", "--pwfile", _files.FirstPassword];
        string[] data = ["-D", _files.Data, "--no-sync", "--encoding=UTF8", "--locale=C"];
        await RunAsync(programs.At("initdb"), [.. data, .. options], cancellation);
        File.Delete(_files.FirstPassword);
        _files.WriteServerConfiguration();
    }

    async Task StartServerAsync(CancellationToken cancellation)
    {
        // The process ID in it may have been reused.
        File.Delete(Path.Combine(_files.Data, "postmaster.pid"));
        string[] own = ["-D", _files.Data, "-h", place.Address, "-p", $"{settings.Port}"];
        var server = _server = Start(programs.At("postgres"), own, _files.ServerLog);
        var answers = await Polling.UntilAsync(
            async () => server.HasExited || await IsReadyAsync(cancellation),
            StartTimeout,
            time,
            cancellation
        );
        if (!answers || server.HasExited)
            throw new LabException(
                $"PostgreSQL did not start. Last lines of {_files.ServerLog}:\n{LogTail.Read(_files.ServerLog, 8)}"
            );
    }

    Task RepmgrAsync(IReadOnlyList<string> arguments, CancellationToken cancellation) =>
        RunAsync(programs.Repmgr, ["-f", _files.Configuration, .. arguments], cancellation);

    async Task RunAsync(string program, IReadOnlyList<string> arguments, CancellationToken cancellation)
    {
        var result = await Command(program, arguments, entrance: []).ExecuteBufferedAsync(cancellation);
        if (result.ExitCode != 0)
            throw new LabException(
                $"{Path.GetFileName(program)} failed with exit code {result.ExitCode}: {result.StandardError.Trim()}"
            );
    }

    LabProcess Start(string program, IReadOnlyList<string> arguments, string log) =>
        new(Command("/bin/sh", LabProcess.ShellArguments(program, arguments, log), entrance: ["setsid"]), log);

    Command Command(string program, IReadOnlyList<string> arguments, IReadOnlyList<string> entrance)
    {
        var command = programs.Account.Command(program, arguments, place.Volume, entrance);
        return command.WithEnvironmentVariables(
            new Dictionary<string, string?>(command.EnvironmentVariables) { ["PGPASSFILE"] = _files.Passwords }
        );
    }
}

/// <summary>Queries the PostgreSQL server of a pod, each time over a new connection.</summary>
internal sealed class PodDatabase(string address, int port, string password, TimeSpan timeout)
{
    public string User { get; init; } = RepmgrSettings.Superuser;

    public string Database { get; init; } = RepmgrSettings.Superuser;

    /// <summary>Returns the first column of the first row.</summary>
    public async Task<T?> QueryAsync<T>(string sql, CancellationToken cancellation)
    {
        var settings = new NpgsqlConnectionStringBuilder
        {
            Host = address,
            Port = port,
            Username = User,
            Password = password,
            Database = Database,
            Timeout = (int)timeout.TotalSeconds,
            CommandTimeout = (int)timeout.TotalSeconds,
            Pooling = false,
        };
        await using var connection = new NpgsqlConnection(settings.ConnectionString);
        await connection.OpenAsync(cancellation);
        await using var command = new NpgsqlCommand(sql, connection);
        return await command.ExecuteScalarAsync(cancellation) is T value ? value : default;
    }

    /// <summary>Returns the default value if the query fails, as when the server is not running.</summary>
    public async Task<T?> TryQueryAsync<T>(string sql, CancellationToken cancellation)
    {
        try
        {
            return await QueryAsync<T>(sql, cancellation);
        }
        catch (Exception silent) when (silent is NpgsqlException or SocketException or TimeoutException)
        {
            return default;
        }
    }
}

/// <summary>Queries the repmgr metadata of the other pods for the current primary.</summary>
internal sealed class RepmgrPartners(RepmgrSettings settings, PodAddresses addresses)
{
    const string PrimaryQuery = "SELECT node_name FROM repmgr.show_nodes WHERE type = 'primary' AND active";

    /// <summary>
    /// Returns the primary that all responding pods agree on; null when none responds or they disagree.
    /// </summary>
    public async Task<string?> FindPrimaryAsync(CancellationToken cancellation)
    {
        var answers = await Task.WhenAll(settings.Partners.Select(partner => AskAsync(partner, cancellation)));
        return answers.OfType<string>().Distinct().ToList() is [var one] ? one : null;
    }

    /// <summary>Returns the primary according to one pod; null when it does not respond.</summary>
    public async Task<string?> AskAsync(string partner, CancellationToken cancellation)
    {
        var database = new PodDatabase(
            addresses.Resolve(partner),
            settings.Port,
            settings.Password,
            settings.ConnectTimeout
        )
        {
            User = settings.User,
            Database = settings.Database,
        };
        var node = await database.TryQueryAsync<string>(PrimaryQuery, cancellation);
        return settings.Partners.FirstOrDefault(host => host.Split('.')[0] == node);
    }
}
