using System.Text.Json;
using Primacy.Lab;

namespace Primacy.Peers.Stacks;

/// <summary>repmgr, repmgrd and pgpool, configured as in Bitnami's chart but with shorter timeouts.</summary>
internal sealed class RepmgrStack(StackHosts hosts, StackOptions options) : ManagedStack(hosts, options)
{
    const string Repmgr = "repmgr -f ~/repmgr.conf";
    const int PcpPort = 9898;

    bool _hasRouter;

    public override int RouterPort => 9999;

    public override string ManagersSetting =>
        $"{{ repmgr: {(Options.RepmgrDatabase == "repmgr" ? "true" : $"{{ database: {Options.RepmgrDatabase} }}")}"
        + (
            _hasRouter
                ? $", pgpool: [\"host={Hosts.Address(StackHosts.Router)} port={RouterPort}\"]"
                    + $", pcp: {{ port: {PcpPort}, user: pcp, passwordFile: pcp.password }} }}"
                : " }"
        );

    public override IEnumerable<string> CommandSettings =>
        [$"stopCommand: {Command("node service --action=stop")}", $"rejoinCommand: {Command(Rejoin("{primaryHost}"))}"];

    public override async Task StartAsync()
    {
        foreach (var node in Nodes)
        {
            Hosts.Write(node, "repmgr.conf", Configuration(node));
            Hosts.Write(node, ".pgpass", $"*:*:*:repmgr:{PasswordOf("repmgr")}\n");
        }
        await Hosts.RunAsync("db1", "initdb -D data -U postgres --no-sync --locale=C -E UTF8 --wal-segsize=1");
        Hosts.Write(
            "db1",
            "data/postgresql.conf",
            string.Concat(Settings.Select(setting => $"{setting.Key} = '{setting.Value}'\n"))
                + "listen_addresses = '*'\nshared_preload_libraries = 'repmgr'\n"
        );
        Hosts.Write("db1", "data/pg_hba.conf", string.Join('\n', AccessRules));
        await StartServerAsync("db1");
        await CreateRoleAsync("repmgr", "SUPERUSER");
        await QueryAsync("db1", $"CREATE DATABASE {Options.RepmgrDatabase} OWNER repmgr");
        await CreateSchemaAsync();
        await Hosts.RunAsync("db1", $"{Repmgr} primary register");
        foreach (var node in Nodes.Skip(1))
            await CloneAsync(node, "db1");
        await WaitForStandbysAsync("db1");
        await Task.WhenAll(Nodes.Select(StartDaemonAsync));
        await Hosts.UntilAsync(
            () =>
                Nodes.All(node => Hosts.Read(node, "repmgrd.log").Contains("] monitoring ", StringComparison.Ordinal)),
            "repmgrd monitors on all nodes"
        );
    }

    public override async Task StartRouterAsync()
    {
        _hasRouter = true;
        Hosts.Write(StackHosts.Router, "pgpool.conf", PgpoolConfiguration());
        Hosts.Write(StackHosts.Router, "pool_hba.conf", "host all all 0.0.0.0/0 scram-sha-256\n");
        Hosts.Write(
            StackHosts.Router,
            "pool_passwd",
            string.Concat(((string[])[ApplicationRole, "primacy"]).Select(role => $"{role}:TEXT{PasswordOf(role)}\n"))
        );
        await Hosts.RunAsync(StackHosts.Router, $"echo pcp:$(pg_md5 {PasswordOf("pcp")}) >pcp.conf");
        await ResetRouterAsync();
    }

    /// <summary>Restarts pgpool without its saved state, as a restart of its pod does.</summary>
    public override async Task ResetRouterAsync()
    {
        if (!_hasRouter)
            return;
        await Hosts.KillAsync(StackHosts.Router, "pgpool");
        await Hosts.RunAsync(StackHosts.Router, "rm -f pgpool.pid .s.PGSQL.*");
        await Hosts.StartAsync(
            StackHosts.Router,
            "pgpool",
            "pgpool -n -D -f ~/pgpool.conf -F ~/pcp.conf -a ~/pool_hba.conf"
        );
    }

    public override async Task BootAsync(string node)
    {
        Hosts.PowerOn(node);
        await StartServerAsync(node);
        await StartDaemonAsync(node);
    }

    /// <summary>Starts PostgreSQL unless it runs.</summary>
    public Task StartServerAsync(string node) =>
        Hosts.RunAsync(node, $"{Control(node)} status >/dev/null || {Control(node)} start");

    public override async Task RestorePrimaryAsync(IReadOnlyList<ServerState> servers)
    {
        if (servers.FirstOrDefault(server => server.Role is NodeRole.Standby) is { } standby)
            await Hosts.RunAsync(standby.Node, $"{Repmgr} standby promote");
        else
            await Task.WhenAll(servers.Select(server => BootAsync(server.Node)));
    }

    public override async Task StopAsync(string node)
    {
        await Hosts.KillAsync(node, "repmgrd");
        await Hosts.RunAsync(node, $"! {Control(node)} status >/dev/null || {Control(node)} -m fast stop");
    }

    public override async Task RejoinAsync(string node, string primary)
    {
        try
        {
            await Hosts.RunAsync(node, $"{Repmgr} {Rejoin(Hosts.Address(primary))}");
        }
        catch (LabException)
        {
            // repmgr rejoins neither a server that has crashed nor one on a later timeline.
            await StopAsync(node);
            await CloneAsync(node, primary);
        }
        await StartDaemonAsync(node);
    }

    /// <summary>The hosts of all stacks share /tmp, where repmgr keeps files during a rejoin by default.</summary>
    string Rejoin(string primary) =>
        $"node rejoin --force-rewind --config-archive-dir ~ -d postgresql://repmgr@{primary}/{Options.RepmgrDatabase}";

    string Command(string words) =>
        JsonSerializer.Serialize<string[]>(["sh", Hosts.RemoteShell, "{instance}", .. $"{Repmgr} {words}".Split(' ')]);

    string Control(string node) =>
        $"pg_ctl -s -w -t 170 -D {Hosts.Home(node)}/data -l {Hosts.Home(node)}/server.log -o \"-k {Hosts.Home(node)}\"";

    async Task CloneAsync(string node, string primary)
    {
        var source = $"-h {Hosts.Address(primary)} -U repmgr -d {Options.RepmgrDatabase}";
        await Hosts.RunAsync(node, $"rm -rf data && {Repmgr} {source} standby clone --fast-checkpoint --force");
        await StartServerAsync(node);
        await Hosts.RunAsync(node, $"{Repmgr} {source} standby register --force --wait-sync=60");
    }

    /// <summary>A second repmgrd ends at once, because of the PID file.</summary>
    Task StartDaemonAsync(string node) =>
        Hosts.StartAsync(node, "repmgrd", "repmgrd -f ~/repmgr.conf --daemonize=false --pid-file ~/repmgrd.pid");

    string Configuration(string node) =>
        $"""
            node_id={node[^1]}
            node_name='{node}'
            conninfo='host={Hosts.Address(
                node
            )} user=repmgr dbname={Options.RepmgrDatabase} connect_timeout={Options.TimeoutSeconds}'
            data_directory='{Hosts.Home(node)}/data'
            pg_bindir='{PeerPrograms.PostgresDirectory}'
            pg_basebackup_options='--no-sync'
            priority={100 - (node[^1] - '0')}
            failover=automatic
            monitor_interval_secs=1
            reconnect_attempts=2
            reconnect_interval=3
            use_replication_slots=1
            promote_command='{Repmgr} standby promote'
            follow_command='{Repmgr} standby follow -W --upstream-node-id=%n'
            service_start_command='{Control(node)} start'
            service_stop_command='{Control(node)} -m fast stop'
            service_restart_command='{Control(node)} -m fast restart'
            service_reload_command='{Control(node)} reload'

            """;

    string PgpoolConfiguration()
    {
        var home = Hosts.Home(StackHosts.Router);
        var backends = Nodes.Select(
            (node, index) =>
                $"""
                    backend_hostname{index} = '{Hosts.Address(node)}'
                    backend_port{index} = {Port}
                    backend_flag{index} = 'ALLOW_TO_FAILOVER'

                    """
        );
        return $"""
            backend_clustering_mode = 'streaming_replication'
            listen_addresses = '*'
            port = {RouterPort}
            pcp_listen_addresses = '*'
            pcp_port = {PcpPort}
            socket_dir = '{home}'
            pcp_socket_dir = '{home}'
            wd_ipc_socket_dir = '{home}'
            logdir = '{home}'
            pid_file_name = '{home}/pgpool.pid'
            pool_passwd = '{home}/pool_passwd'
            enable_pool_hba = on
            num_init_children = 12
            load_balance_mode = off
            failover_on_backend_error = off
            search_primary_node_timeout = 0
            connect_timeout = {Options.TimeoutSeconds * 1000}
            sr_check_period = 5
            sr_check_user = 'repmgr'
            sr_check_password = 'TEXT{PasswordOf("repmgr")}'
            health_check_period = 2
            health_check_timeout = {Options.TimeoutSeconds}
            health_check_max_retries = 1
            health_check_retry_delay = 1
            health_check_user = 'repmgr'
            health_check_password = 'TEXT{PasswordOf("repmgr")}'
            {string.Concat(backends)}
            """;
    }
}
