using System.Net;
using Microsoft.Extensions.Time.Testing;
using Microsoft.Playwright;
using Primacy.Tests.Timelines;
using Primacy.Web.Access;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>Tests in a real browser how access begins and ends if reading requires a login.</summary>
public sealed class SignInPageTests(Browser browser) : IClassFixture<Browser>
{
    static readonly AccessOptions Login = WebServer.Tokens with { IsLoginRequiredToRead = true };

    [Fact]
    public async Task OpenPage_TokenReplacedOrSignedOut_AsksForAToken()
    {
        const string Replacement = "9876543210-anna-writes";
        await using var server = await WebServer.Start(new StoppedClock(), "orders");
        server.Access = Login;
        server.Feed.Publish(Snapshots.Healthy(at: server.Now));
        var page = await browser.Open($"{server.Url}clusters/orders");
        await page.GetByText("Where do I get a token?").ClickAsync();
        await Expect(page.GetByText("admin.token")).ToBeVisibleAsync();
        await Axe.ShowOnPhoneAndDesktop(page, "sign-in");
        await Browser.SignInAsync(page, WebServer.Token);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        server.Access = Login with { Tokens = [new("anna", AccessToken.DigestOf(Replacement), Permission.Approve)] };
        await Expect(page.Locator("h1")).ToHaveTextAsync("Sign in");
        await Browser.SignInAsync(page, Replacement);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        var cookie = Assert.Single(await page.Context.CookiesAsync());
        var copy = $"Cookie: {cookie.Name}={cookie.Value}";
        Assert.Equal(HttpStatusCode.OK, (await server.Send(HttpMethod.Get, "/", null, copy)).Status);
        var other = await page.Context.NewPageAsync();
        await other.GotoAsync($"{server.Url}silences");
        await other.GetByRole(AriaRole.Button, new() { Name = "Sign out" }).ClickAsync();
        await Expect(page.Locator("h1")).ToHaveTextAsync("Sign in");
        Assert.Equal(HttpStatusCode.Unauthorized, (await server.Send(HttpMethod.Get, "/", null, copy)).Status);
    }

    [Fact]
    public async Task OpenIncidentPage_TokenRemoved_AsksForAToken()
    {
        var time = new FakeTimeProvider(JournaledSplitBrain.Start);
        await using var server = await WebServer.Start(time, "orders");
        server.Access = Login;
        var split = new JournaledSplitBrain(server.Journal, time);
        split.BeginSplit();
        var page = await browser.Open($"{server.Url}incidents/{split.Key}");
        await Browser.SignInAsync(page, WebServer.ReaderToken);
        await Expect(page.Locator("#live")).ToHaveTextAsync("live");

        server.Access = Login with { Tokens = [Login.Tokens[0]] };

        await Expect(page.Locator("h1")).ToHaveTextAsync("Sign in");
    }
}
