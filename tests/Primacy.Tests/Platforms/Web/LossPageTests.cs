using System.Formats.Tar;
using System.IO.Compression;
using System.Net.Http.Json;
using Microsoft.Playwright;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Primacy.Tests.Merge;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>Follows a loss to its end in a real browser, with real servers and the roles of <c>init</c>.</summary>
public sealed class LossPageTests(Browser browser) : IClassFixture<Browser>, IAsyncLifetime
{
    const string MuteToken = "a-token-that-only-mutes-0123456789";
    const string Orders = "SELECT string_agg(item, ' ' ORDER BY id) FROM orders";

    readonly TemporaryDirectory _files = new();
    WalEvidenceLab _servers = null!;
    WatchProcess _service = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public async ValueTask InitializeAsync()
    {
        _servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 1);
        await _servers.RunAsync(
            1,
            // An automatic ANALYZE would be one more lost transaction.
            "ALTER SYSTEM SET autovacuum = off",
            "SELECT pg_reload_conf()",
            "CREATE TABLE orders (id serial PRIMARY KEY, item text)",
            "CREATE TABLE stock (item text PRIMARY KEY, amount int)",
            "INSERT INTO stock VALUES ('tea', 100)",
            "CHECKPOINT"
        );
        var lab = _servers.Lab;
        await lab.RunInitAsync([TestedProgram.Path], LabCluster.RepairRole, Cancellation);
        var instances = lab.Instances.Select(one => $"{{ name: {one.Name}, host: 127.0.0.1, port: {one.Port} }}");
        await File.WriteAllTextAsync(_files["anna"], WatchProcess.Token, Cancellation);
        await File.WriteAllTextAsync(_files["bert"], MuteToken, Cancellation);
        await File.WriteAllTextAsync(
            _files["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            web: { tokens: [{ name: anna, file: anna }, { name: bert, file: bert, may: mute }] }
            splits: { exportRows: true }
            clusters: [{ name: shop, user: primacy, timeout: 20s, instances: [{{string.Join(", ", instances)}}] }]
            """,
            Cancellation
        );
        _service = TestService.StartProgramIn(
            [("PGPASSWORD", lab.Password), ("POD_NAMESPACE", "ops"), ("POD_NAME", "primacy-1")],
            "--config",
            _files["primacy.yaml"]
        );
        await _service.ReadyAsync();
    }

    public async ValueTask DisposeAsync()
    {
        TestContext.Current.TestOutputHelper?.WriteLine(_service.Errors);
        _service.Dispose();
        await _servers.DisposeAsync();
        _files.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pages_FailoverLosesCommits_LeadToTheDownloadAndShowEachMerge()
    {
        var page = await browser.Open($"{_service.Address}");
        await Expect(page.Locator("#tally")).ToHaveTextAsync("1 cluster, healthy");
        await LoseCommitsAsync();

        await Expect(page.Locator("article.critical")).ToContainTextAsync("3 transactions of node-1 are missing");
        await CheckLayoutAsync(page, "overview");
        await ClickAsync(page, "Get the rows back");
        await Expect(page.Locator(".missing tbody tr > *"))
            .ToHaveTextAsync(["public.orders in postgres", "2", "0", "0", "public.stock in postgres", "0", "1", "0"]);
        await Expect(page.Locator(".saved")).ToContainTextAsync("3 transactions");
        await Expect(page.Locator(".report code"))
            .ToHaveTextAsync(
                "kubectl --namespace ops exec primacy-1 -- /app/primacy "
                    + "recover shop --dry-run --output html > shop.html"
            );
        await CheckLayoutAsync(page, "saved");
        var script = await DownloadAsync(page);

        await _servers.RunAsync(2, "UPDATE stock SET amount = amount - 10");
        await RecoverRun.MergeAsync(_servers.Lab, 2, script);
        await Expect(page.Locator(".loss.critical .merges td")).ToHaveTextAsync(["2", "1"]);
        await CheckLayoutAsync(page, "held");
        await RecoverRun.MergeAsync(_servers.Lab, 2, script, "add stock.amount");
        // The crash has cut off the recording, so the server may have acknowledged more.
        await Expect(page.Locator(".loss.info.line")).ToContainTextAsync("merged");
        await Expect(page.Locator(".loss table")).ToHaveCountAsync(0);
        await CheckLayoutAsync(page, "merged");
        await ClickAsync(page, "Next step");
        await Expect(page.Locator("#story-page .next")).ToContainTextAsync("on the host of node-1");
        await Expect(page.Locator("#story-page .merges td")).ToHaveTextAsync(["3", "0"]);
        await page.Locator(".same-event a").First.ClickAsync();
        await Expect(page.Locator("h1")).ToHaveTextAsync("shop: Failover");
        await Expect(page.Locator(".event-summary")).ToContainTextAsync("3 transactions of node-1, committed");
        await Expect(page.Locator(".report code")).ToContainTextAsync("recover shop --loss shop/lost-commits/");
        await CheckLayoutAsync(page, "incident");
        await Axe.Accept(page);

        Assert.Equal("tea cake", await _servers.QueryAsync(2, Orders));
        Assert.Equal("89", await _servers.QueryAsync(2, "SELECT amount::text FROM stock"));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pages_UserWhoMayOnlyMute_DismissesALossButGetsNoRows()
    {
        var page = await browser.Open($"{_service.Address}clusters/shop");
        await Expect(page.Locator("article.none")).ToHaveCountAsync(1);
        var name = $"<b>{new string('w', 60)}";
        using var report = JsonContent.Create(
            new
            {
                system = await _servers.QueryAsync(1, "SELECT system_identifier::text FROM pg_control_system()"),
                timeline = 7,
                fork = "0/100",
                host = name,
                path = $"/{name}",
                commits = 5,
                tables = Enumerable.Repeat(
                    new
                    {
                        database = name,
                        name,
                        inserted = 100_000,
                        updated = 0,
                        deleted = 0,
                    },
                    14
                ),
                gaps = new[] { name },
            }
        );
        Assert.Equal(200, await _service.PostAsync("/api/v1/rescues", report));
        await Expect(page.Locator(".saved")).ToContainTextAsync($"in /{name} on {name}");
        await Expect(page.Locator(".missing")).ToContainTextAsync("2 more tables");
        await Expect(page.GetByText("Download the rows")).ToHaveCountAsync(0);
        await Expect(page.Locator("article.info .badge.now")).ToContainTextAsync("healthy, but commits are missing");
        await CheckLayoutAsync(page, "rescued");

        await Expect(page.Locator("a[href^='/dismiss']")).ToHaveCountAsync(0);
        var key = await page.Locator("section.loss").GetAttributeAsync("data-piece");
        await page.GotoAsync($"{_service.Address}dismiss?incident={Uri.EscapeDataString(key!)}");
        await Browser.SignInAsync(page, MuteToken);
        await SubmitAsync(" ");
        await Expect(page.GetByRole(AriaRole.Alert)).ToBeVisibleAsync();
        await CheckLayoutAsync(page, "dismiss");
        await Axe.Accept(page);
        const string Download = """
            async () => (await fetch("/download", { method: "POST", body: new FormData(document.querySelector("main form")) })).text()
            """;
        Assert.Contains("bert may not approve", await page.EvaluateAsync<string>(Download), StringComparison.Ordinal);
        await SubmitAsync("only test orders");

        await Expect(page.Locator(".loss.info")).ToContainTextAsync("Dismissed by bert: only test orders");
        await page.GotoAsync($"{_service.Address}");
        await Expect(page.Locator("#tally")).ToHaveTextAsync("1 cluster, healthy");

        async Task SubmitAsync(string reason)
        {
            await page.Locator("#why").FillAsync(reason);
            await ClickAsync(page, "Dismiss", AriaRole.Button);
        }
    }

    async Task LoseCommitsAsync()
    {
        await _servers.CatchUpAsync(1, 2);
        await _servers.RunAsync(2, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()");
        await Eventually.Holds(
            async () => await _servers.QueryAsync(2, "SELECT count(*)::text FROM pg_stat_wal_receiver") == "0",
            "the standby is detached"
        );
        await _servers.RunAsync(
            1,
            "INSERT INTO orders (item) VALUES ('tea')",
            "INSERT INTO orders (item) VALUES ('cake')",
            "UPDATE stock SET amount = amount - 1"
        );
        var segment = await _servers.QueryAsync(1, "SELECT pg_walfile_name(pg_switch_wal())");
        await Eventually.Holds(
            () => Directory.GetFiles(_files["state"], $"{segment}.zst", SearchOption.AllDirectories) is not [],
            "the WAL is recorded"
        );
        await _servers.Lab.KillAsync(1, Cancellation);
        await _servers.Lab.PromoteAsync(2, Cancellation);
    }

    /// <summary>Returns the script that the download lists, and goes back to the cluster.</summary>
    async Task<string> DownloadAsync(IPage page)
    {
        await ClickAsync(page, "Download the rows");
        await Browser.SignInAsync(page, WatchProcess.Token);
        await Expect(page.Locator("h1")).ToHaveTextAsync("Download the rows of shop");
        await Expect(page.Locator(".command code")).ToHaveTextAsync("primacy recover shop");
        await CheckLayoutAsync(page, "download");
        await Axe.Accept(page);
        var download = await page.RunAndWaitForDownloadAsync(() => ClickAsync(page, "Download", AriaRole.Button));
        Assert.Equal("shop.tar.gz", download.SuggestedFilename);
        await using var archive = new GZipStream(File.OpenRead(await download.PathAsync()), CompressionMode.Decompress);
        var directory = Directory.CreateDirectory(_files["export"]).FullName;
        await TarFile.ExtractToDirectoryAsync(archive, directory, overwriteFiles: false, Cancellation);
        Assert.Contains("repair.export", await _service.AnswerAsync("/api/v1/audit"), StringComparison.Ordinal);
        await ClickAsync(page, "Back to shop");
        return Path.Combine(
            directory,
            Assert.Single(await File.ReadAllLinesAsync($"{directory}/scripts.txt", Cancellation))
        );
    }

    static Task ClickAsync(IPage page, string name, AriaRole role = AriaRole.Link) =>
        page.GetByRole(role, new() { Name = name, Exact = true }).ClickAsync();

    static async Task CheckLayoutAsync(IPage page, string name)
    {
        await page.WaitForLoadStateAsync();
        foreach (var width in (int[])[390, 1280])
        {
            await page.SetViewportSizeAsync(width, 844);
            await Axe.Show(page, $"loss-{name}-{width}");
            Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"), name);
        }
    }
}
