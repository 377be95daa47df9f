using Primacy.Peers;
using Primacy.Peers.Stacks;
using Xunit;

namespace Primacy.Tests.Saving.CatchUp;

/// <summary>The set-up of the manual and a failover under real managers, with the roles of <c>init</c>.</summary>
public sealed class ManagedCatchUpTests
{
    const string IsRecorded = "SELECT state FROM pg_stat_replication WHERE write_lsn >= pg_current_wal_flush_lsn()";

    [Theory]
    [InlineData("patroni.yml", "  pre_promote: sh -c 'echo ran >~/former' \"it's\"")]
    [InlineData(
        "repmgr.conf",
        "promote_command='echo ''ran'' >~/former && repmgr -f ~/repmgr.conf standby promote'",
        Traits = ["Category", "Repetition"]
    )]
    [Trait("Category", "Long")]
    public async Task Manager_PromotesALaggingStandby_WithEveryCommitAndItsFormerScript(string file, string former)
    {
        var manager = file is "patroni.yml" ? PeerKind.Patroni : PeerKind.Repmgr;
        if (StackRun.Obstacle(manager) is { } reason)
            Assert.Skip(reason);
        var options = new StackOptions(manager)
        {
            Nodes = 2,
            TimeoutSeconds = 9,
            Rejoin = RejoinSetup.Missing,
        };
        await using var hosts = new StackHosts(TestContext.Current.CancellationToken);
        ManagedStack stack =
            manager is PeerKind.Patroni ? new PatroniStack(hosts, options) : new RepmgrStack(hosts, options);
        using var service = new PrimacyService(TestedProgram.Path, stack, new()) { Logged = ServiceLog.Current.Add };
        await hosts.CreateAsync();
        await hosts.LinkProgramsAsync();
        await stack.StartAsync();
        await service.StartAsync();
        var configuration = $"{hosts.Read("db2", file)}{former}\n";
        hosts.Write("db2", file, configuration);

        await service.InstallCatchUpAsync("db2", $"--manager-config {file} --refuse-incomplete --timeout 10m");
        await hosts.CutAsync("db1", ["db2"]);
        await stack.QueryAsync("db1", "CREATE TABLE added AS SELECT 'kept' AS mark");
        await hosts.UntilAsync(async () => await stack.QueryAsync("db1", IsRecorded) is not [], "the WAL is recorded");
        await hosts.PowerOffAsync("db1");
        await hosts.UntilAsync(async () => (await stack.StateAsync("db2")).Role is NodeRole.Primary, "db2 takes over");

        Assert.Equal(["kept"], await stack.QueryAsync("db2", "SELECT mark FROM added"));
        Assert.Equal("ran\n", hosts.Read("db2", "former"));
        await service.RunCommandAsync("plan", "orders", "--readiness");
        await hosts.UntilAsync(
            async () =>
                (await service.ProtectionAsync()).Contains("\"catchUp\":\"installed\"", StringComparison.Ordinal),
            "the state of protection shows the hook"
        );
        await hosts.RunAsync("db2", $"{TestedProgram.Path} hooks remove --manager-config {file}");
        Assert.Equal(configuration, hosts.Read("db2", file));
    }
}
