using System.Globalization;
using Primacy.Lab;

namespace Primacy.Peers;

/// <summary>Three members managed by pg_auto_failover, and its monitor.</summary>
internal sealed class PgAutoFailoverCluster : IManagedCluster
{
    /// <summary>Grants the monitoring role access to the monitor's state.</summary>
    public const string Grant =
        $"GRANT USAGE ON SCHEMA pgautofailover TO {PeerEnvironment.MonitorRole}; GRANT SELECT ON pgautofailover.node TO {PeerEnvironment.MonitorRole}";

    const string Database = "pg_auto_failover";
    const string CreateRole =
        $"CREATE ROLE {PeerEnvironment.MonitorRole} LOGIN REPLICATION PASSWORD '{PeerEnvironment.Password}' IN ROLE pg_monitor";
    const int Members = 3;

    readonly PeerEnvironment _environment = PeerEnvironment.Create();
    readonly int[] _ports;

    PgAutoFailoverCluster()
    {
        var ports = PeerEnvironment.Ports(Members + 1);
        (_ports, MonitorPort) = ([.. ports.Take(Members)], ports[^1]);
    }

    public int MonitorPort { get; }

    public string Conninfo =>
        $"host={string.Join(',', _ports.Select(_ => "127.0.0.1"))} port={string.Join(',', _ports)} user={PeerEnvironment.MonitorRole}";

    public string Password => PeerEnvironment.Password;

    public IReadOnlyList<int> Ports => _ports;

    public static async Task<PgAutoFailoverCluster> StartAsync(CancellationToken cancellation)
    {
        var cluster = new PgAutoFailoverCluster();
        try
        {
            await cluster.InitializeAsync(cancellation);
            return cluster;
        }
        catch (Exception)
        {
            await cluster.DisposeAsync();
            throw;
        }
    }

    public static string NameOf(int number) => $"node-{number}";

    public async Task<int> PrimaryAsync(CancellationToken cancellation)
    {
        const string Query =
            "SELECT nodename FROM pgautofailover.node WHERE reportedstate = 'primary' AND goalstate = 'primary'";
        var name = await QueryMonitorAsync<string>(Query, cancellation);
        for (var number = 1; number <= Members; number++)
        {
            if (NameOf(number) == name)
                return number;
        }
        throw new LabException("The monitor names no primary.");
    }

    public async Task SwitchOverAsync(int to, CancellationToken cancellation)
    {
        await RunAsync(["perform", "promotion", "--monitor", MonitorUri, "--name", NameOf(to)], cancellation);
        await WaitUntilStableAsync(to, cancellation);
    }

    public Task PromoteWithoutManagerAsync(int number, CancellationToken cancellation) =>
        PeerEnvironment.ScalarAsync<bool>(_ports[number - 1], "SELECT pg_promote()", cancellation);

    /// <summary>Executes SQL on the monitor as superuser.</summary>
    public Task<T?> QueryMonitorAsync<T>(string sql, CancellationToken cancellation) =>
        PeerEnvironment.ScalarAsync<T>(MonitorPort, sql, cancellation, Database);

    public ValueTask DisposeAsync() => _environment.DisposeAsync();

    string MonitorUri =>
        string.Create(CultureInfo.InvariantCulture, $"postgres://autoctl_node@127.0.0.1:{MonitorPort}/{Database}");

    async Task InitializeAsync(CancellationToken cancellation)
    {
        Start("monitor", ["create", "monitor", "--run", .. Server("monitor", MonitorPort)]);
        await _environment.UntilAsync(
            () => QueryMonitorAsync<bool>("SELECT EXISTS (SELECT FROM pgautofailover.formation)", cancellation),
            "the monitor is started",
            cancellation
        );
        await QueryMonitorAsync<object>($"{CreateRole}; {Grant}", cancellation);
        for (var number = 1; number <= Members; number++)
        {
            Start(
                NameOf(number),
                [
                    "create",
                    "postgres",
                    "--run",
                    .. Server(NameOf(number), _ports[number - 1]),
                    "--name",
                    NameOf(number),
                    "--monitor",
                    MonitorUri,
                ]
            );
            // The first node to register becomes the primary.
            await _environment.UntilAsync(
                () =>
                    QueryMonitorAsync<bool>(
                        $"SELECT EXISTS (SELECT FROM pgautofailover.node WHERE nodename = '{NameOf(number)}' AND reportedstate IN ('single', 'secondary'))",
                        cancellation
                    ),
                $"{NameOf(number)} is registered",
                cancellation
            );
        }
        await WaitUntilStableAsync(1, cancellation);
        await PeerEnvironment.ScalarAsync<object>(_ports[0], CreateRole, cancellation);
    }

    async Task WaitUntilStableAsync(int primary, CancellationToken cancellation)
    {
        await _environment.UntilAsync(
            async () => await PrimaryAsync(cancellation) == primary,
            $"the monitor names {NameOf(primary)}",
            cancellation
        );
        await _environment.WaitForStandbysAsync(_ports[primary - 1], Members - 1, cancellation);
    }

    void Start(string name, IReadOnlyList<string> words) => _environment.Start(name, "/usr/bin/env", Command(words));

    Task<string> RunAsync(IReadOnlyList<string> words, CancellationToken cancellation) =>
        _environment.RunAsync("/usr/bin/env", Command(words), cancellation);

    /// <summary>It keeps its process IDs in this directory, which a login would create.</summary>
    string[] Command(IReadOnlyList<string> words) =>
        [$"XDG_RUNTIME_DIR={_environment.Directory}", PeerPrograms.PgAutoControl, .. words];

    /// <summary>See https://pg-auto-failover.readthedocs.io/en/main/ref/pg_autoctl_create_postgres.html.</summary>
    string[] Server(string name, int port) =>
        [
            "--pgdata",
            _environment[$"data-{name}"],
            "--pgport",
            port.ToString(CultureInfo.InvariantCulture),
            "--pgctl",
            $"{PeerPrograms.PostgresDirectory}/pg_ctl",
            "--hostname",
            "127.0.0.1",
            "--auth",
            "trust",
            "--no-ssl",
        ];
}
