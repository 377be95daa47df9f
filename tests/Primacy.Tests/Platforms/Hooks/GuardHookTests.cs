using Primacy.Analysis;
using Primacy.Peers;
using Primacy.Peers.Stacks;
using Primacy.Topology;
using Xunit;
using static Primacy.Tests.Hooks.HostShell;

namespace Primacy.Tests.Hooks;

/// <summary>The guard and the rejoin under real repmgr. The tests run the drop-in's commands for systemd.</summary>
public sealed class GuardHookTests
{
    const string DropIn = "units/orders.service.d/primacy-guard.conf";
    const string Repmgr = "repmgr -f ~/repmgr.conf";

    static string Install => $"{TestedProgram.Path} hooks install --manager-config repmgr.conf";

    [Fact]
    [Trait("Category", "Long")]
    public async Task Guard_OldPrimaryBoots_RejoinsAndEveryCommitComesBack()
    {
        await using var hosts = CreateHosts();
        var stack = await StartAsync(hosts);
        await AsRootAsync(hosts, $"{Install} --guard --yes");
        using var service = new PrimacyService(TestedProgram.Path, stack, new()) { Logged = ServiceLog.Current.Add };
        await service.StartAsync();

        string[] others = ["db2", StackHosts.Monitor];
        await hosts.CutAsync("db1", others);
        await stack.QueryAsync("db1", "INSERT INTO commits VALUES ('lost')", "orders");
        await hosts.RunAsync("db1", "sh ctl -m immediate stop");
        await PromoteAsync(stack);
        // Before the promotion, the kernel would still deliver the commit from the socket of the stopped server.
        await hosts.HealAsync("db1", others);
        await BootAsync(stack);

        Assert.Equal(
            ["standby"],
            await stack.QueryAsync("db1", "SELECT type FROM repmgr.nodes WHERE node_id = 1", "repmgr")
        );
        await CheckWithRepmgrAsync(stack);
        await hosts.UntilAsync(service.HasDecodedFetchedWal, "the WAL that the guard has saved is decoded");
        Assert.Equal(0, await service.RunCommandAsync("recover", "orders", "--yes"));
        await HasRowsAsync(stack, "lost", "new");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Rejoin_AsAdvised_UsesRepmgrsLoginAndStartCommand()
    {
        await using var hosts = CreateHosts();
        var stack = await StartAsync(hosts);
        // It stays stopped, because the repmgrd of another test would make the command refuse a running server.
        await hosts.RunAsync("db1", "sh ctl stop");
        await PromoteAsync(stack);
        await hosts.RunAsync(
            "db2",
            "sed -i '1i host all,replication postgres all reject' data/pg_hba.conf; sh ctl reload"
        );
        var advice = PlatformAdvice.Rejoin(
            ClusterPlatform.Repmgr,
            new("db1"),
            new(new("db2"), hosts.Address("db2"), 5432),
            ["user=repmgr", "dbname=repmgr"]
        );
        var options = advice.Split("primacy rejoin -D DIR ")[1].Split(". ")[0];
        await hosts.RunAsync(
            "db1",
            """
            mkdir etc
            sed /^service_st/d repmgr.conf >etc/repmgr.conf
            for step in stop start; do
                echo "service_${step}_command='touch $HOME/did-$step; sh $HOME/ctl $step'" >>etc/repmgr.conf
            done
            """
        );

        await AsRootAsync(
            hosts,
            $"""
            mount --bind etc /etc/postgresql
            runuser -u "$(stat -c %U data)" -- env HOME="$PWD" PATH="{hosts.ProgramDirectory}:$PATH" \
                {TestedProgram.Path} rejoin -D data {options}
            ls did-start
            """
        );

        await CheckWithRepmgrAsync(stack);
        await HasRowsAsync(stack, "new");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Rejoin_FirstPrimaryWithDebiansName_PassesRepmgrsCheck()
    {
        await using var hosts = CreateHosts();
        var stack = await StartAsync(hosts);
        await hosts.RunAsync("db1", "sh ctl stop");
        await PromoteAsync(stack);

        var rejoin = $"{TestedProgram.Path} rejoin -D data";
        var options = $"--no-copy --primary 'host={hosts.Address("db2")} user=postgres'";
        await stack.QueryAsync("db2", "UPDATE repmgr.nodes SET slot_name = 'repmgr_slot_' || node_id", "repmgr");

        await hosts.RunAsync("db1", $"{rejoin} {options} --start-command false | grep 'is dropped on the primary'");
        Assert.Equal(
            ["0"],
            await stack.QueryAsync(
                "db2",
                "SELECT count(*)::text FROM pg_replication_slots WHERE NOT temporary",
                "repmgr"
            )
        );
        await stack.QueryAsync("db2", "SELECT pg_create_physical_replication_slot('repmgr_slot_1')::text", "repmgr");
        await hosts.RunAsync(
            "db1",
            $"! {rejoin} {options} --start-command false && {rejoin} --undo | grep 'pg_drop.*repmgr_slot_1'"
        );
        await hosts.RunAsync("db1", $"{rejoin} {options}");

        await CheckWithRepmgrAsync(stack);
        await HasRowsAsync(stack, "new");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Guard_NeedsConsentAndALogin_AndOutlastsPrimacyUntilItIsRemoved()
    {
        await using var hosts = CreateHosts();
        var stack = await StartAsync(hosts);
        var passwords = hosts.Read("db1", ".pgpass");
        hosts.Write("db1", ".pgpass", passwords.Replace("*:*:*", "*:*:repmgr", StringComparison.Ordinal));
        var refusal = await AsRootAsync(hosts, $"! {Install} --guard --yes");
        Assert.Contains("repmgr cannot log in to the database replication", refusal, StringComparison.Ordinal);
        hosts.Write("db1", ".pgpass", passwords);

        await AsRootAsync(hosts, $"{Install}; rm repmgr.conf.hooks/rewind; {InTerminal($"{Install} --yes", "y", "y")}");
        Assert.Equal("", hosts.Read("db1", DropIn));
        var dialogue = await AsRootAsync(hosts, $"rm repmgr.conf.hooks/rewind; {InTerminal(Install, "y", "y", "n")}");
        Assert.Contains("The guard hook works", dialogue, StringComparison.Ordinal);

        await hosts.RunAsync("db1", "sh ctl stop");
        await BootAsync(stack);
        await stack.QueryAsync("db1", "INSERT INTO commits VALUES ('a')", "orders");
        await hosts.RunAsync("db1", "sh ctl stop");
        var before = CommandOf(hosts, "ExecStartPre");
        await AsRootAsync(hosts, $"PGDATA=$PWD/data {before} | grep 'No other primary'");
        await AsRootAsync(hosts, $"PGDATA=$PWD/units {before} >said; grep 'No guard: .* not for' said");
        var version = hosts.Read("db1", "data/PG_VERSION").Trim();
        await AsRootAsync(hosts, $"echo 99 >data/PG_VERSION; {before} >said; grep 'No guard: .* PostgreSQL' said");
        await AsRootAsync(hosts, $"echo {version} >data/PG_VERSION");
        var check = $"{TestedProgram.Path} guard -D data --check-login --timeout 20s";
        var stopped = $"user=repmgr dbname=repmgr host={hosts.Address("db1")}";
        await hosts.RunAsync("db1", $"{check} '{stopped}' 2>&1 | grep 'no member responds'");
        await hosts.RunAsync(
            "db1",
            $"{check} '{stopped},{hosts.Address("db2")}' >tried && grep 'is not checked' tried"
        );
        var hidden = $"mount -t tmpfs none {Path.GetDirectoryName(TestedProgram.Path)}";
        var start = await AsRootAsync(hosts, $"{hidden}; {before}");
        Assert.Contains("Primacy is not installed", start, StringComparison.Ordinal);
        await stack.StartServerAsync("db1");
        await HasRowsAsync(stack, "a");

        await AsRootAsync(hosts, $"{TestedProgram.Path} hooks remove --manager-config repmgr.conf");
        var units = $"{hosts.Home("db1")}/units";
        Assert.Equal([$"{units}/orders.service"], Directory.GetFileSystemEntries(units));
        Assert.False(Directory.Exists($"{hosts.Home("db1")}/repmgr.conf.hooks"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Install_RepmgrNamesAnotherService_IsRefused()
    {
        await using var hosts = CreateHosts();
        await StartAsync(hosts);
        await hosts.RunAsync(
            "db1",
            "printf '[Service]\\nExecStart=/bin/true\\n' >units/mail.service; sed -i 's/start orders/start mail/' repmgr.conf"
        );

        var refusal = await AsRootAsync(hosts, $"! {Install} --guard --yes");

        Assert.Contains("names the unit mail", refusal, StringComparison.Ordinal);
        Assert.Empty(Directory.GetDirectories($"{hosts.Home("db1")}/units"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Guard_RefusesAtBoot_ShowsItsReasonAndStartsTheServerLater()
    {
        await using var hosts = CreateHosts();
        var stack = await StartAsync(hosts, nodes: 3);
        await AsRootAsync(hosts, $"{Install} --guard --yes");
        using var service = new PrimacyService(TestedProgram.Path, stack, new()) { Logged = ServiceLog.Current.Add };
        await service.StartAsync();
        await hosts.UntilAsync(
            async () => (await service.ProtectionAsync()).Contains("installed", StringComparison.Ordinal),
            "the service has seen the hook"
        );
        await hosts.CutAsync("db1", ["db2", "db3"]);
        await stack.QueryAsync("db1", "INSERT INTO commits VALUES ('lost')", "orders");
        await hosts.RunAsync("db1", "sh ctl -m immediate stop");
        await PromoteAsync(stack);
        // The commit is still in the socket of the stopped server, and must not reach the other standby either.
        await hosts.RunAsync("db3", "sh ctl restart");
        await hosts.HealAsync("db1", ["db2", "db3"]);
        await hosts.UntilAsync(
            async () => (await service.NextStepAsync())?.StartsWith("Let db1 rejoin", StringComparison.Ordinal) is true,
            "the service waits for the rejoin"
        );
        // These programs stand for systemd: one notes the transient unit's command, and the other its calls.
        hosts.Write("db1", "systemd-run", """until [ "$1" = /bin/sh ]; do shift; done; printf '%s\0' "$@" >retry""");
        hosts.Write("db1", "systemctl", """echo "$*" >>calls""");
        await hosts.RunAsync(
            "db1",
            "chmod +x systemd-run systemctl; sed -i 's/--wait 60s/--wait 1s/' repmgr.conf.hooks/guard"
        );

        await AsRootAsync(hosts, $"PATH=$PWD:$PATH; ! {CommandOf(hosts, "ExecStartPre")}");
        var retry = AsRootAsync(hosts, "PATH=$PWD:$PATH xargs -0 -a retry env");
        await hosts.UntilAsync(
            async () => await service.NextStepAsync() == "Make the other standbys follow db2.",
            "the service shows the step that the guard waits for"
        );
        await hosts.RunAsync("db3", $"{Repmgr} standby follow --upstream-node-id=2");
        await retry;

        Assert.EndsWith("start --no-block orders.service\n", hosts.Read("db1", "calls"), StringComparison.Ordinal);
        await BootAsync(stack);
        await CheckWithRepmgrAsync(stack);
        await hosts.UntilAsync(service.HasDecodedFetchedWal, "the WAL that the guard has saved is decoded");
        Assert.Equal(0, await service.RunCommandAsync("recover", "orders", "--yes"));
        await stack.QueryAsync("db2", "INSERT INTO commits VALUES ('then')", "orders");
        await HasRowsAsync(stack, "lost", "new", "then");
    }

    static StackHosts CreateHosts()
    {
        if (StackRun.Obstacle(PeerKind.Repmgr) is { } reason)
            Assert.Skip(reason);
        return new(TestContext.Current.CancellationToken);
    }

    /// <summary>Starts the members without repmgrd, so that only the test promotes.</summary>
    static async Task<RepmgrStack> StartAsync(StackHosts hosts, int nodes = 2)
    {
        var stack = new RepmgrStack(
            hosts,
            new(PeerKind.Repmgr)
            {
                Nodes = nodes,
                TimeoutSeconds = 20,
                Rejoin = RejoinSetup.Missing,
            }
        );
        await hosts.CreateAsync();
        await stack.StartAsync();
        await Task.WhenAll(stack.Nodes.Select(stack.KillManagerAsync));
        await hosts.RunAsync(
            "db1",
            """
            set -e
            mkdir units
            printf '[Service]\nExecStart=/bin/pg_ctl start -D %s\n' "$PWD/data" >units/orders.service
            sed -i "s|user=repmgr|& passfile=$HOME/.pgpass|; s|sh ~/ctl start|sudo systemctl start orders|" repmgr.conf
            sed -i 's|cluster_name=db1|cluster_name=15/main|' ctl
            sh ctl restart
            """
        );
        await stack.WaitForStandbysAsync("db1");
        return stack;
    }

    static async Task PromoteAsync(RepmgrStack stack)
    {
        await stack.Hosts.RunAsync("db2", $"{Repmgr} standby promote");
        await stack.QueryAsync("db2", "INSERT INTO commits VALUES ('new')", "orders");
    }

    static async Task BootAsync(RepmgrStack stack)
    {
        await AsRootAsync(stack.Hosts, CommandOf(stack.Hosts, "ExecStartPre"));
        await stack.StartServerAsync("db1");
        await AsRootAsync(stack.Hosts, CommandOf(stack.Hosts, "ExecStartPost"));
    }

    static async Task CheckWithRepmgrAsync(RepmgrStack stack)
    {
        await stack.WaitForStandbysAsync("db2");
        foreach (var node in stack.Nodes)
            await stack.Hosts.RunAsync(node, $"{Repmgr} node check && {Repmgr} cluster show");
    }

    static async Task HasRowsAsync(RepmgrStack stack, params string[] marks)
    {
        const string Marks = "SELECT mark FROM commits ORDER BY 1";
        foreach (var node in stack.Nodes)
            await stack.Hosts.UntilAsync(
                async () => (await stack.QueryAsync(node, Marks, "orders")).SequenceEqual(marks),
                $"{node} has each row once"
            );
    }

    /// <summary>Returns a command of the drop-in for a shell. systemd reads $$ as $.</summary>
    static string CommandOf(StackHosts hosts, string setting) =>
        Assert
            .Single(
                hosts.Read("db1", DropIn).Replace("\\\n", "", StringComparison.Ordinal).Split('\n'),
                line => line.StartsWith(setting, StringComparison.Ordinal)
            )
            .Split('+', 2)[1]
            .Replace("%n", "orders.service", StringComparison.Ordinal)
            .Replace("$$", "$", StringComparison.Ordinal);
}
