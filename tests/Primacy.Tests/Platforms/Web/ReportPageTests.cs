using Microsoft.Playwright;
using Primacy.Merge;
using Xunit;
using static Microsoft.Playwright.Assertions;
using static Primacy.Tests.Merge.ReportSamples;

namespace Primacy.Tests.Web;

public sealed class ChromiumReportPageTests(Browser browser) : ReportPageTests(browser), IClassFixture<Browser>
{
    /// <summary>Playwright cannot set the colour scheme of Debian's Firefox.</summary>
    [Fact]
    [Trait("Category", "Long")]
    public Task DarkReport_IsAccessible() => AssertAccessibleAsync(ColorScheme.Dark, 360, "rgb(18, 20, 27)");
}

[Trait("Category", "Long")]
public sealed class FirefoxReportPageTests(Firefox browser) : ReportPageTests(browser), IClassFixture<Firefox>;

/// <summary>The file of <c>primacy recover --output html</c> in a browser.</summary>
public abstract class ReportPageTests(Browser browser) : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose()
    {
        _directory.Dispose();
        GC.SuppressFinalize(this);
    }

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

        await page.Keyboard.TypeAsync("j2j1u");
        await ClickAsync(page, "Decide a group");
        await ClickAsync(page, "orders 2 open cases");
        await ClickAsync(page, "Same 2 cases");
        await ClickAsync(page, "Decide 2 cases");

        Assert.False(await page.EvaluateAsync<bool>(MayClose));
        Assert.Equal(["[shop]", "other 2", "same 4", "same 6"], await SaveAsync(page));
        Assert.True(await page.EvaluateAsync<bool>(MayClose));
        await Expect(page.Locator("dialog")).ToContainTextAsync("primacy recover shop --decisions decisions-shop.txt");
    }

    [Theory]
    [InlineData("ann@example.org", "to Ann@example.org.|<ann@example.org>", "mary.ann@example.org|ann@example.org.uk")]
    [InlineData("ann@example.org", "", "joann@example.org|o'ann@example.org|x+ann@example.org|ann@example.organic")]
    [InlineData("170", "170|order 170|INV-170|170.00", "1700|170.50|0.170|-170|2027-170|a170")]
    [InlineData("170", "", "1700|2170|ann_170_x|$1,170.00")]
    [InlineData("O\u2019Brien", "O'Brien", "OBrien")]
    [InlineData("49.90", "49.9|49.90", "49.95|149.9|49")]
    [InlineData("ann@example.org gold", "gold for ann@example.org", "gold for mary.ann@example.org")]
    public async Task WholeAddressOrNumber_MatchesOnlyItself(string text, string equal, string others)
    {
        string[] found = equal.Split('|', StringSplitOptions.RemoveEmptyEntries);
        string[] notes = [.. found, .. others.Split('|')];
        var rows = notes.Select((note, index) => Order(index + 1, note));
        var page = await OpenAsync(Orders(notes.Length, 0) with { LostRows = [.. rows] });

        await page.GetByRole(AriaRole.Searchbox).FillAsync(text);

        await Expect(page.Locator("#show-transactions")).ToContainTextAsync($"({found.Length} of {notes.Length})");
        await Expect(page.Locator(".entry mark").First).ToHaveCountAsync(Math.Min(1, found.Length));
    }

    [Fact]
    public async Task Digits_DecideOnlyTheCaseThatIsVisible()
    {
        var page = await OpenAsync(Orders(6, 6));
        await page.SetViewportSizeAsync(1280, 320);

        await page.Keyboard.PressAsync("1");
        await Expect(page.Locator("#choice-same")).ToBeInViewportAsync();
        await Expect(page.Locator("#progress")).ToHaveTextAsync("0 of 6 decided");

        await page.EvaluateAsync("scrollTo(0, 0)");
        await page.Keyboard.TypeAsync("j1211");
        Assert.Equal(["[shop]", "same 2"], await SaveAsync(page));
    }

    [Fact]
    public async Task LoadedFile_AddsItsChoices_AndNamesThoseThatDoNotFit()
    {
        var page = await OpenAsync(Orders(3, 3));
        await page.Locator("#choice-same").ClickAsync();
        const string Lines = "\ufeff# Mine\r\n[shop]\r\nother 1\r\nother 2\r\nsame 9\r\n[forum]\r\nsame 3\r\n";
        await File.WriteAllTextAsync(_directory["theirs.txt"], Lines, Cancellation);

        await page.Locator("#file").SetInputFilesAsync(_directory["theirs.txt"]);

        await Expect(page.Locator("dialog")).ToContainTextAsync("The file contradicts your choices in 1 case");
        await Expect(page.Locator("dialog")).ToContainTextAsync("Not loaded: 2 lines");
        await ClickAsync(page, "Close");
        Assert.Equal(["[shop]", "same 1", "other 2"], await SaveAsync(page));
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
        await page.Locator("#choice-same").ClickAsync();
        Assert.Equal(["[a%5D%0Ab]", "same 1"], await SaveAsync(page));
    }

    [Theory]
    [InlineData(1280)]
    [InlineData(360)]
    [Trait("Category", "Long")]
    public Task Report_IsAccessible_AndFitsTheWindow(int width) =>
        AssertAccessibleAsync(ColorScheme.Light, width, "rgb(244, 245, 248)");

    protected async Task AssertAccessibleAsync(ColorScheme scheme, int width, string ground)
    {
        var page = await OpenAsync(Orders(6, 3) with { Omitted = "public.logs" }, scheme);
        await page.SetViewportSizeAsync(width, 1600);
        await page.Locator("#choice-same").ClickAsync();

        await Expect(page.Locator("body")).ToHaveCSSAsync("background-color", ground);
        Assert.Equal(0, await page.Locator("html").EvaluateAsync<int>("root => root.scrollWidth - root.clientWidth"));
        await Axe.Accept(page);
        await ClickAsync(page, "All transactions");
        await Axe.Accept(page);
    }

    static Task ClickAsync(IPage page, string name) =>
        page.GetByRole(AriaRole.Button, new() { Name = name }).ClickAsync();

    /// <summary>Returns the saved lines without comments.</summary>
    async Task<IEnumerable<string>> SaveAsync(IPage page)
    {
        var lines = (await browser.DownloadAsync(page, () => page.Keyboard.PressAsync("s"))).Split('\n');
        return lines.Where(line => line is [not '#', ..]);
    }

    async Task<IPage> OpenAsync(MergeResult result, ColorScheme scheme = ColorScheme.Light)
    {
        await File.WriteAllTextAsync(_directory["report.html"], Render(result), Cancellation);
        return await browser.Open($"file://{_directory["report.html"]}", scheme: scheme);
    }
}
