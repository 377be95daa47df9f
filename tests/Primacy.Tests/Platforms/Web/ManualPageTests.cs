using System.Net;
using Primacy.Web.Docs;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Tests the manual as the service serves it.</summary>
public sealed class ManualPageTests(Browser browser) : IClassFixture<Browser>
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task AllFiles_AreServed()
    {
        await using var server = await WebServer.Start();

        foreach (var file in Manual.Files)
        {
            var address = Manual.Root + (file.StartsWith("docs/", StringComparison.Ordinal) ? file[5..] : file);
            using var response = await server.Client.GetAsync(address, Cancellation);
            Assert.True(response.IsSuccessStatusCode, $"{address}: {response.StatusCode}");
        }
    }

    [Fact]
    public async Task UnknownPage_Returns404()
    {
        await using var server = await WebServer.Start();

        var (status, text, _) = await server.Send(HttpMethod.Get, "/docs/../../etc/passwd%00", null);
        Assert.NotEqual(HttpStatusCode.OK, status);
        (status, text, _) = await server.Send(HttpMethod.Get, "/docs/nothing", null);
        Assert.Equal(HttpStatusCode.NotFound, status);
        Assert.Contains("/docs/ lists all pages", text, StringComparison.Ordinal);
    }

    [Fact]
    public async Task LoginRequiredToRead_AppliesToTheManual()
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens with { IsLoginRequiredToRead = true };

        var (status, _, _) = await server.Send(HttpMethod.Get, "/docs/paged", null);
        Assert.Equal(HttpStatusCode.Unauthorized, status);
        (status, _, _) = await server.Send(
            HttpMethod.Get,
            "/docs/paged",
            null,
            $"Authorization: Bearer {WebServer.ReaderToken}"
        );
        Assert.Equal(HttpStatusCode.OK, status);
    }

    /// <summary>The links of the alerting rules lead to the service from which they were downloaded.</summary>
    [Fact]
    public async Task AlertingRules_LinkToThisService()
    {
        await using var server = await WebServer.Start();

        var rules = await server.Client.GetStringAsync("/docs/deploy/prometheus/primacy.rules.yaml", Cancellation);

        Assert.Contains($"runbook_url: {server.Url}docs/paged#no-primary\n", rules, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("paged", 1180)]
    [InlineData("paged", 360)]
    [InlineData("reference", 360)]
    [InlineData("", 360)]
    [Trait("Category", "Long")]
    public async Task Page_WithoutScript_FitsTheWindowAndIsAccessible(string page, int width)
    {
        await using var server = await WebServer.Start();
        var opened = await browser.Open($"{server.Url}docs/{page}", javaScript: true);
        await opened.SetViewportSizeAsync(width, 800);

        Assert.Equal(0, await opened.Locator("script").CountAsync());
        Assert.InRange(await opened.EvaluateAsync<int>("document.documentElement.scrollWidth"), 1, width);
        await Axe.Show(opened, $"manual-{page}-{width}");
        await Axe.Accept(opened);
    }
}
