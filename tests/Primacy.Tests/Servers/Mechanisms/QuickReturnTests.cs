using Primacy.Analysis;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>A return is proven if the promotion is observed within a second of the primary's last answer.</summary>
[Trait("Category", "Mechanisms")]
[Collection(nameof(Alone))]
public sealed class QuickReturnTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M1_Primary_that_returns_within_one_poll_is_reported_as_returned(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M1 old primary returns within one poll", major);

        await cluster.BreakAsync(async lab =>
        {
            await lab.FailOverAsync(from: 1, to: 2);
            await lab.StartAsync(1, MonitoredCluster.Cancellation);
        });

        await cluster.Service.WaitForRestartAsync("node-1");
        await cluster.WaitForPrimaryAsync("node-2");
        var failover =
            cluster.Service.LastKnown("node-2").RoleSince
            - cluster.Service.LastKnown("node-1").PreviousPostmasterSeenAt;
        TestContext.Current.TestOutputHelper?.WriteLine($"the promotion was observed after {failover}");
        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.Returned, Keep = "node-2" }
        );
    }
}
