using Primacy.Peers;
using Primacy.Peers.Stacks;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The hook under real managers, from its installation to recovered rows and its removal.</summary>
public sealed class ManagedHookTests
{
    [Fact]
    public Task Patroni_RewindsACrashedPrimary_EveryCommitComesBack() =>
        RunAsync(PeerKind.Patroni, "patroni.yml", ReturnUnseenAsync);

    [Fact]
    [Trait("Category", "Long")]
    public Task Patroni_RewindsACrashedPrimaryThatFirstRanAsAStandby_EveryCommitComesBackOnce() =>
        RunAsync(PeerKind.Patroni, "patroni.yml", ReturnAsStandbyAsync);

    [Fact]
    [Trait("Category", "Repetition")]
    public Task Repmgr_RewindsACrashedPrimary_EveryCommitComesBack() =>
        RunAsync(PeerKind.Repmgr, "repmgr.conf", ReturnUnseenAsync);

    static async Task RunAsync(PeerKind manager, string file, Func<ManagedStack, PrimacyService, Task> returnAsync)
    {
        if (StackRun.Obstacle(manager) is { } reason)
            Assert.Skip(reason);
        var options = new StackOptions(manager)
        {
            Nodes = 2,
            TimeoutSeconds = 20,
            Rejoin = RejoinSetup.Missing,
        };
        var (timeline, origin) = (new Timeline(), Timeline.Now);
        await using var hosts = new StackHosts(TestContext.Current.CancellationToken);
        ManagedStack stack =
            manager is PeerKind.Patroni ? new PatroniStack(hosts, options) : new RepmgrStack(hosts, options);
        using var service = new PrimacyService(TestedProgram.Path, stack, timeline) { Logged = ServiceLog.Current.Add };
        try
        {
            await hosts.CreateAsync();
            await hosts.LinkProgramsAsync();
            await stack.StartAsync();
            var (configuration, starts) = (hosts.Read("db1", file), stack.Starts());

            Assert.Contains("Run: primacy hooks install", await HooksAsync("check", 1), StringComparison.Ordinal);
            Assert.Contains("The rewind hook works", await HooksAsync("install", 0), StringComparison.Ordinal);
            await service.StartAsync();
            await ProtectionShowsAsync("""{"instance":"db1","rewind":"installed",""");
            await ProtectionShowsAsync("""{"instance":"db2","rewind":"missing",""");
            Assert.Equal(starts, stack.Starts());

            await LoseCommitsAsync(stack);
            await returnAsync(stack, service);
            Assert.Equal(0, await service.RunCommandAsync("recover", "orders", "--yes"));
            Assert.Equal(["a", "b"], await stack.QueryAsync("db2", "SELECT mark FROM commits ORDER BY 1", "orders"));
            await hosts.UntilAsync(async () => await service.OpenLossesAsync() is [], "the loss is closed");

            Assert.Contains(
                "the only copy",
                await HooksAsync($"remove --manager-config {file}", 0),
                StringComparison.Ordinal
            );
            Assert.Equal(configuration, hosts.Read("db1", file));
            Assert.NotNull(new FileInfo($"{hosts.ProgramDirectory}/pg_rewind").LinkTarget);
            await HooksAsync($"remove --purge --manager-config {file} </dev/null", 1);
            await HooksAsync($"remove --purge --yes --manager-config {file}", 0);
            Assert.False(Directory.Exists($"{hosts.Home("db1")}/data.rescue"));
        }
        finally
        {
            TestContext.Current.TestOutputHelper!.WriteLine(timeline.Format(origin, []));
        }

        Task ProtectionShowsAsync(string text) =>
            hosts.UntilAsync(
                async () => (await service.ProtectionAsync()).Contains(text, StringComparison.Ordinal),
                text
            );

        async Task<string> HooksAsync(string arguments, int expected)
        {
            await hosts.RunAsync(
                "db1",
                $"{TestedProgram.Path} hooks {arguments} >out 2>&1; code=$?; cat out; [ $code = {expected} ]"
            );
            return hosts.Read("db1", "out");
        }
    }

    /// <summary>Neither Primacy nor the standby sees the commits.</summary>
    static async Task LoseCommitsAsync(ManagedStack stack)
    {
        var hosts = stack.Hosts;
        await hosts.CutAsync("db1", ["db2", StackHosts.Monitor]);
        await stack.QueryAsync("db1", "INSERT INTO commits VALUES ('a')", "orders");
        await stack.QueryAsync("db1", "INSERT INTO commits VALUES ('b')", "orders");
        await hosts.PowerOffAsync("db1");
        await hosts.UntilAsync(async () => (await stack.StateAsync("db2")).Role is NodeRole.Primary, "db2 takes over");
        await stack.QueryAsync("db2", "CHECKPOINT");
        await hosts.HealAsync("db1", ["db2"]);
        hosts.PowerOn("db1");
    }

    /// <summary>The hook has the only copy of the commits when Primacy sees db1 again.</summary>
    static async Task ReturnUnseenAsync(ManagedStack stack, PrimacyService service)
    {
        await RejoinAsync(stack);
        // Patroni may start db1 as a standby before it rewinds it. Primacy would then export the rows from the running
        // server, and have no reason to fetch the hook's WAL.
        await stack.WaitForStandbysAsync("db2");
        await stack.Hosts.HealAsync("db1", [StackHosts.Monitor]);
        await stack.Hosts.UntilAsync(service.HasDecodedFetchedWal, "the WAL of the hook is decoded");
    }

    /// <summary>Primacy exports the commits from the running server, and the hook then saves them once more.</summary>
    static async Task ReturnAsStandbyAsync(ManagedStack stack, PrimacyService service)
    {
        var hosts = stack.Hosts;
        await hosts.HealAsync("db1", [StackHosts.Monitor]);
        await hosts.RunAsync(
            "db1",
            "postgres --single -D ~/data postgres </dev/null && touch ~/data/standby.signal "
                + "&& pg_ctl start -w -D ~/data -l ~/server.log"
        );
        await hosts.UntilAsync(service.HasExportedFromServer, "the rows of the running server are exported");
        await RejoinAsync(stack);
        await stack.WaitForStandbysAsync("db2");
    }

    static async Task RejoinAsync(ManagedStack stack)
    {
        var hosts = stack.Hosts;
        if (stack is PatroniStack)
        {
            await stack.BootAsync("db1");
            return;
        }
        const string Primaries = "SELECT node_name FROM repmgr.nodes WHERE type = 'primary' AND active";
        await hosts.UntilAsync(
            async () => await stack.QueryAsync("db2", Primaries, "repmgr") is ["db2"],
            "repmgr knows it"
        );
        await hosts.RunAsync(
            "db1",
            "repmgr -f ~/repmgr.conf node rejoin --force-rewind --no-wait --config-archive-dir ~ "
                + $"-d postgresql://repmgr@{hosts.Address("db2")}/repmgr"
        );
    }
}
