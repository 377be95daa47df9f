using Primacy.Archive;
using Primacy.Cli.Recover;
using Primacy.Merge;
using Primacy.Merge.Decisions;
using Primacy.Saving.Copies;
using Primacy.Tests.Cli;
using Xunit;

namespace Primacy.Tests.Merge;

/// <summary>The command line, the decisions and the directories that a recovery reads.</summary>
public sealed class RecoverInputTests
{
    [Theory]
    [InlineData("merge orders", "primacy recover CLUSTER")]
    [InlineData("restore --help", "primacy recover CLUSTER")]
    [InlineData("recover", "a CLUSTER of 'primacy status' is required, or --from DIR")]
    [InlineData("recover --from lost --yes --dryrun", "Did you mean '--dry-run'?")]
    [InlineData("recover host=db2", "use --primary")]
    [InlineData("recover orders --restore-command=%f%p --wal-files 0", "--wal-files must be between 1 and")]
    [InlineData("recover orders --skip 9-7", "--skip requires transaction IDs")]
    [InlineData("recover orders --yes --output csv", "use it with --dry-run")]
    [InlineData("recover orders --undo --decisions file", "--undo cannot be combined with --decisions")]
    [InlineData("recover orders --forget t.x --dry-run", "--forget cannot be combined with --dry-run")]
    public async Task CommandLine_Mistaken_NamesTheRemedy(string arguments, string remedy) =>
        Terminal.Expect(await CliRun.Of(arguments), 1, remedy);

    [Theory]
    [InlineData("--from=lost")]
    [InlineData("--answers")]
    public async Task Decisions_FileIsMissing_IsReportedBeforeTheLogin(string mode)
    {
        using var empty = new TemporaryDirectory();

        var run = await CliRun.Of([
            "recover",
            mode,
            "--primary",
            $"host={empty["sockets"]}",
            "--decisions",
            empty["missing.txt"],
        ]);

        Terminal.Expect(run, 1, "--decisions: cannot read");
    }

    [Fact]
    public void Decisions_OfSeveralDatabases_StayApart_AndKeepTheirLineNumbers()
    {
        var decisions = new DecisionText("plain *.*")
            .Add("a]\nb", "add t.x")
            .Add("c", "kept t.x")
            .Add("a]\nb", "omit u");

        Assert.Equal(["plain *.*", "add t.x", "omit u"], decisions.List("a]\nb", fork: ""));
        Assert.Equal("plain *.*\n\n\n\n\nkept t.x", decisions.For("c"));
    }

    [Fact]
    public void Decisions_WithoutAServer_AreChecked() =>
        Assert.StartsWith(
            "line 4: kep is not a decision",
            new DecisionText("reference a.b c.d\n[shop]\nunrelated 1 at 20260301030002.500000\nkep a.b").FindError(),
            StringComparison.Ordinal
        );

    /// <summary>Release 0.8 has kept a mistyped line "same" as such a line "wait".</summary>
    [Fact]
    public void Wait_ThatIsInvalid_CanBeForgottenOrReplaced()
    {
        var kept = new DecisionText("[shop]\nwait 740 at 20260301030002.50000\n");

        Assert.StartsWith("line 2: wait needs", kept.FindError(onlyLasting: true), StringComparison.Ordinal);
        Assert.Equal("[shop]\n", kept.Remove("740")?.Text);
        Assert.Equal("add t.x", new DecisionText("add t.x").WithCautionsOf(kept).Text);
    }

    [Theory]
    [InlineData("same 740 at 20260201030001.100000", null)]
    [InlineData("same 741 at 20260201030001.100000", "line 1: the copy has no transaction 741")]
    public void Line_AboutAnotherOpenLoss_IsNoMistake(string line, string? fault)
    {
        LostCommit[] own = [new("shop", 740, "20260301030002.500000")];

        var check = new DecisionCheck(["shop"], own, new(""), new(line), cancelsSkips: false)
        {
            OpenCommits = [.. own, new("shop", 740, "20260201030001.100000")],
        };

        Assert.Equal(fault, check.FindInFile()?.Split(',')[0]);
    }

    [Theory]
    // The server does not get this kept line beside a file.
    [InlineData("same 740 at 20260301030002.500000", "same 740 at 20260301030002.500001")]
    // The time was copied from a line about another loss.
    [InlineData("wait 512 at 20260201101500.123456", "skip 740 at 20260201101500.123456")]
    // The line was added to the file of a report.
    [InlineData("", "# Decisions for shop, from the report of today\nskip 740 at 20260301030000.000000")]
    public void Line_ThatHasNoEffect_IsNotExcusedByOtherLines(string kept, string file)
    {
        LostCommit[] own = [new("shop", 740, "20260301030002.500000")];

        var check = new DecisionCheck(["shop"], own, new(kept), new(file), cancelsSkips: false)
        {
            HasOnlyLasting = true,
        };

        Assert.Contains("it has no effect on transaction 740", check.FindInFile(), StringComparison.Ordinal);
    }

    [Fact]
    public void Decisions_Removed_AreOnlyThoseAboutTheColumn()
    {
        var decisions = new DecisionText("add s.t.x\nadd s.at.x\nreference s.u.y s.t.x\nkept 'my s.t.x'");

        Assert.Equal("add s.at.x\nreference s.u.y s.t.x\n", decisions.Remove("t.x")?.Text);
        Assert.Null(decisions.Remove("t.z"));
        Assert.Equal(decisions.Remove("t.x"), decisions.Remove("\"T\".X"));
    }

    [Theory]
    [InlineData("[Ledger]", "ledger")]
    [InlineData("[ \"ledger\" ]\t# billing [old]", "ledger")]
    [InlineData("[Shop]", "Shop")]
    [InlineData("[SHOP]", null)]
    public void Heading_AsTyped_SelectsItsOnlyDatabase_OrIsReported(string heading, string? meant)
    {
        string[] databases = ["ledger", "shop", "Shop"];

        var decisions = new DecisionText($"{heading}\nadd t.x").SpelledAs(databases);

        Assert.Equal(meant, databases.SingleOrDefault(one => decisions.List(one, fork: "") is ["add t.x"]));
        Assert.Equal(meant is null, decisions.FindUnknownHeadings(databases).Any());
    }

    [Theory]
    [InlineData("740", "740")]
    [InlineData(" 740 742, 745 - 750;", "740 742 745 747 750")]
    [InlineData("None", "")]
    [InlineData("all", null)]
    [InlineData("-740", null)]
    [InlineData(",", null)]
    public void Choice_AsTyped_SelectsTheseTransactions(string typed, string? selected)
    {
        var skips = TransactionChoice.Parse(typed)?.Select(new SortedSet<long> { 740, 741, 742, 745, 747, 750 });

        Assert.Equal(selected, skips is null ? null : string.Join(' ', skips.Transactions));
    }

    [Fact]
    public void Csv_WithHostileNamesAndHugeValues_BeginsNoCellWithAFormula()
    {
        using var csv = new StringWriter();
        var result = new MergeResult("=db")
        {
            Transactions = [new(7, null, "held", "@a;\"+b\n-c", false, [])],
            LostRows = [new(7, "\t=t", "insert", "", $$"""{ "a" : "; =1", "b" : "{{new string('=', 40_000)}}" }""")],
        };

        RecoveryCsv.Write(csv, [result]);

        Assert.DoesNotMatch("""[,;\n][\s"]*[-=+@]""", $"{csv}");
        Assert.InRange($"{csv}".Length, 32_000, 32_767);
    }

    [Fact]
    public async Task Recover_AfterAKilledRun_DeletesItsRows()
    {
        var killed = Directory.CreateTempSubdirectory("primacy-recover-").FullName;
        await File.WriteAllTextAsync($"{killed}/lock", "", TestContext.Current.CancellationToken);
        Directory.CreateDirectory($"{killed}/rows");

        await CliRun.Of(["recover", "--undo", "--primary", $"host={killed}"]);

        await Eventually.Holds(() => !Directory.Exists(killed), "the rows are deleted");
    }

    [Fact]
    public void Scratch_OnAVolume_RemovesWhatAKilledRunLeft_AndSparesARunningOne()
    {
        using var volume = new TemporaryDirectory();
        using var first = new ScratchDirectory(volume.Path);
        using var second = new ScratchDirectory(volume.Path);
        var used = first.Create();
        Directory.CreateDirectory(volume["primacy-recover-killed/rows"]);
        File.WriteAllText(volume["primacy-recover-killed/lock"], "");

        second.DeleteAbandoned();
        second.Create();
        second.Clear();

        Assert.Equal(Path.GetDirectoryName(used), Assert.Single(Directory.GetFileSystemEntries(volume.Path)));
    }

    [Fact]
    public void Copies_OfOneBranch_YieldTheFullestFinishedOne_UnlessItIsStale()
    {
        using var files = new TemporaryDirectory();
        (string, string, int)[] exports = [("a", "0/2", 4), ("b", "0/2", 9), ("c.partial", "0/2", 12), ("d", "0/1", 1)];
        foreach (var (name, fork, commits) in exports)
        {
            Directory.CreateDirectory(files[$"{name}/shop"]);
            File.WriteAllText(files[$"{name}/shop/merge.db1%3A5432.sql"], "-- Carries the transactions of db1:5432");
            new ExportSummary(default, [new("db1:5432", fork, commits, [])], []).Write(files[name]);
        }

        Assert.Equal([files["b"], files["d"]], FindBest());
        File.WriteAllText(files["b/stale.txt"], "A newer export exists.");
        Assert.Equal([files["a"], files["d"]], FindBest());

        IEnumerable<string> FindBest() =>
            ExportedCopy.SelectBest(CopyCatalog.FindExports(files.Path)).Select(copy => copy.Directory);
    }
}
