using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;
using Xunit;

namespace Primacy.Ledger;

public sealed class LossObservationTests
{
    [Theory]
    [InlineData(3, 0, 0)]
    [InlineData(4, 2, 0)]
    [InlineData(3, 2, 0x100)]
    public void Standby_BeyondTheFork_AddsToALossOnlyIfItStaysOnTheOldTimeline(uint timeline, int seconds, ulong bytes)
    {
        var cluster = new SplitCluster().With(SplitCluster.Silent("a"), SplitCluster.Standby("c", "a", timeline));
        DivergedMember seen = new()
        {
            Instance = new("c"),
            BranchPrimary = new("a"),
            OtherPrimary = new("b"),
            Timeline = new(3),
            ReachedLsn = new(0x5100),
            At = SplitCluster.Noon,
        };
        var view = cluster.PolledAt(SplitCluster.Noon.AddSeconds(seconds)).View.With([seen]);

        var loss = new Loss(new("a"), new("b"), new(3), new(0x5000))
        {
            Branch = new() { Reached = new(0x5000) },
        }.WithView(view);

        Assert.Equal(bytes, loss.Bytes);
    }

    [Theory]
    [InlineData("0/80000A0", true, false)]
    [InlineData("0/80000A0", false, true)]
    [InlineData("0/8000200", true, true)]
    [InlineData("0/90000A0", true, true)]
    [InlineData("0/79000A0", true, false, 1)]
    [InlineData("0/80000A0", true, true, 1)]
    public void FormerPrimary_OnlyACheckpointAfterItsCrash_ProvesNoLoss(
        string end,
        bool wasSeenToStop,
        bool isCertain,
        int segmentMiB = 16
    )
    {
        var fork = Lsn.Parse("0/78A66F0");
        DivergedMember seen = new()
        {
            Instance = new("a"),
            BranchPrimary = new("a"),
            OtherPrimary = new("b"),
            Timeline = new(3),
            ReachedLsn = Lsn.Parse(end),
            At = SplitCluster.Noon,
        };
        TimelineHistory history = new()
        {
            Instance = new("b"),
            At = SplitCluster.Noon,
            StartedAt = SplitCluster.Noon,
            WalFiles = new(default, default, default, (ulong)segmentMiB << 20),
        };
        var view = new SplitCluster().With(SplitCluster.Silent("a")).View;
        view = new(
            view.Cluster,
            view.At,
            view.System,
            view.Members,
            view.Evidence with
            {
                TimelineHistories = [history],
            },
            [seen]
        );

        var loss = new Loss(new("a"), new("b"), new(3), fork)
        {
            Branch = new() { Reached = fork, WasSeenToStop = wasSeenToStop },
        };

        Assert.Equal(isCertain, loss.WithView(view).IsCertain);
    }
}
