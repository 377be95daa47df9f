using Primacy.Losses;
using Primacy.RowComparison;
using Xunit;

namespace Primacy.Ledger;

/// <summary>The choice among copies, without a ledger.</summary>
public sealed class CopyPolicyTests
{
    static SavedCopy Export => new(CopyKind.Export, new("a"), "rows", default) { Commits = 5, Applicable = 4 };

    [Theory]
    [InlineData("LargeRows", "a/shop/t", 2, true)]
    [InlineData("LargeRows", "a/shop/t", 3, false)]
    [InlineData("LargeRows", "b/shop/t", 2, false)]
    [InlineData("UnreadTable", "a/shop/t", 0, false)]
    public void Replaces_ComparesCodesAndNotSentences(string kind, string subject, long amount, bool replaces)
    {
        var older = Export with { Gaps = [new(GapKind.LargeRows, "a/shop/t", "Rows are missing.", 2)] };
        var text = replaces ? "Other words." : "Rows are missing.";
        var newer = Export with { Gaps = [new(Enum.Parse<GapKind>(kind), subject, text, amount)] };

        Assert.Equal(replaces, CopyPolicy.Replaces([newer], [older]));
    }

    [Fact]
    public void Replaces_UnknownGap_IsOnlyReplacedByAnExportWithoutGaps()
    {
        var old = Export with { Gaps = [Gap.Unknown("Something is missing.")] };

        Assert.False(CopyPolicy.Replaces([old], [old]));
        Assert.True(CopyPolicy.Replaces([Export], [old]));
    }

    [Fact]
    public void Replaces_NewerExportHoldsBackMore_KeepsTheOlderOne() =>
        Assert.False(CopyPolicy.Replaces([Export with { Commits = 6, Applicable = 3 }], [Export]));
}
