using Primacy.Cli;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Saving.Copies;
using Primacy.Tests.Configuration;
using Primacy.Tests.Evidence;
using Primacy.Tests.Hosting;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>The command on real servers.</summary>
public sealed class DivergenceCommandTests : IDisposable
{
    readonly TemporaryDirectory _directory = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    [Fact]
    public async Task Divergence_ThroughFailover_ReportsOnlyWhatIsKnown()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        var lab = servers.Lab;
        await servers.CatchUpAsync(1, 2);
        AssertRun(2, "no diverged servers", await RunAsync(lab, lab.Password));
        AssertRun(3, "password", await RunAsync(lab, "wrong"));

        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await lab.StopAsync(1, Cancellation);
        AssertRun(3, "may have diverged", await RunAsync(lab, lab.Password));

        await lab.FollowAsync(1, 2, Cancellation);
        await lab.StartAsync(1, Cancellation);
        AssertRun(0, "1 inserted", await RunAsync(lab, lab.Password, "--export", _directory["rows/"]));
        Assert.Equal([_directory["rows"]], Directory.GetDirectories(_directory.Path));
        Assert.Equal(2, Directory.GetFiles(_directory["rows/postgres"]).Length);
        Assert.Equal(2, ExportSummary.Read(_directory["rows"])?.Sides.Length);
    }

    [Fact]
    public async Task Divergence_PrimaryFailsAheadOfItsStandby_KeepsItsCounts()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 3);
        var lab = servers.Lab;
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.CatchUpAsync(1, 3);
        await lab.PartitionAsync(3, Cancellation);
        await servers.RunAsync(1, "INSERT INTO t VALUES (2), (3)");
        await using var service = await TestService.StartAsync(await ConfigureAsync(lab, lab.Password));
        string[] command = ["divergence", "orders", "--url", service.Address!.ToString()];
        await LabPolling.UntilAsync(async () =>
            await CliRun.Of(command) is { Exit: 0 } && service.Divergences.GetLatest("orders") is { Complete: true }
        );
        var incident = service.Divergences.GetLatest("orders")!.Incident!;

        await lab.KillAsync(1, Cancellation);

        var direct = await RunAsync(lab, lab.Password);
        AssertRun(3, "1 inserted", direct);
        AssertRun(3, "may have diverged", direct);
        await LabPolling.UntilAsync(async () =>
            await CliRun.Of(command) is { Exit: 3 } run
            && run.Out.Contains("may have diverged", StringComparison.Ordinal)
        );
        AssertRun(0, "3 inserted", await CliRun.Of([.. command, "--at", incident]));
    }

    [Fact]
    public async Task Divergence_ConnectionString_ExportsWithoutFileOrService()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        var connection = ConnectionOf(servers.Lab, servers.Lab.Password);
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (4711)");
        await servers.RunAsync(2, "CREATE INDEX by_x ON t (x)");

        var counted = await RunDirectlyAsync(connection, "--timeout", "30s");
        var exported = await RunDirectlyAsync(connection, "--timeout", "30s", "--export", _directory["rows"]);

        AssertRun(0, "created index public.by_x in postgres", counted);
        AssertRun(0, "repeat this command with --export DIR", counted);
        Assert.DoesNotContain(servers.Lab.Password, counted.ToString(), StringComparison.Ordinal);
        AssertRun(0, "1 inserted", exported);
        var rows = Assert.Single(Directory.GetFiles(_directory["rows/postgres"], "*.jsonl"));
        Assert.StartsWith(
            $$"""{"change":"insert","new":{"x":4711},"transaction":{{await servers.QueryAsync(1, "SELECT xmin::text FROM t")}},""",
            Assert.Single(await File.ReadAllLinesAsync(rows, Cancellation)),
            StringComparison.Ordinal
        );

        Assert.DoesNotContain("Summary:", counted.Out, StringComparison.Ordinal);
        await servers.RunAsync(
            1,
            string.Concat(Enumerable.Range(0, 20).Select(n => $"CREATE TABLE t{n} AS SELECT 1;"))
        );
        AssertRun(0, ": 21 inserted in 21 tables", await RunDirectlyAsync(connection, "--timeout", "30s"));
    }

    [Theory]
    [InlineData("name of a new directory", "orders", "-c", "x", "--export", "")]
    [InlineData("cannot be combined with a CONNINFO", "host=db1,db2", "-c", "x")]
    [InlineData("--timeout requires", "orders", "--timeout", "5s")]
    [InlineData("--at requires a service", "postgresql://db1,db2/", "--at", "x")]
    public async Task Divergence_InvalidArguments_AreRejected(string message, params string[] arguments) =>
        AssertRun(1, message, await CliRun.Of(["divergence", .. arguments]));

    static void AssertRun(int exit, string text, CliRun run)
    {
        Assert.True(run.Exit == exit, run.ToString());
        Assert.Contains(text, exit == 1 ? run.Error : run.Out, StringComparison.Ordinal);
    }

    static string ConnectionOf(LabCluster lab, string password)
    {
        var hosts = string.Join(',', lab.Instances.Select(instance => instance.Host));
        var ports = string.Join(',', lab.Instances.Select(instance => instance.RealPort));
        return $"host={hosts} port={ports} user=primacy dbname=postgres password={password}";
    }

    async Task<string> ConfigureAsync(LabCluster lab, string password)
    {
        var file = _directory["primacy.yaml"];
        await File.WriteAllTextAsync(
            file,
            $"""
            listen: 127.0.0.1:0
            state: state
            clusters:
              - name: orders
                timeout: 30s
                connection: {ConnectionOf(lab, password)}
            """,
            Cancellation
        );
        return file;
    }

    async Task<CliRun> RunAsync(LabCluster lab, string password, params string[] options) =>
        await RunDirectlyAsync(["orders", "-c", await ConfigureAsync(lab, password), .. options]);

    static async Task<CliRun> RunDirectlyAsync(params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var services = new CliServices
        {
            Environment = TestEnvironment.Nothing,
            Time = TimeProvider.System,
            Watch = (_, _) => throw new NotSupportedException(),
            Check = new SingleCheck().RunAsync,
        };
        var exit = await CommandLine.RunAsync(
            CommandLine.Create(services),
            ["divergence", .. arguments],
            output,
            error
        );
        return new CliRun(exit, output.ToString(), error.ToString());
    }
}
