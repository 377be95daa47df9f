using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>
/// Two HA managers with different primaries after a configuration change. Two halves of a pgpool watchdog and the two
/// kinds of Kubernetes leader objects are not tested separately, because they have the same result.
/// </summary>
[Trait("Category", "Mechanisms")]
public sealed class ConflictingManagerTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Long")]
    public async Task M9_Two_pgpools_that_route_to_different_primaries_decide_nothing(int? major)
    {
        await using var pgpools = new PgpoolServers();
        await using var cluster = await MonitoredCluster.StartAsync(
            new ClusterSetup
            {
                Mechanism = "M9 pgpool -D beside another pgpool",
                Major = major,
                // With a third server, pgpool would follow its primary.
                Servers = 2,
                Members = ["node-1", "node-2"],
            },
            lab => pgpools.StartAsync(lab, count: 2, detachesServers: true)
        );
        // Both sides need client data from the start, or the side without any would decide it.
        await cluster.Lab.StopReceivingAsync(2);
        await cluster.InsertOrdersAsync(1);
        await cluster.Lab.FailOverAsync(from: 1, to: 2);
        await cluster.WaitForReportAsync(
            report => pgpools.Names(report, 0, "node 1"),
            "the first pgpool has failed over"
        );
        await cluster.WaitForReportAsync(
            report => pgpools.Names(report, 1, "node 1"),
            "the second pgpool has failed over"
        );
        await cluster.InsertOrdersAsync(2);

        await cluster.WaitForPrimaryAsync("node-2");
        await cluster.WaitUntilUnreachableAsync("node-1");
        await cluster.BreakAsync(async lab =>
        {
            await lab.StartAsync(1, MonitoredCluster.Cancellation);
            await cluster.InsertOrdersAsync(1);
            await pgpools[0].RestartDiscardingAsync(MonitoredCluster.Cancellation);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Returned,
                Keep = "node-2",
                Texts = ["it was promoted while node-1 was down"],
                Evidence = [pgpools.DescribeVote(0, "node-1"), pgpools.DescribeVote(1, "node-2")],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.UnderPatroni), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Long")]
    public async Task M9_Two_Patronis_with_different_stores_have_no_quorum_vote(int major)
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(MonitoredCluster.Cancellation, major);
        await using var cluster = await MonitoredManagedCluster.StartAsync(
            "M9 one Patroni moved to another etcd",
            patroni,
            new ManagerOptions { Patroni = new PatroniOptions { Urls = [.. patroni.Urls] } },
            major
        );

        await cluster.Service.BreakAsync(async () =>
        {
            // The restarted server never streams, so its promotion is only proven if a probe finds it as a standby.
            await patroni.MoveToAnotherStoreAsync(
                2,
                () => cluster.Service.WaitForRestartAsync("node-2"),
                MonitoredCluster.Cancellation
            );
            Assert.Equal(2, await patroni.WaitForFailoverAsync(from: 1, MonitoredCluster.Cancellation));
            await cluster.InsertOrdersAsync(1);
            await cluster.InsertOrdersAsync(2);
        });

        await cluster.Service.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                Keep = "node-1",
                Evidence =
                [
                    "node-3 votes for node-1: it follows node-1.",
                    $"Patroni ({patroni.Urls[0]}, {patroni.Urls[1]}) has no vote: it names node-1 and node-2.",
                ],
            }
        );
    }
}
