using Microsoft.Playwright;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Topology;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>Tests the page of a cluster in a real browser.</summary>
public sealed class ClusterPageTests(Browser browser) : IClassFixture<Browser>
{
    static readonly StoppedClock Clock = new();

    static DateTimeOffset Now => Clock.GetUtcNow();

    [Theory]
    [InlineData(1180, ColorScheme.Light)]
    [InlineData(1180, ColorScheme.Dark)]
    [InlineData(360, ColorScheme.Light)]
    [InlineData(2560, ColorScheme.Dark)]
    [Trait("Category", "Long")]
    public async Task ClusterPage_Split_ShowsForkAdviceAndHistory(int width, ColorScheme scheme)
    {
        await using var server = await Split();
        var page = await browser.Open($"{server.Url}clusters/orders", scheme: scheme);
        await page.SetViewportSizeAsync(width, 900);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        await Expect(page.Locator(".badge.now")).ToContainTextAsync("Multiple primaries");
        await Expect(page.Locator(".verdict")).ToHaveTextAsync("Two primaries. Keep db2.");
        await Expect(page.Locator(".sides-now .goes > *")).ToHaveTextAsync(["db1 stop", "2", "3", "none"]);
        await Expect(page.Locator("article .button")).ToHaveTextAsync("Fence db1 by hand");
        await Expect(page.Locator("article .command")).ToHaveTextAsync("primacy plan orders");
        await page.EvaluateAsync("document.querySelectorAll('.fold > details').forEach(one => one.open = true)");
        var fork = page.GetByRole(AriaRole.Img, new() { Name = "Primaries of orders and their fork" });
        await Expect(fork).ToContainTextAsync("up to 0/3000148");
        var topology = page.GetByRole(AriaRole.Img, new() { Name = "Replication topology of orders" });
        await Expect(topology.Locator(".keep .name")).ToHaveTextAsync("db2");
        await Expect(topology.Locator(".goes .name")).ToHaveTextAsync("db1");
        await Expect(topology.Locator(".cut title")).ToHaveCountAsync(2);
        await Expect(page.Locator("#roles .together")).ToHaveCountAsync(1);
        await Expect(page.Locator("#roles .switched")).ToHaveTextAsync(["2", "2"]);
        await Expect(page.Locator("#claims .contradicts")).ToHaveCountAsync(1);
        await Expect(page.Locator(".deliveries .doubtful")).ToContainTextAsync("failed 3 times");
        Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"));
        await Axe.Accept(page);
        await Axe.Show(page, $"cluster-{width}-{scheme}");
    }

    [Theory]
    [InlineData(320)]
    [InlineData(390)]
    public async Task InstanceTable_OnPhone_FitsWithoutHorizontalScrolling(int width)
    {
        const string LongName = "orders-db-7.eu-central-1.postgres.internal.example.org";
        await using var server = await WebServer.Start(Clock, "orders");
        server.Feed.Publish(
            Snapshots.From(
                "orders",
                Now,
                ("db1", Snapshots.Answered(Snapshots.Primary(1, "FFFF/FFFFFFFF", "db2"))),
                ("db2", Snapshots.Answered(Snapshots.Standby("db1"))),
                (LongName, Snapshots.Answered(Snapshots.Standby("db2"))),
                ("db4", Snapshots.Failed(ProbeFailure.Refused, new string('x', 300)))
            )
        );
        var page = await browser.Open($"{server.Url}clusters/orders");
        await page.SetViewportSizeAsync(width, 844);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        var table = page.Locator("#instances .instances");
        await Expect(table.Locator("tbody tr")).ToHaveCountAsync(4);
        await Expect(table.GetByText("FFFF/FFFFFFFF")).ToBeVisibleAsync();
        Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"));
        Assert.True(await table.EvaluateAsync<bool>("table => table.scrollWidth <= table.clientWidth"));
        await Axe.Accept(page);
        await Axe.Show(page, $"instances-{width}");
    }

    [Fact]
    public async Task ClusterPage_SplitStartsAndEnds_UpdatesWithoutReload()
    {
        await using var server = await WebServer.Start(Clock, "orders");
        server.Feed.Publish(Snapshots.Healthy(at: Now));
        var page = await browser.Open($"{server.Url}clusters/orders");
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        await page.EvaluateAsync("window.isTheSamePage = true");

        server.Feed.Publish(Snapshots.Split(at: Now));
        await Expect(page.Locator(".badge.now")).ToContainTextAsync("Multiple primaries");
        await Expect(page.Locator("#news")).ToContainTextAsync("orders: Multiple primaries");
        await Expect(page.Locator(".fork")).ToBeVisibleAsync();
        await Expect(page.Locator("tr.primary")).ToHaveCountAsync(2);
        // Critical statements are expanded, although the replaced ones were collapsed.
        await Expect(page.Locator("[data-keep=follows-0][open]")).ToHaveCountAsync(1);
        await Expect(page).ToHaveTitleAsync("✖ orders: Two primaries. Comparing their data. - Primacy");
        Assert.True(await page.EvaluateAsync<bool>("window.isTheSamePage"));
        var order = await FragmentKeys(page);

        await page.ReloadAsync();
        Assert.Equal(order, await FragmentKeys(page));
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        server.Feed.Publish(Snapshots.Healthy(at: Now));
        await Expect(page.Locator(".badge.now")).ToContainTextAsync("Healthy");
        await Expect(page.Locator(".fork")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task ClusterPage_NextObservation_KeepsDetailsExpanded()
    {
        await using var server = await WebServer.Start(Clock, "orders");
        server.Feed.Publish(Proofs.Split(at: Now.AddSeconds(-1)));
        var page = await browser.Open($"{server.Url}clusters/orders");
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
        await page.Locator("[data-keep=evidence] > summary").ClickAsync();
        await page.Locator("[data-keep=seen] > summary").ClickAsync();
        await page.Locator("[data-keep=seen-1] > summary").ClickAsync();
        await page.Locator("[data-keep=missing] > summary").ClickAsync();
        var looked = await page.Locator("article").GetAttributeAsync("data-looked");

        server.Feed.Publish(Proofs.Split(at: Now));

        await Expect(page.Locator("article")).Not.ToHaveAttributeAsync("data-looked", looked!);
        await Expect(page.Locator("[data-keep=seen-1] li").First).ToBeVisibleAsync();
        await Expect(page.Locator("[data-keep=seen-0] li").First).ToBeHiddenAsync();
        await Expect(page.Locator("[data-keep=missing] li").First).ToBeHiddenAsync();
        await Expect(page.Locator("[data-keep=missing] > summary")).ToBeFocusedAsync();
    }

    [Fact]
    public async Task ClusterPage_WithoutJavaScript_ShowsAllSectionsAndReloads()
    {
        await using var server = await Split();
        var page = await browser.Open($"{server.Url}clusters/orders", javaScript: false);
        await Expect(page.Locator(".since span")).ToContainTextAsync(" s");
        Assert.Equal(
            ["verdict", "plan", "topology", "instances", "roles", "incidents", "failover", "claims", "evidence"],
            await page.Locator("[data-piece]").EvaluateAllAsync<string[]>("all => all.map(one => one.dataset.piece)")
        );
        await page.Locator("#roles h2").ClickAsync();
        await page.GetByRole(AriaRole.Link, new() { Name = "1 h", Exact = true }).ClickAsync();
        await Expect(page.Locator("#roles h2")).ToHaveTextAsync("Roles in the last hour");

        server.Feed.Publish(Snapshots.Healthy(at: Now));
        await Expect(page.Locator(".badge.now")).ToContainTextAsync("Healthy");
    }

    [Fact]
    public async Task ClusterPage_ConnectionLost_ShowsStateAsUnknown()
    {
        await using var server = await Split();
        var page = await browser.Open($"{server.Url}clusters/orders");
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        await server.Stop();

        await Expect(page.Locator("#lost")).ToContainTextAsync("Not live since");
        await Expect(page.Locator(".badge.now")).ToBeHiddenAsync();
        await Expect(page.Locator(".badge.then")).ToHaveTextAsync("? Unknown now; was: Multiple primaries");
        await Axe.Show(page, "cluster-lost");
    }

    [Theory]
    [InlineData("/clusters/none")]
    [InlineData("/clusters/none/events")]
    public async Task ClusterPage_UnknownCluster_Returns404(string path)
    {
        await using var server = await WebServer.Start(Clock, "orders");
        using var answer = await server.Client.GetAsync(path, TestContext.Current.CancellationToken);

        Assert.Equal(404, (int)answer.StatusCode);
    }

    [Fact]
    public async Task ClusterPage_ClusterNotCheckedYetOrRemoved_ShowsThat()
    {
        await using var server = await WebServer.Start(Clock, "later");
        var page = await browser.Open($"{server.Url}clusters/later");

        await Expect(page.Locator(".badge.now")).ToContainTextAsync("Not checked yet");
        await Axe.Accept(page);
        server.Feed.Publish(Snapshots.Healthy("later", Now));
        await Expect(page.Locator(".badge.now")).ToContainTextAsync("Healthy");

        server.Watched.Clear();
        server.Feed.Remove("later");
        await Expect(page.Locator("#lost")).ToContainTextAsync("Primacy does not monitor a cluster 'later'.");
        await Expect(page.Locator(".badge.then")).ToHaveTextAsync("? Unknown now; was: Healthy");
        await Axe.ShowOnPhoneAndDesktop(page, "cluster-removed");

        server.Feed.Publish(Snapshots.Healthy("later", Now));
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");
    }

    static Task<string[]> FragmentKeys(IPage page) =>
        page.Locator("[data-piece]").EvaluateAllAsync<string[]>("all => all.map(one => one.dataset.piece)");

    /// <summary>Starts a server with a split after hours without incidents, and with a gap in the history.</summary>
    static async Task<WebServer> Split()
    {
        var server = await WebServer.Start(Clock, "orders");
        var split = Proofs.Split(at: Now);
        server.History = [.. split.Incidents];
        server.Roles = [.. Past(split)];
        server.Deliveries = [.. Told(split.Incidents[0])];
        server.Feed.Publish(split);
        return server;
    }

    static IEnumerable<ClusterRoles> Past(ClusterSnapshot split)
    {
        for (var at = Now.AddHours(-5); at < Now; at = at.AddSeconds(30))
        {
            var hours = (Now - at).TotalHours;
            if (hours is > 3 and < 3.4)
                continue;
            if (hours < 0.5)
            {
                yield return ClusterRoles.FromView(split.View) with
                {
                    At = at,
                };
                continue;
            }
            yield return new ClusterRoles(
                at,
                [
                    new(new("db1"), ObservedRole.Primary, new TimelineId(1)),
                    new(
                        new("db2"),
                        hours is > 1.5 and < 1.7 ? ObservedRole.Down : ObservedRole.Standby,
                        new TimelineId(1)
                    ),
                    new(new("db3"), ObservedRole.Standby, new TimelineId(1)),
                    new(new("db4"), ObservedRole.Standby, new TimelineId(1)),
                ]
            );
        }
    }

    static IEnumerable<DeliveryRecord> Told(Incident incident) =>
        [
            Record(incident, "on-call", null) with
            {
                Attempts = 3,
                LastError = "answered 503 Service Unavailable",
                NextAttempt = Now.AddSeconds(20),
            },
            Record(incident, "chat", true),
            Record(incident, "archive", false) with
            {
                LastError = "no route to host",
            },
        ];

    static DeliveryRecord Record(Incident incident, string receiver, bool? delivered) =>
        new()
        {
            Id = 1,
            Cluster = incident.Cluster,
            Incident = incident.Key,
            Kind = IncidentEventKind.Fired,
            Receiver = receiver,
            CreatedAt = incident.Since,
            Attempts = 1,
            LastError = null,
            NextAttempt = null,
            IsDelivered = delivered,
            SettledAt = delivered is null ? null : Now,
        };
}
