using Primacy.Analysis;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Former primaries that are primaries again, or still.</summary>
[Trait("Category", "Mechanisms")]
public sealed class ReturnedPrimaryTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M1_Returned_primary_is_not_recommended(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M1 old primary returns", major);
        await cluster.Lab.FailOverAsync(from: 1, to: 2);
        await cluster.WaitForPrimaryAsync("node-2");
        await cluster.InsertOrdersAsync(2);

        await cluster.WaitUntilUnreachableAsync("node-1");
        await cluster.BreakAsync(lab => lab.StartAsync(1, MonitoredCluster.Cancellation));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.Returned, Keep = "node-2" }
        );
        // The first notification may precede the count of the returned primary.
        await cluster.Service.WaitForAsync(
            () => cluster.Service.Newest!.Assessment.Headline.Recommendation is { LosesNothing: true },
            "nothing is lost with node-1"
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M1_Returned_primary_with_new_client_data_is_not_recommended(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync(
            WithTwoServers("M1 old primary returns and takes orders", major)
        );
        await cluster.Lab.FailOverAsync(from: 1, to: 2);
        await cluster.WaitForPrimaryAsync("node-2");
        await cluster.InsertOrdersAsync(2);

        await cluster.WaitUntilUnreachableAsync("node-1");
        await cluster.BreakAsync(async lab =>
        {
            await lab.StartAsync(1, MonitoredCluster.Cancellation);
            await cluster.InsertOrdersAsync(1);
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Returned,
                Keep = "node-2",
                Texts = ["it was promoted while node-1 was down"],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M5_Manually_promoted_standby_is_not_recommended(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M5 pg_promote by hand", major);

        await cluster.BreakAsync(lab => lab.PromoteAsync(2, MonitoredCluster.Cancellation));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Partition,
                Keep = "node-1",
                Texts = ["node-2 was a standby until"],
            }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M11_Smart_shutdown_with_open_sessions_does_not_prevent_a_split(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M11 smart shutdown, sessions commit on", major);
        await cluster.FollowByDeclaredAddressAsync(standby: 2, primary: 1);
        await using var session = await OpenSession.OnAsync(cluster.Lab, 1);
        await cluster.Lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
        await cluster.WaitUntilHealthyAsync();

        await cluster.BreakAsync(async lab =>
        {
            lab.BeginSmartShutdown(1);
            await lab.PromoteAsync(2, MonitoredCluster.Cancellation);
            cluster.Service.AddWriter("node-1");
            await session.InsertOrderAsync();
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.Partition, IsUndecidable = true }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M11_Hanging_shutdown_with_open_sessions_does_not_prevent_a_split(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M11 hung stop, sessions commit on", major);
        await cluster.FollowByDeclaredAddressAsync(standby: 2, primary: 1);
        await using var session = await OpenSession.OnAsync(cluster.Lab, 1);
        await cluster.Lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
        await cluster.WaitUntilHealthyAsync();

        await cluster.BreakAsync(async lab =>
        {
            lab.FreezePostmaster(1);
            await lab.PromoteAsync(2, MonitoredCluster.Cancellation);
            cluster.Service.AddWriter("node-1");
            await session.InsertOrderAsync();
        });

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.Partition, IsUndecidable = true }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M13_Returned_primary_behind_the_read_endpoint_is_reported(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync(
            new ClusterSetup
            {
                Mechanism = "M13 stale primary behind the read name",
                Major = major,
                Members = ["orders-read", "orders-write", "orders-standby"],
            }
        );
        await cluster.Lab.FailOverAsync(from: 1, to: 2);
        await cluster.WaitForPrimaryAsync("orders-write");

        await cluster.WaitUntilUnreachableAsync("orders-read");
        await cluster.BreakAsync(lab => lab.StartAsync(1, MonitoredCluster.Cancellation));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries)
            {
                Kind = SubKind.Returned,
                Keep = "orders-write",
                Texts = ["orders-read is a primary on timeline 1"],
            }
        );
    }

    static ClusterSetup WithTwoServers(string mechanism, int? major) =>
        new()
        {
            Mechanism = mechanism,
            Major = major,
            Servers = 2,
            Members = ["node-1", "node-2"],
        };
}
