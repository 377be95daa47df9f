using System.Text;
using Deque.AxeCore.Playwright;
using Microsoft.Playwright;
using Primacy.Monitoring;
using Primacy.Notifications;
using Primacy.Tests.Notifications.Contract;
using Primacy.Web.Access;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>Tests the forms for silences, acknowledgements and maintenance in a real browser.</summary>
public sealed class MutePageTests(Browser browser) : IClassFixture<Browser>
{
    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task SilenceForm_Submitted_MutesClusterUntilEnded(bool javaScript)
    {
        await using var server = await Start();
        var page = await SignIn(server, javaScript);
        await page.GetByRole(AriaRole.Link, new() { Name = "Silence orders" }).ClickAsync();
        await Expect(page.GetByLabel("Cluster", new() { Exact = true })).ToHaveValueAsync("orders");
        await page.GetByLabel("Verdict").SelectOptionAsync("multiple-primaries");
        await page.GetByLabel("Reason (signed in as anna)").FillAsync("the <b>switch</b> is replaced");
        await Expect(page.Locator("#new ~ .notice").First).ToContainTextAsync("suspends automatic repairs");
        var button = page.GetByRole(AriaRole.Button, new() { Name = "Silence" });
        await (javaScript ? DoubleTap.SubmitAsync(button) : button.ClickAsync());

        var row = page.Locator("tbody tr");
        await Expect(row).ToContainTextAsync("cluster=\"orders\" verdict=\"multiple-primaries\"");
        await Expect(row).ToContainTextAsync("the <b>switch</b> is replaced");
        await Axe.ShowOnPhoneAndDesktop(page, $"silences-{javaScript}");
        await page.SetViewportSizeAsync(390, 844);
        await Expect(page.GetByRole(AriaRole.Button, new() { Name = "End this silence" }))
            .ToBeInViewportAsync(new() { Ratio = 1 });
        await page.GotoAsync(server.Url);
        await Expect(page.Locator("article .muted")).ToContainTextAsync("silence by anna until");

        await page.GotoAsync($"{server.Url}silences");
        await page.GetByLabel("Reason", new() { Exact = true }).FillAsync("it is done");
        await page.GetByRole(AriaRole.Button, new() { Name = "End this silence" }).ClickAsync();
        await Expect(page.Locator(".empty")).ToHaveTextAsync("No notifications are muted.");
        Assert.Equal(
            [("silence.expire", "token", "it is done"), ("silence.add", "token", "the <b>switch</b> is replaced")],
            server.Acts.ReadAudit(null, 9).Select(entry => (entry.Action, entry.Actor.AuthenticatedBy, entry.Reason))
        );
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task AcknowledgeForm_Submitted_MutesIncident(bool javaScript)
    {
        await using var server = await Start();
        var page = await SignIn(server, javaScript);
        await page.GetByRole(AriaRole.Link, new() { Name = "Acknowledge Multiple primaries of orders" }).ClickAsync();
        await Expect(page.Locator(".verdict")).ToContainTextAsync("Two primaries.");
        await page.GetByLabel("What are you doing about it?").FillAsync("I shut db1 down");
        await page.GetByLabel("Duration").SelectOptionAsync("2");
        await Expect(page.Locator(".notice")).ToContainTextAsync("suspends automatic repairs");
        await Axe.ShowOnPhoneAndDesktop(page, $"acknowledge-{javaScript}");
        await page.GetByRole(AriaRole.Button, new() { Name = "Acknowledge" }).ClickAsync();

        await Expect(page.Locator("article .muted")).ToContainTextAsync("acknowledgement by anna until");
        await Expect(page.Locator("article .muted")).ToContainTextAsync("I shut db1 down");
        Assert.Equal("I shut db1 down", Assert.Single(server.Acts.Mutes.Acknowledgements).Reason);
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task MaintenanceForm_Submitted_SchedulesWindowUntilEnded(bool javaScript)
    {
        await using var server = await Start();
        var page = await SignIn(server, javaScript);
        await page.GotoAsync($"{server.Url}silences?cluster=orders");
        await Expect(page.GetByLabel("Cluster to maintain")).ToHaveValueAsync("orders");
        var day = $"{Now.AddDays(1):yyyy-MM-dd}";
        await page.GetByLabel("Start in UTC").FillAsync($"{day}T02:00");
        await page.GetByLabel("Maintenance duration").SelectOptionAsync("2");
        await page.GetByLabel("Planned work").FillAsync("minor upgrade");
        await page.GetByRole(AriaRole.Button, new() { Name = "Schedule maintenance" }).ClickAsync();

        var row = page.Locator("tbody tr");
        await Expect(row).ToContainTextAsync("cluster=\"orders\"");
        await Expect(row).ToContainTextAsync($"{day} 02:00 UTC to {day} 04:00 UTC");
        await Expect(row).ToContainTextAsync("minor upgrade");
        await Axe.Show(page, $"maintenance-{javaScript}");
        await page.GetByLabel("Reason", new() { Exact = true }).FillAsync("it is done");
        await page.GetByRole(AriaRole.Button, new() { Name = "End this maintenance" }).ClickAsync();
        await Expect(page.Locator(".empty")).ToHaveTextAsync("No notifications are muted.");
    }

    [Fact]
    public async Task Form_FromBeforeARestart_LeadsToANewOne()
    {
        await using var server = await Start();
        var page = await SignIn(server);
        await page.GetByRole(AriaRole.Link, new() { Name = "Acknowledge Multiple primaries of orders" }).ClickAsync();
        var (reason, submit) = (page.GetByLabel("What are you doing"), page.Locator("main button"));
        await reason.FillAsync("I shut db1 down");
        var former = new AntiforgeryTokens().Create(new("anna", "token", "127.0.0.1"));
        await page.Locator("[name=seal]").EvaluateAsync("(field, value) => field.value = value", former);
        await submit.ClickAsync();
        await Expect(page.Locator("h1")).ToHaveTextAsync("Form expired");
        await Axe.ShowOnPhoneAndDesktop(page, "form-expired");

        await page.GetByRole(AriaRole.Link, new() { Name = "Open the form again" }).ClickAsync();
        await reason.FillAsync("I shut db1 down");
        await submit.ClickAsync();

        await Expect(page.Locator("article .muted")).ToContainTextAsync("acknowledgement by anna until");
    }

    [Fact]
    public async Task Forms_UnknownCluster_ShowError()
    {
        await using var server = await Start();
        var page = await SignIn(server, javaScript: false);
        await page.GotoAsync($"{server.Url}silences");
        await page.GetByLabel("Cluster", new() { Exact = true }).FillAsync("order");
        await page.GetByLabel("Reason (signed in as anna)").FillAsync("a typo");
        await page.GetByRole(AriaRole.Button, new() { Name = "Silence" }).ClickAsync();
        await Expect(page.GetByRole(AriaRole.Alert)).ToHaveTextAsync("There is no cluster 'order'.");

        await page.GetByLabel("Cluster to maintain").FillAsync("order");
        await page.GetByLabel("Planned work").FillAsync("a typo");
        await page.GetByRole(AriaRole.Button, new() { Name = "Schedule maintenance" }).ClickAsync();
        await Expect(page.GetByRole(AriaRole.Alert)).ToContainTextAsync("There is no cluster 'order'.");
        await Expect(page.GetByLabel("Planned work")).ToHaveValueAsync("a typo");
        Assert.Empty(server.Acts.Mutes.Silences);
        Assert.Empty(server.Acts.Mutes.Windows);
    }

    [Fact]
    public async Task SilencesPage_ReadOnlyVisitor_HasNoForms()
    {
        await using var server = await Start();
        var page = await browser.Open(server.Url);

        await Expect(page.Locator("article")).ToBeVisibleAsync();
        await Expect(page.GetByRole(AriaRole.Link, new() { Name = "Acknowledge" })).ToBeVisibleAsync();
        await Expect(page.GetByRole(AriaRole.Link, new() { Name = "Sign in" })).ToBeVisibleAsync();
        await page.GotoAsync($"{server.Url}silences");
        await Expect(page.Locator("form")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task ReceiverTest_FromPage_ShowsResponses()
    {
        await using var pager = await HttpTestReceiver.StartHttpAsync(HttpReceiverProfiles.PagerDuty);
        await using var server = await Start();
        server.Receivers = [new Receiver("on-call", pager.Options(TimeSpan.FromSeconds(20)))];
        var page = await SignIn(server, javaScript: true);
        await page.GotoAsync($"{server.Url}silences");
        await DoubleTap.SubmitAsync(page.GetByRole(AriaRole.Button, new() { Name = "Send test" }));

        var results = page.GetByRole(AriaRole.Region, new() { Name = "Responses to the test" });
        await Expect(results.GetByText("accepted")).ToHaveCountAsync(2);
        await Expect(results).ToContainTextAsync("HTTP 202: {\"status\":\"success\"");
        Assert.Equal(2, pager.Posts.Count);
        await Axe.Accept(page);
        await Axe.Show(page, "receiver-test");
    }

    [Fact]
    public async Task SilenceForm_Invalid_ShowsErrorAndKeepsInput()
    {
        await using var server = await Start();
        var page = await SignIn(server, javaScript: false);
        await page.GotoAsync($"{server.Url}silences");
        await page.GetByLabel("Reason (signed in as anna)").FillAsync("everything");
        await page.GetByRole(AriaRole.Button, new() { Name = "Silence" }).ClickAsync();

        await Expect(page.GetByRole(AriaRole.Alert)).ToContainTextAsync("'matchers' must contain at least one matcher");
        await Expect(page.GetByLabel("Reason (signed in as anna)")).ToHaveValueAsync("everything");
        Assert.Empty(server.Acts.Mutes.Silences);
    }

    [Theory]
    [InlineData("/silences", "")]
    [InlineData("/silences", "nonsense")]
    [InlineData("/silences/end", "nonsense")]
    [InlineData("/maintenance", "nonsense")]
    [InlineData("/acknowledge", "nonsense")]
    [InlineData("/receivers/test", "nonsense")]
    public async Task Forms_InvalidAntiforgeryToken_ChangeNothing(string path, string seal)
    {
        await using var server = await Start();
        var form = new FormUrlEncodedContent([
            new("seal", seal),
            new("cluster", "orders"),
            new("comment", "x"),
            new("incident", server.History[0].Key),
        ]);
        var anna = Convert.ToBase64String(Encoding.UTF8.GetBytes($"anna:{WebServer.Token}"));

        var (status, text, answer) = await server.Send(HttpMethod.Post, path, form, $"Authorization: Basic {anna}");
        answer.Dispose();
        Assert.Equal(403, (int)status);
        Assert.Contains("This form has expired", text, StringComparison.Ordinal);
        Assert.Empty(server.Acts.ReadAudit(null, 9));
    }

    [Theory]
    [InlineData(ColorScheme.Light)]
    [InlineData(ColorScheme.Dark)]
    [Trait("Category", "Long")]
    public async Task Forms_SignedIn_AreAccessible(ColorScheme scheme)
    {
        await using var server = await Start();
        await server.AsAnna(
            HttpMethod.Post,
            "/api/v1/silences",
            $$"""
            {"matchers":[{"name":"cluster","value":"orders"}],"endsAt":"{{Now.AddHours(1):O}}","comment":"the switch"}
            """
        );
        var page = await SignIn(server, scheme: scheme);
        var key = Uri.EscapeDataString(server.History[0].Key);
        foreach (var path in (string[])["", "silences", $"acknowledge?incident={key}"])
        {
            await page.GotoAsync(server.Url + path);
            var result = await page.RunAxe();
            Assert.Empty(
                result.Violations.Select(v => $"{path}: {v.Help}: {string.Join(", ", v.Nodes.Select(n => n.Html))}")
            );
            Assert.True(await page.EvaluateAsync<bool>("document.documentElement.scrollWidth <= innerWidth"));
        }
    }

    static async Task<WebServer> Start()
    {
        var server = await WebServer.Start(null, "orders", "stock");
        var split = Snapshots.Split(at: Now);
        server.Access = WebServer.Tokens;
        server.History = [.. split.Incidents];
        server.Feed.Publish(split);
        server.Feed.Publish(Snapshots.Healthy("stock", Now));
        return server;
    }

    async Task<IPage> SignIn(WebServer server, bool javaScript = true, ColorScheme scheme = ColorScheme.Light)
    {
        var page = await browser.Open($"{server.Url}sign-in", javaScript, scheme);
        await Browser.SignInAsync(page, WebServer.Token);
        await Expect(page).ToHaveURLAsync(server.Url);
        return page;
    }
}
