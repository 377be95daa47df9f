using Deque.AxeCore.Commons;
using Deque.AxeCore.Playwright;
using Microsoft.Playwright;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Checks the accessibility of pages.</summary>
static class Axe
{
    /// <summary>Asserts that axe-core finds no violations.</summary>
    public static async Task Accept(IPage page)
    {
        var result = await page.RunAxe(new AxeRunOptions { ResultTypes = [ResultType.Violations] });
        Assert.Empty(
            result.Violations.Select(v => $"{v.Id}: {v.Help}: {string.Join(", ", v.Nodes.Select(n => n.Html))}")
        );
    }

    /// <summary>Saves screenshots in two widths if PRIMACY_TEST_PICTURES names a directory.</summary>
    public static async Task ShowOnPhoneAndDesktop(IPage page, string name)
    {
        foreach (var width in (int[])[390, 1280])
        {
            await page.SetViewportSizeAsync(width, 844);
            await Show(page, $"{name}-{width}");
        }
    }

    /// <summary>Saves a screenshot if PRIMACY_TEST_PICTURES names a directory.</summary>
    public static async Task Show(IPage page, string name)
    {
        if (Environment.GetEnvironmentVariable("PRIMACY_TEST_PICTURES") is { } directory)
            await page.ScreenshotAsync(new() { Path = Path.Combine(directory, $"{name}.png"), FullPage = true });
    }
}
