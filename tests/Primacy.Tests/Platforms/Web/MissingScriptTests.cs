using Microsoft.Extensions.Time.Testing;
using Microsoft.Playwright;
using Primacy.Tests.Timelines;
using Xunit;
using static Microsoft.Playwright.Assertions;

namespace Primacy.Tests.Web;

/// <summary>A page whose script did not load never changes, so it must not look current.</summary>
public sealed class MissingScriptTests(Browser browser) : IClassFixture<Browser>
{
    readonly FakeTimeProvider _time = new(JournaledSplitBrain.Start);

    [Theory]
    [InlineData("")]
    [InlineData("clusters/stock")]
    [InlineData("incidents/KEY")]
    [Trait("Category", "Long")]
    public async Task Page_ScriptDoesNotLoad_WarnsUntilItIsReloaded(string path)
    {
        await using var server = await WebServer.Start(_time, "orders", "stock");
        var split = new JournaledSplitBrain(server.Journal, _time);
        split.BeginSplit();
        server.Feed.Publish(Snapshots.Healthy("stock", _time.GetUtcNow()));
        var page = await browser.Open("about:blank");
        await page.RouteAsync("**/*.js", route => route.AbortAsync());

        await page.GotoAsync(server.Url + path.Replace("KEY", split.Key, StringComparison.Ordinal));

        await Expect(page.GetByRole(AriaRole.Alert)).ToMatchAriaSnapshotAsync("- alert: /Not live.*Reload/");
        await Expect(page.GetByRole(AriaRole.Alert)).ToBeInViewportAsync();
        await Axe.Show(page, $"missing-script-{path.Split('/')[0]}");
        await page.UnrouteAllAsync();
        await page.ReloadAsync();
        await Expect(page.Locator("#lost:empty:not([hidden])")).ToHaveCountAsync(0);
    }

    [Fact]
    public async Task Page_ThatNeedsNoScript_DoesNotWarn()
    {
        await using var server = await WebServer.Start(_time, "orders");
        var key = new JournaledSplitBrain(server.Journal, _time).WriteAll().Key;

        IPage[] pages =
        [
            await browser.Open($"{server.Url}incidents/{key}"),
            await browser.Open(server.Url, javaScript: false),
        ];

        foreach (var page in pages)
            await Expect(page.Locator("#lost")).ToHaveCSSAsync("display", "none");
    }
}
