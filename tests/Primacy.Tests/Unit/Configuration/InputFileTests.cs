using Primacy.Configuration;
using Primacy.Tests.Cli;
using Xunit;

namespace Primacy.Tests.Configuration;

public sealed class InputFileTests
{
    [Theory]
    [InlineData("clusters: [{ name: orders, instances: [db1], passwordFile: huge }]")]
    [InlineData("clusters: [{ name: orders, instances: [db1] }]\nweb: { tokens: [{ name: admin, file: /dev/zero }] }")]
    public async Task File_BeyondTheLimit_IsRefusedWithTheReason(string configuration)
    {
        using var directory = new TemporaryDirectory();
        await using (var huge = File.Create(directory["huge"]))
            huge.SetLength(1 << 30);
        await File.WriteAllTextAsync(directory["primacy.yaml"], configuration, TestContext.Current.CancellationToken);

        var run = await CliRun.Of(["config", "check", directory["primacy.yaml"]]);

        Assert.Contains("the file is larger than 64 MiB", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("config check")]
    [InlineData("recover orders --url http://127.0.0.1:1 --dry-run --decisions")]
    public async Task SettingsOrDecisions_BeyondTheirLimit_AreRefusedWithNameAndSize(string command)
    {
        using var directory = new TemporaryDirectory();
        await using (var huge = File.Create(directory["huge"]))
            huge.SetLength(14 << 20);

        var run = await CliRun.Of([.. command.Split(' '), directory["huge"]]);

        Assert.Equal(1, run.Exit);
        Assert.Matches("huge.*the file is larger than 8 MiB, which is the limit: it has 14", run.Error);
    }

    [Theory]
    [InlineData("status --url https://127.0.0.1:1 --ca")]
    [InlineData("status --url https://127.0.0.1:1 --cert")]
    [InlineData("discover --kubeconfig")]
    public async Task FileOfAnOption_BeyondTheLimit_IsRefusedWithTheReason(string command)
    {
        var run = await CliRun.Of([.. command.Split(' '), "/dev/zero"]);

        Assert.Contains("the file is larger than 64 MiB", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public void PassFile_BeyondTheLimit_GivesAWarning()
    {
        var settings = new CommandLineSettings { Connections = ["host=db1 passfile=/dev/zero"] };
        using var errors = new StringWriter();

        var loaded = new ConfigurationSource(settings, TestEnvironment.Nothing.WithFiles("/dev/zero")).Load();

        ConfigurationMessages.Print(loaded, errors);
        Assert.Contains("the file is larger than 64 MiB", $"{errors}", StringComparison.Ordinal);
    }
}
