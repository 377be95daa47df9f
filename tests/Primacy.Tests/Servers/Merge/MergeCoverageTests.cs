using System.Text.RegularExpressions;
using Primacy.Export.Writing;
using Primacy.Merge;
using Primacy.Peers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Export;
using Primacy.Tests.Tidy;
using Primacy.Tests.Upgrades;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Real splits reach every routine of the merge's SQL, and hold back a transaction with each code. A new routine or
/// code needs a case here, usually in hold-codes.sql. Server 3 has an earlier fork, so that merges can be lost.
/// </summary>
public sealed partial class MergeCoverageTests : IAsyncLifetime
{
    const int First = 3;
    const string Held = "postgres";
    const string Schema = """
        CREATE TABLE orders (id serial PRIMARY KEY, mark text); CREATE TABLE stock (id int PRIMARY KEY, n numeric);
        INSERT INTO stock VALUES (7, 40);
        CREATE TABLE filter (id int PRIMARY KEY, path jsonpath); INSERT INTO filter VALUES (1, NULL);
        CREATE TABLE job (id serial PRIMARY KEY) PARTITION BY LIST (id);
        CREATE TABLE job_1 PARTITION OF job FOR VALUES IN (1); CREATE TABLE job_2 PARTITION OF job FOR VALUES IN (2)
        """;

    /// <summary>The new key of this row belongs to another partition.</summary>
    const string Enqueue = "INSERT INTO job DEFAULT VALUES";

    /// <summary>The decoder lacks this type, so an export has only the net changes of these rows.</summary>
    const string Refine = "UPDATE filter SET path = concat('$.at', txid_current())::jsonpath";

    static readonly MergeOptions Adding = new() { Decisions = $"add stock.n\nplain *.*\n{NewKeys}" };

    static readonly (string Kind, string Sql)[] Blocks =
    [
        .. Block()
            .Matches(File.ReadAllText($"{Repository.Root}/tests/Primacy.Tests/Servers/Merge/hold-codes.sql"))
            .Select(one => (one.Groups[1].Value, one.Groups[2].Value)),
    ];

    readonly ILookup<string, string> _blocks = Blocks.ToLookup(one => one.Kind, one => one.Sql);

    /// <summary>The expected code of each lost transaction of that file, by its ID.</summary>
    readonly Dictionary<string, string> _expected = [];
    MergeLab _lab = null!;
    MergeRecorder _recorder = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync() =>
        _recorder = new(_lab = new(await WalEvidenceLab.StartAsync(instances: 3)));

    public ValueTask DisposeAsync() => _lab.DisposeAsync();

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merges_OfEachKind_ReachEveryRoutineAndEveryHoldCode()
    {
        await LoseTwiceAsync();

        await HoldEachKindAsync();
        await LeaveOutRetryAsync();
        await AcceptProposalsAsync();
        await FollowClientAsync();
        await ContinueAsync();
        await MergeLostMergesAsync();
        await MergeReleasedScriptAsync();
        await SplitReleasedSumAsync();
        await MergeAfterARestoreAsync();

        var manual = await File.ReadAllTextAsync($"{Repository.Root}/docs/design/merge.md", Cancellation);
        var table = manual.Split("| cause | codes |")[1].Split("\n\n")[0];
        var codes = table.Split('\n').SelectMany(line => Code().Matches(line.Split(" | ")[^1]));
        var documented = codes.Select(one => one.Groups[1].Value).Order(StringComparer.Ordinal).ToList();
        var unreached = string.Join(", ", _recorder.UncalledRoutines.Concat(documented.Except(_recorder.Codes)));
        Assert.True(unreached is "", $"Not reached: {unreached}");
        Assert.Equal(documented, _recorder.Codes.Order(StringComparer.Ordinal));
        var literals = HyphenatedLiteral().Matches(MergeRecorder.Sql).Select(one => one.Groups[1].Value);
        Assert.Empty(literals.Except(documented));
    }

    async Task LoseTwiceAsync()
    {
        var servers = _lab.Servers;
        // No service saves the lost WAL, so it is read from pg_wal.
        await servers.Lab.KeepWalAsync();
        await DivergenceReaderTests.ConfigureAsync(servers, ["wal_level = logical"], First, Kept, Lost);
        string[] twice = ["undone", "remerged"];
        foreach (var database in twice.Concat(["continued", "retried", "busy"]))
        {
            await servers.RunAsync(Lost, $"CREATE DATABASE {database}");
            await _lab.RunAsync(Lost, database, Schema);
        }
        await servers.SplitAsync(First);
        foreach (var database in twice)
            await _lab.RunAsync(First, database, Order("first"));
        await _lab.ExportAsync([First, Lost], "first");
        await _lab.RunAsync(First, "remerged", "INSERT INTO stock VALUES (8, 1)");
        // Servers 2 and 3 will share their timeline. With the same IDs committed, only the rows tell them apart.
        await _lab.RunAsync(Lost, Held, Enumerable.Repeat("SELECT txid_current()", 50));
        await ExpectAsync("applied", Lost, "undone", Script("undone", First, "first"));
        await _lab.RunAsync(Lost, Held, _blocks["fork"]);
        await _lab.RunAsync(
            Lost,
            "retried",
            "CREATE TABLE seat (place text UNIQUE, orders int REFERENCES orders); INSERT INTO orders VALUES (-1), (-2)"
        );
        var proposed = ProposalCases.Combine("overdraft", "renewal", "instalment", "words");
        await servers.RunAsync(Lost, "CREATE DATABASE proposed");
        await _lab.RunAsync(Lost, "proposed", proposed.Fork.Split(" | "));
        await _lab.RunAsync(Lost, "proposed", "ALTER TABLE t_words ADD token text");
        await servers.SplitAsync(Kept);

        foreach (var server in (int[])[Lost, Kept])
            await _lab.RunAsync(server, "busy", Order($"{server}"));
        await _lab.RunAsync(Lost, "proposed", proposed.Lost.Split(" | "));
        await _lab.RunAsync(Kept, "proposed", proposed.Kept.Split(" | "));
        await _lab.RunAsync(
            Lost,
            "retried",
            "INSERT INTO seat VALUES ('same', -1); UPDATE stock SET n = n - 1",
            "INSERT INTO seat VALUES ('with an edit', -1); UPDATE orders SET mark = 'edited' WHERE id = -1",
            "INSERT INTO seat VALUES ('of another order', -2)",
            $"{Order("free")}; INSERT INTO seat VALUES ('free', 1)",
            // No pairs are searched among transactions that a row ties together.
            $"INSERT INTO seat VALUES ('tied', -1); {Refine}",
            Refine
        );
        await _lab.RunAsync(
            Kept,
            "retried",
            "INSERT INTO seat SELECT unnest('{same,with an edit,of another order,tied}'::text[]), -1",
            "UPDATE stock SET n = n - 1"
        );

        await ExpectAsync("applied", Lost, "undone", MergeStatements.ForUndo);
        await _lab.RunAsync(Lost, "undone", "INSERT INTO primacy_merge.keys VALUES (3, now())");
        await ExpectAsync("applied", Lost, "remerged", Script("remerged", First, "first"));
        await _lab.RunAsync(Lost, "remerged", "UPDATE orders SET mark = 'changed'");
        await _lab.RunAsync(
            Lost,
            "continued",
            $"{Order("one")}; {Enqueue}; {Refine}; INSERT INTO filter VALUES (2, '0')"
        );
        await _lab.RunAsync(Kept, "continued", $"{Order("kept")}; {Enqueue}");
        _expected[await _lab.RunAsync(Lost, Held, "SELECT transaction FROM pg_prepared_xacts")] = "prepared";
        await _lab.RunAsync(Lost, Held, "COMMIT PREPARED 'both'");
        foreach (var (kind, sql) in Blocks.Where(one => one.Kind.StartsWith("lost ", StringComparison.Ordinal)))
            _expected[await _lab.RunAsync(Lost, Held, $"SELECT txid_current(); {sql}")] = kind["lost ".Length..];
        await _lab.RunAsync(Kept, Held, _blocks["kept"]);
        await _lab.ExportAsync();
    }

    async Task HoldEachKindAsync()
    {
        var options = new MergeOptions
        {
            Decisions = _blocks["decisions"].Single(),
            Skips = new(
                [.. _expected.Where(one => one.Value is "skipped").Select(one => long.Parse(one.Key, null))],
                false
            ),
        };
        var migrated = options with { IsDryRun = true, AreDefinitionsApplied = true };
        Assert.DoesNotContain("definitions", (await _recorder.RunAsync(Kept, Held, Script(Held), migrated)).Values);
        await _recorder.RunAsync(Kept, Held, Script(Held), options with { IsDryRun = true });
        var pair = _recorder
            .LastDryRun!.Questions.Where(one => one.IsAboutPairs)
            .SelectMany(one => one.Items)
            .Single(one => _expected[$"{one.Transactions[0]}"] is "repeated");
        options = options with { Decisions = $"{options.Decisions}\n{pair.Same}" };
        var before = await _lab.DumpAsync(Held);
        foreach (var isDryRun in (bool[])[true, false])
        {
            var codes = await _recorder.RunAsync(Kept, Held, Script(Held), options with { IsDryRun = isDryRun });
            Assert.Equal(
                "",
                string.Join(
                    ", ",
                    _expected
                        .Where(one => codes.GetValueOrDefault(one.Key) != one.Value)
                        .Select(one => $"{one} is {codes.GetValueOrDefault(one.Key)}")
                )
            );
        }
        await ExpectAsync("applied", Kept, Held, MergeStatements.ForUndo);
        Assert.Equal(before, await _lab.DumpAsync(Held));
    }

    async Task LeaveOutRetryAsync()
    {
        var options = Adding with { Decisions = $"{Adding.Decisions}\nrepeated seat.place" };
        await _recorder.RunAsync(Kept, "retried", Script("retried"), options with { IsDryRun = true });
        var output = await _lab.MergeAsync("retried", options.Decisions);
        Assert.StartsWith(
            "1 carried, 4 held back, 0 carried by an earlier run, 1 skipped",
            output,
            StringComparison.Ordinal
        );
        Assert.Equal("() () (38) (free)", await ListOrdersAsync(Kept, "retried"));
    }

    async Task AcceptProposalsAsync()
    {
        const string Database = "proposed";
        var dryRun = new MergeOptions { IsDryRun = true, Decisions = NewKeys };
        await _recorder.RunAsync(Kept, Database, Script(Database), dryRun, holdsPairs: true);
        var accepted = new MergeOptions
        {
            Decisions = NewKeys,
            Proposals =
            [
                .. _recorder.LastDryRun!.Waits,
                .. _recorder.LastDryRun.Proposals.SelectMany(one => one.Lines),
            ],
        };
        await ExpectAsync("applied conflict limit unconfirmed", Kept, Database, _ => Script(Database)(accepted));
        await _recorder.RunAsync(Kept, Database, Script(Database), dryRun, holdsPairs: true);
        var choices = _recorder.LastDryRun.Cases.SelectMany(one => one.Choices[0].Lines);
        var reviewed = new MergeOptions { Decisions = string.Join('\n', choices.Append(NewKeys)) };
        await ExpectAsync("applied carried repeated", Kept, Database, _ => Script(Database)(reviewed));
    }

    async Task ContinueAsync()
    {
        const string Database = "continued";
        await ExpectAsync("applied", Kept, Database, Script(Database));
        await _lab.RunAsync(
            Lost,
            Database,
            $"UPDATE orders SET mark = 'paid'; {Order("draft")}; {Refine}; DELETE FROM job"
        );
        await _lab.RunAsync(Lost, Database, "UPDATE orders SET mark = 'two' WHERE mark = 'draft'");
        await _lab.ExportAsync("second");
        await ExpectAsync("applied carried", Kept, Database, Script(Database, export: "second"));
        Assert.Equal("(37) (kept) (paid) (two)", await ListOrdersAsync(Kept, Database));
        Assert.Equal("(1)", await _lab.ListAsync(Kept, Database, "TABLE job"));
        Assert.Equal(
            await _lab.ListAsync(Lost, Database, "TABLE filter"),
            await _lab.ListAsync(Kept, Database, "TABLE filter")
        );

        await ExpectAsync(
            "continued-later",
            Kept,
            Database,
            options => MergeStatements.ForUndo(options with { KeptMerges = 1 })
        );
        await _lab.RunAsync(Kept, Database, "UPDATE orders SET mark = 'shipped' WHERE mark = 'two'");
        await ExpectAsync("changed-later dependent", Kept, Database, MergeStatements.ForUndo);
        var prune = new MergeStatement("SELECT primacy_merge.prune('{}', '0 s')");
        await ExpectAsync("", Kept, Database, options => MergeStatements.ForPrune(options).Append(prune));
        await _lab.RunAsync(Lost, Database, "UPDATE orders SET mark = 'returned'");
        await _lab.ExportAsync("third");
        // A script of 0.3 leaves no journal at all.
        await _lab.RunAsync(Kept, Database, "DROP MATERIALIZED VIEW primacy_merge.pruned_000001");
        await ExpectAsync("carried not-continued", Kept, Database, Script(Database, export: "third"));
        Assert.Equal("(37) (kept) (paid) (shipped)", await ListOrdersAsync(Kept, Database));
    }

    /// <summary>The session itself stands for a client that writes just before the locks.</summary>
    async Task FollowClientAsync()
    {
        const string Lock = "CALL run_steps('lock_all');";
        const string Late = "UPDATE public.stock SET n = n - 5; INSERT INTO public.orders (mark) VALUES ('late');";
        await ExpectAsync(
            "applied",
            Kept,
            "busy",
            options =>
                Script("busy")(options)
                    .Select(one => one with { Sql = one.Sql.Replace(Lock, Late + Lock, StringComparison.Ordinal) })
        );
    }

    async Task MergeLostMergesAsync()
    {
        const string Database = "remerged";
        await ExpectAsync("lost-undo unnamed-merge", Kept, "undone", Script("undone"));
        await ExpectAsync("applied", Kept, Database, Script(Database));
        await _lab.ExportAsync([First, Lost], "longer");
        await ExpectAsync("carried merged-indirectly", Kept, Database, Script(Database, First, "longer"));
        Assert.Equal("(39) (changed)", await ListOrdersAsync(Kept, Database));

        await ExpectAsync("carried repeated-merge", First, Database, Script(Database, export: "longer"));
        await _lab.Servers.Lab.StopAsync(First, Cancellation);
        await _lab.Servers.Lab.StartAsync(First, Cancellation);
        await ExpectAsync("dependent own-merge", First, Database, Script(Database, export: "longer"));
        Assert.Equal("(1) (39) (first)", await ListOrdersAsync(First, Database));
    }

    async Task MergeReleasedScriptAsync()
    {
        using var state = new TemporaryDirectory();
        new ReleaseSample("57a2366").ExtractState(state);
        var script = TransactionFile
            .FindAll(new(state.Path))
            .First(one => one.Name.Contains("36001", StringComparison.Ordinal))
            .FullName;
        var database = TransactionFile.ReadSource(script).Database;
        if (database is not Held)
            await _lab.RunAsync(Kept, Held, $"CREATE DATABASE {database}");
        await _lab.RunAsync(Kept, database, "CREATE TABLE orders (id int PRIMARY KEY, what text)");
        await ExpectAsync(
            "applied",
            Kept,
            database,
            _ => MergeStatements.ForMerge(script, new() { IsOtherCluster = true })
        );
    }

    /// <summary>Each of 20 orders has taken 1 from a stock, and the key of one is taken at first.</summary>
    async Task SplitReleasedSumAsync()
    {
        const string Database = "shop";
        const string Result = "SELECT (SELECT count(*) FROM t WHERE mark = 'lost'), n FROM stock";
        using var state = new TemporaryDirectory();
        new ReleaseSample("9a9e75f/merge").ExtractState(state);
        var script = TransactionFile.FindAll(new(state.Path)).Single().FullName;
        await _lab.RunAsync(
            Kept,
            Database,
            "CREATE TABLE t (id int PRIMARY KEY, mark text); INSERT INTO t VALUES (7, 'kept')",
            "CREATE TABLE stock (id int PRIMARY KEY, n int); INSERT INTO stock VALUES (1, 995)"
        );
        // As a reference, the number keeps its transactions together.
        await _lab.RunAsync(
            Kept,
            Database,
            "ALTER TABLE stock ADD CONSTRAINT f FOREIGN KEY (n) REFERENCES t NOT VALID"
        );
        await ExpectAsync("key-taken", Kept, Database, options => Merge(options with { Decisions = "kept stock.n" }));
        await _lab.RunAsync(Kept, Database, "ALTER TABLE stock DROP CONSTRAINT f");
        await ExpectAsync("applied key-taken", Kept, Database, Merge);
        Assert.Equal("(19,976)", await _lab.ListAsync(Kept, Database, Result));
        await _lab.RunAsync(Kept, Database, "DELETE FROM t WHERE mark = 'kept'");
        await ExpectAsync("applied carried", Kept, Database, Merge);
        Assert.Equal("(20,975)", await _lab.ListAsync(Kept, Database, Result));

        IEnumerable<MergeStatement> Merge(MergeOptions options) =>
            MergeStatements.ForMerge(script, options with { IsOtherCluster = true });
    }

    /// <summary>The merge knows a restore only by its reason in the history file.</summary>
    async Task MergeAfterARestoreAsync()
    {
        var wal = Path.Combine(_lab.Servers.Lab.Instances[First - 1].DataDirectory, "pg_wal");
        var file = Directory.GetFiles(wal, "*.history").Single();
        var fields = (await File.ReadAllTextAsync(file, Cancellation)).Trim().Split('\t');
        await File.WriteAllTextAsync(file, $"{fields[0]}\t{fields[1]}\tbefore transaction 740\n", Cancellation);
        await ExpectAsync("restore", First, "continued", Script("continued", export: "longer"));
    }

    /// <param name="expected">The distinct codes of the transactions, in alphabetical order.</param>
    async Task ExpectAsync(
        string expected,
        int server,
        string database,
        Func<MergeOptions, IEnumerable<MergeStatement>> statements
    )
    {
        var codes = await _recorder.RunAsync(server, database, statements, Adding);
        Assert.Equal(expected, string.Join(' ', codes.Values.Distinct().Order(StringComparer.Ordinal)));
    }

    Func<MergeOptions, IEnumerable<MergeStatement>> Script(string database, int side = Lost, string export = "rows") =>
        options => MergeStatements.ForMerge(_lab.FindExport(database, export, side), options);

    Task<string> ListOrdersAsync(int server, string database) =>
        _lab.ListAsync(server, database, "SELECT mark FROM orders UNION ALL SELECT n::text FROM stock");

    static string Order(string mark) => $"INSERT INTO orders (mark) VALUES ('{mark}'); UPDATE stock SET n = n - 1";

    [GeneratedRegex(
        @"^-- (fork|kept|decisions|lost [a-z-]+)\n(.*?)(?=^--|\z)",
        RegexOptions.Multiline | RegexOptions.Singleline
    )]
    private static partial Regex Block();

    [GeneratedRegex("`([a-z-]+)`")]
    private static partial Regex Code();

    [GeneratedRegex("'([a-z]+(?:-[a-z]+)+)'")]
    private static partial Regex HyphenatedLiteral();
}
