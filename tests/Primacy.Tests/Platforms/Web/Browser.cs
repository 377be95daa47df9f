using Microsoft.Playwright;
using Primacy.Tests.Tidy;
using Xunit;
using Xunit.Sdk;

namespace Primacy.Tests.Web;

/// <summary>Debian's Chromium without its user interface, started once for all tests of a class.</summary>
public class Browser : IAsyncLifetime
{
    const string PythonModules = "/usr/lib/python3/dist-packages";

    /// <summary>On a busy machine, Playwright's default of five seconds is too short.</summary>
    protected const float PatienceMilliseconds = 60_000;

    IPlaywright? _playwright;
    IBrowser? _browser;
    ITest? _test;

    protected virtual bool IsInstalled =>
        File.Exists("/usr/bin/chromium-headless-shell")
        && Directory.Exists(PythonModules)
        && Directory.EnumerateFiles(PythonModules, "seccomp.*").Any();

    public async ValueTask InitializeAsync()
    {
        if (!IsInstalled)
            return;
        Microsoft.Playwright.Assertions.SetDefaultExpectTimeout(PatienceMilliseconds);
        _playwright = await Playwright.CreateAsync();
        _browser = await LaunchAsync(_playwright);
    }

    protected virtual Task<IBrowser> LaunchAsync(IPlaywright playwright) =>
        playwright.Chromium.LaunchAsync(
            new BrowserTypeLaunchOptions
            {
                ExecutablePath = Path.Combine(Repository.Root, "eng", "testing", "chromium"),
                Headless = true,
                Timeout = 2 * PatienceMilliseconds,
                Args =
                [
                    "--no-sandbox",
                    "--disable-gpu",
                    "--disable-quic",
                    "--no-first-run",
                    "--disable-background-networking",
                    "--disable-component-update",
                    "--disable-sync",
                ],
            }
        );

    public virtual async ValueTask DisposeAsync()
    {
        if (_browser is not null)
            await _browser.DisposeAsync();
        _playwright?.Dispose();
        GC.SuppressFinalize(this);
    }

    /// <summary>Submits the sign-in page.</summary>
    public static async Task SignInAsync(IPage page, string token)
    {
        await page.GetByLabel("Token", new() { Exact = true }).FillAsync(token);
        await page.GetByRole(AriaRole.Button, new() { Name = "Sign in" }).ClickAsync();
    }

    /// <summary>Returns the text of the file that an action on a page downloads.</summary>
    public virtual async Task<string> DownloadAsync(IPage page, Func<Task> action)
    {
        var download = await page.RunAndWaitForDownloadAsync(action);
        return await File.ReadAllTextAsync(await download.PathAsync(), TestContext.Current.CancellationToken);
    }

    /// <summary>Opens a page with a new profile. Without a browser the test is skipped.</summary>
    /// <param name="url">The address.</param>
    /// <param name="javaScript">Whether scripts run.</param>
    /// <param name="scheme">The preferred colour scheme.</param>
    public async Task<IPage> Open(string url, bool javaScript = true, ColorScheme scheme = ColorScheme.Light)
    {
        Assert.SkipWhen(_browser is null, "The browser is not installed; see eng/install/test-programs");
        // The pages of the previous test would go on updating themselves.
        if (_test != TestContext.Current.Test)
            await Task.WhenAll(_browser.Contexts.Select(previous => previous.CloseAsync()));
        _test = TestContext.Current.Test;
        var context = await _browser.NewContextAsync(
            new BrowserNewContextOptions
            {
                JavaScriptEnabled = javaScript,
                ColorScheme = scheme,
                ViewportSize = new ViewportSize { Width = 1180, Height = 900 },
            }
        );
        context.SetDefaultTimeout(PatienceMilliseconds);
        LogErrors(context, TestContext.Current.TestOutputHelper);
        var page = await context.NewPageAsync();
        await page.GotoAsync(url);
        return page;
    }

    static void LogErrors(IBrowserContext context, ITestOutputHelper? output)
    {
        context.RequestFailed += (_, request) => Log($"{request.Url}: {request.Failure}");
        context.WebError += (_, error) => Log(error.Error);

        void Log(string line)
        {
            try
            {
                output?.WriteLine(line);
            }
            catch (InvalidOperationException)
            {
                // The page has outlived its test.
            }
        }
    }
}
