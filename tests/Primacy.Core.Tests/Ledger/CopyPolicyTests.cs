using Primacy.Export.RowComparison;
using Primacy.Losses;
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

    [Theory]
    [InlineData(8, false, "8.0 MiB, the limit of a row. With more memory, that rises to 150.0 MiB.", "rescue")]
    [InlineData(150, false, "150.0 MiB, the limit of a row on any machine. Copy such rows by hand", "recover")]
    [InlineData(150, true, "150.0 MiB, the limit of a row on any machine.", "rescue")]
    public void Status_RowTooLarge_NamesTheLimitAndAdvisesOnlyARescueThatCanHelp(
        int mebibytes,
        bool hasOtherGap,
        string limit,
        string command
    )
    {
        var large = new Gap(GapKind.LargeRows, "a/shop/t", "A row is missing.", 1) { Limit = mebibytes << 20 };
        var other = new Gap(GapKind.UndecodedRows, "a/shop/u", "A row was not decoded.", 1);
        var export = Export with { From = new(0x5000), Gaps = hasOtherGap ? [other, large] : [large] };
        var loss = new Loss(new("a"), new("b"), new(3), new(0x5000)) { Copies = new() { Holders = [new("a")] } }
            .WithCopies([export])
            .WithMerges([new("shop", default, Carried: 4, Held: 1, Exported: 5)]);

        var status = Incidents.LossDescription.StatusOf("orders", "key", loss);

        Assert.Contains($"The export lacks 1 row with more than {limit}", status.Detail, StringComparison.Ordinal);
        Assert.StartsWith($"primacy {command} ", status.Command, StringComparison.Ordinal);
    }

    [Fact]
    public void IsProvenComplete_CutOffExport_NeedsAllCommitsOfAnExactCount()
    {
        var end = new Gap(GapKind.UnknownEnd, "a", "The recording ended early.");
        var export = Export with { Gaps = [end] };
        var loss = new Loss(new("a"), new("b"), new(3), new(0x5000));
        var exact = loss.Counted(5, isExact: true);
        var uncounted = exact.WithCommitAt(new(0x6000));
        var unflushed = exact with { Branch = new() { LowestSetting = CommitSetting.Off } };

        Assert.True(CopyPolicy.IsProvenComplete(export, exact));
        Assert.False(CopyPolicy.IsProvenComplete(export, loss.Counted(5, isExact: false)));
        Assert.False(CopyPolicy.IsProvenComplete(export, loss.Counted(6, isExact: true)));
        Assert.False(CopyPolicy.IsProvenComplete(export, uncounted));
        Assert.False(CopyPolicy.IsProvenComplete(export, unflushed));
        Assert.False(CopyPolicy.IsProvenComplete(export with { Gaps = [end, Gap.Unknown("More.")] }, exact));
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

    [Theory]
    [InlineData("1 2", 2, "1 2 3", 1, "second")]
    [InlineData("1 2 3", 1, "1 2", 2, "first")]
    [InlineData("1 2", 1, "1 2", 2, "second")]
    [InlineData("1 2", 2, "1 2", 2, "first")]
    [InlineData("1 2", 2, "1 3", 2, "first second")]
    [InlineData("1 2", 2, "", 0, "first second")]
    public void SelectBest_WithoutSummaries_ComparesTheCommits(
        string ones,
        int applies,
        string others,
        int otherApplies,
        string best
    )
    {
        var selected = CopyPolicy.SelectBest(
            [Old("first", ones, applies), Old("second", others, otherApplies)],
            (one, other) => CopyPolicy.Covers(one.Copy, one.Content, other.Copy, other.Content)
        );

        Assert.Equal(best, string.Join(' ', selected.Select(one => one.Copy.Path)));

        static (SavedCopy Copy, Lazy<ExportContent> Content) Old(string path, string commits, int applicable) =>
            (
                Export with
                {
                    Path = path,
                    IsUnidentified = true,
                },
                new(
                    new ExportContent(commits.Split(' ', StringSplitOptions.RemoveEmptyEntries).ToHashSet(), applicable)
                )
            );
    }

    [Fact]
    public void ShorterExport_ThatCanApplyMore_IsNotStale()
    {
        var longer = Export with { Path = "longer", Commits = 6, Applicable = 1 };

        Assert.Equal(Export, CopyPolicy.FindAbler(longer, [Export, longer]));
        Assert.Null(CopyPolicy.FindStaleness(Export.Path, [Export, longer], []));
        Assert.NotNull(CopyPolicy.FindStaleness(Export.Path, [Export, longer with { Applicable = 4 }], []));
    }

    [Fact]
    public void Surpasses_NeedsAllOfTheOtherExportAndMore()
    {
        var lacking = Export with { Gaps = [new(GapKind.UnreadTable, "a/shop/t", "")] };

        Assert.True(CopyPolicy.Surpasses([Export], [lacking]));
        Assert.True(CopyPolicy.Surpasses([lacking], []));
        Assert.False(CopyPolicy.Surpasses([lacking], [lacking]));
        Assert.False(CopyPolicy.Surpasses([Export with { Commits = 4 }], [lacking]));
    }
}
