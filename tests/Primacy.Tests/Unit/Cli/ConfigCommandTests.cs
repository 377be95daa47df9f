using Xunit;

namespace Primacy.Tests.Cli;

public sealed class ConfigCommandTests
{
    [Fact]
    public async Task ConfigCheck_ValidFile_PrintsNumberOfClusters()
    {
        var path = Path.GetTempFileName();
        await File.WriteAllTextAsync(
            path,
            "notify: [{webhook: 'http://127.0.0.1/'}]\nclusters: [{name: a, host: 'h,i'}, {name: b, host: j}]",
            TestContext.Current.CancellationToken
        );

        var run = await CliRun.Of(["config", "check", path]);
        File.Delete(path);

        Assert.Equal(new CliRun(0, $"{path} is valid: 2 clusters, 3 instances\n", ""), run);
    }

    [Fact]
    public async Task ConfigCheck_InvalidFile_PrintsOneLinePerError()
    {
        var path = Golden.Beside("Unit/Configuration", "BadFiles/unknown-keys.yaml");

        var run = await CliRun.Of(["config", "check", path]);

        Assert.Equal((1, ""), (run.Exit, run.Out));
        Assert.All(
            run.Error.TrimEnd().Split('\n'),
            line => Assert.Matches(@"^primacy: \S+unknown-keys\.yaml:\d+:\d+: ", line)
        );
    }
}
