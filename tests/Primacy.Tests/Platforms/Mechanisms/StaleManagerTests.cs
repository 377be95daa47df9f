using Primacy.Analysis;
using Primacy.Evidence;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>
/// An HA manager names one primary while PostgreSQL has two. Instead of bugs in old releases, the tests reproduce their
/// results: a frozen manager, a stale store, and a manager that does not detect the change.
/// </summary>
[Trait("Category", "Mechanisms")]
public sealed class StaleManagerTests
{
    /// <summary>A frozen Patroni on the primary is reported before its key expires and causes the split.</summary>
    static readonly VerdictCode[] SilentPatroni = [VerdictCode.ManagerDisagrees];

    [Theory]
    [MemberData(nameof(MechanismVersions.UnderPatroni), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Long")]
    public async Task M4_Quorum_decides_if_a_frozen_Patroni_leaves_its_primary_running(int major)
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(MonitoredCluster.Cancellation, major);
        await using var cluster = await MonitoredManagedCluster.StartAsync(
            "M4 Patroni frozen, its key expires (ttl 30 s)",
            patroni,
            new ManagerOptions { Patroni = new PatroniOptions { Urls = [.. patroni.Urls] } },
            major
        );
        var former = await patroni.PrimaryAsync(MonitoredCluster.Cancellation);
        var elected = 0;

        await cluster.Service.BreakAsync(async () =>
        {
            await patroni.FreezeManagerAsync(former, MonitoredCluster.Cancellation);
            elected = await patroni.WaitForFailoverAsync(former, MonitoredCluster.Cancellation);
            await cluster.InsertOrdersAsync(former);
            await cluster.InsertOrdersAsync(elected);
        });

        var keep = PatroniCluster.NameOf(elected);
        await cluster.Service.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                Keep = keep,
                Evidence = [$"Patroni ({patroni.Urls[elected - 1]}) votes for {keep}: it names {keep}, with a quorum."],
                OtherVerdicts = SilentPatroni,
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.UnderPatroni), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Repetition")]
    public async Task M4_Quorum_decides_against_a_majority_with_stale_data(int major)
    {
        Primacy.Tests.Evidence.ManagerLabs.SkipIfMissing(PeerKind.Patroni);
        await using var patroni = await PatroniCluster.StartAsync(MonitoredCluster.Cancellation, major);
        await using var cluster = await MonitoredManagedCluster.StartAsync(
            "M4 stale read of etcd on a standby (ttl 30 s)",
            patroni,
            new ManagerOptions { Patroni = new PatroniOptions { Urls = [.. patroni.Urls] } },
            major
        );

        await cluster.Service.BreakAsync(async () =>
        {
            patroni.DisconnectLastFromEtcd();
            await patroni.FreezeManagerAsync(1, MonitoredCluster.Cancellation);
            Assert.Equal(2, await patroni.WaitForFailoverAsync(1, MonitoredCluster.Cancellation));
            await cluster.InsertOrdersAsync(1);
            await cluster.InsertOrdersAsync(2);
        });

        await cluster.Service.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                Keep = "node-2",
                Evidence =
                [
                    $"Patroni ({patroni.Urls[1]}) votes for node-2: it names node-2, with a quorum.",
                    "node-3 votes for node-1: it follows node-1.",
                ],
                OtherVerdicts = SilentPatroni,
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Long")]
    public async Task M4_Pgpool_that_names_the_former_primary_does_not_decide(int? major)
    {
        await using var pgpools = new PgpoolServers();
        await using var cluster = await MonitoredCluster.StartAsync(
            new ClusterSetup { Mechanism = "M4 pgpool names the former primary yet", Major = major },
            lab => pgpools.StartAsync(lab, count: 1)
        );

        await cluster.BreakAsync(async lab =>
        {
            await lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
            await lab.PromoteAsync(2, MonitoredCluster.Cancellation);
            await cluster.InsertOrdersAsync(1);
            await cluster.InsertOrdersAsync(2);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                Keep = "node-2",
                KeepBeforeWrites = "node-1",
                Evidence = [pgpools.DescribeVote(0, "node-1"), "node-3 votes for node-2: it follows node-2."],
            }
        );
    }
}
