using System.Text.Json;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.ProposalCases;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The first screen, --auto, and the scope of answers. All tests share one split.</summary>
public sealed class ProposalTests(ProposalTests.Split split) : IClassFixture<ProposalTests.Split>, IDisposable
{
    const string Topups = "INSERT INTO topup (who, cents) SELECT {0}, 5000 FROM generate_series(1001, 1020) AS n";

    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Databases = new()
    {
        ["rules"] = Combine([.. All.Keys]),
        ["screen"] = Skipping("sales", "vote", "instalment", "words"),
        ["declined"] = Skipping("sales", "vote", "count"),
        ["tomorrow"] = Skipping("instalment"),
        ["edited"] = Skipping("instalment"),
        ["changed"] = Skipping("sales"),
        ["rest"] = Skipping("one_delivery"),
        ["corrected"] = Skipping("one_lost_correction"),
        ["reopened"] = Skipping("vote"),
        ["scope"] = Skipping("words"),
        ["stale"] = Skipping("sales", "words"),
        ["chance"] = (
            $"CREATE TABLE topup (id serial PRIMARY KEY, who int, cents int); {Pay("n")}; {Pay("n")}",
            string.Join(" | ", Enumerable.Range(2001, 20).Select(who => $"{Pay($"{who}")} LIMIT 1")),
            string.Join(" | ", Enumerable.Range(2001, 20).Select(who => $"{Pay($"{who}")} LIMIT 1"))
        ),
        ["printed"] = (
            "CREATE TABLE person (id int PRIMARY KEY, api_token text, note text); "
                + "INSERT INTO person VALUES (70, 'sesame', '')",
            "UPDATE person SET note = 'Run: kubectl version. Thanks', api_token = 'sesame again'",
            "UPDATE person SET note = 'closed', api_token = 'new sesame'"
        ),
    };

    readonly TemporaryDirectory _home = new();

    MergeLab Lab => split.Lab;

    Terminal Operator =>
        field ??= new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = Lab.Servers.Lab.Password });

    public void Dispose() => _home.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Auto_DecidesEachCaseByItsRows_AndItsUndoRestoresThem()
    {
        const string Database = "rules";
        var dump = await Lab.DumpAsync(Database);
        Dictionary<string, string> before = [];
        foreach (var name in All.Keys)
            before[name] = await Lab.ListAsync(Kept, Database, RowsOf(name));

        var run = await RecoverAsync(Database, ["--yes", "--auto", "--output", "json", .. Write(NewKeys)]);

        Expect(run, 3, "\"accepted\": true", "below zero", "above w");
        Assert.Equal(0, CountOf(run, "skipped"));
        Assert.Equal(before["logout"], await Lab.ListAsync(Kept, Database, RowsOf("logout")));
        var answers = Write(NewKeys, "kept t_logout.v", "repeated c_vote.note");
        var answered = await RecoverAsync(Database, ["--yes", "--output", "json", .. answers]);
        List<string> wrong = [];
        foreach (var (name, given) in All)
        {
            var rows = await Lab.ListAsync(Kept, Database, RowsOf(name));
            var right = given.Expected is null
                ? before[name]
                : await Lab.ListAsync(Kept, Database, $"SELECT * FROM ({RowsOf(name)}) AS r WHERE {given.Expected}");
            if (rows != right)
                wrong.Add($"{name}: {rows}");
        }
        Assert.True(wrong is [], string.Join('\n', wrong));
        Assert.Equal(3 * All.Values.Count(one => one.IsLeftOut), CountOf(answered, "skipped"));
        Assert.Equal(3, CountOf(answered, "applied"));
        Expect(await RecoverAsync(Database, ["--undo", "--yes"]), 0);
        Expect(await RecoverAsync(Database, ["--undo", "--yes"]), 0);
        Assert.Equal(dump, await Lab.DumpAsync(Database));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task FirstScreen_SuggestsASum_AndThoseOfAutoEndWithTheUndo()
    {
        const string Database = "screen";
        Expect(
            await RecoverAsync(Database, ["--yes"]),
            3,
            "Primacy suggests adding both changes",
            "No rows were changed"
        );

        Expect(
            await RecoverAsync(Database, ["--auto"], "y"),
            3,
            "With --auto, Primacy adds both changes:",
            "t_sales.v, where it follows c_sales.n",
            "6  may have been entered again: c_vote 3, c_instalment 3",
            "6 transactions are back"
        );

        AssertFitsOnScreen(Operator.Output.Split("[y/N/show/decide]")[0]);
        Assert.Equal("(232)", await ListValuesAsync(Database, "sales"));
        Expect(await RecoverAsync(Database, ["--undo", "--yes"]), 0);
        Expect(await RecoverAsync(Database, ["--yes"]), 3, "15 transactions are held back");
        Assert.Matches(
            @"^\[screen\]( wait \d+ at [\d.]+( '[^']*')?){6} $",
            (await RecoverAsync(Database, ["--answers"])).Out
        );
        Expect(await RecoverAsync(Database, ["--yes", "--auto"]), 3, "6 transactions are back");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Proposals_ThatAreDeclined_LeaveTheirWorkWaiting()
    {
        Expect(
            await RecoverAsync("declined", [], "1y 2n", "done", "y"),
            3,
            "Suggested: yes",
            "6 transactions are held back"
        );

        Assert.Equal("(23)", await ListValuesAsync("declined", "count"));
        Assert.Equal("(240)", await ListValuesAsync("declined", "sales"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pairs_ThatARunWithoutRowsHasLeftOut_CanBeOpenedAgain()
    {
        await RecoverAsync("reopened", ["--output", "draft"]);
        var confirmed = Write(Operator.Output.Replace("#same", "same", StringComparison.Ordinal));
        Expect(await RecoverAsync("reopened", confirmed, "y"), 0, "3 transactions are skipped");

        Expect(await RecoverAsync("reopened", ["--skip", "none"], "y"), 3, "3 transactions are held back");
    }

    [Fact]
    public async Task WaitingPairs_AreAllCounted_WhenOneNewerRowHasChanged()
    {
        const string Database = "edited";
        Expect(await RecoverAsync(Database, ["--yes", "--auto"]), 3, "3 transactions are back");
        await Lab.RunAsync(Kept, Database, ["UPDATE c_instalment SET note = 'corrected' WHERE parent = 5001"]);

        Expect(
            await RecoverAsync(Database, ["--yes", "--auto"]),
            3,
            "entered again: c_instalment 2; an earlier run found 1 more"
        );
    }

    [Fact]
    public async Task WaitingPairs_CanBeDecided_WhenTheirContentHasBecomeCommon()
    {
        const string Database = "tomorrow";
        Expect(await RecoverAsync(Database, ["--yes", "--auto"]), 3, "3 transactions are back");
        for (var copy = 0; copy < 3; copy++)
            await Lab.RunAsync(Kept, Database, Databases[Database].Kept.Split(" | ")[1..]);
        Expect(await RecoverAsync(Database, ["--yes"]), 3, "No rows were changed");

        Expect(await RecoverAsync(Database, [], "1", "y"), 0, "2 transactions are back");

        Assert.Equal(
            "(5001,341,5) (5002,349,6) (5003,349,6)",
            await Lab.ListAsync(Kept, Database, RowsOf("instalment"))
        );
    }

    [Fact]
    public async Task Sum_ThatAClientSetsBeforeTheConfirmation_IsLeftAlone()
    {
        Operator.Meanwhile = () => Lab.RunAsync(Kept, "changed", "UPDATE t_sales SET v = 100 WHERE id = 5001");

        Expect(await RecoverAsync("changed", ["--auto"], "y"), 3, "Apply 3 of 3", "2 transactions are back");

        Assert.Equal("(100) (232)", await ListValuesAsync("changed", "sales"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Answer_BesideASum_CoversOnlyTheRowsThatItHasLeftOpen()
    {
        Expect(
            await RecoverAsync("rest", ["--auto"], "decide", "2", "n"),
            1,
            "before  '300' lost    '292' now     '249'"
        );

        Expect(await RecoverAsync("rest", ["--yes"]), 3, "No rows were changed");
        Expect(await RecoverAsync("rest", [], "1", "decide", "2", "y"), 0);

        Assert.Equal("(232) (249)", await ListValuesAsync("rest", "one_delivery"));
        Assert.DoesNotContain("otherwise", (await RecoverAsync("rest", ["--answers"])).Out, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Undo_OfAValueThatWasSet_SubtractsNothingFromALaterOne()
    {
        Expect(await RecoverAsync("corrected", ["--auto"], "decide", "3", "y"), 0);
        await Lab.RunAsync(Kept, "corrected", "UPDATE t_one_lost_correction SET v = 48 WHERE v = 99");

        Expect(await RecoverAsync("corrected", ["--undo", "--yes"]), 3, "was changed after the merge");

        Assert.Equal("(240) (48)", await ListValuesAsync("corrected", "one_lost_correction"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Answer_AboutTheWinner_IsKeptOnlyAfterAMerge_AndOnlyForItsLoss()
    {
        const string Database = "scope";
        Expect(await RecoverAsync(Database, [], "3", "n"), 1, "overwrite newer ones: public.t_words.v in 3 rows");
        AssertFitsOnScreen(Operator.Output.Split("Both servers changed")[1].Split("/later]:")[0]);
        Expect(await RecoverAsync(Database, ["--dry-run"], "y", "3"), 0, "Your decisions are not kept");
        Expect(await RecoverAsync(Database, ["--answers"]), 0, "no decisions are kept");
        await File.WriteAllTextAsync(
            _home["other"],
            "[scope]\nloser t_words.v at 0/1",
            TestContext.Current.CancellationToken
        );
        Expect(await RecoverAsync(Database, ["--answers", "--decisions", _home["other"]]), 0);
        Expect(await RecoverAsync(Database, ["--yes"]), 3);
        Assert.Equal("(newer)", await ListValuesAsync(Database, "words"));

        Expect(await RecoverAsync(Database, [], "3", "y"), 0);

        Assert.Equal("(lost)", await ListValuesAsync(Database, "words"));
        Expect(await RecoverAsync(Database, ["--answers"]), 0, "loser public.t_words.v at ");
    }

    [Fact]
    public async Task KeptAnswers_PrecedeProposals_AndAStaleOneIsAWarning()
    {
        const string Database = "stale";
        await Lab.RunAsync(Kept, Database, "CREATE TABLE gone (n int)");
        await File.WriteAllTextAsync(
            _home["old"],
            "[stale]\nadd gone.n\nloser t_sales.v\nignore t_sales.v",
            TestContext.Current.CancellationToken
        );
        Expect(await RecoverAsync(Database, ["--answers", "--decisions", _home["old"]]), 0);
        await Lab.RunAsync(Kept, Database, "DROP TABLE gone");

        Expect(await RecoverAsync(Database, [], "y"), 3, "that line is not used", "public.t_sales.v in 3 rows");

        Assert.Equal("(292)", await ListValuesAsync(Database, "sales"));
    }

    [Fact]
    public async Task Pairs_ThatChanceExplains_ComeInPages_WithoutTheAnswerAll()
    {
        Expect(await RecoverAsync("chance", ["--yes", "--auto"]), 3);
        Expect(await RecoverAsync("chance", ["--yes"]), 3, "20 transactions are held back");

        var run = await RecoverAsync("chance", [], "all", "1", "skip", "y");

        Expect(run, 3, "Expected by chance: about 13", "[none/1,3-5/", "1 transaction is skipped");
        AssertFitsOnScreen(Operator.Output.Split("The current primary has")[1].Split("/done]")[0]);
        Assert.Equal("67", await Lab.RunAsync(Kept, "chance", "SELECT count(*) FROM topup"));
    }

    [Theory]
    [InlineData("text")]
    [InlineData("json")]
    [InlineData("draft")]
    public async Task Values_ShowNoSecret_AndAreNotPrintedAsCommands(string format)
    {
        Expect(await RecoverAsync("printed", ["--yes", "--dry-run", "--show", "--output", format]), 3, "kubectl");

        Assert.DoesNotMatch("sesame|\n +kubectl version\n", Operator.Output);
    }

    /// <summary>The primary skips numbers after its promotion, so no lost row needs a new key.</summary>
    static (string Fork, string Lost, string Kept) Skipping(params string[] names)
    {
        var (fork, lost, kept) = Combine(names);
        return (fork, lost, $"SELECT setval(oid, 95000) FROM pg_class WHERE relkind = 'S' | {kept}");
    }

    static string Pay(string who) => Topups.Replace("{0}", who, StringComparison.Ordinal);

    static int CountOf(CliRun run, string name) => JsonElement.Parse(run.Out).GetProperty(name).GetInt32();

    static void AssertFitsOnScreen(string text) =>
        Assert.True(text.Split('\n') is { Length: <= 24 } lines && lines.All(line => line.Length <= 80), text);

    /// <summary>Writes a file of decisions, and returns the option that names it.</summary>
    string[] Write(params string[] lines)
    {
        File.WriteAllLines(_home["decisions"], lines);
        return ["--decisions", _home["decisions"]];
    }

    Task<string> ListValuesAsync(string database, string name) =>
        Lab.ListAsync(Kept, database, $"SELECT DISTINCT v FROM t_{name}");

    Task<CliRun> RecoverAsync(string database, string[] options, params string[] answers) =>
        Operator.RecoverAsync([.. Lab.ListRecoverOptions(database), .. options], answers);

    /// <summary>The servers after all cases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(Databases);
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
