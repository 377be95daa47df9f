using System.Globalization;
using Primacy.Export.Writing;
using Primacy.Merge;
using Primacy.Peers;
using Primacy.Tests.Cli;
using Primacy.Tests.Evidence;
using Primacy.Tests.Tidy;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;
using static Primacy.Tests.Merge.Terminal;

namespace Primacy.Tests.Merge;

/// <summary>
/// What each kind of decision survives. Each event has a database with one decision of every kind. A check constraint
/// holds back the work that a decision releases until the event is over, so the rows show whether it still counts.
/// </summary>
public sealed class DecisionSurvivalTests(DecisionSurvivalTests.Split split)
    : IClassFixture<DecisionSurvivalTests.Split>,
        IDisposable
{
    const string Table = """
        | decision | another run | an undo | a failover that loses the merge | a longer copy | the next loss |
        | --- | --- | --- | --- | --- | --- |
        | a decision about the meaning of a column | yes | yes | yes | yes | yes |
        | a decision about which value to keep | yes | yes | yes | yes | no |
        | a decision about a pair | yes | yes | yes | yes | no |
        | a skip | yes | yes | yes | yes | no |
        | a waiting pair | yes | yes | yes | yes | no |
        | a sum that `--auto` has accepted | yes | no | no | yes | no |
        | a choice from a report | yes | no | no | yes | no |
        """;

    /// <summary>The server of the other loss.</summary>
    const int Other = 3;

    const string Free = "INSERT INTO free VALUES ('other work')";
    const string LoseMerge = "DROP SCHEMA primacy_merge CASCADE; DELETE FROM free";
    const string Correct = "UPDATE orders SET item = 'sofa', address = 'care of the neighbour'";
    const string Lamps = "SELECT count(*) FROM orders WHERE item = 'red lamp'";

    const string Schema = """
        CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (71, 100);
        CREATE TABLE bills (id int PRIMARY KEY, status text); INSERT INTO bills VALUES (72, 'open');
        CREATE TABLE people (id int PRIMARY KEY, name text); INSERT INTO people VALUES (73, 'ann');
        CREATE TABLE orders (id serial PRIMARY KEY, item text, address text);
        CREATE TABLE mistakes (what text); CREATE TABLE free (what text);
        CREATE TABLE halls (id int PRIMARY KEY, sold int); INSERT INTO halls SELECT generate_series(501, 503), 90;
        CREATE TABLE shows (id int PRIMARY KEY, sold int); INSERT INTO shows TABLE halls;
        CREATE TABLE halls_sales (id serial PRIMARY KEY, parent int REFERENCES halls, seats int);
        CREATE TABLE shows_sales (id serial PRIMARY KEY, parent int REFERENCES shows, seats int)
        """;

    /// <summary>The databases of the table's columns.</summary>
    static readonly string[] Events = ["rerun", "undone", "failover", "longer", "next"];

    static readonly string[] Gated = ["stock", "bills", "people", "halls_sales"];

    /// <summary>For each row of the table, a query that is true if the decision has counted.</summary>
    static readonly string[] Effects =
    [
        "SELECT n = 87 FROM stock",
        "SELECT status = 'paid' FROM bills",
        "SELECT count(*) = 0 FROM orders WHERE item = 'blue chair'",
        "SELECT count(*) = 0 FROM mistakes",
        $"SELECT ({Lamps}) = 0",
        "SELECT min(sold) = 105 FROM halls",
        "SELECT name = 'lost' FROM people",
    ];

    static readonly string[] LostWork =
    [
        "INSERT INTO mistakes VALUES ('dropped everything')",
        Order("blue chair"),
        Order("red lamp"),
        "UPDATE stock SET n = n - 3",
        "UPDATE bills SET status = 'paid'",
        "UPDATE people SET name = 'lost'",
        .. Sell(8, "halls"),
        Free,
    ];

    static readonly string[] NewerWork =
    [
        "SELECT setval(oid, 10000) FROM pg_class WHERE relkind = 'S'",
        Order("blue chair"),
        Order("red lamp"),
        "UPDATE stock SET n = n - 10",
        "UPDATE bills SET status = 'void'",
        "UPDATE people SET name = 'newer'",
        .. Sell(7, "halls"),
    ];

    readonly TemporaryDirectory _home = new();
    string _database = "";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    MergeLab Lab => split.Lab;

    Terminal Operator =>
        field ??= new(new() { ["XDG_STATE_HOME"] = _home["state"], ["PGPASSWORD"] = Lab.Servers.Lab.Password });

    string[] Primary => ["--primary", $"host=127.0.0.1 port={Lab.Servers.Lab.Instances[Kept - 1].RealPort}"];

    public void Dispose() => _home.Dispose();

    [Fact]
    public void Table_IsInTheReference() =>
        Assert.Contains(
            Table,
            File.ReadAllText($"{Repository.Root}/docs/reference/recover.md"),
            StringComparison.Ordinal
        );

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("rerun", Traits = ["Category", "Long"])]
    [InlineData("undone")]
    [InlineData("failover", Traits = ["Category", "Long"])]
    [InlineData("longer", Traits = ["Category", "Long"])]
    [InlineData("next", Traits = ["Category", "Long"])]
    public async Task Decisions_AfterAnEvent_CountAsTheTableSays(string name)
    {
        _database = name;
        await RunAsync(Gated.Select(table => $"ALTER TABLE {table} ADD CONSTRAINT gate CHECK (id < 0) NOT VALID"));
        await DecideEachKindAsync();
        // The search no longer finds the pairs.
        await RunAsync([Correct]);

        if (name is "undone")
            Expect(await RecoverAsync(["--yes", "--undo"]), 0);
        if (name is "failover")
            await RunAsync([LoseMerge]);
        await RunAsync(Gated.Select(table => $"ALTER TABLE {table} DROP CONSTRAINT gate"));
        var export = name is "longer" or "next" ? name : "rows";
        Expect(await RecoverAsync(["--yes"], export), 3);
        List<string> effects = [];
        foreach (var query in Effects)
            effects.Add(await RunAsync([query]));

        var rows = Table.Split('\n')[2..].Select(row => row.Split('|', StringSplitOptions.TrimEntries)).ToArray();
        Assert.Equal(
            rows.Select(row => $"{row[1]}: {row[2 + Array.IndexOf(Events, name)]}"),
            rows.Zip(effects, (row, effect) => $"{row[1]}: {(effect is "t" ? "yes" : "no")}")
        );
    }

    [Fact]
    public async Task WaitingPairs_ThatOnlyAnUndoLogHas_OutlastTheUndoAndAFileOfAnswers()
    {
        _database = "logged";
        Expect(await RecoverAsync(["--yes", "--auto"]), 3);
        // Release 0.7 has stored nothing else.
        Directory.Delete(_home["state"], recursive: true);
        await RunAsync([Correct]);

        Expect(await RecoverAsync(["--yes", "--undo"]), 0);
        Expect(await RecoverAsync(["--answers", .. Write("add stock.n")]), 0, "wait ");
        Expect(await RecoverAsync(["--yes"]), 3);

        Assert.Equal("0", await RunAsync([Lamps]));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pair_ThatAReportHasDecided_WaitsAfterTheUndo()
    {
        _database = "reviewed";
        var report = await ReportAsync();
        var line = Assert.Single(report.Cases).Choices.Single(one => one.Code is "distinct").Lines[0];
        Expect(await RecoverAsync(["--yes", .. Write(line)]), 0);
        Assert.Equal("2", await RunAsync([Lamps]));

        Expect(await RecoverAsync(["--yes", "--undo"]), 0);
        await RunAsync([Correct]);
        Expect(await RecoverAsync(["--yes"]), 3);

        Assert.Equal("0", await RunAsync([Lamps]));
    }

    [Fact]
    public async Task Pair_ThatAFileHasSkipped_WaitsOnceItsMergeIsLost()
    {
        _database = "forgotten";
        var (id, time) = ListCommits(_database)[0];
        Expect(await RecoverAsync(["--yes", .. Write($"same {id} at {time}")]), 0, "1 transaction is skipped");
        await RunAsync(["UPDATE votes SET who = 'ann jones'"]);

        await RunAsync([LoseMerge]);
        Expect(await RecoverAsync(["--yes", "--auto"]), 3, "1 transaction is held back");

        Assert.Equal("ann jones", await RunAsync(["SELECT string_agg(who, ', ') FROM votes"]));
    }

    [Fact]
    public async Task Pair_WhoseSkipIsCancelled_WaitsInLaterRuns()
    {
        _database = "cancelled";
        var (id, time) = ListCommits(_database)[0];
        Expect(await RecoverAsync(["--yes", .. Write($"same {id} at {time}")]), 0, "1 transaction is skipped");
        await RunAsync(["UPDATE votes SET who = 'ann jones'"]);

        Expect(await RecoverAsync(["--yes", "--auto", "--skip", "none"]), 3, "1 transaction is held back");
        Expect(await RecoverAsync(["--yes", "--auto"]), 3, "1 transaction is held back");
        Assert.Equal("1", await RunAsync(["SELECT count(*) FROM votes"]));

        Expect(await RecoverAsync(["--yes", .. Write($"distinct {id} at {time}")]), 0);
        Assert.Equal("2", await RunAsync(["SELECT count(*) FROM votes"]));
    }

    [Fact]
    public async Task Undo_ThatCannotKeepTheWaitingPairs_ChangesNothing()
    {
        _database = "unkept";
        Expect(await RecoverAsync(["--yes", "--auto"]), 3);
        Directory.Delete(_home["state"], recursive: true);
        await File.WriteAllTextAsync(_home["state"], "not a directory", Cancellation);

        Expect(await RecoverAsync(["--yes", "--undo"]), 1, "could not be kept");

        Assert.Equal("1", await RunAsync(["SELECT count(*) FROM free"]));
    }

    [Theory]
    [InlineData("twice", "SELECT")]
    [InlineData("updated", "UPDATE orders SET item = item")]
    public async Task Work_ThatTheMergeOfAnotherLossHasBroughtBack_Waits(string database, string laterWork)
    {
        _database = database;
        Expect(await RecoverAsync(["--yes", "--auto"], "next"), 0, "1 transaction is back");
        await RunAsync([laterWork]);

        Expect(await RecoverAsync(["--yes", "--auto"]), 3, "1 transaction is held back");

        Assert.Equal("1", await RunAsync([Lamps]));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Refusal_OfASum_CoversTheNextLoss_AndCanBeForgotten()
    {
        _database = "declined";
        Expect(await RecoverAsync([], "rows", "1-2n", "done", "y"), 3);

        Expect(await RecoverAsync(["--yes", "--auto"], "next"), 3, "3 transactions are held back");
        Assert.Equal("97", await RunAsync(["SELECT max(sold) FROM halls"]));
        Expect(await RecoverAsync(["--answers"]), 0, "decline public.halls.sold");
        Assert.DoesNotContain(
            "halls",
            (await Operator.RecoverAsync([.. Primary, "--forget", "halls.sold"])).Out,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task Skip_OfATransactionInAnotherDatabase_NeedsItsOwnLine()
    {
        var (other, own) = (ListCommits("rerun")[0], ListCommits(_database = "mistyped")[0]);

        var run = await RecoverAsync(["--yes", .. Write($"[rerun]\nskip {own.Id} {other.Id} at {other.Time}")]);

        Expect(run, 1, $"under [mistyped]: 'skip {own.Id} at {own.Time}'");
        Expect(
            await RecoverAsync([
                "--yes",
                .. Write($"skip {own.Id} at {own.Time}\n[rerun]\nskip {other.Id} at {other.Time}"),
            ]),
            0
        );
        Assert.Equal("(\"other work\")", await Lab.ListAsync(Kept, _database, "TABLE mistakes UNION ALL TABLE free"));
    }

    static string Order(string item) => $"INSERT INTO orders (item, address) VALUES ('{item}', '{item} street')";

    static IEnumerable<string> Sell(int seats, params string[] tables) =>
        from table in tables
        from id in Enumerable.Range(501, 3)
        select $"INSERT INTO {table}_sales (parent, seats) VALUES ({id}, {seats}); "
            + $"UPDATE {table} SET sold = sold + {seats} WHERE id = {id}";

    /// <summary>The merge applies only the unrelated work.</summary>
    async Task DecideEachKindAsync()
    {
        var (report, commits) = (await ReportAsync(), ListCommits(_database));
        var answers =
            $"add stock.n\nindependent bills.status\nloser bills.status at {report.Fork}\nsame {commits[1].Id} at {commits[1].Time}";
        Expect(await RecoverAsync(["--answers", .. Write(answers)]), 0);
        var conflict = Assert.Single(report.Cases, one => one.Rows[0].Cells.Any(cell => cell.Lost is "lost"));
        string[] options =
        [
            "--auto",
            "--skip",
            commits[0].Id,
            .. Write(conflict.Choices.Single(one => one.Code is "loser").Lines[0]),
        ];
        Expect(await RecoverAsync(options, "rows", "y"), 3, "1 transaction is back");
    }

    Task<MergeResult> ReportAsync() => Lab.ListCasesAsync(_database, new());

    (string Id, string Time)[] ListCommits(string database) =>
        [
            .. from commit in TransactionFile.ReadCommits(Lab.FindExport(database))
            let words = commit.Split(' ', 2)
            let time = DateTimeOffset.Parse(words[1], CultureInfo.InvariantCulture).UtcDateTime
            orderby time
            select (words[0], time.ToString("yyyyMMddHHmmss.ffffff", CultureInfo.InvariantCulture)),
        ];

    /// <summary>Writes a file of decisions, and returns the option that names it.</summary>
    string[] Write(string lines)
    {
        File.WriteAllLines(_home["decisions"], [$"[{_database}]", lines]);
        return ["--decisions", _home["decisions"]];
    }

    Task<string> RunAsync(IEnumerable<string> statements) => Lab.RunAsync(Kept, _database, statements);

    Task<CliRun> RecoverAsync(string[] options, string export = "rows", params string[] answers) =>
        Operator.RecoverAsync(
            [
                .. Primary,
                "--from",
                Lab.FindFile("", "", export),
                "--side",
                $"node-{(export is "next" ? Other : Lost)}",
                "--database",
                _database,
                .. options,
            ],
            answers
        );

    /// <summary>The servers after two of them have lost the same work, each with its own fork.</summary>
    public sealed class Split : IAsyncLifetime
    {
        const string Vote = "INSERT INTO votes (who) VALUES ('ann smith')";

        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new(await WalEvidenceLab.StartAsync(instances: 3));
            var work = Events.ToDictionary(name => name, _ => (Lost: LostWork, Newer: NewerWork));
            foreach (var name in (string[])["logged", "reviewed", "unkept"])
                work[name] = ([Order("red lamp"), Free], [NewerWork[0], Order("red lamp")]);
            // The lost order has a higher ID than the one of the other loss, as after a gap in the sequence.
            foreach (var name in (string[])["twice", "updated"])
                work[name] = (["SELECT setval('orders_id_seq', 5000)", Order("red lamp")], [NewerWork[0]]);
            foreach (var name in (string[])["forgotten", "cancelled"])
                work[name] = ([Vote, Free], [NewerWork[0], Vote]);
            work["declined"] = ([.. Sell(8, "halls", "shows")], [NewerWork[0], .. Sell(7, "halls", "shows")]);
            work["mistyped"] = ([LostWork[0], Free], []);
            // No service saves the lost WAL, so it is read from pg_wal.
            await Lab.Servers.Lab.KeepWalAsync();
            // Its files are copied, so that the WAL stays small.
            var strategy = Lab.Servers.Lab.PostgresMajor < 15 ? "" : "STRATEGY file_copy";
            foreach (var database in work.Keys)
            {
                await Lab.Servers.RunAsync(Lost, $"CREATE DATABASE {database} {strategy}");
                await Lab.RunAsync(
                    Lost,
                    database,
                    Schema,
                    "CREATE TABLE votes (id serial PRIMARY KEY, who text UNIQUE)"
                );
            }
            await Lab.Servers.SplitAsync(Other);
            await Lab.Servers.RunAsync(Lost, "CHECKPOINT");
            await Lab.Servers.SplitAsync(Kept);
            foreach (var (database, (lost, newer)) in work)
            {
                await Lab.RunAsync(Lost, database, lost);
                await Lab.RunAsync(Kept, database, newer);
            }
            await Lab.RunAsync(Other, "next", LostWork);
            await Lab.RunAsync(Other, "declined", Sell(8, "halls"));
            await Lab.RunAsync(Other, "twice", Order("red lamp"));
            await Lab.RunAsync(Other, "updated", Order("red lamp"));
            await Lab.ExportAsync();
            await Lab.ExportAsync([Other, Kept], "next");
            await Lab.RunAsync(Lost, "longer", "INSERT INTO free VALUES ('later work')");
            await Lab.ExportAsync("longer");
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
