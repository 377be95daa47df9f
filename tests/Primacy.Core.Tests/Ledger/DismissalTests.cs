using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>What a dismissal has to confirm, and how it is taken back.</summary>
public sealed class DismissalTests
{
    static readonly Loss Unknown = new(new("a"), new("b"), new(3), new(0x5000))
    {
        Branch = new() { Reached = new(0x5000) },
    };
    static readonly Loss Saved = Unknown.Counted(40, isExact: true) with
    {
        Copies = Unknown.Copies with { Exports = [new(null, "rows", 40, [])] },
    };

    [Fact]
    public void Dismissal_NeedsACount_OnceMoreIsKnownThanAWarningShowed()
    {
        var merged = Saved.WithMerges([new("shop", default, Carried: 30, Held: 10, Exported: 40)]);

        Assert.Null(Unknown.FindCountToConfirm());
        Assert.Equal(0, (Unknown with { IsEscalated = true }).FindCountToConfirm());
        Assert.Equal(0, Unknown.WithCommitAt(new(0x5100)).FindCountToConfirm());
        Assert.Equal(40, Saved.FindCountToConfirm());
        Assert.Equal(10, merged.FindCountToConfirm());
    }

    [Fact]
    public void Loss_ExceedsItsFirstNotification_OnlyIfCommitsAreFoundAfterIt()
    {
        var pending = Count(Open(Unknown.Counted(3, isExact: false)), 7);
        var firing = pending with { Incidents = [pending.Incidents[0] with { Phase = IncidentPhase.Firing }] };

        Assert.False(Count(firing, 7).Losses[0].ExceedsFirstNotification());
        Assert.True(Count(firing, 8).Losses[0].ExceedsFirstNotification());
        Assert.True(Count(Dismiss(firing), 8).Losses[0].ExceedsFirstNotification());

        static LossLedger Count(LossLedger ledger, long commits) =>
            ledger.Update(ledger.Incidents[0].Key, loss => loss.Counted(commits, isExact: false));
    }

    [Fact]
    public void Advice_ForCountedCommitsWithoutACopy_StatesTheirNumber() =>
        Assert.Equal(
            "primacy dismiss key --comment TEXT --transactions 40",
            LossDescription
                .StatusOf("orders", "key", Saved with { Copies = Saved.Copies with { Exports = [] } })
                .Command
        );

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void Undo_OpensTheLoss_OnlyWhileACopyExists(bool hasCopy)
    {
        var ledger = Undo(Dismiss(Open(hasCopy ? Saved : Saved with { Copies = Saved.Copies with { Exports = [] } })));

        Assert.Equal(hasCopy, Assert.Single(ledger.Losses).Outcome is null);
    }

    [Fact]
    public void Undo_ReachesOtherReplicas_AndOutlastsTheirOlderDismissal()
    {
        var own = Dismiss(Open(Saved));
        var other = Receive(Open(Saved), own);
        Assert.NotNull(Assert.Single(other.Losses).Outcome);

        own = Receive(Undo(own), other);
        other = Receive(other, own);

        Assert.Null(Assert.Single(own.Losses).Outcome);
        Assert.Null(Assert.Single(other.Losses).Outcome);
        Assert.NotNull(Assert.Single(Receive(own, Dismiss(other)).Losses).Outcome);
    }

    [Fact]
    public void Dismissal_OfTheRest_DoesNotCoverALostMerge()
    {
        var ledger = Dismiss(Open(Saved.WithMerges([new("shop", default, Carried: 30, Held: 10, Exported: 40)])));

        ledger = ledger.Update(ledger.Incidents[0].Key, loss => loss with { Merges = [] });

        Assert.Null(Assert.Single(ledger.Losses).Outcome);
    }

    static LossLedger Open(Loss loss) => new LossLedger("orders", [], DateTimeOffset.UnixEpoch).Add(loss);

    static LossLedger Dismiss(LossLedger ledger) => ledger.Dismiss(ledger.Incidents[^1].Key, "Dismissed.");

    static LossLedger Undo(LossLedger ledger) => ledger.UndoDismissal(ledger.Incidents[^1].Key);

    static LossLedger Receive(LossLedger ledger, LossLedger from) => ledger.AddShared(from.Losses[0].AsSharedBy("r"));
}
