using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The primary a has crashed and b has taken over, which has opened a loss of an unknown amount.</summary>
public sealed class ShownLossTests
{
    const string Returned = "a primary tl=3 lsn=0/5200 started=1s";
    const string NewPrimary = "b primary tl=4 lsn=0/5900 recovered=0/5000 streamed";

    readonly PolledLedger _cluster = new();
    ClusterStep _step = null!;
    Incident? _split;

    public ShownLossTests()
    {
        Poll("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a");
        Poll("a refused", NewPrimary, "c standby of=b", "lineage b tl=4 from=3@0/5000");
        Poll();
    }

    Incident Stored => Assert.Single(_cluster.Ledger.Incidents);

    [Fact]
    public void Loss_WithOnePrimary_IsShownAsStored() => Assert.Equal(IncidentStatus.Of(Stored), Show().Status);

    [Fact]
    public void Loss_OfAFencedPrimary_HasTheCountOfTheSplit_AndCanBeMerged()
    {
        Decide($"{Returned} fenced", NewPrimary, keep: "b");

        var shown = Show();

        Assert.Contains("the loss is unknown", Stored.Verdict.Summary, StringComparison.Ordinal);
        Assert.Equal(
            ("3 transactions of a are missing on b.", "primacy recover orders", null),
            (shown.Status.Headline, shown.Status.Command, shown.Precondition)
        );
    }

    [Theory]
    [InlineData(Returned, NewPrimary, "b")]
    [InlineData(Returned, $"{NewPrimary} fenced", "a")]
    [InlineData($"{Returned} fenced", NewPrimary, "a")]
    public void Loss_OfAPrimaryThatMayBeKept_AdvisesThePlan(string a, string b, string keep)
    {
        Decide(a, b, keep);

        var shown = Show();

        Assert.Equal((true, "primacy plan orders"), (shown.IsDisputed, shown.Status.Command));
    }

    [Theory]
    [InlineData("b refused", "c standby", "primacy status orders")]
    [InlineData(NewPrimary, "c primary tl=5 lsn=0/5a00 recovered=0/5900 streamed", "primacy plan orders")]
    public void SavedLoss_WithoutOnePrimary_DoesNotAdviseAMerge(string b, string c, string command)
    {
        LossRecording wal = new(null, "wal", null);
        _cluster.Apply(
            _cluster.Ledger.Update(Stored.Key, loss => loss with { Copies = loss.Copies with { Recording = wal } })
        );
        var saved = Stored;
        Assert.Equal("primacy recover orders", Show().Status.Command);

        Poll(b, c);

        Assert.Equal(command, Show(saved).Status.Command);
    }

    ShownLoss Show(Incident? incident = null) =>
        ShownLoss.Of(
            incident ?? Stored,
            _cluster.Ledger,
            _split,
            (_cluster.View, _step.Assessment.Headline, _cluster.Branches),
            () => []
        );

    /// <summary>Sets the recommendation and the counts, which need evidence that these polls lack.</summary>
    void Decide(string a, string b, string keep)
    {
        Poll(a, b);
        Poll();
        var verdict = _split!.Verdict;
        var sides = verdict.Split!.Sides.Select(side =>
            side with
            {
                ClientCommits = 3,
                IsCountBehind = false,
                IsExact = true,
            }
        );
        _split = _split with
        {
            Verdict = verdict with
            {
                Recommendation = new PrimaryRecommendation.Keep(new(keep), "the operator has chosen it"),
                Split = verdict.Split with { Sides = [.. sides] },
            },
        };
    }

    void Poll(params string[] lines)
    {
        _step = _cluster.Poll(lines);
        _split = _step.State.Incidents.FirstOrDefault(one => one.IsFiringSplit);
    }
}
