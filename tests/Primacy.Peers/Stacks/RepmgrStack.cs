namespace Primacy.Peers.Stacks;

/// <summary>repmgr, repmgrd and pgpool, configured as in Bitnami's chart but with shorter timeouts.</summary>
internal sealed class RepmgrStack(StackHosts hosts, StackOptions options) : ManagedStack(hosts, options)
{
    const string Repmgr = "repmgr -f ~/repmgr.conf";
    const int PcpPort = 9898;
    const string ShortTimes = "monitor_interval_secs=1\nreconnect_attempts=2\nreconnect_interval=3";

    public override IReadOnlyList<string> Witnesses => Options.HasWitness ? [$"db{Options.Nodes + 1}"] : [];

    IEnumerable<string> DaemonHosts => Nodes.Concat(Witnesses);

    public override string ManagersSetting(string cluster) =>
        HasRouter
            ? $"{{ repmgr: true, pgpool: [\"host={Hosts.Address(StackHosts.Router)} port={RouterPort}\"], "
                + $"pcp: {{ port: {PcpPort}, user: pcp, passwordFile: pcp.password }} }}"
            : "{ repmgr: true }";

    /// <summary>The hosts of all stacks share /tmp, where repmgr keeps files during a rejoin by default.</summary>
    public override IEnumerable<string> CommandSettings(string executable) =>
        [
            $"stopCommand: {Remote($"{Repmgr} node service --action=stop")}",
            "rejoinCommand: "
                + Remote(
                    $"{Repmgr} node rejoin --force-rewind --config-archive-dir ~ -d postgresql://repmgr@{{primaryHost}}/repmgr"
                ),
        ];

    public override void Configure(string node)
    {
        base.Configure(node);
        Hosts.Write(node, "repmgr.conf", Configuration(node));
    }

    public override async Task StartAsync()
    {
        await InitializeAsync("repmgr");
        await CreateLoginAsync("db1");
        await Hosts.RunAsync("db1", $"{Repmgr} primary register");
        foreach (var node in Nodes.Skip(1))
            await CloneAsync(node, "db1");
        await WaitForStandbysAsync("db1");
        foreach (var witness in Witnesses)
        {
            Configure(witness);
            await CreateServerAsync(witness, "repmgr");
            await CreateLoginAsync(witness);
        }
        await RegisterWitnessesAsync("db1");
        await PrepareAsync("db1");
    }

    /// <summary>repmgrd may have given up on a rejoined node, and pgpool does not attach one by itself.</summary>
    public override async Task PrepareAsync(string primary)
    {
        await ResetRouterAsync(primary);
        await Task.WhenAll(DaemonHosts.Select(RestartDaemonAsync));
    }

    /// <summary>
    /// If its first backend returns before the health check has detached it, pgpool rejects all new sessions until it
    /// is restarted. Only the lab reboots or clones a server that fast.
    /// </summary>
    public override async Task WaitForDetachAsync(IReadOnlyList<string> stopped)
    {
        if (HasRouter && stopped.Contains(Nodes[0]))
            await Hosts.UntilAsync(
                () => Hosts.Read(StackHosts.Router, "pgpool_status").StartsWith("down", StringComparison.Ordinal),
                $"pgpool has detached {Nodes[0]}"
            );
    }

    public override Task KillManagerAsync(string node) => Hosts.KillAsync(node, "repmgrd");

    /// <summary>A planned restart must not cause a failover.</summary>
    public override async Task RestartAsync(string primary)
    {
        await Task.WhenAll(Nodes.Select(KillManagerAsync));
        await base.RestartAsync(primary);
        await PrepareAsync(primary);
    }

    /// <summary>Takes the steps of <c>repmgr standby switchover</c>, which itself needs ssh.</summary>
    public override async Task SwitchOverAsync(string primary, string candidate)
    {
        await Task.WhenAll(DaemonHosts.Select(KillManagerAsync));
        await Hosts.RunAsync(primary, $"{Repmgr} node service --action=stop");
        await Hosts.RunAsync(candidate, $"{Repmgr} standby promote");
        await Hosts.RunAsync(primary, $"{Repmgr} {SourceOptions(candidate)} node rejoin");
        foreach (var sibling in Nodes.Except([primary, candidate]))
            await Hosts.RunAsync(sibling, $"{Repmgr} standby follow --upstream-node-id={candidate[^1]}");
        await RegisterWitnessesAsync(candidate);
        await PrepareAsync(candidate);
    }

    protected override async Task LaunchRouterAsync(string primary)
    {
        Hosts.Write(StackHosts.Router, "pgpool.conf", PgpoolConfiguration());
        Hosts.Write(StackHosts.Router, "pool_hba.conf", "host all all 0.0.0.0/0 scram-sha-256\n");
        Hosts.Write(
            StackHosts.Router,
            "pool_passwd",
            string.Concat(RouterLogins.Select(one => $"{one.Key}:TEXT{one.Value}\n"))
        );
        await Hosts.RunAsync(StackHosts.Router, $"echo pcp:$(pg_md5 {PasswordOf("pcp")}) >pcp.conf");
        await Hosts.RunAsync(StackHosts.Router, "rm -f pgpool.pid .s.PGSQL.*");
        // A pgpool that was killed has left 130 MB of shared memory behind. No segment of a server is that large.
        await Hosts.RunAsync(
            StackHosts.Router,
            "ipcs -m | awk '$5 > 1e8 && $6 == 0 { print $2 }' | xargs -r -n 1 ipcrm -m"
        );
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

    public override async Task RestorePrimaryAsync(IReadOnlyList<ServerState> servers)
    {
        if (servers.FirstOrDefault(server => server.Role is NodeRole.Standby) is { } standby)
            await Hosts.RunAsync(standby.Node, $"{Repmgr} standby promote");
        else
            await Task.WhenAll(servers.Select(server => BootAsync(server.Node)));
    }

    public override async Task CloneAsync(string node, string primary)
    {
        var source = SourceOptions(primary);
        await Hosts.RunAsync(node, $"{Repmgr} {source} standby clone --fast-checkpoint --force");
        await StartServerAsync(node);
        await Hosts.RunAsync(node, $"{Repmgr} {source} standby register --force");
    }

    async Task CreateLoginAsync(string node)
    {
        await CreateRoleAsync("repmgr", "SUPERUSER", node);
        await QueryAsync(node, "CREATE DATABASE repmgr OWNER repmgr");
    }

    async Task RegisterWitnessesAsync(string primary)
    {
        foreach (var witness in Witnesses)
            await Hosts.RunAsync(witness, $"{Repmgr} {SourceOptions(primary)} witness register --force");
    }

    string SourceOptions(string primary) => $"-h {Hosts.Address(primary)} -U repmgr -d repmgr";

    async Task RestartDaemonAsync(string node)
    {
        await KillManagerAsync(node);
        var logged = Hosts.Read(node, "repmgrd.log").Length;
        var ready = Witnesses.Contains(node) ? "] witness monitoring " : "] monitoring ";
        await Hosts.UntilAsync(
            async () =>
            {
                if (Hosts.Read(node, "repmgrd.log")[logged..].Contains(ready, StringComparison.Ordinal))
                    return true;
                // It ends if the node's registration has not been replayed yet.
                await StartDaemonAsync(node);
                return false;
            },
            $"repmgrd monitors on {node}"
        );
    }

    /// <summary>A second repmgrd ends at once, because of the lock.</summary>
    Task StartDaemonAsync(string node) =>
        Hosts.StartAsync(
            node,
            "repmgrd",
            "flock -no repmgrd.lock repmgrd -f ~/repmgr.conf --daemonize=false --no-pid-file"
        );

    /// <summary>Without keepalives, repmgrd hangs if a server becomes silent during a query.</summary>
    string Timeouts =>
        Options.RepmgrTimeouts
        ?? $"connect_timeout={Options.TimeoutSeconds} tcp_user_timeout={Options.TimeoutSeconds * 1000} "
            + "keepalives_idle=1 keepalives_interval=1";

    string Configuration(string node) =>
        $"""
            node_id={node[^1]}
            node_name='{node}'
            conninfo='host={Hosts.Address(
                node
            )} user=repmgr dbname=repmgr {Timeouts}'
            data_directory='{Hosts.Home(node)}/data'
            pg_bindir='{Hosts.ProgramDirectory}'
            pg_basebackup_options='--no-sync --no-manifest'
            priority={100 - (node[^1] - '0')}
            failover=automatic
            {(Options.HasDefaultManagerTimes ? "" : ShortTimes)}
            use_replication_slots=1
            promote_command='{Repmgr} standby promote'
            follow_command='{Repmgr} standby follow -W --upstream-node-id=%n'
            service_start_command='sh ~/ctl start'
            service_stop_command='sh ~/ctl -m fast stop'
            service_restart_command='sh ~/ctl -m fast restart'
            service_reload_command='sh ~/ctl reload'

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
            # The first sessions of pgpool 4.6.1 can wait forever for the lock of this cache.
            enable_shared_relcache = off
            load_balance_mode = off
            failover_on_backend_error = off
            search_primary_node_timeout = 0
            connect_timeout = {Options.TimeoutSeconds * 1000}
            # A check that hangs on a frozen server would hold up the failover.
            sr_check_period = 0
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
