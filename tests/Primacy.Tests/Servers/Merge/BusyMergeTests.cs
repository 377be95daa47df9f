using Primacy.Merge;
using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>A client commits after a merge or an undo has decided, and before it has its locks.</summary>
public sealed class BusyMergeTests(BusyMergeTests.Split split) : IClassFixture<BusyMergeTests.Split>
{
    const string Lock = "CALL run_steps('lock_all');";

    const string Stock = """
        CREATE TABLE stock (id int PRIMARY KEY, n int CHECK (n >= 0), note text, code text UNIQUE);
        INSERT INTO stock VALUES (1, 10, 'old', 'a')
        """;

    const string Orders = """
        CREATE TABLE orders (id serial PRIMARY KEY, who text); CREATE TABLE items (sale int REFERENCES orders);
        CREATE TABLE notes (link text); SELECT setval('orders_id_seq', 100)
        """;

    const string Credit = """
        CREATE TABLE users (id int PRIMARY KEY, credit int); CREATE TABLE topups (owner int REFERENCES users, cents int);
        INSERT INTO users VALUES (1, 0)
        """;

    const string Ann = """
        INSERT INTO orders (who) VALUES ('ann'); INSERT INTO items SELECT max(id) FROM orders;
        INSERT INTO notes SELECT concat('/orders/', max(id)) FROM orders
        """;

    const string Votes = """
        CREATE TABLE votes (sale int REFERENCES orders, who text, m int, UNIQUE (sale, who));
        INSERT INTO orders VALUES (1)
        """;

    const string Vote = "INSERT INTO votes VALUES (1, 'cy')";
    const string Take = "UPDATE stock SET n = n - 3";
    const string Linked = $"reference notes.link orders.id after /orders/\n{NewKeys}";
    const string Summed = "sum users.credit + topups.cents where topups.owner = users.id";

    static readonly Dictionary<string, Case> Cases = new()
    {
        ["other_column"] = new(Stock, Take, "UPDATE stock SET note = 'new'", "stock(1,10,new,a)") { Held = 1 },
        ["ignored_column"] = new(Stock, Take, "UPDATE stock SET note = 'new'", "stock(1,7,new,a)")
        {
            Decisions = "ignore stock.note",
        },
        ["same_column"] = new(Stock, Take, "UPDATE stock SET n = 9", "stock(1,9,old,a)") { Held = 1 },
        ["rewritten"] = new(Stock, Take, "UPDATE stock SET n = n", "stock(1,10,old,a)") { Held = 1 },
        ["deleted"] = new(Stock, Take, "DELETE FROM stock", "") { Held = 1 },
        ["deleting"] = new(Stock, "DELETE FROM stock", "UPDATE stock SET note = 'new'", "stock(1,10,new,a)")
        {
            Held = 1,
        },
        ["added"] = new(Stock, Take, "UPDATE stock SET n = n - 1", "stock(1,6,old,a)")
        {
            Decisions = "add stock.n",
            Undone = "stock(1,8,old,a)",
        },
        ["added_steps"] = new(Stock, $"{Take} | {Take}", "UPDATE stock SET n = n - 1", "stock(1,3,old,a)")
        {
            Decisions = "add stock.n",
            Undone = "stock(1,8,old,a)",
        },
        ["overdrawn"] = new(Stock, $"{Take} | {Take}", "UPDATE stock SET n = n - 5", "stock(1,2,old,a)")
        {
            Decisions = "add stock.n",
            Held = 1,
        },
        ["one_step"] = new(
            Stock,
            $"{Take} | UPDATE stock SET note = 'lost'",
            "UPDATE stock SET note = 'new'",
            "stock(1,7,new,a)"
        )
        {
            Decisions = "ignore stock.note",
            Held = 1,
        },
        ["kept_steps"] = new(
            Stock,
            $"{Take}, note = 'lost' | {Take}",
            "UPDATE stock SET note = 'new'",
            "stock(1,4,new,a)"
        )
        {
            Decisions = "kept stock.note",
        },
        ["same_step"] = new(
            $"{Stock}; CREATE TABLE payments (cents int)",
            "UPDATE stock SET note = 'paid'; INSERT INTO payments VALUES (5)",
            "UPDATE stock SET note = 'paid'; INSERT INTO payments VALUES (5)",
            "stock(1,10,paid,a) payments(5)"
        )
        {
            Decisions = "kept stock.note",
            Held = 1,
        },
        ["greater"] = new(
            Stock,
            "UPDATE stock SET n = 15 | UPDATE stock SET n = 19, note = 'lost'",
            "UPDATE stock SET n = 17, note = 'new'",
            "stock(1,17,new,a)"
        )
        {
            Decisions = "greatest stock.n\nignore stock.note",
            Held = 1,
        },
        ["busy_child"] = new(
            $"{Credit}, (2, 0); ALTER TABLE topups ADD id int PRIMARY KEY; INSERT INTO topups VALUES (1, 5, 7)",
            "UPDATE topups SET owner = 2; DELETE FROM users WHERE id = 1",
            "UPDATE topups SET cents = 6",
            "users(2,0) topups(2,6,7)"
        )
        {
            Decisions = "ignore topups.cents",
        },
        ["lost_wins"] = new(Stock, Take, "UPDATE stock SET n = 9", "stock(1,7,old,a)") { Decisions = "loser stock.n" },
        ["taken_value"] = new(
            Stock,
            "UPDATE stock SET code = 'b'",
            "INSERT INTO stock VALUES (2, 0, '', 'b')",
            "stock(1,10,old,a) stock(2,0,\"\",b)"
        )
        {
            Held = 1,
        },
        ["taken_key"] = new(Orders, Ann, Order("bob"), "orders(101,bob) orders(102,ann) items(102) notes(/orders/102)")
        {
            Decisions = Linked,
            Kept = "SELECT setval('orders_id_seq', 100)",
        },
        ["taken_unknown"] = new(Orders, Ann, Order("bob"), "orders(101,bob)")
        {
            Decisions = NewKeys,
            Kept = "SELECT setval('orders_id_seq', 100)",
            Held = 1,
        },
        ["overtaken"] = new(
            Orders,
            Ann,
            Order("cy"),
            "orders(101,bob) orders(201,cy) orders(202,ann) items(202) notes(/orders/202)"
        )
        {
            Decisions = Linked,
            Kept = $"SELECT setval('orders_id_seq', 100); {Order("bob")}; SELECT setval('orders_id_seq', 200)",
        },
        ["no_parent"] = new($"{Orders}; {Order("old")}", "INSERT INTO items VALUES (101)", "DELETE FROM orders", "")
        {
            Held = 1,
        },
        ["topped_up"] = new(Credit, TopUp(5), TopUp(2), "users(1,8) topups(1,1) topups(1,2) topups(1,5)")
        {
            Decisions = Summed,
            Kept = TopUp(1),
        },
        ["stocktaking"] = new(Credit, TopUp(5), "UPDATE users SET credit = 40", "users(1,40) topups(1,1)")
        {
            Decisions = Summed,
            Kept = TopUp(1),
            Held = 1,
        },
    };

    public static TheoryData<string> Names => [.. Cases.Keys];

    MergeLab Lab => split.Lab;

    [Theory]
    [MemberData(nameof(Names))]
    public async Task Merge_KeepsWhatTheClientHasWritten(string database)
    {
        var one = Cases[database];
        var script = Lab.FindExport(database);

        var held = await RunAsync(database, MergeStatements.ForMerge(script, new() { Decisions = one.Decisions }));

        Assert.Equal((one.Rows, one.Held), (await Lab.DumpAsync(database), held));
        if (one.Undone is null)
            return;
        Assert.Equal(0, await RunAsync(database, MergeStatements.ForUndo(new())));
        Assert.Equal(one.Undone, await Lab.DumpAsync(database));
    }

    [Fact]
    public async Task Merge_WhileAClientKeepsAddingToTheSum_HoldsNothingBack()
    {
        const string Database = "hot";
        const string Totals = "SELECT credit - (SELECT sum(cents) FROM topups) FROM users";

        var output = await MergeWhileRepeatingAsync(Database, Summed, TopUp(1));

        Assert.Contains("20 carried, 0 held back", output, StringComparison.Ordinal);
        Assert.Equal("0", await Lab.RunAsync(Kept, Database, Totals));
        Assert.Equal("20", await Lab.RunAsync(Kept, Database, "SELECT count(*) FROM topups WHERE cents = 5"));
    }

    [Fact]
    public async Task Merge_WhileAClientKeepsDrawingTheSameKeys_HoldsNothingBack()
    {
        const string Database = "drawn";
        const string Linking = "SELECT count(*) FROM items JOIN orders ON id = sale WHERE who = 'ann'";

        var output = await MergeWhileRepeatingAsync(Database, Linked, Order("bob"));

        Assert.Contains("20 carried, 0 held back", output, StringComparison.Ordinal);
        Assert.Equal("20", await Lab.RunAsync(Kept, Database, Linking));
    }

    [Fact]
    public async Task Merge_WhileAClientKeepsDrawingKeys_StillSkipsARetryThatRefersToAnOldRow()
    {
        const string Database = "retried";

        var output = await MergeWhileRepeatingAsync(Database, $"{Linked}\nrepeated votes.who", Order("bob"));

        Assert.Contains("1 carried, 0 held back", output, StringComparison.Ordinal);
        Assert.Equal("1", await Lab.RunAsync(Kept, Database, "SELECT count(*) FROM votes"));
    }

    async Task<string> MergeWhileRepeatingAsync(string database, string decisions, string clientSql)
    {
        await using var client = await Lab.Servers.ConnectAsync(Kept, database);
        var merge = Lab.MergeAsync(database, decisions);
        while (!merge.IsCompleted)
            await WalEvidenceLab.RunAsync(client, clientSql);
        return await merge;
    }

    static string Order(string who) => $"INSERT INTO orders (who) VALUES ('{who}')";

    static string TopUp(int cents) =>
        $"UPDATE users SET credit = credit + {cents}; INSERT INTO topups VALUES (1, {cents})";

    /// <summary>Returns the number of transactions that are held back.</summary>
    async Task<long> RunAsync(string database, IEnumerable<MergeStatement> statements)
    {
        await using var session = await Lab.OpenSessionAsync(database);
        session.Warn = Assert.Fail;
        await session.RunAsync(statements.Select(one => one with { Sql = one.Sql.Split(Lock)[0] }));
        await Lab.RunAsync(Kept, database, Cases[database].Late);
        await session.RunAsync(MergeStatements.Finish());
        var result = await new MergeResultReader(session, database).ReadCountsAsync();
        await session.RunAsync(new MergeStatement(MergeStatements.End(new())));
        return result.Held;
    }

    /// <param name="Late">What the client commits.</param>
    /// <param name="Rows">The expected rows of all tables.</param>
    sealed record Case(string Fork, string Lost, string Late, string Rows)
    {
        public string Kept { get; init; } = "SELECT";

        public string Decisions { get; init; } = "";

        public long Held { get; init; }

        /// <summary>The rows after an undo, during which the client commits the same again.</summary>
        public string? Undone { get; init; }
    }

    /// <summary>The servers after all databases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            var databases = Cases.ToDictionary(one => one.Key, one => (one.Value.Fork, one.Value.Lost, one.Value.Kept));
            databases["hot"] = (Credit, string.Join(" | ", Enumerable.Repeat(TopUp(5), 20)), TopUp(1));
            databases["drawn"] = (Orders, string.Join(" | ", Enumerable.Repeat(Ann, 20)), Order("bob"));
            databases["retried"] = ($"{Orders}; {Votes}", $"{Ann} | {Vote}", Vote);
            Lab = new MergeLab(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(databases);
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();
    }
}
