using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>Standbys that are promoted beside the primary a, and are gone before their WAL is read.</summary>
public sealed class FalsePromotionTests
{
    readonly PolledLedger _cluster = new();

    public FalsePromotionTests() =>
        Pass(
            2,
            "a primary tl=3 lsn=0/5000 clients=3",
            "b standby of=a",
            "c standby of=a",
            "lineage a tl=3 from=2@0/3000"
        );

    [Theory]
    [InlineData("0", "0", false)]
    [InlineData("1", "0", false)]
    [InlineData("2", "0", true)]
    [InlineData("0", "1", true)]
    [InlineData("?", "?", true)]
    public void Loss_WithoutACommitRecord_IsCriticalOnlyAfterAClient(string atFirst, string later, bool isCritical)
    {
        Promote("b", "0/5000", $"lsn=0/5100 clients={atFirst}", $"lsn=0/5200 clients={later}");

        var verdict = Assert.Single(_cluster.Notified).Incident.Verdict;
        Assert.Equal(isCritical ? Severity.Critical : Severity.Warning, verdict.Severity);
        Assert.Equal(
            !isCritical,
            verdict.Summary.EndsWith(
                "No client was seen to commit on b until the last probe.",
                StringComparison.Ordinal
            )
        );
    }

    [Fact]
    public void Loss_WithACommitRecord_IsCriticalWithoutAClient()
    {
        Promote("b", "0/5000", "lsn=0/5100", "lsn=0/5200");
        var loss = Assert.Single(_cluster.Ledger.Losses);

        var recorded = loss.WithCommitAt(new(0x5180));

        Assert.Equal(Severity.Critical, LossDescription.VerdictOf(recorded).Severity);
    }

    [Fact]
    public void Loss_CountedUpToTheLastProbe_StatesThatNoClientHadCommitted()
    {
        Promote("b", "0/5000", "lsn=0/5100", "lsn=0/5200");

        var loss = Assert.Single(_cluster.Ledger.Losses).Counted(0, isExact: false, to: new(0x5200));

        Assert.EndsWith(
            "No client had committed on b until the last probe.",
            LossDescription.VerdictOf(loss).Summary,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData("b")]
    [InlineData("c")]
    public void LaterPromotion_ToTheSameTimelineNumber_AddsNothingToAnEarlierLoss(string promoted)
    {
        Promote("b", "0/5000", "lsn=0/5100", "lsn=0/5200");
        Pass(2, "b standby of=a started=1m", "a primary tl=3 lsn=0/8000 clients=3");
        var earlier = Assert.Single(_cluster.Ledger.Losses);

        var started = promoted is "b" ? " started=1m" : "";
        Promote(promoted, "0/8000", $"lsn=0/8100{started}", $"lsn=0/8200{started}");

        Assert.Equal([0x200UL, 0x200UL], _cluster.Ledger.Losses.Select(one => one.Bytes));
        Assert.Equal(earlier, _cluster.Ledger.Losses[0]);
    }

    void Promote(string name, string fork, string atFirst, string later)
    {
        var primary = $"{name} primary tl=4 recovered={fork} streamed";
        Pass(1, $"{primary} {atFirst}", $"lineage {name} tl=4 from=2@0/3000,3@{fork}");
        Pass(5, $"{primary} {later}");
        Pass(60, $"{name} refused");
    }

    void Pass(double seconds, params string[] changes)
    {
        for (var end = _cluster.Now.AddSeconds(seconds); _cluster.Now < end; changes = [])
            _cluster.Poll(changes);
    }
}
