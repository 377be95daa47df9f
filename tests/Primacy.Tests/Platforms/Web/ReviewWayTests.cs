using Microsoft.Playwright;
using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Primacy.Tests.Repair;
using Primacy.Tests.Saving;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>A recovery in two steps: the DBA merges tonight, and the shop's team decides the rest tomorrow.</summary>
public sealed class ReviewWayTests(Browser browser) : IClassFixture<Browser>, IDisposable
{
    const string Schema = """
        CREATE TABLE customers (id serial PRIMARY KEY, email text UNIQUE, street text, api_token text);
        CREATE TABLE purchases (id serial PRIMARY KEY, customer_id int REFERENCES customers, article text,
                                created_at timestamptz DEFAULT now());
        CREATE TABLE parcels (id serial PRIMARY KEY, purchase_id int REFERENCES purchases, carrier text);
        INSERT INTO customers (email, street, api_token)
        SELECT name || '@example.org', 'Old Road', 'sesame'
          FROM unnest('{ann,bob,cem,dora,eva,finn,gus}'::text[]) AS name
        """;

    const string Purchases = """
        SELECT string_agg(concat_ws(' ', split_part(email, '@', 1), article, carrier), ', ' ORDER BY email, article)
          FROM purchases AS p JOIN customers AS c ON c.id = customer_id LEFT JOIN parcels ON purchase_id = p.id
        """;

    const string Streets = "SELECT string_agg(street, ', ' ORDER BY email) FROM customers WHERE street <> 'Old Road'";

    readonly TemporaryDirectory _directory = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task ChoicesInTheReport_AfterAMergeAndFurtherWork_GiveExactlyTheRightRows()
    {
        var page = await browser.Open("about:blank");
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, Schema, "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password });
        await FailOverAsync(servers, service, terminal);

        await RecoverAsync(3, "--yes");
        Assert.Equal("ann lamp, bob chair, cem desk, dora vase", await servers.QueryAsync(2, Purchases));
        await servers.RunAsync(2, Buy("ann", "bulb"), Buy("gus", "rug"));

        await OpenReportAsync();
        await DecideAsync(page, "ann", "same");
        await Expect(page.Locator("#detail")).ToContainTextAsync("New in parcels");
        await DecideAsync(page, "bob", "distinct");
        await Expect(page.Locator(".present-value .badge")).ToContainTextAsync("later");
        await DecideAsync(page, "eva", "loser");
        await Expect(page.Locator(".differs strong")).ToHaveTextAsync(["Lost", "Newer"]);
        await Axe.Show(page, "report-conflict");
        await DecideAsync(page, "finn", "loser");
        // The reader has not seen this street, so that the choice must not replace it.
        await servers.RunAsync(2, Move("finn", "Newest Road"));
        await RecoverAsync(3, "--yes", "--decisions", await SaveAsync(page));

        const string Decided = "ann bulb, ann lamp post, bob chair, bob chair, cem desk";
        Assert.Equal($"{Decided}, dora vase, gus rug", await servers.QueryAsync(2, Purchases));
        Assert.Equal("Lost Road, Newest Road", await servers.QueryAsync(2, Streets));

        await OpenReportAsync();
        await Expect(page.Locator("#progress")).ToHaveTextAsync("0 of 2 decided");
        await DecideAsync(page, "cem", "distinct");
        await DecideAsync(page, "finn", "kept");
        await RecoverAsync(0, "--yes", "--decisions", await SaveAsync(page));

        await servers.RunAsync(2, Buy("gus", "sofa"));
        Assert.Equal($"{Decided}, cem desk, dora vase, gus rug, gus sofa", await servers.QueryAsync(2, Purchases));
        Assert.Equal("Lost Road, Newest Road", await servers.QueryAsync(2, Streets));

        Task RecoverAsync(int exit, params string[] options) => RunRecoverAsync(terminal, service, exit, options);

        async Task OpenReportAsync()
        {
            await RecoverAsync(3, "--dry-run", "--output", "html");
            await ShowAsync(page, terminal.Output);
            await page.GetByRole(AriaRole.Searchbox).FillAsync("dora@example.org");
            await page.GetByRole(AriaRole.Button, new() { Name = "Show 1 transaction" }).ClickAsync();
            await Expect(page.Locator("#detail")).ToContainTextAsync("It is back in the database");
            await page.GetByRole(AriaRole.Button, new() { Name = "Cases to decide" }).ClickAsync();
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task FileOfAReport_BeforeAnyMerge_AppliesNeitherOpenPairsNorSkippedWork()
    {
        var page = await browser.Open("about:blank");
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await servers.RunAsync(1, Schema, "CHECKPOINT");
        await using var service = await ConfiguredRepairService.StartAsync(servers.Lab, "mode: protect");
        var terminal = new Terminal(new() { ["PGPASSWORD"] = servers.Lab.Password });
        var vase = await FailOverAsync(servers, service, terminal);

        await RunRecoverAsync(terminal, service, 3, "--skip", vase, "--dry-run", "--output", "html");
        await ShowAsync(page, terminal.Output);
        await DecideAsync(page, "bob", "distinct");
        // No search can find this pair any more.
        await servers.RunAsync(2, "UPDATE purchases SET article = 'table' WHERE article = 'desk'");
        await RunRecoverAsync(terminal, service, 3, "--yes", "--decisions", await SaveAsync(page));

        const string Decided = "ann lamp, bob chair, bob chair";
        Assert.Equal($"{Decided}, cem table", await servers.QueryAsync(2, Purchases));
        await RunRecoverAsync(terminal, service, 3, "--yes");
        Assert.Equal($"{Decided}, cem table", await servers.QueryAsync(2, Purchases));

        await RunRecoverAsync(terminal, service, 3, "--dry-run", "--output", "html");
        await ShowAsync(page, terminal.Output);
        await DecideAsync(page, "cem", "distinct");
        await Expect(page.Locator(".differs strong")).ToContainTextAsync(["desk", "table"]);
        await RunRecoverAsync(terminal, service, 3, "--yes", "--decisions", await SaveAsync(page));
        Assert.Equal($"{Decided}, cem desk, cem table", await servers.QueryAsync(2, Purchases));
    }

    static async Task RunRecoverAsync(
        Terminal terminal,
        ConfiguredRepairService service,
        int exit,
        params string[] options
    )
    {
        var token = $"{Path.GetDirectoryName(service.ConfigFile)}/token";
        string[] cluster = ["orders", "--url", $"{service.Address}", "--token-file", token];
        Terminal.Expect(await terminal.RecoverAsync([.. cluster, .. options]), exit);
    }

    async Task ShowAsync(IPage page, string report)
    {
        Assert.DoesNotContain("sesame", report, StringComparison.Ordinal);
        await File.WriteAllTextAsync(_directory["report.html"], report, Cancellation);
        await page.GotoAsync($"file://{_directory["report.html"]}");
    }

    /// <summary>Returns the ID of the transaction in which Dora has bought a vase.</summary>
    async Task<string> FailOverAsync(WalEvidenceLab servers, ConfiguredRepairService service, Terminal terminal)
    {
        await File.WriteAllTextAsync(_directory["answers.txt"], "[postgres]\nsequence *.* default", Cancellation);
        await RunRecoverAsync(terminal, service, 0, "--answers", "--decisions", _directory["answers.txt"]);
        string[] onBoth = [Buy("ann", "lamp"), Buy("bob", "chair"), Buy("cem", "desk")];
        await FailoverRecordingTests.DetachAsync(servers);
        await servers.RunAsync(
            1,
            [Buy("dora", "vase"), .. onBoth, Move("eva", "Lost Road"), Move("finn", "Lost Road")]
        );
        await servers.RunAsync(
            1,
            "INSERT INTO parcels (purchase_id, carrier) SELECT id, 'post' FROM purchases WHERE article = 'lamp'",
            "UPDATE customers SET api_token = 'new sesame' WHERE email = 'gus@example.org'"
        );
        var vase = await servers.QueryAsync(1, "SELECT xmin::text FROM purchases WHERE article = 'vase'");
        var last = await servers.QueryAsync(1, "SELECT pg_walfile_name(pg_switch_wal())");
        await Eventually.Holds(() => service.HasRecorded(last), "the WAL is recorded");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, [.. onBoth, Move("eva", "Newer Road"), Move("finn", "Newer Road")]);
        await service.NotifiedAsync("primacy recover orders");
        return vase;
    }

    static async Task DecideAsync(IPage page, string customer, string choice)
    {
        await page.GetByRole(AriaRole.Searchbox).FillAsync($"{customer}@example.org");
        await Expect(page.Locator(".entry .badge")).ToHaveTextAsync(["Open"]);
        await page.Locator($"#choice-{choice}").ClickAsync();
    }

    static async Task<string> SaveAsync(IPage page)
    {
        var download = await page.RunAndWaitForDownloadAsync(() => page.Locator("#save").ClickAsync());
        return await download.PathAsync();
    }

    static string Buy(string customer, string article) =>
        $"INSERT INTO purchases (customer_id, article) SELECT id, '{article}' FROM customers "
        + $"WHERE email = '{customer}@example.org'";

    static string Move(string customer, string street) =>
        $"UPDATE customers SET street = '{street}' WHERE email = '{customer}@example.org'";
}
