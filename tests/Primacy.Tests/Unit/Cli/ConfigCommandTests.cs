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
    public async Task ConfigCheck_WithDir_StartsPathsThere_AndOnlyWarnsOfMissingPasswords()
    {
        using TemporaryDirectory place = new(),
            staging = new();
        await File.WriteAllTextAsync(place["web.yaml"], "{}", TestContext.Current.CancellationToken);
        await File.WriteAllTextAsync(
            staging["source"],
            """
            webConfigFile: web.yaml
            clusters: [{name: a, host: h, passwordFile: a.password, repair: {user: r, passwordFile: a-repair.password}}]
            """,
            TestContext.Current.CancellationToken
        );

        var run = await CliRun.Of(["config", "check", "--dir", place.Path, staging["source"]]);

        Assert.Equal((0, 1), (run.Exit, (await CliRun.Of(["config", "check", staging["source"]])).Exit));
        Assert.Contains(place["…"], run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task ConfigCheck_ManyUnknownKeys_ShowsALimitedNumber()
    {
        using var directory = new TemporaryDirectory();
        var lines = Enumerable.Range(0, 20_000).Select(one => $"key{one}: a={one}");
        await File.WriteAllLinesAsync(directory["p.yaml"], lines, TestContext.Current.CancellationToken);

        var run = await CliRun.Of(["config", "check", directory["p.yaml"]]);

        Assert.Equal((1, 201), (run.Exit, run.Error.Count('\n')));
        Assert.Contains("only 200 of the problems are shown", run.Error, StringComparison.Ordinal);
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
