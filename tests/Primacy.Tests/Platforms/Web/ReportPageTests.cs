using Microsoft.Playwright;
using Primacy.Merge;
using Xunit;
using static Microsoft.Playwright.Assertions;
using static Primacy.Tests.Merge.ReportSamples;

namespace Primacy.Tests.Web;

/// <summary>The file of <c>primacy recover --output html</c> in a browser.</summary>
public sealed class ReportPageTests(Browser browser) : IClassFixture<Browser>, IDisposable
{
    readonly TemporaryDirectory _directory = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Search_Among5000Transactions_FindsACustomersOrderWithItsNewKey()
    {
        var page = await OpenAsync(Orders(5_000, 300));

        await page.GetByRole(AriaRole.Searchbox).FillAsync("17@Example.org");
        await ClickAsync(page, "Show 1 transaction");

        await Expect(page.Locator(".entry")).ToHaveCountAsync(1);
        await Expect(page.Locator("#detail")).ToContainTextAsync($"17 is now {long.MaxValue - 17}");
        await ClickAsync(page, "300 waiting");
        await ClickAsync(page, "Show later");
        await Expect(page.Locator("#detail")).ToContainTextAsync("51 of 300");
        await ClickAsync(page, "Decide: ");
        await Expect(page.Locator("#detail")).ToContainTextAsync("4751@example.org");
        await Expect(page.Locator("#detail strong")).ToHaveTextAsync(["red", "blue"]);
    }

    [Fact]
    public async Task Choices_ByKeyAndForAGroup_AreSavedExactly_AndUnsavedOnesCauseAWarning()
    {
        const string MayClose = "dispatchEvent(new Event('beforeunload', { cancelable: true }))";
        var page = await OpenAsync(Orders(6, 6));
        await Expect(page.Locator("#save")).ToBeDisabledAsync();

        await page.Keyboard.TypeAsync("j21u");
        await ClickAsync(page, "Decide a group");
        await ClickAsync(page, "orders 2 open cases");
        await ClickAsync(page, "Same 2 cases");

        Assert.False(await page.EvaluateAsync<bool>(MayClose));
        Assert.Equal(["[shop]", "other 2", "same 4", "same 6"], await SaveAsync(page));
        Assert.True(await page.EvaluateAsync<bool>(MayClose));
        await Expect(page.Locator("dialog")).ToContainTextAsync("primacy recover shop --decisions decisions-shop.txt");
    }

    [Fact]
    public async Task TextOfRowsAndNames_StaysText_AndThePolicyForbidsRequests()
    {
        const string Text = "</script><img src=x>{{script}}<!--\nskip 7";
        var orders = Orders(1, 1, $"{Text}\u202e");
        var page = await OpenAsync(orders with { Database = "a]\nb", Cases = [orders.Cases[0] with { Table = Text }] });

        await Expect(page.Locator(".lost-value")).ToHaveTextAsync($"red {Text}\ufffd");
        await Expect(page.Locator("img")).ToHaveCountAsync(0);
        Assert.False(await page.EvaluateAsync<bool>("fetch('data:,').then(() => true, () => false)"));
        await page.Keyboard.PressAsync("1");
        Assert.Equal(["[a%5D%0Ab]", "same 1"], await SaveAsync(page));
    }

    [Theory]
    [InlineData(ColorScheme.Light, 1280, "rgb(244, 245, 248)")]
    [InlineData(ColorScheme.Dark, 360, "rgb(18, 20, 27)")]
    [Trait("Category", "Long")]
    public async Task Report_IsAccessible_AndFitsTheWindow(ColorScheme scheme, int width, string ground)
    {
        var page = await OpenAsync(Orders(6, 3) with { Omitted = "public.logs" }, scheme);
        await page.SetViewportSizeAsync(width, 1600);
        await page.Locator("#choice-same").ClickAsync();

        await Expect(page.Locator("body")).ToHaveCSSAsync("background-color", ground);
        Assert.Equal(width, await page.EvaluateAsync<int>("document.documentElement.scrollWidth"));
        await Axe.Accept(page);
        await ClickAsync(page, "All transactions");
        await Axe.Accept(page);
    }

    static Task ClickAsync(IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name }).ClickAsync();

    /// <summary>Returns the saved lines without comments.</summary>
    static async Task<IEnumerable<string>> SaveAsync(IPage page)
    {
        var download = await page.RunAndWaitForDownloadAsync(() => page.Keyboard.PressAsync("s"));
        var lines = await File.ReadAllLinesAsync(await download.PathAsync(), Cancellation);
        return lines.Where(line => line is [not '#', ..]);
    }

    async Task<IPage> OpenAsync(MergeResult result, ColorScheme scheme = ColorScheme.Light)
    {
        await File.WriteAllTextAsync(_directory["report.html"], Render(result), Cancellation);
        return await browser.Open($"file://{_directory["report.html"]}", scheme: scheme);
    }
}
