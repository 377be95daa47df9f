using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The old primary has prepared transactions that the new one lacks.</summary>
public sealed class PreparedLossTests
{
    static readonly Loss Observed = new(new("a"), new("b"), new(3), new(0x5000))
    {
        Branch = new() { Reached = new(0x5200) },
    };

    static readonly SavedCopy Export = new(CopyKind.Export, new("a"), "rows", new(0x5000))
    {
        To = new(0x5200),
        ReachesEnd = true,
        RulesOutClients = true,
        Prepared = ["one", "two"],
    };

    [Fact]
    public void Split_WithoutACommit_IsCritical_AndNamesThem()
    {
        var loss = Observed.Compared(2, new(0x5100), isExact: true, to: new(0x5200)).WithCopies([Export]);

        var status = LossDescription.StatusOf("orders", "key", loss);

        Assert.Null(loss.FindOutcome());
        Assert.Equal(Severity.Critical, LossDescription.VerdictOf(loss).Severity);
        Assert.Equal("2 prepared transactions of a are missing on b.", status.Headline);
        Assert.Equal("No merge brings back what was only prepared: 'one', 'two'.", status.Detail);
        Assert.Equal("primacy dismiss key --comment TEXT", status.Command);
    }

    [Fact]
    public void Merge_OfAllCommits_LeavesTheLossOpen_AndIsNotAdvisedAgain()
    {
        var loss = Observed.WithCopies([Export with { Commits = 7 }]);
        loss = loss with { Copies = loss.Copies with { IsReadable = true } };

        var merged = loss.WithMerges([new("shop", default, 7, 0, 7, "0/5200")]);

        Assert.Equal(
            (LossStep.Merge, LossStep.Dismiss),
            (LossDescription.StepOf(loss), LossDescription.StepOf(merged))
        );
        Assert.Equal((LossState.PreparedTransactions, null), (merged.State, merged.FindOutcome()));
    }

    [Theory]
    [InlineData("Export", 0x5300, 1, false, false)]
    [InlineData("Export", 0x5300, 0, false, true)]
    [InlineData("Export", 0x5200, 1, true, true)]
    [InlineData("Export", 0, 2, true, false)]
    [InlineData("Export", 0, 2, false, true)]
    [InlineData("Member", 0x5300, 1, true, true)]
    public void Names_AreKept_UnlessAnExportHasReadFurther(string source, ulong to, int commits, bool isEnd, bool stays)
    {
        LossReading later = new(Enum.Parse<ReadingSource>(source), commits)
        {
            To = to == 0 ? null : new(to),
            ReachesEnd = isEnd,
        };

        var loss = Observed.WithCopies([Export with { Commits = 1 }]).WithReadings(later);

        Assert.Equal(stays, loss.Count.Prepared is ["one", "two"]);
    }

    [Theory]
    [InlineData(0x5200, 0x5300, true)]
    [InlineData(0x5200, 0x5080, false)]
    [InlineData(0x5300, 0x5300, false)]
    public void Rollback_BehindTheFence_ClosesTheLoss_IfTheLastCountHasNothing(ulong some, ulong none, bool isClosed)
    {
        var loss = Observed.Compared(2, new(0x5100), isExact: true, to: new(some)).WithCopies([Export]);

        loss = loss.Compared(0, null, isExact: true, to: new(none));

        Assert.Equal(isClosed ? LossEnding.NothingLost : null, loss.FindOutcome()?.Kind);
    }

    [Fact]
    public void Dismissal_DoesNotCoverOneThatIsFoundLater()
    {
        var open = new LossLedger("orders", [], default).Add(Observed);
        var key = open.Incidents[0].Key;

        var ledger = open.Dismiss(key, "Dismissed.").Update(key, loss => loss.WithCopies([Export]));

        Assert.Null(Assert.Single(ledger.Losses).Outcome);
    }

    [Fact]
    public void Rescue_WithoutACommit_OpensAnEntry()
    {
        var cluster = new PolledLedger();
        cluster.Poll("a primary tl=3 lsn=0/5000", "b standby of=a", "c standby of=a");
        var rescue = (Observed with { Branch = new() }).WithReadings(
            TestReadings.Export(0, reachesEnd: true) with
            {
                Prepared = ["one"],
            }
        );

        var ledger = cluster.Ledger.AddRescue(rescue with { Instance = new("host") }, cluster.View);

        Assert.Equal(LossState.PreparedTransactions, Assert.Single(ledger.Losses).State);
    }
}
