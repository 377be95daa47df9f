using System.Collections.Concurrent;
using Microsoft.Playwright;
using Primacy.Monitoring;
using Primacy.Topology;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>Tests the overview in a real browser.</summary>
public sealed class OverviewTests(Browser browser) : IClassFixture<Browser>
{
    static readonly StoppedClock Clock = new();

    static DateTimeOffset Now => Clock.GetUtcNow();

    [Fact]
    public async Task Overview_ClusterSplits_ShowsItWithoutReload()
    {
        await using var server = await WebServer.Start(Clock, "orders");
        server.Feed.Publish(Snapshots.Healthy(at: Now));
        var page = await browser.Open(server.Url);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        await Expect(page.Locator(".calm li")).ToHaveTextAsync("orders");
        await page.EvaluateAsync("window.isTheSamePage = true");

        server.Feed.Publish(Snapshots.Split(at: Now));

        await Expect(page.Locator("article .badge.now")).ToContainTextAsync("Multiple primaries");
        await Expect(page.Locator("article .fork .name")).ToHaveTextAsync(["db1", "db2"]);
        await Expect(page.Locator("article .verdict")).ToContainTextAsync("Two primaries.");
        await Expect(page.Locator(".calm li")).ToHaveCountAsync(0);
        await Expect(page.Locator("#tally")).ToHaveTextAsync("1 of 1 cluster not healthy");
        await Expect(page.Locator("#news")).ToContainTextAsync("orders: Multiple primaries");
        await Expect(page).ToHaveTitleAsync("(1) Primacy");
        Assert.True(await page.EvaluateAsync<bool>("window.isTheSamePage"));

        server.Feed.Publish(Snapshots.Healthy(at: Now));
        await Expect(page.Locator("#news")).ToHaveTextAsync("orders: Healthy.");
        await Expect(page.Locator("article")).ToHaveCountAsync(0);
    }

    [Theory]
    [InlineData(1180, ColorScheme.Light)]
    [InlineData(1180, ColorScheme.Dark, Traits = ["Category", "Repetition"])]
    [InlineData(360, ColorScheme.Dark, Traits = ["Category", "Repetition"])]
    [InlineData(360, ColorScheme.Light)]
    [InlineData(2560, ColorScheme.Light)]
    [Trait("Category", "Long")]
    public async Task Overview_UnhealthyClusters_ComeFirstAndAreAccessible(int width, ColorScheme scheme)
    {
        await using var server = await WebServer.Start(Clock, "later");
        server.Watched.AddRange(ManyClusters.Clusters(300));
        foreach (var cluster in ManyClusters.Clusters(300))
            server.Feed.Publish(Snapshots.Healthy(cluster.Name, Now));
        server.Feed.Publish(Undecided());
        server.Feed.Publish(Proofs.Split("proven", Now));
        server.Feed.Publish(Troubled());
        server.Feed.Publish(Snapshots.Healthy("stale", Now.AddMinutes(-5)));
        var page = await browser.Open(server.Url, scheme: scheme);
        await page.SetViewportSizeAsync(width, 900);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        await Expect(page.Locator("article h2")).ToHaveTextAsync(["proven", "undecided", "shop", "stale"]);
        await Expect(page.Locator("#proven .verdict")).ToHaveTextAsync("Two primaries. Keep db2.");
        await Expect(page.Locator("#undecided .verdict")).ToHaveTextAsync("Two primaries. Comparing their data.");
        await Expect(page.Locator("#shop .fault")).ToContainTextAsync("The disk is full.");
        await Expect(page.Locator("#stale .badge.now")).ToBeHiddenAsync();
        await Expect(page.Locator("#stale .old-note")).ToContainTextAsync("5 min");
        await Expect(page.Locator(".calm li").First).ToHaveTextAsync("later ?");
        await Expect(page.Locator(".turn h2")).ToHaveTextAsync("300 healthy, 1 not checked yet");
        await Expect(page.Locator("#tally")).ToHaveTextAsync("5 of 305 clusters not healthy");
        Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"));
        await Axe.Accept(page);
        await Axe.Show(page, $"wall-{width}-{scheme}");
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Search_2000Clusters_FiltersByNameAndLabelWhileTyping()
    {
        await using var server = await WebServer.Start(Clock);
        ManyClusters.Fill(server, 2000);
        server.Feed.Publish(Snapshots.Split("cluster-0007", Now));
        var page = await browser.Open(server.Url);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        await Expect(page.Locator(".turn h2")).ToContainTextAsync("1999 healthy; 1 to ");

        await page.GetByLabel("Search clusters").FillAsync("env=prod r-012");
        await Expect(page.Locator(".turn h2")).ToHaveTextAsync("5 healthy");
        await Expect(page.Locator(".calm li").First).ToHaveTextAsync("cluster-0120");
        await Expect(page.Locator(".more").First).ToHaveTextAsync("5 of 2000 clusters match the search.");
        await Expect(page.Locator("[data-piece=more]")).ToContainTextAsync("1 unhealthy cluster does not match.");
        await Expect(page.Locator("article")).ToHaveCountAsync(0);
        Assert.EndsWith("/?q=env%3Dprod+r-012", page.Url, StringComparison.Ordinal);

        await page.GetByLabel("Search clusters").FillAsync("");
        await Expect(page.Locator("article h2")).ToHaveTextAsync("cluster-0007");
        await page.GetByRole(AriaRole.Link, new() { Name = "next" }).ClickAsync();
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        await Expect(page.Locator(".calm li").First).Not.ToHaveTextAsync("cluster-0000");
        await Expect(page.Locator("article h2")).ToHaveTextAsync("cluster-0007");
    }

    [Fact]
    public async Task Overview_WithoutJavaScript_SearchesAndReloads()
    {
        await using var server = await WebServer.Start(Clock);
        ManyClusters.Fill(server, 300);
        var page = await browser.Open(server.Url, javaScript: false);
        await page.GetByLabel("Search clusters").FillAsync("cluster-0042");
        await page.GetByRole(AriaRole.Button, new() { Name = "Search" }).ClickAsync();
        await Expect(page.Locator(".calm li")).ToHaveTextAsync("cluster-0042");

        server.Feed.Publish(Snapshots.Split("cluster-0042", Now));
        await Expect(page.Locator("article .badge.now")).ToContainTextAsync("Multiple primaries");
        await Expect(page.GetByLabel("Search clusters")).ToHaveValueAsync("cluster-0042");
    }

    [Fact]
    public async Task Overview_ConnectionLost_ShowsNoClusterAsHealthy()
    {
        await using var server = await WebServer.Start(Clock, "orders", "stock");
        server.Feed.Publish(Snapshots.Split(at: Now));
        server.Feed.Publish(Snapshots.Healthy("stock", Now));
        var page = await browser.Open(server.Url);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        await Expect(page.Locator("#lost")).ToBeHiddenAsync();

        await server.Stop();

        await Expect(page.Locator("#lost")).ToContainTextAsync("Not live since");
        await Expect(page.Locator("article .badge.now")).ToBeHiddenAsync();
        await Expect(page.Locator("article .badge.then")).ToHaveTextAsync("? Unknown now; was: Multiple primaries");
        await Expect(page.Locator("#tally")).ToBeHiddenAsync();
        await Expect(page.Locator(".turn h2")).ToBeHiddenAsync();
        await Expect(page).ToHaveTitleAsync("(?) Primacy");
        await Axe.Show(page, "wall-lost");
    }

    [Fact]
    public async Task Overview_ClusterRemovedAndAdded_UpdatesTiles()
    {
        await using var server = await WebServer.Start(Clock, "a", "c");
        server.Feed.Publish(Snapshots.Healthy("a", Now));
        server.Feed.Publish(Snapshots.Healthy("c", Now));
        var page = await browser.Open(server.Url);
        await Expect(page.Locator(".calm li")).ToHaveTextAsync(["a", "c"]);

        server.Watched.Clear();
        server.Feed.Remove("a");
        server.Feed.Publish(Snapshots.Healthy("b", Now));
        await Expect(page.Locator(".calm li")).ToHaveTextAsync(["b", "c"]);
    }

    [Fact]
    public async Task Overview_SeverityChanges_MostSevereComesFirst()
    {
        await using var server = await WebServer.Start(Clock, "shop", "z");
        server.Feed.Publish(Troubled());
        server.Feed.Publish(Snapshots.Healthy("z", Now));
        var page = await browser.Open(server.Url);
        await Expect(page.Locator("article h2")).ToHaveTextAsync(["shop"]);

        server.Feed.Publish(Snapshots.Split("z", Now));
        await Expect(page.Locator("article h2")).ToHaveTextAsync(["z", "shop"]);
        await page.ReloadAsync();
        await Expect(page.Locator("article h2")).ToHaveTextAsync(["z", "shop"]);
        server.Feed.Publish(Snapshots.Healthy("z", Now));
        await Expect(page.Locator("article h2")).ToHaveTextAsync(["shop"]);
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pages_Loaded_FetchNothingFromOtherHosts()
    {
        await using var server = await WebServer.Start(Clock, "orders");
        server.Feed.Publish(Snapshots.Split(at: Now));
        foreach (var path in (string[])["", "clusters/orders", "silences"])
        {
            var page = await browser.Open("about:blank");
            var (requests, errors) = (new ConcurrentQueue<string>(), new ConcurrentQueue<string>());
            page.Request += (_, request) => requests.Enqueue(request.Url);
            page.Console += (_, message) => errors.Enqueue(message.Text);
            page.PageError += (_, error) => errors.Enqueue(error);
            await page.GotoAsync(server.Url + path);
            if (path != "silences")
                await Expect(page.Locator("#live")).ToHaveTextAsync("live");

            Assert.All(requests, url => Assert.StartsWith(server.Url, url, StringComparison.Ordinal));
            Assert.Empty(errors);
        }
    }

    /// <summary>Creates a split of two members that both have clients.</summary>
    static ClusterSnapshot Undecided() =>
        Snapshots.Of(
            "undecided",
            Now,
            ("db1", Snapshots.Primary(1, "0/3000548") with { Clients = 3 }),
            ("db2", Snapshots.Primary(2, "0/3000180") with { Clients = 12 })
        );

    static ClusterSnapshot Troubled() =>
        Snapshots.From(
            "shop",
            Now,
            ("db1", Snapshots.Failed(ProbeFailure.TimedOut)),
            ("db2", Snapshots.Failed(ProbeFailure.Refused, "Connection refused")),
            ("db3", Snapshots.Answered(Snapshots.Standby("db9")))
        ) with
        {
            JournalError = "The disk is full.",
        };
}
