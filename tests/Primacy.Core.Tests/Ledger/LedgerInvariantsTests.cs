using System.Diagnostics;
using Primacy.Incidents;
using Primacy.Losses;
using Xunit;

namespace Primacy.Ledger;

public sealed class LedgerInvariantsTests
{
    readonly LossLedger _empty = new("orders", [], default);
    readonly Loss _counted = new Loss(new("a"), new("b"), new(3), new(0x5000)).Counted(7, isExact: false);

    [Fact]
    public void Entry_ThatDisappears_IsFound()
    {
        var before = _empty.Add(_counted);

        AssertViolates(1, before, (_empty with { Now = before.Now.AddDays(1) }).Add(_counted));
    }

    [Theory]
    [InlineData("NothingLost")]
    [InlineData("Merged")]
    public void Entry_WithCommits_ClosedWithoutAMergeOrAPerson_IsFound(string ending)
    {
        var before = _empty.Add(_counted);
        LossOutcome outcome = new(Enum.Parse<LossEnding>(ending), "");

        AssertViolates(2, before, before.Update(before.Incidents[0].Key, loss => loss with { Outcome = outcome }));
    }

    [Fact]
    public void KnownLoss_NotifiedAsAWarning_IsFound()
    {
        var opened = _empty.Add(_counted).Incidents[0];
        Incident warning = opened with { Verdict = opened.Verdict with { IsUnconfirmed = true } };
        var before = new LossLedger("orders", [warning], opened.Since.AddMinutes(5));

        AssertViolates(4, before, before.Fire(BranchTracker.None));
    }

    static void AssertViolates(int rule, LossLedger before, LossLedger after) =>
        Assert.StartsWith(
            $"Rule {rule}:",
            Assert.Throws<UnreachableException>(() => LedgerInvariants.Assert(before, after)).Message,
            StringComparison.Ordinal
        );
}
