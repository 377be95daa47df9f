using System.Text;
using Primacy.Cli.Recover;
using Primacy.Cli.Recover.Html;
using Primacy.Merge;
using Xunit;
using static Primacy.Tests.Merge.ReportSamples;

namespace Primacy.Tests.Merge;

/// <summary>What enters the file of <c>primacy recover --output html</c>.</summary>
public sealed class RecoveryHtmlTests
{
    [Fact]
    public void Summary_OfTwoCopiesOfOneLoss_CountsEachTransactionOnce()
    {
        var copy = new CopyReport
        {
            Loss = "shop/1",
            Side = "db1",
            Databases = [Orders(2, 0)],
        };

        AssertHas(
            Render(copy, copy with { Databases = [Orders(3, 1)] }),
            "lost 3 transactions that db1 had confirmed on 2026-03-04 from 14:02:01 to 14:02:03 UTC.",
            "<p>2 are back.</p><p>1 waits for a decision.</p>"
        );
    }

    [Fact]
    public void Report_NamesAllThatItLacks()
    {
        var html = Render(
            new CopyReport { Loss = "shop/1", Error = "no copy" },
            new CopyReport
            {
                Gaps = ["a <gap>"],
                NotApplied = ["DROP TABLE größe"],
                Databases = [Orders(1, 0) with { Omitted = "public.logs" }, new("forum") { Error = "no login" }],
            }
        );

        AssertHas(html, "no copy", "a &lt;gap&gt;", "DROP TABLE", "public.logs", "no login", "more may be missing");
        Assert.True(Ascii.IsValid(html));
        AssertHas(Render(new CopyReport { Error = "no copy" }), "This report is incomplete");
    }

    [Fact]
    public void Numbers_AreNotRounded()
    {
        const string Values = """{"amount": 9007199254740993.10}""";
        var row = new LostRow(1, "users", "update", Values, Values) { Context = Values };

        var html = Render(Orders(1, 0) with { LostRows = [row] });

        AssertHas(html, """{"amount":"9007199254740993.10"}""");
    }

    [Fact]
    public void Report_BeyondItsSize_KeepsTheWaitingTransactions_AndNamesTheCsv()
    {
        var html = Render(Orders(12_000, 2, new string('x', 2_000)) with { Cases = [] });

        Assert.Equal(ReportContent.MegabytesMax, html.Length / 1_000_000);
        AssertHas(html, "\"12000@example.org", "11,998 are back", "primacy recover shop --dry-run --output csv");
        Assert.DoesNotContain("\"11998@example.org", html, StringComparison.Ordinal);
    }

    [Fact]
    public void HugeTransaction_IsCut_AndTheReportSaysSo()
    {
        var result = Orders(1, 0, $"{new string('x', 1_999)}🙂");

        var html = Render(result with { LostRows = [.. Enumerable.Repeat(result.LostRows[0], 1_001)] });

        AssertHas(html, "first 1,000 rows of 1 transaction", "1,000 of its 1,001 rows", "(cut off; see the CSV)");
    }

    static void AssertHas(string html, params string[] texts) =>
        Assert.All(texts, text => Assert.Contains(text, html, StringComparison.Ordinal));
}
