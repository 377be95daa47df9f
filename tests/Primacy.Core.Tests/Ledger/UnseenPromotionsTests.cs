using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

public sealed class UnseenPromotionsTests
{
    static readonly DateTimeOffset Seen = DateTimeOffset.UnixEpoch;
    static readonly LossLedger Empty = new("orders", [], Seen.AddMinutes(2));
    static readonly RestartedStandby Standby = new(new("b"), Seen, new(1), new("a"), Lineage.Parse("1@0/5000 2"));

    [Fact]
    public void Rewind_ThatAKnownForkExplains_OpensNothing()
    {
        var kept = Empty.AddKept(Standby, [Lineage.Parse("1@0/5000 2@0/7000 3")]);

        Assert.Empty(Empty.AddRewind(Standby, Seen, new(0x4000)).Losses);
        Assert.Equal("0/7000", $"{Assert.Single(kept.AddRewind(Standby, Seen, new(0x6000)).Losses).Fork}");
    }

    [Fact]
    public void KeptWal_OfThePrimarysHistory_OpensNothing() =>
        Assert.Empty(Empty.AddKept(Standby, [Lineage.Parse("1"), Standby.History]).Losses);

    [Fact]
    public void KeptWal_OfASiblingTimeline_OpensALoss() =>
        Assert.Equal("0/5000", $"{Assert.Single(Empty.AddKept(Standby, [Lineage.Parse("1@0/5000 3")]).Losses).Fork}");

    [Theory]
    [InlineData(0x6000, 2)]
    [InlineData(0x7000, 1)]
    public void KeptWal_WithTheTimelineOfAReport_OpensALossIfItHasAnotherFork(ulong reported, int losses)
    {
        var ledger = Empty.Add(new Loss(Standby.Member, Standby.Primary, new(3), new(reported)));

        Assert.Equal(losses, ledger.AddKept(Standby, [Lineage.Parse("1@0/5000 2@0/7000 3")]).Incidents.Count);
    }

    [Fact]
    public void Dismissal_ThatAReplicaShares_LeavesALaterRewindOpen()
    {
        var ledger = Empty.AddRewind(Standby, Seen.AddMinutes(1), new(0x6000));
        ledger = ledger.Dismiss(ledger.Incidents[0].Key, "A drill.") with { Now = Seen.AddHours(2) };
        var dismissed = Assert.Single(ledger.Losses);

        ledger = ledger.AddRewind(Standby, Seen.AddHours(1), new(0x6000)).AddShared(dismissed);

        Assert.Single(ledger.Losses, loss => loss.Outcome is null);
    }

    [Fact]
    public void Dismissal_CoversOnlyEarlierRewinds()
    {
        var ledger = Empty.AddRewind(Standby, Seen.AddMinutes(1), new(0x6000));
        ledger = ledger.Dismiss(ledger.Incidents[0].Key, "A drill.") with { Now = Seen.AddHours(2) };

        Assert.Single(ledger.AddRewind(Standby, Seen.AddMinutes(1), new(0x6000)).Incidents);
        Assert.Equal(2, ledger.AddRewind(Standby, Seen.AddHours(1), new(0x6000)).Incidents.Count);
    }
}
