using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>A partition has left two primaries, and the majority follows b.</summary>
public sealed class FencedSplitTests
{
    const string Loser = "a primary tl=3 lsn=0/5200";
    const string Kept = "b primary tl=4 lsn=0/5900 recovered=0/5000 streamed";

    readonly PolledLedger _cluster = new();
    Incident? _split;

    public FencedSplitTests()
    {
        Poll("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a");
        Poll(Loser, Kept, "c standby of=b", "lineage b tl=4 from=3@0/5000");
    }

    [Theory]
    [InlineData(Loser, Kept, false)]
    [InlineData($"{Loser} fenced", Kept, true)]
    [InlineData(Loser, $"{Kept} fenced", false)]
    [InlineData($"{Loser} fenced", $"{Kept} fenced", false)]
    [InlineData("a timed-out", Kept, false)]
    public void Loser_GetsAnEntry_OnlyIfNoOtherSideTakesWrites(string a, string b, bool hasEntry)
    {
        Decide(a, b);

        Assert.Equal(
            hasEntry ? ["a b 0/5000"] : [],
            _cluster.Ledger.Losses.Select(one => $"{one.Instance} {one.Kept} {one.Fork}")
        );
    }

    [Theory]
    [InlineData(0, "One primary again. 5 transactions are not on b.")]
    [InlineData(3, "One primary again. 2 transactions are not on b. The merge has brought back 3 transactions of a.")]
    [InlineData(5, "One primary again. The merge has brought back 5 transactions of a.")]
    public void Resolution_CountsOnlyWhatIsNotMerged(int applied, string expected)
    {
        Decide($"{Loser} fenced", Kept);
        LossMerge merge = new("shop", default, applied, Held: 5 - applied, Exported: 5, End: "0/5200");
        _cluster.Apply(_cluster.Ledger.Update(_cluster.Ledger.Incidents[0].Key, loss => loss.WithMerges([merge])));
        var ended = _split! with { Phase = IncidentPhase.Resolved, Kept = new("b") };

        var status = IncidentStatus.Of(
            _cluster.Ledger.WithMerges(new(IncidentEventKind.Resolved, default, ended)).Incident
        );

        Assert.Equal((expected, applied < 5), (status.Headline, status.Command is not null));
    }

    [Fact]
    public void SkippedTransactions_AreNeitherMissingNorBack_DuringTheSplitAndAtItsEnd()
    {
        Decide($"{Loser} fenced", Kept);
        var ledger = LedgerWith(loss => loss.WithMerges([new("shop", default, 2, Held: 1, 5, "0/5200", Skipped: 2)]));
        var ended = _split! with { Phase = IncidentPhase.Resolved, Kept = new("b") };

        var during = IncidentStatus.Of(ledger.WithMergesSoFar(_split));
        var after = IncidentStatus.Of(ledger.WithMerges(new(IncidentEventKind.Resolved, default, ended)).Incident);

        Assert.EndsWith("Still missing after the merge: 1.", during.Headline, StringComparison.Ordinal);
        Assert.EndsWith(
            "1 transaction is not on b. The merge has brought back 2 transactions of a, and skipped 2.",
            after.Headline,
            StringComparison.Ordinal
        );
    }

    [Theory]
    [InlineData(3, false, "Merge, and rejoin.")]
    [InlineData(3, true, "Rejoin.")]
    [InlineData(5, false, "Rejoin.")]
    public void Advice_BehindTheFence_NamesTheMergeUntilNothingIsOpen(int applied, bool isDismissed, string expected)
    {
        Decide($"{Loser} fenced", Kept);
        LossMerge merge = new("shop", default, applied, Held: 5 - applied, Exported: 5, End: "0/5200");
        LossOutcome? outcome = isDismissed ? new(LossEnding.Accepted, "Dismissed.") : null;
        var ledger = LedgerWith(loss => loss.WithMerges([merge]) with { Outcome = outcome });
        var repair = new RepairProgress("", "Merge, and rejoin.", RepairPhase.Fenced, "a", NextAfterMerge: "Rejoin.");

        var status = IncidentStatus.Of(ledger.WithMergesSoFar(_split! with { Repair = repair }));

        Assert.Equal(expected, status.Next);
    }

    [Theory]
    [InlineData(0x5000, false, 3)]
    [InlineData(0x4000, false, 0)]
    [InlineData(0x5000, true, 0)]
    public void Transactions_MergedBeforeTheOldPrimaryReturned_AreNotMissingAgain(ulong fork, bool isRevert, int merged)
    {
        var earlier = new Loss(new("a"), new("b"), new(3), new(fork))
        {
            Branch = new() { Reached = new(0x5100), Revert = isRevert ? new(default, null) : null },
        }
            .Counted(3, isExact: true, to: new(0x5100))
            .WithMerges([new("shop", default, 3, Held: 0, Exported: 3, End: "0/5100")]);
        _cluster.Apply(_cluster.Ledger.Add(earlier));

        Decide(Loser, Kept);
        var beforeFence = _cluster.Ledger.WithMergesSoFar(_split!);
        Decide($"{Loser} fenced", Kept);

        Assert.Equal(merged, beforeFence.MergedCommits);
        Assert.Equal(5 - merged, IncidentStatus.Of(_cluster.Ledger.WithMergesSoFar(_split!)).Missing);
        Assert.Equal(5 - merged, Assert.Single(_cluster.Ledger.Losses, one => one.Outcome is null).Missing);
    }

    [Fact]
    public void Entry_IsNotNotifiedDuringTheSplit_AndIsTheSameAfterIt()
    {
        Decide($"{Loser} fenced", Kept);
        Wait();
        Assert.Empty(_cluster.Notified);

        Poll("a standby of=b started=1s");
        Wait();

        Assert.Null(_split);
        Assert.Equal(5, Assert.Single(_cluster.Ledger.Incidents).Loss?.Missing);
    }

    /// <summary>Sets the recommendation and the counts, which need evidence that these polls lack.</summary>
    void Decide(string a, string b)
    {
        Poll(a, b);
        var verdict = _split!.Verdict;
        var sides = verdict.Split!.Sides.Select(side => side with { ClientCommits = 5, IsCountBehind = false });
        _split = _split with
        {
            Verdict = verdict with
            {
                Recommendation = new PrimaryRecommendation.Keep(new("b"), "the majority follows it"),
                Split = verdict.Split with { Sides = [.. sides] },
            },
        };
        _cluster.Apply(_cluster.Ledger.AddLosers(_split, _cluster.View, _cluster.Branches));
    }

    LossLedger LedgerWith(Func<Loss, Loss> change) => _cluster.Ledger.Update(_cluster.Ledger.Incidents[0].Key, change);

    void Wait()
    {
        for (var i = 0; i < 200; i++)
            Poll();
    }

    void Poll(params string[] lines) =>
        _split = _cluster.Poll(lines).State.Incidents.FirstOrDefault(one => one.IsFiringSplit);
}
