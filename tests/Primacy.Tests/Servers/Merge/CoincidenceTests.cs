using Primacy.Tests.Evidence;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Both servers have created the customer 36, so the lost one gets a new key. A lost row of "log" has that number, and
/// comes back without an answer only if it was written before that key was drawn.
/// </summary>
public sealed class CoincidenceTests(CoincidenceTests.Split split) : IClassFixture<CoincidenceTests.Split>
{
    const string Customer = "INSERT INTO customers DEFAULT VALUES";
    const string Overlapping = "overlapping";

    /// <summary>The columns of the log, its old row, and the lost work.</summary>
    static readonly Dictionary<string, (string Columns, string Old, string Lost, bool IsBack)> Cases = new()
    {
        ["constant"] = ("line text", "'Kit/537.36'", $"{Customer} | {Log("'Kit/537.36'")}", false),
        ["after_a_word"] = ("line text", "'utf-36'", $"{Customer} | {Log("'also utf-36'")}", false),
        ["whole"] = ("size int", "36", $"{Customer} | {Log("36")}", false),
        ["earlier"] = ("line text", "'none'", $"{Log("'see 36'")} | {Customer}", true),
        ["later"] = ("line text", "'none'", $"{Customer} | {Log("'see 36'")}", false),
        ["other_place"] = ("line text", "'Kit/537.36'", $"{Customer} | {Log("'Kit/537.36 (35, 36)'")}", false),
        ["other_word"] = ("line text", "'utf-36'", $"{Customer} | {Log("'see 36'")}", false),
        ["reserved"] = ("draft_id int", "NULL", $"{Log("36")} | {Customer}", false),
        ["any_table"] = ("object_id int", "36", $"{Customer} | {Log("36")}", false),
        ["other_trait"] = ("about int, topic text", "36, 'order'", $"{Customer} | {Log("36, 'person'")}", false),
        ["kind_in_text"] = (
            "line text",
            """'{"type": "order", "id": 36}'""",
            $"{Customer} | {Log("""'{"type": "person", "id": 36}'""")}",
            false
        ),
        ["together"] = ("size int", "36", $"{Customer}; {Log("36")}", false),
        [Overlapping] = ("line text", "'none'", "SELECT", false),
    };

    public static TheoryData<string> Names => [.. Cases.Keys];

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(Names))]
    public async Task Number_ThatEqualsAChangedKey_WaitsUnlessItCannotBeThatKey(string database)
    {
        var output = await split.Lab.MergeAsync(database, NewKeys);

        var count = await split.Lab.RunAsync(Kept, database, "SELECT count(*) FROM log");
        Assert.Equal(Cases[database].IsBack ? "2" : "1", count);
        Assert.Equal(
            !Cases[database].IsBack,
            output.Contains("may refer to public.customers.id", StringComparison.Ordinal)
        );

        await split.Lab.MergeAsync(database, $"{NewKeys}\nplain log.*");

        Assert.Equal(
            await split.Lab.ListAsync(Lost, database, "TABLE log"),
            await split.Lab.ListAsync(Kept, database, "TABLE log")
        );
    }

    static string Log(string values) => $"INSERT INTO log VALUES ({values})";

    /// <summary>The servers after all databases were written and exported.</summary>
    public sealed class Split : IAsyncLifetime
    {
        internal MergeLab Lab { get; private set; } = null!;

        public async ValueTask InitializeAsync()
        {
            Lab = new MergeLab(await WalEvidenceLab.StartAsync());
            await Lab.SplitDatabasesAsync(
                Cases.ToDictionary(
                    one => one.Key,
                    one =>
                        (
                            $"""
                            CREATE TABLE customers (id serial PRIMARY KEY); CREATE TABLE log ({one.Value.Columns});
                            INSERT INTO customers SELECT generate_series(1, setval('customers_id_seq', 35));
                            {Log(one.Value.Old)}
                            """,
                            one.Value.Lost,
                            Customer
                        )
                )
            );
            await OverlapAsync();
            await Lab.ExportAsync();
        }

        public ValueTask DisposeAsync() => Lab.DisposeAsync();

        /// <summary>The log's transaction begins and commits first, but writes the number after it was drawn.</summary>
        async Task OverlapAsync()
        {
            await using var logger = await Lab.Servers.ConnectAsync(Lost, Overlapping);
            await using var shop = await Lab.Servers.ConnectAsync(Lost, Overlapping);
            await WalEvidenceLab.RunAsync(logger, $"BEGIN; {Log("'begun'")}");
            await WalEvidenceLab.RunAsync(shop, $"BEGIN; {Customer}");
            await WalEvidenceLab.RunAsync(logger, $"{Log("'see 36'")}; COMMIT");
            await WalEvidenceLab.RunAsync(shop, "COMMIT");
        }
    }
}
