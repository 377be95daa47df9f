using Microsoft.Playwright;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Debian's Firefox, which Playwright drives through WebDriver BiDi.</summary>
public sealed class Firefox : Browser
{
    const string Program = "/usr/bin/firefox-esr";

    readonly TemporaryDirectory _downloads = new();

    protected override bool IsInstalled => File.Exists(Program);

    /// <summary>Playwright gets no event for a download from a blob. An unfinished file is empty.</summary>
    public override async Task<string> DownloadAsync(IPage page, Func<Task> action)
    {
        var earlier = Directory.GetFiles(_downloads.Path);
        await action();
        await Eventually.Holds(() => FindFile() is not null, "Firefox has saved a file");
        return await File.ReadAllTextAsync(FindFile()!, TestContext.Current.CancellationToken);

        string? FindFile() =>
            Directory
                .GetFiles(_downloads.Path, "*.txt")
                .Except(earlier)
                .SingleOrDefault(file => new FileInfo(file) is { Exists: true, Length: > 0 });
    }

    public override async ValueTask DisposeAsync()
    {
        await base.DisposeAsync();
        _downloads.Dispose();
    }

    protected override Task<IBrowser> LaunchAsync(IPlaywright playwright) =>
        playwright.Firefox.LaunchAsync(
            new BrowserTypeLaunchOptions
            {
                Channel = "moz-firefox",
                ExecutablePath = Program,
                DownloadsPath = _downloads.Path,
                Headless = true,
                Timeout = 2 * PatienceMilliseconds,
            }
        );
}
