using Primacy.Peers.Stacks;

namespace Primacy.Bench.Operations;

/// <summary>repmgr with ssh between the hosts. In a split, its two routers can lead to different primaries.</summary>
internal sealed class Repmgr(Site site, StackOptions options)
    : ClusterManager(site, new RepmgrStack(site.Hosts, options))
{
    const string Ssh = """ssh, -oBatchMode=yes, -oServerAliveInterval=10, "postgres@{host}", """;

    /// <summary>The lines of the manual's recipe. They continue the mapping <c>repair</c>.</summary>
    const string Commands = $$"""
              stopCommand: [{{Ssh}}"repmgr -f /etc/repmgr.conf node service --action=stop"]
              rejoinCommand: [{{Ssh}}"repmgr -f /etc/repmgr.conf node rejoin --force-rewind -d postgresql://repmgr@{primaryHost}/repmgr"]
        """;

    public override string FileName => "repmgr.conf";

    public override bool KeepsLogicalSlots => false;

    /// <summary>The one key of all members and of the service.</summary>
    string Key => $"{Hosts.Root}/key";

    public override async Task PrepareHostAsync(string node)
    {
        await Systems.RunQuietlyAsync(
            node,
            $"""
            ln -s "$PWD/repmgr.conf" /etc/repmgr.conf
            [ -e {Key} ] || ssh-keygen -q -t ed25519 -N '' -f {Key}
            {InstallKey("postgres", Hosts.Home(node))}
            install -o postgres -m 600 {Key}.pub .ssh/authorized_keys
            usermod -p '*' postgres
            /usr/sbin/sshd -o UsePAM=no
            """
        );
    }

    public override async Task CreateAsync()
    {
        await Stack.StartAsync();
        await Site.QueryAsync(Subscriber.Publication);
    }

    public override async Task CompleteConfigurationAsync()
    {
        if (Site.FindRouter(RouterKind.Pgpool) is { Address: var (host, port) })
            await Site.Installation.RunAsync(
                $$"""
                echo {{ManagedStack.PasswordOf("pcp")}} | install -g primacy -m 640 /dev/stdin /etc/primacy/pcp.password
                pool='pgpool: [host={{host}} port={{port}}], pcp: { user: pcp, passwordFile: pcp.password }'
                sed -i "/^    managers:/s| }\$|, $pool }|" {{Installation.Configuration}}
                """
            );
        File.AppendAllText(Systems.PathOf(Site.Watcher, Installation.Configuration), $"{Commands}\n");
        await Systems.RootAsync(
            Site.Watcher,
            $"""
            install -d -o primacy -g primacy -m 700 /var/lib/primacy
            {InstallKey("primacy", "/var/lib/primacy")}
            runuser -u primacy -- primacy config check --connect {Installation.Configuration}
            """
        );
    }

    public override async Task ChangeMembersAsync(string? retired)
    {
        if (retired is not null)
            await RunAsync(Site.Primary, $"standby unregister --node-id={retired[^1]}");
        await ReopenRoutersAsync();
    }

    /// <summary>
    /// The stack restarts pgpool. After a split, the primary may not be the member that was promoted last.
    /// </summary>
    public override async Task WaitUntilReadyAsync()
    {
        if (Site.FindRouter(RouterKind.VirtualAddress) is { } address)
            await address.ResetAsync();
        await Stack.PrepareAsync(Site.Primary);
    }

    /// <summary>pgpool does not attach a server again by itself.</summary>
    public override Task ReopenRoutersAsync() => Stack.ResetRouterAsync(Site.Primary);

    public override Task PauseAsync() => RunAsync(Site.Primary, "service pause");

    public override Task ResumeAsync() => RunAsync(Site.Primary, "service unpause");

    public override async Task StopAsync(string node)
    {
        await Stack.KillManagerAsync(node);
        await RunAsync(node, "node service --action=stop");
    }

    /// <summary>The election would wait for a frozen repmgrd, but leaves out one that has ended properly.</summary>
    public override Task SuspendAsync(string node) => Hosts.SignalAsync(node, HostSignal.Terminate, "repmgrd");

    public override Task ContinueAsync(string node) => Stack.BootAsync(node);

    public override async Task BootAsync(string node)
    {
        Hosts.PowerOn(node);
        if (!await Hosts.IsRunningAsync(node, "sshd"))
            await Systems.RunQuietlyAsync(node, "/usr/sbin/sshd -o UsePAM=no");
        await Stack.BootAsync(node);
    }

    public override async Task RestartAsync(string node)
    {
        await PauseAsync();
        await RunAsync(node, "node service --action=restart");
        await Hosts.UntilAsync(Site.IsWholeAsync, "the standbys stream again");
        await ResumeAsync();
    }

    public override Task SwitchOverAsync(string candidate) =>
        RunAsync(candidate, "standby switchover --siblings-follow");

    public override Task ReinitializeAsync(string node) => Stack.CloneAsync(node, Site.Primary);

    /// <summary>The new version of PostgreSQL has another one of repmgr, so the members register again.</summary>
    public override async Task BeginUpgradeAsync()
    {
        await Task.WhenAll(Stack.Nodes.Select(Stack.KillManagerAsync));
        await Stack.QueryAsync(Site.Primary, "DROP EXTENSION repmgr CASCADE", "repmgr");
    }

    public override Task ConfigureUpgradeAsync(string node, string formerData) =>
        Systems.PostgresAsync(
            node,
            $"""
            sed -i -e "/^data_directory/s|/{formerData}'|/{Site.Data}'|" \
                -e "s|^pg_bindir.*|pg_bindir='{Site.ProgramsOf(Site.Version)}'|" repmgr.conf
            sed -i 's|~/{formerData} |~/{Site.Data} |' ctl
            """
        );

    public override async Task StartUpgradedAsync(string formerData)
    {
        await Systems.PostgresAsync(
            Site.Primary,
            $"cp {formerData}/postgresql.conf {formerData}/pg_hba.conf {Site.Data}"
        );
        await Stack.StartServerAsync(Site.Primary);
        await RunAsync(Site.Primary, "primary register");
    }

    public override Task ChangePasswordAsync(string node, string former) =>
        Systems.PostgresAsync(node, $"sed -i 's/{former}/{Site.SuperuserPassword}/' .pgpass");

    string InstallKey(string user, string home) =>
        $"""
            install -d -o {user} -m 700 {home}/.ssh
            install -o {user} -m 600 {Key} {home}/.ssh/id_ed25519
            echo "* $(cat /etc/ssh/ssh_host_ed25519_key.pub)" >/etc/ssh/ssh_known_hosts
            """;

    Task<string> RunAsync(string node, string arguments) =>
        Systems.PostgresAsync(node, $"repmgr -f /etc/repmgr.conf {arguments}");
}
