using Microsoft.Playwright;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Tests.Repair;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>Tests in a real browser what the on-call engineer does on the page of a split.</summary>
public sealed class SplitPageTests(Browser browser) : IClassFixture<Browser>, IAsyncLifetime
{
    readonly CancellationTokenSource _stop = new();
    WebServer _server = null!;
    Task _writes = null!;

    public async ValueTask InitializeAsync()
    {
        _server = await WebServer.StartWith(StubFencing.Add);
        _server.Access = WebServer.Tokens;
        _server.Watched.Add(
            new ClusterOptions
            {
                Name = "orders",
                Instances = [],
                Repair = RepairMode.Propose,
            }
        );
        _writes = WriteAsync();
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _writes.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
        await _server.DisposeAsync();
    }

    [Fact]
    public async Task Page_OnAPhone_IsShortAndHasTheActionOnItsFirstScreen()
    {
        var page = await OpenAsync();
        await page.SetViewportSizeAsync(360, 600);

        await Expect(page.Locator(".verdict")).ToHaveTextAsync("Two primaries. Keep db2.");
        await Expect(page.GetByRole(AriaRole.Link, new() { Name = "Fence db1" }))
            .ToBeInViewportAsync(new() { Ratio = 1 });
        await Expect(page.GetByRole(AriaRole.Link, new() { Name = "Sign in" })).ToBeInViewportAsync();
        await Axe.Show(page, "split-phone");
        await page.SetViewportSizeAsync(1280, 900);
        var text = await page.Locator("body").InnerTextAsync();
        Assert.InRange(text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries).Length, 50, 250);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Plan_WhileThePageUpdates_IsApprovedEveryTime()
    {
        var page = await OpenAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = "Fence db1" }).ClickAsync();
        await Browser.SignInAsync(page, "a wrong token");
        await Expect(page.GetByRole(AriaRole.Alert)).ToContainTextAsync("Unknown token.");
        await Browser.SignInAsync(page, WebServer.Token);

        var rounds = Repetitions.AreWanted ? 25 : 5;
        for (var round = 1; round <= rounds; round++)
        {
            await page.GetByLabel("Reason").FillAsync($"round {round}");
            await page.GetByRole(AriaRole.Button, new() { Name = "Fence db1, keep db2" }).ClickAsync();
            // Every run fails at its first step, so that the next one can be approved.
            await Expect(page.Locator(".notice")).ToHaveTextAsync("The disk is full.");
            Assert.Equal($"round {round}", _server.Repairs.GetLatestRun("orders")!.Reason);
            // The press lasts longer than the interval between two updates.
            await page.GetByRole(AriaRole.Link, new() { Name = "Retry" }).ClickAsync(new() { Delay = 250 });
        }
    }

    [Fact]
    public async Task Text_SelectedOrCopied_SurvivesUpdates()
    {
        var page = await OpenAsync();
        await page.Context.GrantPermissionsAsync(["clipboard-read", "clipboard-write"]);
        var (kept, changed) = (page.Locator(".fork .goes .quiet"), page.Locator("#instances .lsn").First);

        await kept.EvaluateAsync("text => getSelection().selectAllChildren(text)");
        var selected = await page.EvaluateAsync<string>("getSelection().toString()");
        await Expect(changed).Not.ToHaveTextAsync((await changed.TextContentAsync())!);
        Assert.Contains("past the fork", selected, StringComparison.Ordinal);
        Assert.Equal(selected, await page.EvaluateAsync<string>("getSelection().toString()"));
        await Expect(page.Locator("#live")).ToHaveTextAsync("paused by selection");
        await page.EvaluateAsync("getSelection().empty()");
        await Expect(kept).Not.ToHaveTextAsync(selected);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        await page.Locator("article .copy").ClickAsync();
        await Eventually.Holds(
            async () => await page.EvaluateAsync<string>("navigator.clipboard.readText()") == "primacy plan orders",
            "the command is in the clipboard"
        );
    }

    [Fact]
    public async Task Page_OnASlowLink_ShowsTheTrueAgeAndCatchesUp()
    {
        var page = await OpenAsync();
        var session = await page.Context.NewCDPSessionAsync(page);
        await session.SendAsync("Network.enable");
        await session.SendAsync(
            "Network.emulateNetworkConditions",
            new()
            {
                ["offline"] = false,
                ["latency"] = 50,
                ["downloadThroughput"] = 100_000 / 8,
                ["uploadThroughput"] = 100_000 / 8,
            }
        );
        // The limit applies only to new requests.
        await page.ReloadAsync();
        var fallsBehind = page.WaitForRequestAsync("**/events*slow*");
        // The server runs on the same host, so the browser's clock gives the true age.
        await page.EvaluateAsync(
            """
            const age = document.querySelector(".looked span");
            window.ageError = 0;
            new MutationObserver(() => {
                const [at, shown] = [Number(age.dataset.at), parseFloat(age.textContent) * 1000];
                window.ageError = Math.max(window.ageError, Date.now() - at - shown);
                const isLive = document.getElementById("live").textContent === "live";
                window.hasCaughtUp ||= isLive && Date.now() - at < 2000;
            }).observe(age, { childList: true })
            """
        );

        await fallsBehind;
        await page.EvaluateAsync("window.hasCaughtUp = false");
        await Eventually.Holds(() => page.EvaluateAsync<bool>("window.hasCaughtUp"), "the page is current");

        Assert.InRange(await page.EvaluateAsync<int>("Math.round(window.ageError)"), 0, 2000);
    }

    [Fact]
    public async Task Plan_DoubleTap_IsApprovedOnceAndShowsTheCluster()
    {
        var page = await browser.Open($"{_server.Url}plan?cluster=orders");
        await Browser.SignInAsync(page, WebServer.Token);
        await page.GetByLabel("Reason").FillAsync("db1 came back");

        await DoubleTap.SubmitAsync(page.GetByRole(AriaRole.Button, new() { Name = "Fence db1, keep db2" }));

        await Expect(page).ToHaveURLAsync($"{_server.Url}clusters/orders");
        Assert.Single(_server.Acts.ReadAudit(null, 99), entry => entry.Action == "repair.approve");
    }

    [Fact]
    public async Task Update_OfManyTexts_DoesNotLayOutThePageForEach()
    {
        var page = await OpenAsync();
        var session = await page.Context.NewCDPSessionAsync(page);
        await session.SendAsync("Performance.enable");
        await page.EvaluateAsync(
            """
            window.updates = 0;
            new MutationObserver(() => window.updates++)
                .observe(document.body, { childList: true, characterData: true, attributes: true, subtree: true })
            """
        );
        var before = await CountLayoutsAsync();

        await Eventually.Holds(() => page.EvaluateAsync<bool>("window.updates >= 20"), "the page is updated 20 times");

        var layouts = await CountLayoutsAsync() - before;
        // One more may be due from before the first update.
        Assert.InRange(layouts, 1, await page.EvaluateAsync<int>("window.updates") + 1);

        async Task<int> CountLayoutsAsync()
        {
            var metrics = (await session.SendAsync("Performance.getMetrics"))!.Value.GetProperty("metrics");
            var count = metrics.EnumerateArray().Single(one => one.GetProperty("name").ValueEquals("LayoutCount"));
            return count.GetProperty("value").GetInt32();
        }
    }

    async Task<IPage> OpenAsync()
    {
        var page = await browser.Open($"{_server.Url}clusters/orders");
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        return page;
    }

    /// <summary>Publishes observations in which the losing primary keeps writing.</summary>
    async Task WriteAsync()
    {
        using var timer = new PeriodicTimer(TimeSpan.FromMilliseconds(50), TimeProvider.System);
        var lsn = 0x5000110;
        do _server.Feed.Publish(SplitSnapshots.At(TimeProvider.System.GetUtcNow(), $"0/{lsn += 8:X}"));
        while (await timer.WaitForNextTickAsync(_stop.Token));
    }
}
