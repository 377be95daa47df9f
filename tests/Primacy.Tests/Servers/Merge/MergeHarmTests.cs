using System.Text;
using Primacy.Export.Writing;
using Primacy.Merge;
using Primacy.Tests.Evidence;
using Primacy.Tests.Tidy;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>A merge does no harm after a mistake or a fault, and can be taken back. Each test has a database.</summary>
public sealed class MergeHarmTests(MergeHarmTests.Split split) : IClassFixture<MergeHarmTests.Split>
{
    const string AddStock = $"add products.stock\n{NewKeys}";
    const string Stock = "SELECT stock, (SELECT string_agg(who, '/' ORDER BY who) FROM orders) FROM products";

    const string Shop = """
        CREATE TABLE products (id int PRIMARY KEY, stock int CHECK (stock >= 0), changed timestamptz);
        CREATE TABLE orders (id serial PRIMARY KEY, who text UNIQUE, state text);
        CREATE TABLE parcels (sent int REFERENCES orders ON DELETE CASCADE); CREATE TABLE notes (order_id int);
        INSERT INTO products VALUES (1, 100, now()); SELECT setval('orders_id_seq', 1000)
        """;

    /// <summary>The transactions before the fork, on the loser and on the kept side, separated by "|".</summary>
    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Databases = new()
    {
        ["mistakes"] = (Shop, Order("ann"), Order("bob")),
        ["pooled"] = (Shop, Order("ann"), Order("bob")),
        ["published"] = ($"{Shop}; CREATE PUBLICATION everything FOR ALL TABLES", Order("ann"), Order("bob")),
        ["sums"] = (Shop, $"{Order("ann")} | {Order("bob", 2)} | {Order("cy", 4)}", Order("bob", 8)),
        ["restocked"] = (Shop, $"{Order("bob", -50)} | {Order("ann", 120)}", Order("bob")),
        ["built_on"] = (
            Shop,
            $"{Order("a")} | {Order("b", 2)} | {Order("c", 4)} | {Order("d", 8)} | {Order("e", 16)}",
            "SELECT"
        ),
        ["continued"] = (
            "CREATE TABLE timers (name text NOT NULL UNIQUE, due interval); INSERT INTO timers VALUES ('a', '1 day')",
            "UPDATE timers SET due = '2 days'",
            "SELECT"
        ),
        ["contacts"] = (
            "CREATE TABLE contacts (id int PRIMARY KEY, is_deleted bool, name text); "
                + "INSERT INTO contacts VALUES (1, false, 'ann'), (2, false, 'bob')",
            "UPDATE contacts SET is_deleted = true",
            "UPDATE contacts SET name = 'anna' WHERE id = 1"
        ),
        ["troubles"] = (
            """
            CREATE FUNCTION yes() RETURNS bool LANGUAGE sql AS 'SELECT true';
            CREATE FUNCTION accept() RETURNS bool LANGUAGE sql AS 'SELECT yes()';
            CREATE TABLE checked (x text CHECK (accept())); CREATE TABLE locked (id serial PRIMARY KEY);
            CREATE TABLE narrowed (x text); CREATE TABLE sound (x text) |
            BEGIN; INSERT INTO locked DEFAULT VALUES; PREPARE TRANSACTION 'forgotten'
            """,
            "INSERT INTO checked VALUES ('a'); INSERT INTO sound VALUES ('with checked') | "
                + "INSERT INTO locked DEFAULT VALUES | INSERT INTO narrowed VALUES ('long') | "
                + "INSERT INTO narrowed VALUES ('ok') | INSERT INTO sound VALUES ('alone')",
            "SELECT"
        ),
        ["shop"] = (
            "CREATE TABLE customer (id serial PRIMARY KEY, name text); "
                + "CREATE TABLE orders (id serial PRIMARY KEY, customer int REFERENCES customer, note text)",
            "SELECT",
            "INSERT INTO customer (name) VALUES ('bob')"
        ),
    };

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    MergeLab Lab => split.Lab;

    [Theory]
    [InlineData("utf-8", "1 carried")]
    [InlineData("utf-16", "has the encoding UTF-16")]
    [InlineData("latin1", "has another encoding than UTF-8")]
    public async Task Decisions_FromAnotherSystem_AreReadOrRefusedWithTheCause(string encoding, string printed)
    {
        var path = Lab.FindFile("mistakes", "decided");
        await File.WriteAllTextAsync(
            path,
            $"# café\radd products.stock\r{NewKeys}\r",
            Encoding.GetEncoding(encoding),
            Cancellation
        );

        var result = await Lab.TryMergeAsync("mistakes", options: $"--dry-run --decisions {path}");

        Assert.Contains(printed, result.Exit is 1 ? result.Error : result.Text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Merge_OldScriptOfAnotherCluster_NeedsAnOptionAndCanBeUndone()
    {
        var path = Path.Combine(Repository.Root, "tests/Primacy.Tests/Servers/Merge/merge-57a2366.sql");
        var (database, servers) = (TransactionFile.ReadSource(path).Database, Lab.Servers.Lab);

        (await RecoverRun.TryAsync(servers, Kept, path)).AssertFailed("belongs to another cluster");
        var output = await RecoverRun.MergeAsync(servers, Kept, path, NewKeys, "--other-cluster");
        Assert.StartsWith("2 carried, 0 held back", output, StringComparison.Ordinal);
        Assert.Equal("customer(1,bob) customer(2,ann) orders(1,2,ann)", await Lab.DumpAsync(database));
        Assert.Equal("2 done, 0 held", await Lab.UndoAsync(database));
        Assert.Equal("customer(1,bob)", await Lab.DumpAsync(database));
    }

    [Fact]
    public async Task Merge_ExportIsCutOffAfterATable_IsRefused()
    {
        var path = Lab.FindFile("mistakes", "cut");
        var lines = await File.ReadAllLinesAsync(Lab.FindExport("mistakes"), Cancellation);
        var onlyOrder = Array.FindIndex(lines, line => line.Contains("\tann\t", StringComparison.Ordinal));
        Assert.True(onlyOrder > 0);
        await File.WriteAllLinesAsync(path, lines[..(onlyOrder + 2)], Cancellation);

        var result = await RecoverRun.TryAsync(Lab.Servers.Lab, Kept, path, AddStock);

        result.AssertFailed("is cut off");
        Assert.Equal("(99,bob)", await Lab.ListAsync(Kept, "mistakes", Stock));
    }

    /// <summary>A pooler can give the session to another client as soon as the transaction has ended.</summary>
    [Fact]
    public async Task Merge_AfterItsCommit_LeavesNothingInTheSession()
    {
        const string Database = "pooled";
        const string Left = """
            SELECT name || '=' || setting FROM pg_settings WHERE source = 'session'
            UNION ALL SELECT 'lock' FROM pg_locks WHERE locktype = 'advisory' AND pid = pg_backend_pid()
            UNION ALL SELECT relname FROM pg_class WHERE relnamespace = pg_my_temp_schema()
            """;
        await using var session = await Lab.OpenSessionAsync(Database);
        // The session's own check of its connection precedes the transaction.
        await session.RunAsync([]);
        var before = await session.ListTextsAsync(Left);

        await session.RunAsync(MergeStatements.ForMerge(Lab.FindExport(Database), new() { Decisions = AddStock }));
        var result = await new MergeResultReader(session, Database).ReadMergeAsync(rowsPerTable: 0);
        await session.RunAsync(new MergeStatement(MergeStatements.End(new())));

        Assert.Equal([new NewKey("public.orders", "id", 1001, 1002)], result.Keys);
        Assert.Equal(before, await session.ListTextsAsync(Left));
    }

    [Fact]
    public async Task Merge_AllTablesArePublished_PublishesNoneOfItsOwnAndKeepsItsHistory()
    {
        const string Database = "published";
        await Lab.MergeAsync(Database, AddStock);
        // A crash empties unlogged tables, and some applications refresh all views.
        await Lab.RunAsync(
            Kept,
            Database,
            "TRUNCATE primacy_merge.transactions, primacy_merge.keys",
            "REFRESH MATERIALIZED VIEW primacy_merge.run_000001"
        );

        Assert.Equal(
            "(public)",
            await Lab.ListAsync(Kept, Database, "SELECT DISTINCT schemaname FROM pg_publication_tables")
        );
        Assert.Contains("1 carried by an earlier", await Lab.MergeAsync(Database, AddStock), StringComparison.Ordinal);
        Assert.Equal("1 done, 0 held", await Lab.UndoAsync(Database));
        Assert.Equal("(99,bob)", await Lab.ListAsync(Kept, Database, Stock));
    }

    [Fact]
    public async Task Merge_TablesInTrouble_HoldBackOnlyTheirTransactionsUntilTheyAreMended()
    {
        const string Database = "troubles";
        await Lab.RunAsync(Kept, Database, "ALTER TABLE narrowed ALTER x TYPE varchar(2)");
        const string Decided = "verbatim narrowed.x";

        var output = (await Lab.TryMergeAsync(Database, Decided)).Text;

        Assert.Equal("narrowed(ok) sound(alone)", await Lab.DumpAsync(Database));
        Assert.Contains("public.checked: function yes() does not exist", output, StringComparison.Ordinal);
        Assert.Contains("locked by the prepared transaction 'forgotten'", output, StringComparison.Ordinal);
        Assert.Contains("a value of public.narrowed.x is not valid", output, StringComparison.Ordinal);
        await Lab.RunAsync(
            Kept,
            Database,
            "ROLLBACK PREPARED 'forgotten'",
            "ALTER FUNCTION accept SET search_path = public; ALTER TABLE narrowed ALTER x TYPE text"
        );
        Assert.Contains("3 carried, 0 held back, 2", await Lab.MergeAsync(Database, Decided), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Merge_BothSidesChangedOtherColumnsOfARow_WaitsForAnAnswer_AndListsIt()
    {
        Assert.StartsWith("0 carried, 1 held back", await Lab.MergeAsync("contacts"), StringComparison.Ordinal);

        var output = await Lab.MergeAsync("contacts", "ignore contacts.name");

        Assert.Equal(
            ["overlaps: public.contacts,id=1,is_deleted=true,name=anna,merged"],
            output.Split('\n').Where(line => line.StartsWith("overlaps:", StringComparison.Ordinal))
        );
    }

    /// <summary>The second export has the value of the fork from WAL, where an interval is spelled out.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_LongerExportWritesAValueDifferently_ContinuesItsRow()
    {
        await Lab.MergeAsync("continued");
        await Lab.RunAsync(Lost, "continued", "UPDATE timers SET due = '3 days'");
        await Lab.ExportAsync("longer");

        await Lab.MergeAsync("continued", export: "longer");

        Assert.Equal("3 days", await Lab.RunAsync(Kept, "continued", "SELECT due FROM timers"));
    }

    [Fact]
    public async Task Merge_OneOrderOfAStockIsHeld_CarriesTheOthersAndThatOneLater()
    {
        await Lab.MergeAsync("sums", AddStock);
        Assert.Equal("(87,ann/bob/cy)", await Lab.ListAsync(Kept, "sums", Stock));

        await Lab.RunAsync(Kept, "sums", "UPDATE orders SET who = 'rob' WHERE who = 'bob'");
        await Lab.MergeAsync("sums", await Lab.AddDistinctPairsAsync("sums", AddStock));
        Assert.Equal("(85,ann/bob/cy/rob)", await Lab.ListAsync(Kept, "sums", Stock));
    }

    [Fact]
    public async Task Merge_SumViolatesACheckWithoutAHeldShare_HoldsTheOthers()
    {
        var output = await Lab.MergeAsync("restocked", AddStock);

        Assert.Contains("would violate products_stock_check", output, StringComparison.Ordinal);
        Assert.Equal("(99,bob)", await Lab.ListAsync(Kept, "restocked", Stock));
    }

    [Fact]
    public async Task Undo_ApplicationHasBuiltOnSomeRows_HoldsAndNamesOnlyThose()
    {
        const string Database = "built_on";
        const string Report = """
            1 done, 4 held
            public.notes.order_id refers to the row of public.orders with id=1003
            removes a row of public.orders that public.parcels refers to (parcels_sent_fkey)
            the row (id=1001) of public.orders was changed after the merge: state=paid
            the row (id=1004) of public.orders was deleted or replaced after the merge
            """;
        await Lab.MergeAsync(Database, AddStock);
        await Lab.RunAsync(
            Kept,
            Database,
            "UPDATE orders SET state = 'paid' WHERE who = 'a'",
            "INSERT INTO parcels VALUES (1002); INSERT INTO notes VALUES (1003)",
            "DELETE FROM orders WHERE who = 'd'; UPDATE products SET stock = stock + 8",
            Order("z", 32)
        );

        Assert.Equal(Report, await Lab.UndoAsync(Database, isDryRun: true));
        Assert.Equal(Report, await Lab.UndoAsync(Database));
        Assert.Equal("(61,a/b/c/z)", await Lab.ListAsync(Kept, Database, Stock));
        await Lab.RunAsync(Kept, Database, "TRUNCATE parcels, notes");
        Assert.StartsWith("2 done, 2 held", await Lab.UndoAsync(Database), StringComparison.Ordinal);
        Assert.Equal("(67,a/z)", await Lab.ListAsync(Kept, Database, Stock));
        await Lab.MergeAsync(Database, AddStock);
        Assert.Equal("(45,a/b/c/e/z)", await Lab.ListAsync(Kept, Database, Stock));
    }

    static string Order(string who, int count = 1) =>
        $"UPDATE products SET stock = stock - {count}, changed = now(); INSERT INTO orders (who) VALUES ('{who}')";

    /// <summary>The servers after all databases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new MergeLab(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(Databases);
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
