using Microsoft.Playwright;
using Primacy.Tests.Merge;
using Xunit;
using static Microsoft.Playwright.Assertions;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Web;

public sealed class ChromiumReportRowsTests(Browser browser, ReportRowsTests.Shop shop)
    : ReportRowsTests(browser, shop),
        IClassFixture<Browser>;

[Trait("Category", "Long")]
public sealed class FirefoxReportRowsTests(Firefox browser, ReportRowsTests.Shop shop)
    : ReportRowsTests(browser, shop),
        IClassFixture<Firefox>;

/// <summary>Compares what the report shows and lists with the rows of a real database.</summary>
public abstract class ReportRowsTests(Browser browser, ReportRowsTests.Shop shop) : IClassFixture<ReportRowsTests.Shop>
{
    const string Schema = """
        CREATE TABLE customers (id int PRIMARY KEY, a text, b text, c text, d text, e text, f text, g text, email text);
        CREATE TABLE subscriptions (id int PRIMARY KEY, customer_id int REFERENCES customers, plan text, balance int);
        CREATE TABLE orders (id int PRIMARY KEY, customer_id int REFERENCES customers, status text);
        CREATE TABLE invoices (id int PRIMARY KEY, order_id int);
        CREATE TABLE payments (id serial PRIMARY KEY, invoice_id int REFERENCES invoices, amount numeric(9, 2));
        INSERT INTO customers (id, email)
        SELECT i, coalesce(('{ann@example.org,mary.ann@example.org,ann@example.org.uk}'::text[])[i],
                           'user' || i || '@example.org') FROM generate_series(1, 30) AS i;
        INSERT INTO subscriptions
        SELECT id, id, CASE id % 3 WHEN 0 THEN 'gold' ELSE 'basic' END, 100 FROM customers;
        INSERT INTO orders SELECT 500 + id, id, 'new' FROM customers;
        INSERT INTO invoices SELECT 200 + id, id FROM orders
        """;

    const string Pay = "INSERT INTO payments (invoice_id, amount) VALUES";

    /// <summary>One lost statement has a conflict in each subscription.</summary>
    static readonly (string Fork, string Lost, string Kept) Balances = (
        Schema,
        "UPDATE subscriptions SET balance = 120",
        "UPDATE subscriptions SET balance = 105"
    );

    static readonly Dictionary<string, (string Fork, string Lost, string Kept)> Histories = new()
    {
        ["filtered"] = Balances,
        ["settled"] = Balances,
        ["shared"] = Balances,
        ["constrained"] = (
            $"{Schema}; ALTER TABLE invoices ADD FOREIGN KEY (order_id) REFERENCES orders",
            $"{Pay} (701, 49.90) | {Pay} (704, 12)",
            "SELECT"
        ),
        ["partitioned"] = (
            $"""
            {Schema};
            CREATE TABLE bills (id int, region text, order_id int REFERENCES orders, PRIMARY KEY (id, region))
                PARTITION BY LIST (region);
            CREATE TABLE bills_all PARTITION OF bills DEFAULT;
            CREATE TABLE refunds (bill int, region text, FOREIGN KEY (bill, region) REFERENCES bills);
            INSERT INTO bills VALUES (1, 'eu', 504), (1, 'us', 505)
            """,
            "INSERT INTO refunds VALUES (1, 'eu') | INSERT INTO bills VALUES (2, 'us', 506)",
            "SELECT"
        ),
        ["payments"] = (
            Schema,
            $"{Pay} (701, 49.90) | {Pay} (704, 12) | UPDATE customers SET email = 'dora@example.org' WHERE id = 4",
            $"{Pay} (701, 49.90)"
        ),
    };

    MergeLab Lab => shop.Split.Lab;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("gold", "plan = 'gold'", "loser", "120")]
    [InlineData("ann@example.org", "id = 1", "add", "125")]
    [InlineData("7", "id = 7", "loser", "120")]
    [InlineData("user2", "id BETWEEN 20 AND 29", "add", "125")]
    public async Task ChoiceForAFilter_InTwoSittings_ChangesExactlyTheListedRows(
        string filter,
        string condition,
        string choice,
        string balance
    )
    {
        const string Emails = "SELECT email FROM subscriptions JOIN customers USING (id)";
        var expected = await Lab.ListAsync(Kept, "filtered", $"{Emails} WHERE {condition}");
        var page = await OpenAsync("filtered");
        await page.GetByRole(AriaRole.Searchbox).FillAsync(filter);
        var listed = await DecideShownAsync(page, choice);
        var first = shop.Split.Files["first.txt"];
        await File.WriteAllTextAsync(first, await SaveAsync(page), Cancellation);

        await page.ReloadAsync();
        await page.GetByRole(AriaRole.Searchbox).FillAsync("");
        await Expect(page.Locator("#progress")).ToHaveTextAsync("0 of 31 decided");
        await page.Locator("#file").SetInputFilesAsync(first);
        await ClickAsync(page, "Close");
        await page.Locator("#table").SelectOptionAsync("subscriptions");
        await DecideShownAsync(page, "kept");
        await RecoverAsync("filtered", await SaveAsync(page));
        var changed = await Lab.ListAsync(Kept, "filtered", $"{Emails} WHERE balance <> 105");
        var balances = await Lab.ListAsync(Kept, "filtered", "SELECT DISTINCT balance FROM subscriptions");
        var after = await OpenAsync("filtered");
        await Lab.UndoAsync("filtered");

        Assert.Equal(expected, string.Join(' ', listed.Select(one => $"({one})").Order(StringComparer.Ordinal)));
        Assert.Equal((expected, $"(105) ({balance})"), (changed, balances));
        Assert.Equal(0, await page.EvaluateAsync<int>("localStorage.length + sessionStorage.length"));
        string[] others =
        [
            .. Enumerable.Repeat("105", 30 - listed.Count),
            .. choice is "add" ? listed.Select(_ => balance) : [],
        ];
        await Expect(after.Locator(".differs .present-value")).ToHaveCountAsync(others.Length);
        Assert.Equal(
            others,
            (await after.Locator(".differs .present-value").AllTextContentsAsync()).Order(StringComparer.Ordinal)
        );
    }

    [Fact]
    public async Task Search_FindsPayments_ThroughThreeReferences_AndByAnEarlierAddress()
    {
        var page = await OpenAsync("payments");

        await page.GetByRole(AriaRole.Searchbox).FillAsync("ann@example.org");
        var payment = page.Locator(".entry", new() { HasText = "Possible duplicate" });
        await Expect(payment.Locator("b")).ToHaveTextAsync("ann@example.org");
        await Expect(payment).ToContainTextAsync("amount 49.90");
        await ShowAsync(page, "report-search");
        foreach (var address in (string[])["user4@example.org", "dora@example.org"])
        {
            await page.GetByRole(AriaRole.Searchbox).FillAsync(address);
            await Expect(page.Locator("#show-transactions")).ToContainTextAsync("(2 of 3)");
        }
        await page.GetByRole(AriaRole.Searchbox).FillAsync("user5@example.org");
        await Expect(page.Locator("#detail")).ToContainTextAsync("That does not prove that nothing was lost");
        await ShowAsync(page, "report-nothing");
    }

    [Fact]
    public async Task Search_FollowsTheForeignKeysOfTablesWithoutLostRows()
    {
        var page = await OpenAsync("constrained");

        await page.GetByRole(AriaRole.Searchbox).FillAsync("user4@example.org");

        await Expect(page.Locator(".entry")).ToHaveCountAsync(1);
        await Expect(page.Locator(".entry")).ToContainTextAsync("amount 12.00");
        await Expect(page.Locator(".entry")).ToContainTextAsync("Found in customers.email");
    }

    [Fact]
    public async Task PartitionedTable_IsOneTable_AndAPartOfItsKeyFindsNoOtherCustomer()
    {
        var page = await OpenAsync("partitioned");

        await page.GetByRole(AriaRole.Searchbox).FillAsync("user5@example.org");
        await Expect(page.Locator("#detail")).ToContainTextAsync("only by several columns together");
        await page.GetByRole(AriaRole.Searchbox).FillAsync("");
        await page.Locator("#table").SelectOptionAsync("bills");

        await Expect(page.Locator(".entry")).ToHaveCountAsync(1);
        await Expect(page.Locator(".entry")).ToContainTextAsync("user6@example.org");
    }

    [Fact]
    public async Task LoadedSkip_DoesNotOverrideAChoiceInAnotherCaseOfItsTransaction()
    {
        var page = await OpenAsync("shared");
        await page.Locator(".entry").Nth(1).ClickAsync();
        await page.Locator("#choice-skip").ClickAsync();
        await File.WriteAllTextAsync(shop.Split.Files["skip.txt"], await SaveAsync(page), Cancellation);
        await ClickAsync(page, "Undo");
        await page.Locator(".entry").Nth(2).ClickAsync();
        await page.Locator("#choice-loser").ClickAsync();

        await page.Locator("#file").SetInputFilesAsync(shop.Split.Files["skip.txt"]);

        await Expect(page.Locator("dialog")).ToContainTextAsync("The file contradicts your choices in 1 case");
        await Expect(page.Locator(".entry .badge").Nth(2)).ToHaveTextAsync("Take the lost value");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task SkipThatStillApplies_StaysVisible_AfterAnAnswerAboutItsColumn()
    {
        var page = await OpenAsync("settled");
        await ShowAsync(page, "report-schema");
        await page.SetViewportSizeAsync(390, 800);
        Assert.InRange((await page.Locator("#schema td").First.BoundingBoxAsync())!.Width, 250, 390);
        await page.Locator(".entry").Nth(1).ClickAsync();
        await page.Locator("#choice-skip").ClickAsync();

        await page.Locator("#answer-0").SelectOptionAsync("sum");

        await Expect(page.Locator(".entry .badge").Nth(1)).ToHaveTextAsync("Skip this work");
        await Expect(page.Locator(".entry .badge").Nth(2)).ToHaveTextAsync("Skipped in another case");
        await RecoverAsync("settled", await SaveAsync(page));
        Assert.Equal("(105)", await Lab.ListAsync(Kept, "settled", "SELECT DISTINCT balance FROM subscriptions"));
    }

    /// <summary>Makes a choice for the open conflicts that the filters show, and returns their listed titles.</summary>
    static async Task<IReadOnlyList<string>> DecideShownAsync(IPage page, string choice)
    {
        var conflicts = page.Locator(".entry", new() { HasText = "Conflict in" });
        if (await conflicts.CountAsync() == 1)
        {
            await conflicts.ClickAsync();
            await page.Locator($"#choice-{choice}").ClickAsync();
            return await conflicts.Locator("b").AllTextContentsAsync();
        }
        await page.Locator("#decide-group").ClickAsync();
        await page.Locator($"#group-{choice}").ClickAsync();
        var listed = await page.Locator(".changes b").AllTextContentsAsync();
        await ShowAsync(page, "report-group");
        await page.Locator("#confirm-group").ClickAsync();
        return listed;
    }

    static async Task ShowAsync(IPage page, string name)
    {
        foreach (var width in (int[])[390, 1280])
        {
            await page.SetViewportSizeAsync(width, 800);
            await Axe.Show(page, $"{name}-{width}");
        }
    }

    static Task ClickAsync(IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name }).ClickAsync();

    async Task<string> SaveAsync(IPage page)
    {
        var text = await browser.DownloadAsync(page, () => page.Locator("#save").ClickAsync());
        await ClickAsync(page, "Close");
        return text;
    }

    async Task<IPage> OpenAsync(string database)
    {
        var file = shop.Split.Files[$"{Guid.NewGuid():N}.html"];
        await File.WriteAllTextAsync(
            file,
            await RecoverAsync(database, "", "--dry-run", "--output", "html"),
            Cancellation
        );
        return await browser.Open($"file://{file}");
    }

    async Task<string> RecoverAsync(string database, string decisions, params string[] options)
    {
        string[] arguments = ["--database", database, .. options];
        var run = await RecoverRun.TryAsync(Lab.Servers.Lab, Kept, shop.Split.Export, decisions, arguments);
        Assert.True(run.Exit is not 1 && !run.Error.Contains("the report lacks", StringComparison.Ordinal), run.Error);
        return run.Output;
    }

    /// <summary>The servers after all histories were written, and the old primary's WAL was decoded.</summary>
    public sealed class Shop : IAsyncLifetime
    {
        internal DecodedMergeTests.Split Split { get; } = new() { Histories = Histories };

        public ValueTask InitializeAsync() => Split.InitializeAsync();

        public ValueTask DisposeAsync() => Split.DisposeAsync();
    }
}
