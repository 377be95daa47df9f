using Primacy.Monitoring;
using Xunit;

namespace Primacy.Tests.Cli;

public sealed class CheckCommandTests
{
    static readonly string[] Orders = ["check", "host=db1,db2,db3", "--name", "orders"];

    [Fact]
    public Task Check_HealthyCluster_ReturnsOk() => Check("check-healthy", 0, Orders, CheckedClusters.Healthy());

    [Fact]
    public Task Check_MultiplePrimaries_ReturnsCritical() => Check("check-split", 2, Orders, CheckedClusters.Split());

    [Fact]
    public Task Check_StandbyDown_ReturnsWarning() => Check("check-lame", 1, Orders, CheckedClusters.Lame());

    [Fact]
    public Task Check_NoServerResponds_ReturnsUnknown() => Check("check-dark", 3, Orders, CheckedClusters.Dark());

    [Fact]
    public Task Check_MultiplePrimaries_PrintsAllFactsAsJson() =>
        Check("check-split-json", 2, [.. Orders, "-o", "json"], CheckedClusters.Split());

    [Fact]
    public Task Check_NoServerResponds_PrintsFailuresAsJson() =>
        Check("check-dark-json", 3, [.. Orders, "-o", "json"], CheckedClusters.Dark());

    [Fact]
    public Task Check_SeveralClusters_ReturnsMostSevereCode() =>
        Check(
            "check-several",
            2,
            ["check", "host=a", "host=b", "host=c"],
            CheckedClusters.Healthy("a"),
            CheckedClusters.Split("b"),
            CheckedClusters.Dark("c")
        );

    [Fact]
    public async Task Check_File_PrintsArray_AndNamedClusterAsObject()
    {
        var path = Path.GetTempFileName();
        await File.WriteAllTextAsync(path, "clusters: [{name: a, host: h}]", TestContext.Current.CancellationToken);

        var all = await CliRun.Of(["check", "-c", path, "-o", "json"], CheckedClusters.Healthy("a"));
        var one = await CliRun.Of(["check", "-c", path, "--cluster", "a", "-o", "json"], CheckedClusters.Healthy("a"));
        var none = await CliRun.Of(["check", "-c", path, "--cluster", "b", "-o", "json"]);
        File.Delete(path);

        Assert.Equal((0, '['), (all.Exit, all.Out[0]));
        Assert.Equal((0, '{'), (one.Exit, one.Out[0]));
        Assert.Equal(
            (3, "", "primacy: unknown cluster 'b'. Did you mean 'a'? Configured clusters: a.\n"),
            (none.Exit, none.Out, none.Error)
        );
    }

    [Theory]
    [InlineData()]
    [InlineData("--cluster", "shop.orders")]
    public async Task Check_OnlyDiscoveredClusters_RefersToStatus(params string[] arguments)
    {
        using var directory = new TemporaryDirectory();
        var path = directory["primacy.yaml"];
        await File.WriteAllTextAsync(path, "kubernetes: true", TestContext.Current.CancellationToken);

        var run = await CliRun.Of(["check", "-c", path, .. arguments]);

        Assert.Equal((3, ""), (run.Exit, run.Out));
        Assert.StartsWith("primacy: the configuration declares no clusters", run.Error, StringComparison.Ordinal);
        Assert.Contains("'primacy status'", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("check")]
    [InlineData("check nonsense")]
    [InlineData("check host=a prt=1")]
    [InlineData("check --config /no/such/file")]
    [InlineData("check --tiemout 1s host=a")]
    [InlineData("check host=a --output xml")]
    [InlineData("check host=a --timeout soon")]
    public async Task Check_InvalidCommandLine_ReturnsUnknownAndNotWarning(string arguments)
    {
        var run = await CliRun.Of(arguments);

        Assert.Equal((3, ""), (run.Exit, run.Out));
        Assert.StartsWith("primacy: ", run.Error, StringComparison.Ordinal);
    }

    static async Task Check(string golden, int exit, string[] arguments, params ClusterSnapshot[] snapshots)
    {
        var run = await CliRun.Of(arguments, snapshots);

        Assert.Equal((exit, ""), (run.Exit, run.Error));
        Golden.Verify(golden, run.Out);
    }
}
