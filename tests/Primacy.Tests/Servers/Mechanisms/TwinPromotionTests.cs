using Primacy.Analysis;
using Primacy.Peers;
using Xunit;

namespace Primacy.Tests.Mechanisms;

/// <summary>Two different histories with the same timeline number.</summary>
[Trait("Category", "Mechanisms")]
public sealed class TwinPromotionTests
{
    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M3_Twin_promotion_with_identical_histories_is_undecidable(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M3 twin promotion, identical histories", major);
        await cluster.WaitForReplayAsync();
        await cluster.Lab.KillAsync(1, MonitoredCluster.Cancellation);

        await cluster.BreakAsync(lab => lab.PromoteTwinsAsync(2, 3));

        Assert.Equal(await cluster.Lab.HistoryAsync(2), await cluster.Lab.HistoryAsync(3));
        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.TwinPromotion, IsUndecidable = true }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M3_Twin_with_the_client_transactions_is_recommended(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M3 twin promotion, other fork", major);
        await cluster.Lab.StopReceivingAsync(3);
        await cluster.InsertOrdersAsync(1);
        await cluster.WaitForReplayAsync();
        await cluster.Lab.KillAsync(1, MonitoredCluster.Cancellation);

        await cluster.BreakAsync(lab => lab.PromoteTwinsAsync(2, 3));

        Assert.NotEqual(await cluster.Lab.HistoryAsync(2), await cluster.Lab.HistoryAsync(3));
        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.TwinPromotion, Keep = "node-2" }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M6_Standby_started_without_signal_file_is_a_same_timeline_fork(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M6 standby.signal lost", major);

        await cluster.BreakAsync(lab => lab.LoseStandbySignalAsync(2));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.SameTimelineFork, Keep = "node-1" }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    public async Task M6_Fork_on_timeline_1_resolves_after_a_rebuild(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M6 fork on timeline 1, rebuilt", major);
        await cluster.BreakAsync(lab => lab.LoseStandbySignalAsync(2));
        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.SameTimelineFork, Keep = "node-1" }
        );
        await cluster.InsertOrdersAsync(2);
        // The proof compares the times of files before and after, which have a resolution of one second.
        await cluster.Service.WaitForAsync(
            () =>
                cluster.Service.Newest!.View.DivergedMembers.Any(one =>
                    one is { Instance.Name: "node-2", Postmasters.SeenAt: not null }
                ),
            "the clock of node-2 is known"
        );
        await cluster.Lab.KillAsync(2, MonitoredCluster.Cancellation);
        await cluster.Service.WaitUntilUnreachableAsync("node-2");

        await cluster.Lab.RejoinAsync(2, 1, MonitoredCluster.Cancellation);

        await cluster.WaitUntilHealthyAsync();
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Repetition")]
    public async Task M6_Volume_snapshot_started_without_recovery_is_a_same_timeline_fork(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("M6 snapshot started without recovery", major);

        await cluster.BreakAsync(lab => lab.SnapshotAsync(3, source: 1, MonitoredCluster.Cancellation));

        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.SameTimelineFork, Keep = "node-1" }
        );
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Long")]
    public async Task E5_Reattached_twin_that_streams_without_lag_is_reported(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("E5 twin re-attached, streaming", major);
        await cluster.Lab.KillAsync(1, MonitoredCluster.Cancellation);
        await cluster.BreakAsync(lab => lab.PromoteTwinsAsync(2, 3));
        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.TwinPromotion, IsUndecidable = true }
        );
        cluster.Service.AddWriter("node-3");
        await cluster.Lab.WriteUntilPositionsMatchAsync(2, 3);

        await cluster.BreakAsync(async lab =>
        {
            await lab.KillAsync(3, MonitoredCluster.Cancellation);
            await lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
            await lab.StartAsync(3, MonitoredCluster.Cancellation);
        });

        await cluster.Lab.WaitUntilStreamingWithoutLagAsync(primary: 2);
        Assert.NotEqual(await cluster.Lab.HashOrdersAsync(2), await cluster.Lab.HashOrdersAsync(3));
        await cluster.ExpectNotificationAsync(OnLosingBranch("node-3"));
    }

    [Theory]
    [MemberData(nameof(MechanismVersions.Tested), MemberType = typeof(MechanismVersions))]
    [Trait("Category", "Repetition")]
    public async Task E5_Reattached_twin_that_does_not_stream_is_reported(int? major)
    {
        await using var cluster = await MonitoredCluster.StartAsync("E5 twin re-attached, never streaming", major);
        await cluster.Lab.KillAsync(1, MonitoredCluster.Cancellation);
        await cluster.BreakAsync(lab => lab.PromoteTwinsAsync(2, 3));
        await cluster.ExpectNotificationAsync(
            new(VerdictCode.MultiplePrimaries) { Kind = SubKind.TwinPromotion, IsUndecidable = true }
        );
        await cluster.InsertOrdersAsync(2);
        await cluster.InsertOrdersAsync(3);

        await cluster.BreakAsync(async lab =>
        {
            await lab.StopAsync(3, MonitoredCluster.Cancellation);
            await lab.FollowAsync(3, 2, MonitoredCluster.Cancellation);
            await lab.StartAsync(3, MonitoredCluster.Cancellation);
        });

        await cluster.ExpectNotificationAsync(OnLosingBranch("node-3"));
    }

    /// <summary>The split was reported before and may still be firing.</summary>
    static ExpectedNotification OnLosingBranch(string standby) =>
        new(VerdictCode.StandbyOnLosingBranch) { Texts = [standby], OtherVerdicts = [VerdictCode.MultiplePrimaries] };
}
