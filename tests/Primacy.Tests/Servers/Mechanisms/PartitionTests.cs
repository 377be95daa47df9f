using Primacy.Analysis;
using Primacy.Lab;
using Primacy.Lab.Networking;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Network partitions in which the old primary is not fenced.</summary>
[Trait("Category", "Mechanisms")]
public sealed class PartitionTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M2_Old_primary_reachable_only_for_clients_is_suspected(int? major)
    {
        await using var cluster = await StartAsync("M2 old primary cut off from all but its clients", major);

        await cluster.BreakAsync(async lab =>
        {
            await lab.PartitionAsync(1, MonitoredCluster.Cancellation);
            await lab.PromoteAsync(2, MonitoredCluster.Cancellation);
            await lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
            await cluster.InsertOrdersAsync(1);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.IsolatedPrimarySuspected)
            {
                Texts = ["node-1, a primary when last reachable", "does not respond"],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M2_Old_primary_that_clients_still_use_is_recommended(int? major)
    {
        await using var cluster = await StartAsync("M2 old primary cut off from its standbys", major);

        await cluster.BreakAsync(async lab =>
        {
            foreach (var standby in (int[])[2, 3])
            {
                await lab.CutAsync(1, standby, MonitoredCluster.Cancellation);
                await lab.CutAsync(standby, 1, MonitoredCluster.Cancellation);
            }
            await lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
            // Without client data on node-1, the majority's node-2 would correctly be recommended.
            await cluster.InsertOrdersAsync(1);
            await lab.PromoteAsync(2, MonitoredCluster.Cancellation);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                Keep = "node-1",
                Texts = ["no client has committed anything on the other side"],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M2_Old_primary_whose_packets_are_lost_is_suspected(int? major)
    {
        await using var cluster = await StartAsync("M2 asymmetric: nothing arrives from the old primary", major);

        await cluster.BreakAsync(async lab =>
        {
            foreach (var other in (int[])[OneWayCut.Outside, 2, 3])
                await lab.CutAsync(1, other, MonitoredCluster.Cancellation);
            await lab.PromoteAsync(2, MonitoredCluster.Cancellation);
            await lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
            await cluster.InsertOrdersAsync(1);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.IsolatedPrimarySuspected)
            {
                Texts = ["node-1, a primary when last reachable", "does not respond"],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M2_Primary_unreachable_only_for_Primacy_is_reported_as_unreachable(int? major)
    {
        await using var cluster = await StartAsync("M2 asymmetric: only we do not hear the primary", major);

        await cluster.BreakAsync(lab => lab.CutAsync(1, OneWayCut.Outside, MonitoredCluster.Cancellation));

        var notified = cluster.ExpectNotificationAsync(
            new(VerdictCode.PrimaryUnreachable)
            {
                Texts = ["node-1 cannot be reached by Primacy", "still stream from it"],
            }
        );
        // An idle primary would send nothing to its standbys.
        await Eventually.Holds(
            async () =>
            {
                await cluster.InsertOrdersAsync(1, count: 1);
                return notified.IsCompleted;
            },
            "the alert is notified"
        );
        await notified;
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M2_Split_with_a_standby_on_each_side_is_undecidable(int? major)
    {
        await using var cluster = await StartAsync(
            new ClusterSetup
            {
                Mechanism = "M2 each side has its standby",
                Major = major,
                Servers = 4,
                Members = ["east-1", "west-1", "east-2", "west-2"],
            }
        );

        await cluster.Lab.FollowAsync(4, 2, MonitoredCluster.Cancellation);
        await cluster.WaitUntilHealthyAsync();

        await cluster.BreakAsync(async lab =>
        {
            foreach (var (east, west) in ((int, int)[])[(1, 2), (1, 4), (3, 2), (3, 4)])
                await lab.CutAsync(east, west, MonitoredCluster.Cancellation);
            // Without client data in the east, the west would correctly be recommended.
            await cluster.InsertOrdersAsync(1);
            await lab.PromoteAsync(2, MonitoredCluster.Cancellation);
            await cluster.Service.WaitForFollowerAsync("west-2", "west-1");
            await cluster.InsertOrdersAsync(2);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                IsUndecidable = true,
                KeepBeforeWrites = "east-1",
                Texts = ["east-1 has 2", "west-1 has 2"],
            }
        );
    }

    static Task<MonitoredCluster> StartAsync(string mechanism, int? major) =>
        StartAsync(new ClusterSetup { Mechanism = mechanism, Major = major });

    static Task<MonitoredCluster> StartAsync(ClusterSetup setup)
    {
        NetworkNamespaces.OrSkip();
        return MonitoredCluster.StartAsync(setup with { Network = LabNetworkKind.Namespaces });
    }
}
