using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;
using Primacy.Wal;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The rules for WAL that a rejoined member still has.</summary>
public sealed class FetchPolicyTests
{
    readonly Loss _loss = new(new("db1"), new("db2"), new TimelineId(2), new Lsn(0x500));
    readonly FoundWal _kept = new(new("db1"), IsLeftover: false, new(0x900), BranchEnding.EndOfWal);

    [Fact]
    public void Loss_WhoseHookMayHaveAHiddenCopy_AdvisesASearchInsteadOfADismissal()
    {
        var gone = _loss with { Copies = new() };
        Assert.Equal(LossStep.Dismiss, LossDescription.StepOf(gone));

        var status = LossDescription.StatusOf(
            "orders",
            "key",
            gone with
            {
                Copies = new() { MayHaveHiddenCopy = true },
            }
        );

        Assert.Equal("primacy recover orders --from DIR", status.Command);
        Assert.Contains("/var/tmp/rescue-*", status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void Loss_WhoseHookIsAwaited_AdvisesNoDismissal()
    {
        var status = Incidents.LossDescription.StatusOf(
            "orders",
            "key",
            _loss with
            {
                Copies = _loss.Copies with { AwaitsHook = true },
            }
        );

        Assert.Equal("primacy recover orders", status.Command);
        Assert.StartsWith("The hook on db1 saves its WAL", status.Detail, StringComparison.Ordinal);
    }

    [Fact]
    public void UnsavedCommit_OpensAMergedLossAgain_AndIsStillFetchedForADismissedOne()
    {
        var (commit, counted) = (new Lsn(0x800), _loss.Counted(1, isExact: false, to: new Lsn(0x600)));
        var open = new LossLedger("orders", [], DateTimeOffset.UnixEpoch).Add(counted);
        var key = open.Incidents[0].Key;
        var merged = open.Update(key, one => one.WithMerges([new LossMerge("shop", default, 1, 0, 1)]));
        merged = merged.Dismiss(merged.Incidents[^1].Key, "");
        Assert.Equal(LossEnding.Merged, merged.Losses[0].Outcome?.Kind);

        var reopened = Assert.Single(FetchPolicy.AddUnsaved(merged, _loss, commit).Losses);
        var dismissed = Assert.Single(FetchPolicy.AddUnsaved(open.Dismiss(key, ""), _loss, commit).Losses);

        Assert.True(reopened is { Outcome: null, IsCertain: true });
        Assert.True(FetchPolicy.Adds(_kept with { LastCommit = commit }, dismissed, []));
    }

    [Theory]
    [InlineData(0x900, true)]
    [InlineData(0xA00, false)]
    public void CutOffWal_OpensADismissedLoss_OnlyBeyondItsCount(ulong counted, bool opens)
    {
        var open = new LossLedger("orders", [], default).Add(_loss.Counted(1, isExact: false, to: new Lsn(counted)));
        var cutOff = _kept with { IsLeftover = true, Ending = BranchEnding.EndOfFile, LastCommit = new Lsn(0x800) };

        var ledger = FetchPolicy.AddContinuation(open.Dismiss(open.Incidents[0].Key, ""), _loss, cutOff);

        Assert.Equal(opens, Assert.Single(ledger.Losses).Outcome is null);
    }

    [Fact]
    public void KeptWal_IsComplete_OnlyFromTheFormerPrimaryBeforeItsRewind()
    {
        Assert.True(FetchPolicy.IsComplete(_kept, _loss));
        Assert.False(FetchPolicy.IsComplete(_kept with { Member = new("db3") }, _loss));
        Assert.False(FetchPolicy.IsComplete(_kept with { HasLaterTimeline = true }, _loss));
        Assert.False(FetchPolicy.IsComplete(_kept with { Ending = BranchEnding.EndOfFile }, _loss));
        Assert.False(
            FetchPolicy.IsComplete(_kept, _loss with { Branch = _loss.Branch with { Reached = new Lsn(0x908) } })
        );
    }

    [Fact]
    public void Leftover_IsComplete_OnlyIfItIsTheServersOwnAndItsLast()
    {
        var own = _kept with { IsLeftover = true, HasPartialTwin = true, AgeAtStart = TimeSpan.FromSeconds(5) };
        var recovered = own with { Ending = BranchEnding.EndOfFile, EndsWithShutdown = true };

        Assert.True(FetchPolicy.IsComplete(own, _loss));
        Assert.True(FetchPolicy.IsComplete(recovered, _loss));
        Assert.False(FetchPolicy.IsComplete(own with { HasPartialTwin = false }, _loss));
        Assert.False(FetchPolicy.IsComplete(own with { End = new(0x500) }, _loss));
        Assert.False(FetchPolicy.IsComplete(recovered with { EndsWithShutdown = false }, _loss));
        Assert.False(FetchPolicy.IsComplete(recovered with { AgeAtStart = TimeSpan.FromMinutes(2) }, _loss));
    }

    [Fact]
    public void Wal_OfThePrimarysTimelineWithTheSameNumber_IsNotOfTheBranch()
    {
        var (lost, primary) = (Lineage.Parse("1@0/600 2"), Lineage.Parse("1@0/500 2"));

        foreach (var loss in (Loss[])[_loss, _loss with { Branch = _loss.Branch with { Lineage = lost } }])
            Assert.Equal(
                (true, false),
                (FetchPolicy.IsOfBranch(lost, loss, primary), FetchPolicy.IsOfBranch(primary, loss, primary))
            );
    }

    [Fact]
    public void Wal_IsSaved_OnlyIfItAddsSomething()
    {
        var found = _kept with { LastCommit = new Lsn(0x800) };
        var recording = new SavedCopy(CopyKind.Wal, new("db1"), "", default)
        {
            Timeline = _loss.Timeline,
            To = found.End,
        };
        var merged = _loss with
        {
            Outcome = new(LossEnding.Merged, ""),
            Readings = [TestReadings.Export(1, to: new Lsn(0x700))],
        };

        Assert.True(FetchPolicy.Adds(found, _loss, [recording]));
        Assert.False(FetchPolicy.Adds(found, _loss, [recording with { ReachesEnd = true }]));
        Assert.False(FetchPolicy.Adds(found, _loss, [recording with { ReachesEnd = true, IntactFrom = _loss.Fork }]));
        Assert.True(FetchPolicy.Adds(found, _loss, [recording with { ReachesEnd = true, IntactFrom = found.End }]));
        var lacking = _loss with
        {
            Copies = _loss.Copies with { Exports = [new(null, "rows", 1, ["A row was not decoded."])] },
        };
        Assert.True(FetchPolicy.Adds(found, lacking, [recording with { ReachesEnd = true }]));
        Assert.False(FetchPolicy.Adds(found, lacking, [recording with { ReachesEnd = true, HasEarlierWal = true }]));
        Assert.True(FetchPolicy.Adds(found, merged, []));
        Assert.False(FetchPolicy.Adds(found, merged.Counted(2, isExact: false, to: found.LastCommit), []));
    }
}
