using Primacy.Analysis;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Primaries with another database system, at another site, or with missing transactions.</summary>
[Trait("Category", "Mechanisms")]
public sealed class UnusualPrimaryTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Repetition")]
    public async Task M7_Empty_server_in_place_of_a_standby_is_foreign(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M7 initdb at a member's address", major);

        await cluster.BreakAsync(lab => lab.InitializeAsync(2, MonitoredCluster.Cancellation));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.ForeignPrimary)
            {
                Kind = SubKind.Empty,
                Texts = ["node-2 has system identifier", "newly initialised"],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M7_Empty_server_in_place_of_the_primary_is_foreign(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M7 the primary's volume lost, initdb", major);

        await cluster.BreakAsync(lab => lab.InitializeAsync(1, MonitoredCluster.Cancellation));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.ForeignPrimary)
            {
                Kind = SubKind.Empty,
                Texts = ["node-1 has system identifier", "newly initialised"],
                OtherVerdicts = [VerdictCode.NoPrimary],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M7_Empty_server_without_the_monitoring_role_is_named_with_the_better_copy(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M7 initdb without Primacy's role", major);

        await cluster.BreakAsync(lab => lab.InitializeWithoutRolesAsync(1, MonitoredCluster.Cancellation));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.OutdatedPrimary)
            {
                Kind = SubKind.Empty,
                Texts = ["node-1 may serve a new, empty database", "has the better copy"],
                OtherVerdicts = [VerdictCode.NoPrimary],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M10_Standby_site_promoted_next_to_the_primary_site_is_undecidable(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync(
            new ClusterSetup
            {
                Mechanism = "M10 standby cluster promoted",
                Major = major,
                Servers = 4,
                Members = ["east-1", "east-2", "west-1", "west-2"],
            }
        );
        await cluster.Lab.FollowAsync(4, 3, MonitoredCluster.Cancellation);
        // Seen only after the promotion, the new upstream would be a change of sides.
        await cluster.Service.WaitForAsync(
            () => cluster.Service.LastKnown("west-2").Source?.Name == "west-1",
            "west-2 streams from west-1"
        );
        await cluster.WaitUntilHealthyAsync();
        // Otherwise the first notification might precede the first row and correctly report no data loss.
        await cluster.Lab.StopReceivingAsync(3);
        await cluster.InsertOrdersAsync(1);

        await cluster.BreakAsync(async lab =>
        {
            await lab.PromoteAsync(3, MonitoredCluster.Cancellation);
            await cluster.Service.WaitForFollowerAsync("west-2", "west-1");
            await cluster.InsertOrdersAsync(3);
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

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Repetition")]
    public async Task M12_Promotion_of_a_lagging_standby_reports_the_data_loss(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M12 premature promotion", major);
        await cluster.Lab.StopReceivingAsync(2);
        await cluster.Lab.StopReceivingAsync(3);
        await cluster.InsertOrdersAsync(1);
        await cluster.WaitForPositionAsync("node-1", await cluster.Lab.PositionAsync(1));

        await cluster.BreakAsync(async lab =>
        {
            await lab.FailOverAsync(from: 1, to: 2);
            await lab.StartReceivingAsync(3);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.ReplicationBroken) { Texts = ["of WAL that node-1 had written", "is missing on node-2"] }
        );
    }
}
