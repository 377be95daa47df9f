using System.Text.Json;
using System.Text.RegularExpressions;
using Primacy.Merge;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>Pairs, and the answers that leave work out. All tests share one split, and have a database each.</summary>
public sealed partial class RepeatedWorkTests(RepeatedWorkTests.Split split)
    : IClassFixture<RepeatedWorkTests.Split>,
        IDisposable
{
    const string Orders = "SELECT name, city, note FROM orders JOIN customer AS c ON c.id = customer";
    const string Claim = "UPDATE job SET state = 'active'";
    const string Move = "UPDATE customer SET city = 'Rome' WHERE name = 'ada'";
    const string Grant = "UPDATE invoice SET status = 'waived' WHERE name = 'a'";
    const string Remove = "DELETE FROM invoice WHERE name = 'a'; INSERT INTO payment VALUES ('again')";

    const string Revoke = """
        UPDATE invoice SET status = 'open' WHERE name = 'a'; INSERT INTO payment VALUES ('again')
        """;

    const string Invoices = """
        CREATE TABLE invoice (name text PRIMARY KEY, status text); CREATE TABLE payment (payer text);
        INSERT INTO invoice SELECT unnest('{a,b,c,d}'::text[]), 'open'
        """;

    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Cases = new()
    {
        ["serials"] = SignUps("serial", "int"),
        ["uuids"] = SignUps("uuid DEFAULT gen_random_uuid()", "uuid"),
        ["unanswered"] = SignUps("serial", "int"),
        ["counted"] = (
            """
            CREATE TABLE ticket (id serial PRIMARY KEY, number int, title text,
                                 a text, b text, c text, d text, e text, UNIQUE (a, number));
            CREATE TABLE remark (a text, ticket int, FOREIGN KEY (a, ticket) REFERENCES ticket (a, number))
            """,
            $"{Ticket(41, "Printer")} | INSERT INTO remark VALUES ('a', 41)",
            $"{Ticket(41, "Door")} | {Ticket(42, "Printer")}"
        ),
        ["edited"] = (
            "CREATE TABLE page (id int PRIMARY KEY, body text); CREATE TABLE log (page int); INSERT INTO page VALUES (7)",
            "UPDATE page SET body = 'lost'; INSERT INTO log VALUES (7)",
            "UPDATE page SET body = 'kept'; INSERT INTO log VALUES (7)"
        ),
        ["steps"] = (
            Invoices,
            $"{Settle("a", "paid", "ann")} | {Settle("b", "paid", "bob")}",
            Settle("%", "paid", "cy")
        ),
        ["conflicts"] = (
            Invoices,
            string.Join(" | ", "abcd".Select(name => Settle($"{name}", "paid", $"payer of {name}"))),
            "UPDATE invoice SET status = 'cancelled'"
        ),
        ["jobs"] = (
            """
            CREATE TABLE job (name text PRIMARY KEY, state text); CREATE TABLE receipt (job text REFERENCES job);
            INSERT INTO job VALUES ('old')
            """,
            $"INSERT INTO job VALUES ('new') | {Claim} | {Complete("old")} | {Complete("new")}",
            $"{Claim} | {Complete("old")}"
        ),
        ["renewed"] = (
            "CREATE TABLE subscription (id serial PRIMARY KEY, email text)",
            "INSERT INTO subscription (email) VALUES ('ada') | DELETE FROM subscription",
            "INSERT INTO subscription (email) VALUES ('ada')"
        ),
        // The decoder lacks this type, so the export has only the last version of the row.
        ["tied"] = (
            "CREATE TABLE task (id serial PRIMARY KEY, state text DEFAULT 'open', title text, path jsonpath DEFAULT '8')",
            $"{Open("Door")} | UPDATE task SET state = 'closed', path = '9' | UPDATE task SET path = '8'",
            Open("Door")
        ),
        ["stranger"] = (
            """
            CREATE TABLE person (id serial PRIMARY KEY, name text);
            CREATE TABLE seat (person int REFERENCES person, place text UNIQUE)
            """,
            "INSERT INTO person (name) VALUES ('ada') | INSERT INTO seat VALUES (1, 'window')",
            "INSERT INTO person (name) VALUES ('bob') | INSERT INTO seat VALUES (1, 'window')"
        ),
        ["inferred"] = (
            """
            CREATE TABLE post (id serial PRIMARY KEY, title text); CREATE TABLE detail (post_id int PRIMARY KEY);
            CREATE TABLE note (about int);
            INSERT INTO post SELECT FROM generate_series(1, 40); INSERT INTO detail SELECT id FROM post
            """,
            $"{Post("Hello")} | INSERT INTO note VALUES (41)",
            $"{Post("Other")} | {Post("Hello")}"
        ),
        ["revoked"] = (Invoices, $"{Grant} | {Revoke}", $"{Grant} | {Revoke}"),
        ["cleaned"] = (Invoices, $"{Settle("a", "paid", "ann")} | {Remove}", $"{Settle("a", "paid", "cy")} | {Remove}"),
        ["mistaken"] = (Invoices, $"{Grant} | {Revoke}", "UPDATE invoice SET status = 'cancelled'"),
        ["finished"] = (
            Invoices,
            $"INSERT INTO invoice VALUES ('draft') | DELETE FROM invoice WHERE name = 'draft'; "
                + Settle("a", "paid", "ann"),
            Settle("a", "paid", "cy")
        ),
        ["cancelled"] = (
            "CREATE TABLE task (id serial PRIMARY KEY, state text DEFAULT 'open', title text)",
            $"{Open("Door")} | UPDATE task SET state = 'cancelled' | {Open("Door")}",
            Open("Door")
        ),
        ["moved"] = (
            """
            CREATE TABLE task (id serial, state text DEFAULT 'open', title text, PRIMARY KEY (id, state))
              PARTITION BY LIST (state);
            CREATE TABLE open PARTITION OF task FOR VALUES IN ('open');
            CREATE TABLE closed PARTITION OF task FOR VALUES IN ('closed');
            CREATE TABLE remark (task int, state text, FOREIGN KEY (task, state) REFERENCES task)
            """,
            $"{Open("Printer")} | UPDATE task SET state = 'closed' | {Open("Lamp")}; "
                + "INSERT INTO remark VALUES (2, 'open')",
            $"{Open("Door")} | {Open("Printer")}"
        ),
        // Its change must not concern a merge of the other databases.
        ["redefined"] = (Invoices, "ALTER TABLE payment RENAME payer TO who", "SELECT"),
        ["large"] = (
            """
            CREATE TABLE person (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), email text UNIQUE, bio char(420) DEFAULT '')
              WITH (fillfactor = 10);
            INSERT INTO person (email) SELECT generate_series(1, 3000)
            """,
            "INSERT INTO person (email) VALUES ('ada')",
            "INSERT INTO person (email) VALUES ('ada') | INSERT INTO person (email) SELECT generate_series(3001, 4200)"
        ),
    };

    readonly TemporaryDirectory _home = new();

    MergeLab Lab => split.Lab;

    public void Dispose() => _home.Dispose();

    [Theory]
    [InlineData("serials")]
    [InlineData("uuids", Traits = ["Category", "Repetition"])]
    [Trait("Category", "Long")]
    public async Task Pairs_SomeConfirmed_StayOut_AndTheirDependantsFollow(string database)
    {
        await AllowNewKeysAsync(database, "ignore customer.city");
        var before = await Lab.DumpAsync(database);

        var run = await RecoverAsync(database, [], "all", "", "4", "show", "1", "y");

        Expect(run, 0, "name=ada", "city=Rome", "again: public.orders", "2 transactions are skipped");
        Assert.Equal(
            "(ada,Rome,cake) (ada,Rome,cake) (ada,Rome,jam) (ada,Rome,tea)",
            await Lab.ListAsync(Kept, database, Orders)
        );
        Expect(await RecoverAsync(database, ["--show"]), 0, "An earlier merge has applied 3", "insert (skipped)");
        Expect(await RecoverAsync(database, ["--undo", "--yes"]), 0);
        Assert.Equal(before, await Lab.DumpAsync(database));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pairs_WithoutAnAnswer_AreListed_AndCanBeReviewedAsAFile()
    {
        const string Database = "unanswered";
        await AllowNewKeysAsync(Database, "ignore customer.city");
        var unasked = await RecoverAsync(Database, ["--yes", "--output", "json"]);
        Expect(unasked, 3, "\"same\": \"same ");
        Assert.Equal(0, JsonElement.Parse(unasked.Out).GetProperty("skipped").GetInt32());
        var draft = await DraftAsync(Database);
        var confirmed = draft.Replace("#same", "same", StringComparison.Ordinal);

        Expect(
            await DecideAsync(Database, confirmed.Replace("#distinct", "distinct", StringComparison.Ordinal)),
            1,
            "both as"
        );
        var outdated = confirmed.Replace("00000002", "00000001", StringComparison.Ordinal);
        Expect(await DecideAsync(Database, outdated), 3, "cannot follow", "name=ada");
        Expect(await DecideAsync(Database, confirmed), 0, "2 transactions are back");

        Assert.Equal("(ada,Rome,cake) (ada,Rome,jam) (ada,Rome,tea)", await Lab.ListAsync(Kept, Database, Orders));
        var lines = confirmed.Split('\n');
        var corrected =
            $"{lines.First(line => line.StartsWith("same ", StringComparison.Ordinal))}\n{lines.Last(line => line is ['#', 'd', ..])[1..]}";
        corrected += $"\n{NewKeys}";
        Expect(await DecideAsync(Database, corrected), 0, "1 transaction is back", "2 transactions are skipped");
        Assert.Equal("(cake) (cake) (jam) (tea)", await Lab.ListAsync(Kept, Database, "SELECT note FROM orders"));
    }

    [Fact]
    public async Task Row_ThatTheLoserHasDeletedAgain_IsNotPaired()
    {
        Expect(await RecoverAsync("renewed", [], "y"), 0);

        Assert.Equal("(1,ada)", await Lab.ListAsync(Kept, "renewed", "TABLE subscription"));
    }

    [Fact]
    public async Task Row_WithoutVersions_IsNotPairedAsTheWorkOfItsLastWriter()
    {
        await AllowNewKeysAsync("tied");
        var confirmed = (await DraftAsync("tied")).Replace("#same", "same", StringComparison.Ordinal);

        Expect(await DecideAsync("tied", confirmed), 0, "searched only a part of public.task");
        Assert.Equal("(closed) (open)", await Lab.ListAsync(Kept, "tied", "SELECT state FROM task"));
    }

    [Fact]
    public async Task Row_ThatTheLoserHasMoved_IsPaired_AndItsTwinMoves()
    {
        await AllowNewKeysAsync("moved");
        var run = await RecoverAsync("moved", [], "decide", "all", "show", "y");

        Expect(run, 0, "update public.task: state=closed");
        Assert.Matches("public.open +1 +0 +1 +1 public.remark +1 +0 +0 +0", run.Out);
        Assert.Equal(
            "(1,open,Door) (2,closed,Printer) (3,open,Lamp)",
            await Lab.ListAsync(Kept, "moved", "TABLE task")
        );
        Assert.Equal("(3,open)", await Lab.ListAsync(Kept, "moved", "TABLE remark"));
    }

    [Fact]
    public async Task Definitions_OfTheChosenDatabase_AreListed() =>
        Expect(await RecoverAsync("redefined", ["--dry-run"]), 3, "database redefined: renamed column payer");

    [Fact]
    public async Task StoredSkip_OfAColumnThatIsDecidedAsRepeated_HidesNoConflict()
    {
        var mistake = await Lab.RunAsync(Lost, "mistaken", "SELECT xmin FROM payment");
        Expect(await RecoverAsync("mistaken", ["--yes", "--skip", mistake]), 3, "1 transaction is held back");

        Expect(await DecideAsync("mistaken", "repeated invoice.status"), 3, "both sides changed public.invoice.status");
    }

    [Fact]
    public async Task Work_ThatADecisionHasLeftOut_IsNoMistakeInTheNextRun()
    {
        var before = await Lab.DumpAsync("finished");
        Expect(await DecideAsync("finished", "repeated invoice.status"), 3, "1 transaction is skipped");

        Expect(await RecoverAsync("finished", ["--yes"]), 0, "1 transaction is skipped");

        Assert.Equal(before, await Lab.DumpAsync("finished"));
    }

    [Fact]
    public async Task EqualWork_OfWhichOneWasCancelled_PairsTheOther()
    {
        await AllowNewKeysAsync("cancelled");
        Expect(await RecoverAsync("cancelled", [], "all", "none", "y"), 0, "1 transaction is skipped");

        Assert.Equal("(1,open,Door) (3,cancelled,Door)", await Lab.ListAsync(Kept, "cancelled", "TABLE task"));
    }

    [Fact]
    public async Task Child_OfARowWithANewKey_IsNotPairedWithThatOfItsFormerKey()
    {
        Expect(await DecideAsync("stranger", $"repeated seat.place\n{NewKeys}"), 3, "1 transaction is back");

        Expect(await DecideAsync("stranger", $"repeated seat.place\n{NewKeys}"), 3, "1 transaction is held back");
    }

    [Theory]
    [InlineData("revoked")]
    [InlineData("cleaned")]
    [Trait("Category", "Long")]
    public async Task Repetition_OfALaterStep_DoesNotReleaseAnEarlierOne(string database)
    {
        const string Commits = "SELECT id || ' at ' || exact_time(committed) FROM merge_transactions ORDER BY id";
        var before = await Lab.DumpAsync(database);
        var dryRun = new MergeOptions { IsDryRun = true };
        var merge = MergeStatements.ForMerge(Lab.FindExport(database), dryRun);
        var commits = await Lab.SendAsync(database, merge, dryRun, Commits);

        var run = await DecideAsync(database, $"redone {commits.Split('\n')[1]}");

        Assert.Contains("1 transaction is skipped", run.Out, StringComparison.Ordinal);
        Assert.Equal(before, await Lab.DumpAsync(database));
    }

    [Fact]
    public async Task Twin_WithAnotherCountedNumber_LeavesNoChildToAStranger()
    {
        Expect(await RecoverAsync("counted", [], "all", "y"), 3, "'41' lost, '42' now", "cannot follow");

        Assert.Equal("", await Lab.ListAsync(Kept, "counted", "TABLE remark"));
    }

    [Fact]
    public async Task Job_ThatBothServersRan_IsSkipped_AndSparesItsBatch()
    {
        Expect(await RecoverAsync("jobs", [], "all", "none", "y"), 0, "3 transactions are back");

        var receipts = await Lab.ListAsync(Kept, "jobs", "SELECT name, state FROM job JOIN receipt ON job = name");
        Assert.Equal("(new,done) (old,done)", receipts);
    }

    [Fact]
    public async Task UniqueReference_OfATwin_IsNotOfferedAsAParent()
    {
        await AllowNewKeysAsync("inferred", "reference detail.post_id post.id");
        Expect(await RecoverAsync("inferred", [], "1", "1", "y"), 0, "[1/6/later]");

        Assert.Equal(
            "(Hello)",
            await Lab.ListAsync(Kept, "inferred", "SELECT title FROM note JOIN post ON id = about")
        );
    }

    [Fact]
    public async Task EqualInsert_BesideAnotherUpdate_IsAConflict()
    {
        Expect(await RecoverAsync("edited", [], "3", "none", "4", "y"), 0, "Both servers changed public.page.body");

        Assert.Equal("(7,lost)", await Lab.ListAsync(Kept, "edited", "TABLE page"));
    }

    [Fact]
    public async Task Draft_OneStepAnswered_LeavesTheOtherHeld()
    {
        Expect(await DecideAsync("steps", BeforeUnrelated().Replace(await DraftAsync("steps"), "", 1)), 3, "payer=bob");

        Assert.Equal("(ann) (cy)", await Lab.ListAsync(Kept, "steps", "TABLE payment"));
    }

    [Fact]
    public async Task Conflict_LeavesOutOnlyTheTransactionsThatItShows()
    {
        var run = await RecoverAsync("conflicts", [], "1", "5", "l", "y");

        Expect(run, 3, "[2/3/5/later]", "payer=payer of c", "1 transaction is held back", "3 transactions are skipped");
        Assert.Equal("", await Lab.ListAsync(Kept, "conflicts", "TABLE payment"));
    }

    [Fact]
    public async Task LargeTable_IsSearchedByItsIndex_AndReportedAsPartlyCompared() =>
        Expect(
            await RecoverAsync("large", ["--dry-run", "--output", "json"]),
            3,
            "email=ada",
            "\"partlyCompared\": [ \"public.person\""
        );

    [Fact]
    public async Task PreparedAnswers_WithAMistake_AreNotStored()
    {
        Expect(await DecideAsync("steps", "[steps]\nkept invoice.status", "--answers"), 0);

        Expect(await DecideAsync("steps", "kep invoice.status", "--answers"), 1, "line 1: kep is not a decision");
        Expect(await DecideAsync("steps", "[steps]\nkept invoice.statu", "--answers"), 1, "line 2: invoice.statu ");

        Expect(await RecoverAsync("steps", ["--answers"]), 0, "kept invoice.status");
    }

    /// <summary>Ada signs up again, and repeats two of three orders. Bob has taken her former number.</summary>
    static (string, string, string) SignUps(string key, string reference)
    {
        return (
            $"""
            CREATE TABLE customer (id {key} PRIMARY KEY, name text UNIQUE, city text, created_at timestamptz DEFAULT now());
            CREATE TABLE orders (id {key} PRIMARY KEY, customer {reference} REFERENCES customer, note text)
            """,
            $"{SignUp("ada")} | {Order("tea")} | {Order("cake")} | {Order("jam")} | {Move}",
            $"{SignUp("bob")} | {SignUp("ada")} | {Order("cake")} | {Order("tea")}"
        );

        static string SignUp(string name) => $"INSERT INTO customer (name, city) VALUES ('{name}', 'Oslo')";

        static string Order(string note) =>
            $"INSERT INTO orders (customer, note) SELECT id, '{note}' FROM customer WHERE name = 'ada'";
    }

    static string Complete(string job) =>
        $"UPDATE job SET state = 'done' WHERE name = '{job}'; INSERT INTO receipt VALUES ('{job}')";

    static string Open(string title) => $"INSERT INTO task (title) VALUES ('{title}')";

    static string Post(string title) =>
        $"INSERT INTO post (title) VALUES ('{title}'); INSERT INTO detail VALUES (lastval())";

    static string Ticket(int number, string title) =>
        $"INSERT INTO ticket VALUES (DEFAULT, {number}, '{title}', 'a', 'b', 'c', 'd', 'e')";

    static string Settle(string name, string status, string payer) =>
        $"UPDATE invoice SET status = '{status}' WHERE name LIKE '{name}'; INSERT INTO payment VALUES ('{payer}')";

    async Task AllowNewKeysAsync(string database, string more = "") =>
        Expect(await DecideAsync(database, $"[{database}]\n{NewKeys}\n{more}", "--answers"), 0);

    async Task<string> DraftAsync(string database)
    {
        await RecoverAsync(database, ["--output", "draft"]);
        return Operator.Output;
    }

    Task<CliRun> DecideAsync(string database, string decisions, string mode = "--yes")
    {
        File.WriteAllText(_home["decisions.txt"], decisions);
        return RecoverAsync(database, [mode, "--decisions", _home["decisions.txt"]]);
    }

    Terminal Operator =>
        field ??= new(new() { ["XDG_STATE_HOME"] = _home.Path, ["PGPASSWORD"] = Lab.Servers.Lab.Password });

    Task<CliRun> RecoverAsync(string database, string[] options, params string[] answers) =>
        Operator.RecoverAsync([.. Lab.ListRecoverOptions(database), .. options], answers);

    [GeneratedRegex("#(?=unrelated)")]
    private static partial Regex BeforeUnrelated();

    /// <summary>The servers after all cases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(Cases);
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
