using System.Globalization;
using Primacy.Lab;

namespace Primacy.Peers;

/// <summary>Three members managed by repmgr, each with repmgrd.</summary>
internal sealed class RepmgrCluster : IManagedCluster
{
    public const string Database = "repmgr";

    /// <summary>Grants the monitoring role access to the metadata.</summary>
    public const string Grant =
        $"GRANT USAGE ON SCHEMA repmgr TO {PeerEnvironment.MonitorRole}; GRANT SELECT ON repmgr.nodes TO {PeerEnvironment.MonitorRole}";

    const int Members = 3;

    readonly PeerEnvironment _environment = PeerEnvironment.Create();
    readonly int[] _ports = [.. PeerEnvironment.Ports(Members)];

    public string Conninfo =>
        $"host={string.Join(',', _ports.Select(_ => "127.0.0.1"))} port={string.Join(',', _ports)} user={PeerEnvironment.MonitorRole}";

    public string Password => PeerEnvironment.Password;

    public IReadOnlyList<int> Ports => _ports;

    public PeerEnvironment Environment => _environment;

    /// <summary>Further lines for each repmgr.conf.</summary>
    string ManagerSettings { get; init; } = "";

    public static Task<RepmgrCluster> StartAsync(CancellationToken cancellation) => StartAsync("", cancellation);

    public static async Task<RepmgrCluster> StartAsync(string managerSettings, CancellationToken cancellation)
    {
        var repmgr = new RepmgrCluster { ManagerSettings = managerSettings };
        try
        {
            await repmgr.InitializeAsync(cancellation);
            return repmgr;
        }
        catch (Exception)
        {
            await repmgr.DisposeAsync();
            throw;
        }
    }

    public static string NameOf(int number) => $"node-{number}";

    public async Task<int> PrimaryAsync(CancellationToken cancellation)
    {
        for (var number = 1; number <= Members; number++)
        {
            if (
                await PeerEnvironment.ScalarAsync<bool>(
                    _ports[number - 1],
                    "SELECT NOT pg_is_in_recovery()",
                    cancellation
                )
            )
                return number;
        }
        throw new LabException("No member is a primary.");
    }

    public async Task SwitchOverAsync(int to, CancellationToken cancellation)
    {
        await RepmgrAsync(to, ["standby", "switchover", "--siblings-follow"], cancellation);
        await _environment.WaitForStandbysAsync(_ports[to - 1], Members - 1, cancellation);
    }

    /// <summary>Runs repmgr on a member.</summary>
    public Task<string> RepmgrAsync(int number, IReadOnlyList<string> words, CancellationToken cancellation) =>
        _environment.RunAsync(
            PeerPrograms.Repmgr,
            ["-f", _environment[$"{NameOf(number)}.conf"], .. words],
            cancellation
        );

    /// <summary>Returns a command for Primacy's configuration that runs repmgr on the member that it acts on.</summary>
    public string[] CommandTemplate(params string[] words) =>
        [
            .. _environment.Account.Switched(),
            "env",
            $"HOME={_environment.Directory}",
            PeerPrograms.Repmgr,
            "-f",
            _environment["{instance}.conf"],
            .. words,
        ];

    /// <summary>Executes SQL in the repmgr database as superuser.</summary>
    public Task ExecuteAsync(int number, string sql, CancellationToken cancellation) =>
        PeerEnvironment.ScalarAsync<object>(_ports[number - 1], sql, cancellation, Database);

    public Task PromoteWithoutManagerAsync(int number, CancellationToken cancellation) =>
        PeerEnvironment.ScalarAsync<bool>(_ports[number - 1], "SELECT pg_promote()", cancellation);

    public Task StopWithoutManagerAsync(int number, CancellationToken cancellation) =>
        ControlAsync(number, "stop", cancellation);

    public Task StartWithoutManagerAsync(int number, CancellationToken cancellation) =>
        ControlAsync(number, "start", cancellation);

    public Task<string> ReadLogAsync(int number, CancellationToken cancellation) =>
        File.ReadAllTextAsync(_environment[$"{NameOf(number)}.log"], cancellation);

    /// <summary>Rebuilds a diverged member as a standby.</summary>
    public async Task RebuildAsync(int number, int from, CancellationToken cancellation)
    {
        await ControlAsync(number, "stop", cancellation);
        await CloneAsync(number, from, cancellation);
        await ControlAsync(number, "start", cancellation);
        await RepmgrAsync(number, ["standby", "register", "--force", "--wait-sync=60"], cancellation);
        await _environment.WaitForStandbysAsync(_ports[from - 1], Members - 1, cancellation);
    }

    public ValueTask DisposeAsync() => _environment.DisposeAsync();

    async Task InitializeAsync(CancellationToken cancellation)
    {
        // A switchover uses ssh; all members are on this machine.
        _environment.WriteProgram(
            "ssh",
            """
            #!/bin/sh
            while [ $# -gt 0 ]; do
                case "$1" in
                    -o | -p | -i | -l) shift 2 ;;
                    -*) shift ;;
                    *) break ;;
                esac
            done
            shift
            exec sh -c "$*"
            """
        );
        for (var number = 1; number <= Members; number++)
            _environment.Write($"{NameOf(number)}.conf", Configuration(number) + ManagerSettings);
        await InitializePrimaryAsync(cancellation);
        for (var number = 2; number <= Members; number++)
        {
            await CloneAsync(number, 1, cancellation);
            await ControlAsync(number, "start", cancellation);
            await RepmgrAsync(number, ["standby", "register", "--wait-sync=60"], cancellation);
        }
        await _environment.WaitForStandbysAsync(_ports[0], Members - 1, cancellation);
        for (var number = 1; number <= Members; number++)
            _environment.Start(
                $"repmgrd-{number}",
                PeerPrograms.RepmgrDaemon,
                "-f",
                _environment[$"{NameOf(number)}.conf"],
                "--daemonize=false",
                "--no-pid-file"
            );
    }

    async Task InitializePrimaryAsync(CancellationToken cancellation)
    {
        await _environment.RunAsync(
            $"{PeerPrograms.PostgresDirectory}/initdb",
            [
                "-D",
                Data(1),
                "-U",
                "postgres",
                "-A",
                "trust",
                "--no-sync",
                "--data-checksums",
                "--locale=C",
                "-E",
                "UTF8",
            ],
            cancellation
        );
        _environment.Write(Path.Combine("data-1", "postgresql.conf"), Settings);
        await ControlAsync(1, "start", cancellation);
        string[] statements =
        [
            "CREATE ROLE repmgr SUPERUSER LOGIN",
            $"CREATE DATABASE {Database} OWNER repmgr",
            $"CREATE ROLE {PeerEnvironment.MonitorRole} LOGIN PASSWORD '{Password}' IN ROLE pg_monitor",
        ];
        foreach (var statement in statements)
            await PeerEnvironment.ScalarAsync<object>(_ports[0], statement, cancellation);
        await RepmgrAsync(1, ["primary", "register"], cancellation);
        await ExecuteAsync(1, Grant, cancellation);
    }

    Task<string> CloneAsync(int number, int from, CancellationToken cancellation)
    {
        string[] source = ["-h", "127.0.0.1", "-p", Text(_ports[from - 1]), "-U", "repmgr", "-d", Database];
        return RepmgrAsync(number, [.. source, "standby", "clone", "--force", "--fast-checkpoint"], cancellation);
    }

    /// <summary>The port is an argument, because the settings are copied with the data.</summary>
    Task<string> ControlAsync(int number, string verb, CancellationToken cancellation) =>
        _environment.RunAsync("/bin/sh", ["-c", Control(number, verb)], cancellation);

    string Control(int number, string verb) =>
        $"{PeerPrograms.PostgresDirectory}/pg_ctl -s -w -t 60 -D {Data(number)} "
        + (
            verb is "stop"
                ? "-m fast stop"
                : $"-l {_environment[$"{NameOf(number)}.log"]} -o \"-p {Text(_ports[number - 1])}\" {verb}"
        );

    string Data(int number) => _environment[$"data-{number}"];

    /// <summary>Without slots, repmgr needs wal_keep_size to clone and to rewind.</summary>
    string Settings =>
        $"""
            listen_addresses = '127.0.0.1'
            unix_socket_directories = '{_environment.Directory}'
            shared_preload_libraries = 'repmgr'
            shared_buffers = 16MB
            fsync = off
            hot_standby = on
            wal_level = replica
            wal_log_hints = on
            wal_keep_size = 256MB
            max_wal_senders = 10
            wal_retrieve_retry_interval = 500ms

            """;

    /// <summary>See https://www.repmgr.org/docs/current/configuration-file.html.</summary>
    string Configuration(int number) =>
        string.Create(
            CultureInfo.InvariantCulture,
            $"""
            node_id = {number}
            node_name = '{NameOf(number)}'
            conninfo = 'host=127.0.0.1 port={_ports[number - 1]} user=repmgr dbname={Database} connect_timeout=5'
            data_directory = '{Data(number)}'
            pg_bindir = '{PeerPrograms.PostgresDirectory}'
            failover = automatic
            promote_command = '{PeerPrograms.Repmgr} standby promote -f {_environment[$"{NameOf(number)}.conf"]}'
            follow_command = '{PeerPrograms.Repmgr} standby follow -f {_environment[
                $"{NameOf(number)}.conf"
            ]} --upstream-node-id=%n'
            service_start_command = '{Control(number, "start")}'
            service_stop_command = '{Control(number, "stop")}'
            service_restart_command = '{Control(number, "restart")}'
            service_reload_command = '{PeerPrograms.PostgresDirectory}/pg_ctl -s -D {Data(number)} reload'

            """
        );

    static string Text(int number) => number.ToString(CultureInfo.InvariantCulture);
}
