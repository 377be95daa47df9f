using Primacy.Analysis;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Planned operations that resemble a split-brain but must not cause a notification.</summary>
[Trait("Category", "Mechanisms")]
public sealed class PlannedOperationTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task Manual_switchover_sends_no_notification(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("planned switchover by hand", major);

        await cluster.Lab.SwitchOverAsync(from: 1, to: 2);
        await cluster.ExpectNoNotificationAsync();
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task Restart_of_primary_and_standby_sends_no_notification(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("restart of primary and standby", major);

        await cluster.Lab.RestartAsync(1);
        await cluster.WaitUntilHealthyAsync();
        await cluster.Lab.RestartAsync(2);
        await cluster.ExpectNoNotificationAsync();
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task Crash_recovery_sends_no_notification(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("crash recovery of the primary", major);
        // The checkpoint after the crash would remove WAL that a lagging standby still needs.
        await cluster.Lab.KeepWalAsync();
        await cluster.InsertOrdersAsync(1, count: 100_000);

        await cluster.Lab.KillAsync(1, MonitoredCluster.Cancellation);
        await cluster.Lab.StartAsync(1, MonitoredCluster.Cancellation);
        await cluster.ExpectNoNotificationAsync();
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task Delayed_and_cascading_standbys_send_no_notification(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("delayed and cascading standbys", major);

        await cluster.Lab.ExecuteAsync(
            2,
            "ALTER SYSTEM SET recovery_min_apply_delay = '1h'",
            MonitoredCluster.Cancellation
        );
        await cluster.Lab.ReloadAsync(2);
        await cluster.Lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
        await cluster.InsertOrdersAsync(1);
        await cluster.ExpectNoNotificationAsync();

        Assert.NotEqual(await cluster.Lab.HashOrdersAsync(1), await cluster.Lab.HashOrdersAsync(2));
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task Rebuilt_standby_sends_no_notification(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("standby re-initialised", major);
        await cluster.InsertOrdersAsync(1, count: 100_000);

        await cluster.Lab.RejoinAsync(3, 1, MonitoredCluster.Cancellation);
        await cluster.ExpectNoNotificationAsync();
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task Promoted_clone_that_is_not_a_member_sends_no_notification(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync(
            new ClusterSetup
            {
                Mechanism = "PITR clone of the same system, no member",
                Major = major,
                Members = ["node-1", "node-2"],
            }
        );

        await cluster.Lab.PromoteAsync(3, MonitoredCluster.Cancellation);
        await cluster.InsertOrdersAsync(3);
        await cluster.ExpectNoNotificationAsync();
    }

    [Fact]
    public async Task Running_base_backup_sends_no_notification()
    {
        Assert.SkipUnless(DebianTools.Exist, DebianTools.Missing);
        await using var cluster = await MonitoredCluster.StartAsync("pg_basebackup under way", DebianTools.Major);
        // The backup's checkpoint would remove the segment that the standbys are receiving.
        await cluster.Lab.KeepWalAsync();
        await cluster.InsertOrdersAsync(1, count: 100_000);
        using var target = new TemporaryDirectory();

        await using (await DebianTools.StartBaseBackupAsync(cluster.Lab, 1, target["clone"]))
        {
            await cluster.WaitUntilHealthyAsync();
        }
        await cluster.ExpectNoNotificationAsync();
    }

    [Fact]
    public async Task Rewound_former_primary_notifies_only_its_lost_commits()
    {
        Assert.SkipUnless(DebianTools.Exist, DebianTools.Missing);
        await using var cluster = await MonitoredCluster.StartAsync(
            new ClusterSetup
            {
                Mechanism = "rewound former primary",
                Major = DebianTools.Major,
                Servers = 2,
                Members = ["node-1", "node-2"],
            }
        );
        await cluster.Lab.StopReceivingAsync(2);
        await cluster.InsertOrdersAsync(1);
        await cluster.WaitForPositionAsync("node-1", await cluster.Lab.PositionAsync(1));
        await cluster.BreakAsync(lab => lab.FailOverAsync(from: 1, to: 2));
        await cluster.InsertOrdersAsync(2);

        await DebianTools.RewindAsync(cluster.Lab, 1, source: 2);
        await cluster.Lab.FollowAsync(1, 2, MonitoredCluster.Cancellation);
        await cluster.Lab.StartAsync(1, MonitoredCluster.Cancellation);
        await cluster.WaitUntilHealthyAsync();
        await cluster.ExpectNotificationAsync(new(VerdictCode.LostCommits) { Texts = ["missing on node-2"] });
    }
}
