using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>A count that has taken bookkeeping for the work of clients, and the export that shows it.</summary>
public sealed class RefutedCountTests
{
    static readonly Loss Split = new(new("a"), new("b"), new(3), new(0x5000))
    {
        Branch = new() { Reached = new(0x5200), Split = "split" },
    };

    static readonly Loss Estimated = Split.Compared(5, lastCommit: new(0x5100), isExact: false, to: new(0x5100));

    static readonly SavedCopy Wal = new(CopyKind.Wal, new("a"), "wal", new(0x5000))
    {
        Timeline = new(3),
        To = new(0x5300),
        LastCommit = new(0x5200),
        ReachesEnd = true,
    };

    static readonly SavedCopy Export = new(CopyKind.Export, new("a"), "rows", new(0x5000))
    {
        Timeline = new(3),
        To = new(0x5300),
        RulesOutClients = true,
    };

    static readonly SavedCopy Interrupted = Export with
    {
        Kind = CopyKind.Count,
        To = new(0x5100),
        Commits = 5,
        RulesOutClients = false,
    };

    [Theory]
    [InlineData(true, true)]
    [InlineData(true, false)]
    [InlineData(false, true)]
    [InlineData(false, false)]
    public void CommitAfterTheExport_BesideAnOlderAndHigherCount_StaysMissing(bool isOlderFirst, bool hasOlderAnEnd)
    {
        var split = Split with { Branch = Split.Branch with { Reached = new(0x5400) } };

        var loss = (isOlderFirst ? AddNewer(AddOlder(split)) : AddOlder(AddNewer(split))).WithCopies([Export]);

        Assert.Null(loss.FindOutcome());
        Assert.True(loss.Missing > 0);

        Loss AddOlder(Loss known) =>
            known.Compared(5, new(0x5100), isExact: false, to: hasOlderAnEnd ? new(0x5100) : null);

        static Loss AddNewer(Loss known) => known.Compared(1, new(0x5400), isExact: true, to: new(0x5400));
    }

    [Fact]
    public void ExportWithoutClients_InAnyOrderAndAtEachReplica_RulesOutTheLoss()
    {
        var refuted = Estimated.WithCopies([Export, Wal]);

        Assert.All(
            [
                refuted,
                refuted.Join(Estimated),
                Estimated.Join(refuted),
                refuted.Join(Estimated.WithReadingsOf([Interrupted with { Commits = 2, To = new(0x5080) }])),
                refuted.Compared(5, lastCommit: new(0x5100), isExact: false, to: null),
                Estimated.WithCopies([Export with { To = new(0x5200) }, Wal]),
                refuted.Join(Split.WithReadingsOf([Interrupted])),
                Split.WithCopies([Interrupted, Export, Wal]),
                Split.WithCopies([Wal]).WithCopies([Interrupted, Wal]).WithCopies([Export, Interrupted, Wal]),
            ],
            loss => Assert.Equal(LossEnding.NothingLost, loss.FindOutcome()?.Kind)
        );
    }

    [Fact]
    public void ExportWithoutClients_OfWalWithAnUnknownEnd_LeavesAWarning()
    {
        var loss = Estimated.WithCopies([Export, Wal with { ReachesEnd = false }]);

        Assert.Equal((LossState.Possible, null), (loss.State, loss.FindOutcome()));
    }

    [Fact]
    public void Count_Stays_UnlessTheExportCoversItAndNothingElseShowsAClient()
    {
        var refuted = Estimated.WithCopies([Export, Wal]);
        var rescue = Split with { Copies = new() { Exports = [new("host", "rows", 5, [])] } };

        Assert.All(
            [
                Estimated.WithCopies([Export with { RulesOutClients = false }, Wal]),
                Estimated.WithCopies([Export with { To = new(0x50FF) }, Wal]),
                Split.WithCopies([Interrupted, Export with { To = new(0x5100) }, Wal]),
                refuted.WithReadingsOf([Interrupted with { Tables = [new("shop", "public.orders", 5, 0, 0)] }]),
                refuted.Compared(5, lastCommit: new(0x5400), isExact: false, to: null),
                refuted.Counted(5, isExact: false, to: new(0x5400)),
                refuted.Join(rescue.Counted(5, isExact: false)),
            ],
            loss => Assert.Equal((5, null), (loss.Missing, loss.FindOutcome()))
        );
    }
}
