using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>Checks that unusual references, earlier runs and answers about other work free no touched work.</summary>
public sealed class TouchedWorkTests(TouchedWorkTests.Failover failover) : IClassFixture<TouchedWorkTests.Failover>
{
    const string Orders = "CREATE TABLE orders (id int PRIMARY KEY, status text, note text)";
    const string Fill = "INSERT INTO orders VALUES (7, 'open'), (8, 'open'), (9, 'open')";
    const string Cancel = "UPDATE orders SET status = 'cancelled' WHERE id = 7";
    const string Pay = "INSERT INTO payments VALUES ('7') | INSERT INTO payments VALUES ('8')";

    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Histories = new()
    {
        ["beside_a_type"] = (
            $"{Orders}; {Fill}; CREATE TABLE payments (order_id int, order_type text DEFAULT 'digital')",
            Pay,
            Cancel
        ),
        ["partitioned_parent"] = (
            $"""
            CREATE TABLE orders (id int, status text, year int DEFAULT 2027, PRIMARY KEY (id, year))
                PARTITION BY LIST (year);
            CREATE TABLE orders_2027 PARTITION OF orders FOR VALUES IN (2027);
            {Fill}; CREATE TABLE payments (order_id int)
            """,
            Pay,
            Cancel
        ),
        ["domain_and_padded_key"] = (
            $"""
            CREATE DOMAIN code AS char(1); CREATE TABLE orders (id char(1) PRIMARY KEY, status text);
            {Fill}; CREATE TABLE payments (order_id code)
            """,
            Pay,
            "UPDATE orders SET status = 'cancelled' WHERE id = '7'"
        ),
        ["warehouses"] = Plural("warehouses", "warehouse"),
        ["movies"] = Plural("movies", "movie"),
        ["children"] = Plural("children", "child"),
        ["list_in_a_text"] = (
            $"{Orders}; {Fill}; CREATE TABLE payments (covers text)",
            "INSERT INTO payments VALUES ('9,7') | INSERT INTO payments VALUES ('8')",
            Cancel
        ),
        ["second_run"] = (
            $"{Orders}; {Fill}; CREATE TABLE payments (id serial PRIMARY KEY, order_id int REFERENCES orders)",
            "UPDATE orders SET note = 'gift' WHERE id = 7 | INSERT INTO payments (order_id) VALUES (7)",
            $"{Cancel} | INSERT INTO payments (order_id) VALUES (8)"
        ),
        ["repeated_batch"] = ($"{Orders}; {Fill}", "UPDATE orders SET status = 'cancelled'", Cancel),
    };

    static (string Fork, string Lost, string Kept) Plural(string table, string singular) =>
        (
            $"{Orders}; {Fill}; CREATE TABLE payments ({singular}_id int)".Replace("orders", table),
            Pay,
            Cancel.Replace("orders", table)
        );

    MergeLab Lab => failover.Split.Lab;

    [Theory]
    [InlineData("beside_a_type", "")]
    [InlineData("partitioned_parent", "")]
    [InlineData("domain_and_padded_key", "")]
    [InlineData("warehouses", "")]
    [InlineData("movies", "")]
    [InlineData("children", "")]
    [InlineData("list_in_a_text", "reference payments.covers orders.id")]
    public async Task PaymentOfACancelledOrder_Waits(string database, string decisions)
    {
        var report = await MergeAsync(database, decisions);

        Assert.Contains("1 carried, 1 held back", report, StringComparison.Ordinal);
        Assert.StartsWith("(8", await Lab.ListAsync(Kept, database, "TABLE payments"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task ParentThatAnEarlierRunHasWritten_StillCountsAsChanged()
    {
        const string Database = "second_run";
        await MergeAsync(Database, "ignore orders.status");
        Assert.Equal("(gift)", await Lab.ListAsync(Kept, Database, "SELECT note FROM orders WHERE id = 7"));

        var report = await MergeAsync(Database, "sequence *.* default");

        Assert.Contains("the primary has changed public.orders.status", report, StringComparison.Ordinal);
        Assert.Equal("(8)", await Lab.ListAsync(Kept, Database, "SELECT order_id FROM payments"));
        await MergeAsync(Database, "sequence *.* default\nignore orders.status");
        Assert.Equal("(7) (8)", await Lab.ListAsync(Kept, Database, "SELECT order_id FROM payments"));
    }

    [Fact]
    public async Task Repeated_SkipsNoBatchThatChangedFurtherRows()
    {
        var report = await MergeAsync("repeated_batch", "repeated orders.status");

        Assert.Contains("1 held back, 0 carried by an earlier run, 0 skipped", report, StringComparison.Ordinal);
    }

    Task<string> MergeAsync(string database, string decisions) =>
        RecoverRun.MergeAsync(Lab.Servers.Lab, Kept, failover.Split.Export, decisions, "--database", database);

    /// <summary>The servers after all histories were written, and the old primary's WAL was decoded.</summary>
    public sealed class Failover : IAsyncLifetime
    {
        internal DecodedMergeTests.Split Split { get; } = new() { Histories = Histories };

        public ValueTask InitializeAsync() => Split.InitializeAsync();

        public ValueTask DisposeAsync() => Split.DisposeAsync();
    }
}
