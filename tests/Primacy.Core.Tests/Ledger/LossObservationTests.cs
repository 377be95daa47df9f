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
}
