using Primacy.Cli;
using Xunit;

namespace Primacy.Tests.Upgrades;

public sealed class ReleasedExportHintTests
{
    [Theory]
    [MemberData(nameof(ReleaseSample.Losses), MemberType = typeof(ReleaseSample))]
    public void Export_NotListedByTheService_GetsACommandOnlyWithoutASummary(string release)
    {
        using var download = new TemporaryDirectory();
        using var output = new StringWriter();
        new ReleaseSample(release).ExtractState(download);
        var hint = new MergeHint { IsDownload = true };
        hint.Print(output, download.Path);
        Assert.Empty(output.ToString());

        Array.ForEach(Directory.GetFiles(download.Path, "saved.json", SearchOption.AllDirectories), File.Delete);
        hint.Print(output, download.Path);

        Assert.Contains("primacy recover --from", output.ToString(), StringComparison.Ordinal);
    }
}
