using Primacy.Peers;
using Primacy.Peers.Stacks;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>
/// <c>repair: protect</c> beside real HA managers and routers, judged by clients and servers. Times and the comparison
/// with the manager alone are left to <c>bench/repair managers</c>.
/// </summary>
[Trait("Category", "Slow")]
public sealed class ManagedProtectionTests
{
    [Fact]
    public Task Repmgr_FormerPrimaryReturns_IsFencedAndRejoinedWithoutOperator() =>
        AssertProtectedAsync(PeerKind.Repmgr, run => RepmgrFaults.ReturnAsync(run, ReturnKind.Reboot));

    [Fact]
    public Task Patroni_LeaderIsPassedOver_IsFencedAndItsRowsAreExported() =>
        AssertProtectedAsync(
            PeerKind.Patroni,
            async run =>
            {
                await PatroniFaults.PassOverAsync(run, HostSignal.Kill);
                await run.Hosts.UntilAsync(() => run.Primacy!.HasLogged("repair.rows"), "the rows are exported");
                await PatroniFaults.ReturnAsync(run);
                await run.SettleAsync();
            }
        );

    static async Task AssertProtectedAsync(PeerKind manager, Func<StackRun, Task> script)
    {
        if (StackRun.Obstacle(manager) is { } reason)
            Assert.Skip(reason);
        // With these timeouts, a busy machine causes neither a failover nor an intervention.
        var options = new StackOptions(manager, ClientKind.Routed, ClientKind.Old)
        {
            Nodes = 2,
            TimeoutSeconds = 30,
            ReactionSeconds = 180,
        };

        var result = await StackRun.ExecuteAsync(
            options,
            TestedProgram.Path,
            script,
            TestContext.Current.CancellationToken
        );

        TestContext.Current.TestOutputHelper!.WriteLine(result.Timeline);
        Assert.Null(result.Error);
        Assert.Contains("repair.fence", result.Reactions);
        Assert.Equal("db2", result.Survivor);
        Assert.Equal(0, result.Unexported);
        Assert.Empty(result.OperatorActions);
    }
}
