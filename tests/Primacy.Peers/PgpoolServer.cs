using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Primacy.Lab;

namespace Primacy.Peers;

/// <summary>A pgpool in front of a lab cluster.</summary>
internal sealed class PgpoolServer : IAsyncDisposable
{
    public const string PcpUser = "admin";

    readonly PeerEnvironment _environment;
    readonly LabCluster _lab;
    readonly bool _detachesServers;
    int _process;
    int _starts;

    PgpoolServer(PeerEnvironment environment, LabCluster lab, int port, bool detachesServers) =>
        (_environment, _lab, Port, _detachesServers) = (environment, lab, port, detachesServers);

    public int Port { get; }

    public int PcpPort { get; private init; }

    /// <summary>The commands that pgpool has run, such as "failover 0", with the numbers of the backends.</summary>
    public string[] Commands =>
        File.Exists(_environment["commands"]) ? File.ReadAllLines(_environment["commands"]) : [];

    /// <summary>
    /// Starts a pgpool. With <paramref name="detachesServers"/>, it detaches a server after the first failed health
    /// check.
    /// </summary>
    public static async Task<PgpoolServer> StartAsync(
        LabCluster lab,
        CancellationToken cancellation,
        bool detachesServers = false
    )
    {
        var ports = PeerEnvironment.Ports(2);
        var pgpool = new PgpoolServer(PeerEnvironment.Create(), lab, ports[0], detachesServers) { PcpPort = ports[1] };
        try
        {
            pgpool.Write(ports[1]);
            await pgpool.RunAsync([], cancellation);
            return pgpool;
        }
        catch (Exception)
        {
            await pgpool.DisposeAsync();
            throw;
        }
    }

    /// <summary>Restarts it with a follow_primary_command, and a short search for a primary.</summary>
    public Task RestartWithFollowCommandAsync(CancellationToken cancellation)
    {
        File.AppendAllLines(
            _environment["pgpool.conf"],
            [
                $"follow_primary_command = 'echo follow %d to %m >> {_environment["commands"]}'",
                "search_primary_node_timeout = 5",
            ]
        );
        return RestartDiscardingAsync(cancellation);
    }

    /// <summary>Restarts it so that neither a failed login nor the health check detaches a server soon.</summary>
    public Task RestartWithSlowHealthCheckAsync(CancellationToken cancellation)
    {
        File.AppendAllLines(
            _environment["pgpool.conf"],
            [
                "failover_on_backend_error = off",
                "health_check_period = 600",
                // The lab's proxy would accept a connection for a server that is down.
                .. _lab.Instances.Select((instance, index) => $"backend_port{index} = {instance.RealPort}"),
            ]
        );
        return RestartDiscardingAsync(cancellation);
    }

    /// <summary>Restarts it so that it notices no shutdown of a server, although it has a health check.</summary>
    public Task RestartWithoutFailoversAsync(CancellationToken cancellation)
    {
        File.AppendAllLines(
            _environment["pgpool.conf"],
            [
                "failover_on_backend_error = off",
                "failover_on_backend_shutdown = off",
                "health_check_period = 600",
                "num_init_children = 8",
            ]
        );
        return RestartDiscardingAsync(cancellation);
    }

    /// <summary>Restarts it with a failover_command that only prints a line, as in Bitnami's image.</summary>
    public Task RestartWithoutFailoverScriptAsync(CancellationToken cancellation)
    {
        File.AppendAllLines(_environment["pgpool.conf"], ["""failover_command = 'echo ">>> failover"'"""]);
        return RestartDiscardingAsync(cancellation);
    }

    /// <summary>Restarts it without a failover_command, and with a health check that keeps retrying.</summary>
    public Task RestartWithPatientHealthCheckAsync(CancellationToken cancellation) =>
        RestartAsync(
            [
                "failover_command = ''",
                $"follow_primary_command = 'echo follow %d to %m >> {_environment["commands"]}'",
                "failover_on_backend_error = off",
                "health_check_max_retries = 600",
                "connect_timeout = 2000",
                "num_init_children = 32",
            ],
            cancellation
        );

    /// <summary>Restarts it with further lines in its configuration.</summary>
    public Task RestartAsync(IEnumerable<string> settings, CancellationToken cancellation)
    {
        File.AppendAllLines(_environment["pgpool.conf"], settings);
        return RestartDiscardingAsync(cancellation);
    }

    /// <summary>Restarts it with the option -D, which discards the saved state of the servers.</summary>
    public async Task RestartDiscardingAsync(CancellationToken cancellation)
    {
        await StopAsync();
        await RunAsync(["-D"], cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        await StopAsync();
        await _environment.DisposeAsync();
    }

    bool IsStarted =>
        File.Exists(_environment["pgpool.log"])
        && File.ReadAllText(_environment["pgpool.log"]).Split("successfully started").Length > _starts;

    /// <summary>A regular shutdown releases the shared memory.</summary>
    public async Task StopAsync(string signal = "INT")
    {
        if (_process > 0)
            await _environment.StopProcessAsync(signal, _process, CancellationToken.None);
        _process = 0;
    }

    void Write(int controlPort)
    {
        _environment.Write("pgpool.conf", Configuration(controlPort));
        var hash = Convert.ToHexStringLower(MD5.HashData(Encoding.UTF8.GetBytes(_lab.Password)));
        _environment.Write("pcp.conf", $"{PcpUser}:{hash}\n");
        _environment.Write("pool_hba.conf", "host all all 127.0.0.1/32 scram-sha-256\n");
        _environment.Write("pool_passwd", $"{LabCluster.MonitorRole}:TEXT{_lab.Password}\n");
    }

    async Task RunAsync(IReadOnlyList<string> options, CancellationToken cancellation)
    {
        _starts++;
        _process = _environment.Start(
            "pgpool",
            PeerPrograms.Pgpool,
            [
                "-n",
                "-f",
                _environment["pgpool.conf"],
                "-F",
                _environment["pcp.conf"],
                "-a",
                _environment["pool_hba.conf"],
                .. options,
            ]
        );
        await _environment.UntilAsync(() => Task.FromResult(IsStarted), "pgpool is started", cancellation);
    }

    /// <summary>See https://www.pgpool.net/docs/latest/en/html/runtime-config.html.</summary>
    string Configuration(int controlPort)
    {
        var text = new StringBuilder(
            string.Create(
                CultureInfo.InvariantCulture,
                $"""
                backend_clustering_mode = 'streaming_replication'
                listen_addresses = '127.0.0.1'
                port = {Port}
                pcp_listen_addresses = '127.0.0.1'
                pcp_port = {controlPort}
                socket_dir = '{_environment.Directory}'
                pcp_socket_dir = '{_environment.Directory}'
                wd_ipc_socket_dir = '{_environment.Directory}'
                logdir = '{_environment.Directory}'
                pid_file_name = '{_environment["pgpool.pid"]}'
                pool_passwd = '{_environment["pool_passwd"]}'
                enable_pool_hba = on
                num_init_children = 4
                load_balance_mode = off
                memory_cache_enabled = off
                sr_check_period = 1
                sr_check_user = '{LabCluster.MonitorRole}'
                sr_check_password = 'TEXT{_lab.Password}'
                sr_check_database = 'postgres'
                health_check_period = {(_detachesServers ? 1 : 0)}
                health_check_user = '{LabCluster.MonitorRole}'
                health_check_password = 'TEXT{_lab.Password}'
                health_check_database = 'postgres'
                failover_command = 'echo failover %d >> {_environment["commands"]}'

                """
            )
        );
        foreach (var (index, instance) in _lab.Instances.Index())
            text.AppendLine(
                CultureInfo.InvariantCulture,
                $"""
                backend_hostname{index} = '{instance.Host}'
                backend_port{index} = {instance.Port}
                backend_flag{index} = '{(_detachesServers ? "ALLOW_TO_FAILOVER" : "DISALLOW_TO_FAILOVER")}'
                """
            );
        return text.ToString();
    }
}
