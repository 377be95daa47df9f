using System.Text.RegularExpressions;
using Primacy.Merge;
using Primacy.Merge.Review;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.ProposalCases;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>The cases of a report, and the rows after their choices. All tests share one split.</summary>
public sealed class ReviewCaseTests(ReviewCaseTests.Split split) : IClassFixture<ReviewCaseTests.Split>, IDisposable
{
    const string Changed = "a row has changed since the report was made";
    const string Orders = "SELECT title, status, (SELECT count(*) FROM notes WHERE orders = o.id) FROM orders AS o";
    const string Sale = "INSERT INTO orders (title) VALUES ('red lamp'); UPDATE stock SET n = n - 3 WHERE id = 71";
    const string Stocks = "SELECT id, n FROM stock";
    const string Stock = """
        CREATE TABLE stock (id int PRIMARY KEY, n int DEFAULT 100, name text, updated_at timestamptz DEFAULT now());
        INSERT INTO stock SELECT generate_series(71, 74)
        """;

    static readonly string[] Titles = ["red lamp", "blue chair", "green desk"];

    static readonly (string, string, string) Shop = (
        """
        CREATE TABLE orders (id serial PRIMARY KEY, title text, status text DEFAULT 'new');
        CREATE TABLE notes (orders int REFERENCES orders)
        """,
        $"{Order(Titles)} | INSERT INTO notes VALUES (1) | {Order("free")}",
        Order(["other", .. Titles])
    );

    static readonly (string, string, string) Counters = (Stock, $"{Take(3)} | {Take(4)}", Take(10));

    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Databases = new()
    {
        ["pairs"] = Shop,
        ["unmerged"] = Shop,
        ["counters"] = Counters,
        ["busy"] = Counters,
        ["undone"] = Counters,
        ["locked"] = Counters,
        ["numbered"] = (
            """
            CREATE TABLE project (id int PRIMARY KEY, issues int); INSERT INTO project VALUES (70, 0), (80, 0);
            CREATE TABLE issue (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), home int, number int, title text,
                                UNIQUE (home, number));
            CREATE TABLE reply (issue uuid REFERENCES issue, body text)
            """,
            $"{Issue(70, "crash")} | INSERT INTO reply SELECT id, 'me too' FROM issue | {Count(80)}",
            $"{Issue(70, "typo")} | {Count(70)} | {Count(80)} | {Count(80)}"
        ),
        ["asked"] = (
            $"{Shop.Item1}; {Stock}; CREATE TABLE mail (about int, pages int)",
            $"{Order("lost")} | INSERT INTO mail VALUES (1, 1) | {Take(3)}",
            $"{Order("kept")} | {Take(10)}"
        ),
        ["mixed"] = ($"{Stock}; {Shop.Item1}", $"{Sale} | {Take(4)}", $"{Sale} | {Take(10)}"),
        ["rest"] = (
            $"{Stock}; {Shop.Item1}",
            $"{Sale} | UPDATE stock SET n = n - 4 WHERE id = 71",
            $"{Sale} | {Take(10)}"
        ),
        ["touched"] = (
            """
            CREATE TABLE project (id int PRIMARY KEY, state text, owner text);
            CREATE TABLE task (project int REFERENCES project, title text);
            INSERT INTO project SELECT generate_series(71, 74), 'open', 'ann'
            """,
            """
            INSERT INTO task VALUES (71, 'paint') | INSERT INTO task VALUES (72, 'sweep')
             | UPDATE project SET owner = 'bob' WHERE id = 73 | UPDATE project SET owner = 'cy' WHERE id = 74
            """,
            "UPDATE project SET state = 'paused' WHERE id < 74 | INSERT INTO task VALUES (74, 'newer')"
        ),
        ["sums"] = Combine("stocktaking", "sales"),
        ["halves"] = (
            Stock,
            "UPDATE stock SET name = 'lost', n = 97 WHERE id < 73",
            "UPDATE stock SET name = 'now', n = 90"
        ),
        ["secrets"] = (
            """
            CREATE TABLE sessions (token text PRIMARY KEY, who text, page text, password text);
            INSERT INTO sessions VALUES ('sesame', 'bob', 'home', 'sesame 1')
            """,
            """
            INSERT INTO sessions VALUES (concat('sesame', md5('a')), 'ann smith', 'home')
             | UPDATE sessions SET page = 'cart' WHERE who <> 'bob' | UPDATE sessions SET password = 'sesame 2' WHERE who = 'bob'
            """,
            "UPDATE sessions SET password = 'sesame 3' | INSERT INTO sessions VALUES (concat('sesame', md5('b')), 'ann smith', 'home')"
        ),
        ["others"] = (
            """
            CREATE TABLE seat (id int PRIMARY KEY, place int UNIQUE, who text); CREATE TABLE log (line text);
            CREATE TABLE bill (name text PRIMARY KEY, status text); INSERT INTO bill VALUES ('a', 'open'), ('b', 'open');
            CREATE TABLE orders (id serial PRIMARY KEY, title text); CREATE TABLE mail (order_id int)
            """,
            $"""
            INSERT INTO seat VALUES (50, 70, 'ann') | {Order("lost")}; INSERT INTO mail VALUES (1)
             | UPDATE bill SET status = 'paid' WHERE name = 'a'; INSERT INTO log VALUES ('card')
             | UPDATE bill SET status = 'void' WHERE name = 'b'; INSERT INTO log VALUES ('refund')
            """,
            $"INSERT INTO seat VALUES (60, 70, 'bob') | UPDATE bill SET status = 'paid' | {Order("newer")}"
        ),
    };

    readonly TemporaryDirectory _home = new();
    string _database = "";
    string _answers = "";
    IReadOnlyList<ReviewCase> _cases = [];
    IReadOnlyList<ReviewCase> _columns = [];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    MergeLab Lab => split.Lab;

    Terminal Operator =>
        field ??= new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = Lab.Servers.Lab.Password });

    public void Dispose() => _home.Dispose();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pairs_OfAnEarlierRun_ShowTheirChangedTwins_AndAreOpenAgainAfterAnUndo()
    {
        await KeepAsync("pairs", NewKeys);
        Expect(await RecoverAsync("--auto"), 3);
        await RunAsync("UPDATE orders SET title = 'sofa' WHERE title = 'blue chair'");
        await ReportAsync(_database);
        Assert.Contains(new("title", null, "blue chair", "sofa", true, false), Find("blue chair").Rows[0].Cells);
        Assert.Single(Find("red lamp").Dependents);
        string[] lines = [Choose("red lamp", "same"), Choose("blue chair", "distinct"), Choose("green desk", "same")];
        await RunAsync("UPDATE orders SET status = 'void' WHERE title = 'green desk'");
        var before = await ListAsync(Orders);

        Expect(await DecideAsync(lines), 3, "1 decision is not applied", Changed);
        Expect(await DecideAsync(lines), 3, "1 decision is not applied", "No rows were changed");
        Expect(await DecideAsync(Choose("red lamp", "distinct")), 3, "has decided otherwise");

        Assert.Equal(
            "(blue chair,new,0) (green desk,void,0) (red lamp,new,1) (free,new,0) (other,new,0) (sofa,new,0)",
            await ListAsync(Orders)
        );
        Expect(await RecoverAsync("--undo"), 0);
        Expect(await RecoverAsync(), 3, "4 transactions are held back");
        Assert.Equal(before, await ListAsync(Orders));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pairs_ThatAreStaleOrUndecided_KeepWaitingWithoutAuto()
    {
        await KeepAsync("unmerged", NewKeys);
        await ReportAsync(_database);
        Assert.Contains(Find("red lamp").Notes, note => note.Contains("Expected by", StringComparison.Ordinal));
        Expect(await DecideAsync("# Decisions for shop, from the report of today: 0 of 3."), 3);
        Expect(await RecoverAsync("--answers", "--decisions", _home["choices"]), 1, "without --answers");
        Assert.Equal("(5)", await ListAsync("SELECT count(*) FROM orders"));
        Expect(await RecoverAsync("--undo"), 0);
        await RunAsync("DELETE FROM orders WHERE title = 'green desk'");

        Expect(await DecideAsync(Choose("green desk", "distinct")), 3, Changed);
        Expect(await DecideAsync(Choose("blue chair", "same")), 3);
        Expect(await RecoverAsync(), 3, "3 transactions are held back");

        Assert.Equal("(blue chair,new,0) (red lamp,new,0) (free,new,0) (other,new,0)", await ListAsync(Orders));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Conflicts_OfOneColumn_AreDecidedRowByRow()
    {
        await ReportAsync("counters");
        Assert.Equal([2, 2, 2, 2], _cases.Select(one => one.Transactions.Count));
        Assert.Contains(new("n", "100", "93", "90", true, false), Find("71").Rows[0].Cells);

        Expect(
            await DecideAsync(Choose("71", "add"), Choose("72", "loser"), Choose("72", "kept")),
            3,
            "another choice"
        );
        Assert.Equal("(71,83) (72,90) (73,90) (74,90)", await ListAsync(Stocks));
        Expect(
            await DecideAsync(Choose("71", "add"), Choose("72", "loser"), Choose("73", "kept"), Choose("74", "skip")),
            0
        );
        Expect(await RecoverAsync(), 0);

        Assert.Equal("(71,83) (72,93) (73,90) (74,90)", await ListAsync(Stocks));
        await RunAsync("UPDATE stock SET n = n - 1 WHERE id = 71");
        Expect(await RecoverAsync("--undo"), 0);
        Expect(await RecoverAsync("--undo"), 0);
        Expect(await RecoverAsync(), 3, "8 transactions are held back");
        Assert.Equal("(71,89) (72,90) (73,90) (74,90)", await ListAsync(Stocks));
    }

    [Fact]
    public async Task Choice_ThatAPartialUndoTakesBack_IsOpenAgain()
    {
        await ReportAsync("undone");
        Expect(await DecideAsync(Choose("71", "loser"), Choose("72", "loser")), 3);
        await RunAsync("UPDATE stock SET n = 5 WHERE id = 71");
        Expect(await RecoverAsync("--undo"), 3);

        Expect(await RecoverAsync(), 3);

        Assert.Equal("(71,5) (72,90) (73,90) (74,90)", await ListAsync(Stocks));
    }

    [Fact]
    public async Task Choices_SurviveATouchOrABusyCounter_ButNoOtherChangeOrLoss()
    {
        await ReportAsync("busy");
        await RunAsync("UPDATE stock SET updated_at = now(), n = n - (id < 73)::int");
        var mistyped = Choose("74", "loser").Replace(" at 2", " at 1", StringComparison.Ordinal);
        var foreign = Regex.Replace(mistyped, @" at [\d.]+", " at 20200101000000.000000");
        Expect(await DecideAsync(Choose("73", "loser"), mistyped), 1, "line 3: the choice from a report has no effect");
        Expect(await DecideAsync(foreign[..^20]), 1, "line 2: the choice from a report is damaged");

        var run = await DecideAsync(Choose("71", "add"), Choose("72", "loser"), Choose("73", "loser"), foreign);

        Expect(run, 3, Changed, "the report is about another loss");
        Assert.Equal("(71,82) (72,89) (73,93) (74,90)", await ListAsync(Stocks));
    }

    [Fact]
    public async Task Choice_WhoseRowChangesWhileTheMergeWaitsForItsLocks_IsNotApplied()
    {
        await ReportAsync("locked");
        await using var client = await Lab.OpenSessionAsync(_database);
        await client.RunAsync(new MergeStatement("BEGIN; UPDATE public.stock SET n = 5 WHERE id = 71"));

        var merge = DecideAsync(Choose("71", "loser"), Choose("72", "loser"));
        await client.RunAsync(
            new MergeStatement(
                """
                SET statement_timeout = '3min';
                DO $$ BEGIN
                    WHILE NOT EXISTS (SELECT FROM pg_locks WHERE relation = 'public.stock'::regclass AND NOT granted) LOOP
                        PERFORM pg_sleep(0.05);
                    END LOOP;
                END $$; COMMIT
                """
            )
        );

        Expect(await merge, 3, Changed);
        Assert.Equal("(71,5) (72,93) (73,90) (74,90)", await ListAsync(Stocks));
    }

    [Fact]
    public async Task Counter_ThatWasAddedUp_GetsTheShareOfAPairFromALaterFile()
    {
        await KeepAsync("mixed", NewKeys);
        await ReportAsync(_database);

        Expect(await DecideAsync(Choose("71", "add")), 3);
        Assert.Equal("(71,83) (72,90) (73,90) (74,90)", await ListAsync(Stocks));
        Expect(await DecideAsync(Choose("red lamp", "distinct"), Choose("72", "loser")), 3);

        Assert.Equal("(71,80) (72,96) (73,90) (74,90)", await ListAsync(Stocks));
    }

    [Fact]
    public async Task Rows_ThatASumLeavesOpen_TakeEachChoice()
    {
        await KeepAsync("sums", NewKeys);
        Expect(await RecoverAsync("--auto"), 3);
        await ReportAsync(_database);

        Expect(await DecideAsync(Choose("5001", "add"), Choose("5002", "loser"), Choose("5003", "kept")), 0);

        Assert.Equal("(5001,224,2) (5002,292,2) (5003,232,2)", await ListAsync(RowsOf("stocktaking")));
    }

    [Fact]
    public async Task Transaction_WithTwoCases_IsAppliedAfterTwoFiles_WithTheKeptAnswers()
    {
        await KeepAsync("halves", "add stock.n");
        await ReportAsync(_database);

        Expect(await DecideAsync(Choose("71", "loser")), 3);
        Expect(await DecideAsync(Choose("72", "kept")), 0);

        Assert.Equal("(71,87,lost) (72,87,now)", await ListAsync("SELECT id, n, name FROM stock WHERE id < 73"));
    }

    [Fact]
    public async Task Secrets_AreInNoCase_AndStillIdentifyTheirRows()
    {
        await ReportAsync("secrets");
        var parts = _cases.SelectMany(one =>
            (object[])
                [
                    one,
                    .. one.Notes,
                    .. one.Rows.SelectMany(row => row.Cells),
                    .. one.Choices.Select(c => $"{c} {c.Lines[0]}"),
                ]
        );
        Assert.DoesNotContain("sesame", string.Join('\n', parts), StringComparison.Ordinal);

        Expect(await DecideAsync(Choose("ann smith", "same"), Choose("bob", "loser")), 0);

        Assert.Equal(
            "(ann smith,cart,) (bob,home,sesame 2)",
            await ListAsync("SELECT who, page, password FROM sessions")
        );
    }

    [Fact]
    public async Task Sum_OfARowWithAWaitingPair_IsAnnouncedAsItIsWritten()
    {
        await ReportAsync("rest");
        var conflict = Assert.Single(_cases, one => one.Kind is ReviewCase.Conflict);
        var adding = Assert.Single(conflict.Choices, one => one.Code is "add");

        Expect(await DecideAsync([.. adding.Lines]), 3);

        Assert.Contains("n becomes 83,", adding.Result, StringComparison.Ordinal);
        Assert.Equal("83", await RunAsync("SELECT n FROM stock WHERE id = 71"));
    }

    [Fact]
    public async Task Clashes_Steps_AndReferences_HaveCasesThatEndTheLoss()
    {
        await ReportAsync("others");
        Assert.Contains(new("who", null, "ann", "bob", true, false), Find("ann").Rows[0].Cells);
        Assert.Equal(["public.mail.order_id", "public.orders.id"], _columns.Select(one => one.Column!.Column).Order());
        string[] answers = [.. _columns.Select(one => one.Choices[0].Lines[0])];
        await RunAsync("UPDATE seat SET place = 71");
        Expect(await DecideAsync(Choose("ann", "skip")), 3, Changed, "No rows were changed");
        await RunAsync("UPDATE seat SET place = 70");

        Expect(await DecideAsync([Choose("ann", "skip"), Choose("a", "same"), Choose("b", "loser"), .. answers]), 0);

        Assert.Equal(
            "(bob) (lost) (paid) (refund) (void)",
            await ListAsync(
                "TABLE log UNION ALL SELECT who FROM seat UNION ALL SELECT status FROM bill "
                    + "UNION ALL SELECT title FROM mail JOIN orders ON id = order_id"
            )
        );
    }

    [Fact]
    public async Task TouchedWork_ComesBackByAChoice_UnlessThePrimaryHasChangedItAgain()
    {
        const string Rows = "SELECT id, state, owner, title FROM project LEFT JOIN task ON project = id";
        await ReportAsync("touched");
        Assert.Equal(Enumerable.Repeat(ReviewCase.Touch, 4), _cases.Select(one => one.Kind));
        Expect(await RecoverAsync(), 3, "4 transactions are held back");
        await RunAsync("UPDATE project SET state = 'erased' WHERE id = 72");
        var before = await ListAsync(Rows);

        var run = await DecideAsync(
            Choose("paint", "ignore"),
            Choose("sweep", "ignore"),
            Choose("bob", "ignore"),
            Choose("cy", "ignore")
        );

        Expect(run, 3, "3 transactions are back", "1 transaction is held back", "the report did not show");
        Assert.Equal(
            "(71,paused,ann,paint) (72,erased,ann,) (73,paused,bob,) (74,open,cy,newer)",
            await ListAsync(Rows)
        );
        Expect(await RecoverAsync("--undo"), 0);
        Expect(await RecoverAsync(), 3, "4 transactions are held back");
        Assert.Equal(before, await ListAsync(Rows));
    }

    [Fact]
    public async Task OneReport_ShowsTheSumAndTheClashBehindIt_AndItsAnswerIsKept()
    {
        await ReportAsync("numbered");
        string[] lines = [.. Assert.Single(_columns).Choices[0].Lines, Choose("crash", "skip-all")];

        Expect(await DecideAsync(lines), 0, "1 transaction is back");

        Assert.Equal("(70,2) (80,3)", await ListAsync("TABLE project"));
        Assert.Equal("(typo)", await ListAsync("SELECT title FROM issue UNION ALL SELECT body FROM reply"));
        var answers = await Operator.RecoverAsync([.. Lab.ListRecoverOptions(_database), "--answers"]);
        Expect(answers, 0, "add public.project.issues");
        Assert.Contains("1 decision has no effect", (await DecideAsync(lines)).Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Terminal_AsksAboutAllColumnsOnOneScreen()
    {
        _database = "asked";

        var run = await Operator.RecoverAsync(Lab.ListRecoverOptions(_database), "5y", "1-2y 3n 4y", "y");

        Expect(
            run,
            0,
            "1) Is stock.n a count or sum? Holds back 4",
            "2) Is mail.about a reference to orders?",
            "4) Is orders.id a key that may be renumbered?"
        );
        Assert.Equal("(lost,1)", await ListAsync("SELECT title, pages FROM mail JOIN orders ON id = about"));
        Assert.Equal("(71,87) (72,87) (73,87) (74,87)", await ListAsync(Stocks));
    }

    static string Order(params string[] titles) =>
        string.Join(" | ", titles.Select(title => $"INSERT INTO orders (title) VALUES ('{title}')"));

    static string Count(int project) => $"UPDATE project SET issues = issues + 1 WHERE id = {project}";

    static string Issue(int project, string title) =>
        $"{Count(project)}; INSERT INTO issue (home, number, title) VALUES ({project}, 1, '{title}')";

    static string Take(int n) =>
        string.Join(
            " | ",
            Enumerable.Range(71, 4).Select(id => $"UPDATE stock SET n = n - {n}, updated_at = now() WHERE id = {id}")
        );

    /// <summary>Keeps answers about the schema for all further reports and runs.</summary>
    async Task KeepAsync(string database, string answers)
    {
        (_database, _answers) = (database, answers);
        await File.WriteAllLinesAsync(_home["kept"], [$"[{database}]", answers], Cancellation);
        Expect(
            await Operator.RecoverAsync([
                .. Lab.ListRecoverOptions(database),
                "--answers",
                "--decisions",
                _home["kept"],
            ]),
            0
        );
    }

    async Task ReportAsync(string database)
    {
        _database = database;
        var result = await Lab.ListCasesAsync(database, new() { Decisions = _answers });
        MergeRecorder.AssertCasesCoverAll(result);
        (_cases, _columns) = (
            [.. result.Cases.Where(one => one.Column is null)],
            [.. result.Cases.Where(one => one.Column is not null)]
        );
    }

    ReviewCase Find(string lost) => Assert.Single(_cases, one => one.Rows[0].Cells.Any(cell => cell.Lost == lost));

    string Choose(string lost, string code) => Assert.Single(Find(lost).Choices, one => one.Code == code).Lines[0];

    async Task<CliRun> DecideAsync(params string[] lines)
    {
        await File.WriteAllLinesAsync(_home["choices"], [$"[{_database}]", .. lines], Cancellation);
        return await RecoverAsync("--decisions", _home["choices"]);
    }

    Task<CliRun> RecoverAsync(params string[] options) =>
        Operator.RecoverAsync([.. Lab.ListRecoverOptions(_database), "--yes", .. options]);

    Task<string> RunAsync(string sql) => Lab.RunAsync(Kept, _database, sql);

    async Task<string> ListAsync(string query) =>
        (await Lab.ListAsync(Kept, _database, query)).Replace("\"", "", StringComparison.Ordinal);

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
