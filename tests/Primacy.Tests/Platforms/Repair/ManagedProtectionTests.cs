using Primacy.Peers;
using Primacy.Peers.Stacks;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>
/// <c>repair: protect</c> beside real HA managers and routers, judged by clients and servers. Times and the comparison
/// with the manager alone are left to <c>bench/repair managers</c>.
/// </summary>
public sealed class ManagedProtectionTests
{
    [Fact]
    public Task Repmgr_FormerPrimaryReturns_IsFencedAndRejoinedWithoutOperator() =>
        AssertProtectedAsync(PeerKind.Repmgr, EventKind.Return);

    [Fact]
    [Trait("Category", "Long")]
    public Task Patroni_LeaderIsPassedOver_IsFencedAndItsRowsAreExported() =>
        AssertProtectedAsync(PeerKind.Patroni, EventKind.KilledManager);

    static async Task AssertProtectedAsync(PeerKind manager, EventKind kind)
    {
        if (StackRun.Obstacle(manager) is { } reason)
            Assert.Skip(reason);
        // With this timeout, a busy machine causes neither a failover nor an intervention.
        var options = new StackOptions(manager) { Nodes = 2, TimeoutSeconds = 60 };

        var run = await StackRun.ExecuteAsync(
            new Scenario(options, new StackEvent(kind)),
            TestedProgram.Path,
            TestContext.Current.CancellationToken
        );

        ServiceLog.Current.Add(run.Timeline);
        Assert.Null(run.Error);
        var result = Assert.Single(run.Events);
        Assert.Contains(result.Actions, one => one.Text.Contains("repair.fence", StringComparison.Ordinal));
        Assert.Equal("db2", result.Survivor);
        Assert.Empty(result.Unsaved);
        Assert.Empty(result.OperatorActions);
    }
}
