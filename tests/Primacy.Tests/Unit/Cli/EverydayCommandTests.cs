using System.CommandLine;
using System.Net;
using System.Net.Sockets;
using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Cli;
using Primacy.Tests.Configuration;
using Primacy.Tests.Storage;
using Primacy.Tests.Web;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>Command lines that users type without reading the help, and their completion.</summary>
public sealed class EverydayCommandTests
{
    // With this clock, a slow machine does not reach the time limit of a completion.
    static readonly FakeTimeProvider Time = new();

    static readonly CliServices Services = new()
    {
        Environment = TestEnvironment.Nothing,
        Time = Time,
        Watch = (_, _) => throw new InvalidOperationException(),
        Check = (_, _, _) => throw new InvalidOperationException(),
    };

    static readonly RootCommand Root = CommandLine.Create(Services);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("status orders", "orders")]
    [InlineData("top --once orders", "orders")]
    [InlineData("incidents orders", "orders")]
    [InlineData("incidents stock", "")]
    [InlineData("incidents --all removed", "removed")]
    public async Task Command_WithACluster_ShowsOnlyThatCluster(string command, string expected)
    {
        await using var server = await StartAsync();

        var run = await CliRun.Of($"{command} -o json --url {server.Url}");

        Assert.Equal((0, ""), (run.Exit, run.Error));
        var clusters = JsonElement.Parse(run.Out).EnumerateArray().Select(one => one.Text("cluster"));
        Assert.Equal(expected, string.Join(' ', clusters));
    }

    [Theory]
    [InlineData("status ordres", "unknown cluster 'ordres'. Did you mean 'orders'?")]
    [InlineData("top ordres", "unknown cluster 'ordres'. Did you mean 'orders'?")]
    [InlineData("incidents ordres", "unknown cluster 'ordres'. Did you mean 'orders'?")]
    [InlineData("incidents shwo", "Did you mean 'show'?")]
    [InlineData("incidents shwo orders", "unknown command 'shwo'. Did you mean 'show'?")]
    [InlineData("incidents --alll", "unknown option '--alll'")]
    [InlineData("incidents orders --alll", "unknown option '--alll'")]
    [InlineData("status --outptu json", "unknown option '--outptu'")]
    public async Task Command_WithAMisspeltWord_NamesIt(string command, string message)
    {
        await using var server = await StartAsync();

        var run = await CliRun.Of($"{command} --url {server.Url}");

        Assert.Equal((1, ""), (run.Exit, run.Out));
        Assert.Contains(message, run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Check_WithAClusterName_PointsToStatus()
    {
        var run = await CliRun.Of("check orders");

        Assert.Equal((3, ""), (run.Exit, run.Out));
        Assert.Contains("'primacy status orders'", run.Error, StringComparison.Ordinal);
    }

    [Fact]
    public async Task InstalledFile_IsTheDefaultOfConfigCheckAndCompletion()
    {
        using var home = new TemporaryDirectory();
        var file = Path.Combine(Directory.CreateDirectory(home[".config/primacy"]).FullName, "primacy.yaml");
        await File.WriteAllTextAsync(file, "clusters: [{name: orders, host: db1}]", Cancellation);
        var user = TestEnvironment.Nothing.WithFiles(file) with { HomeDirectory = home.Path };
        var root = CommandLine.Create(Services with { Environment = user });

        Assert.Equal($"{file} is valid: 1 cluster, 1 instance\n", (await RunAsync(root, "config", "check")).Out);
        Assert.Equal("orders", await CompleteAsync(root, "hooks allow-catch-up ord"));
        Assert.Equal("orders", await CompleteAsync(Root, $"check -c {file} --cluster "));
        Assert.Equal("/etc/primacy/primacy.yaml", ConfigCommand.FindInstalledFile(user with { IsRoot = true }));
        Assert.Equal("/etc/primacy/primacy.yaml", ConfigCommand.FindInstalledFile(TestEnvironment.Nothing));
    }

    [Theory]
    [InlineData("status --server http://watcher:9432", "--server", "--url")]
    [InlineData("incidents show KEY --server=http://watcher:9432", "--server", "--url")]
    [InlineData("silence add orders --for 1h --reason switch", "--reason", "--comment")]
    [InlineData("silence list --server=http://watcher:9432", "--server", "--url")]
    [InlineData("ack --reason restart orders", "--reason", "--comment")]
    [InlineData("plan orders --veto --comment drill", "--comment", "--reason")]
    [InlineData("divergence orders --export rows --add accounts.balance", "--add", "the decision 'add TABLE.COLUMN'")]
    public async Task RemovedOption_IsAnErrorThatNamesItsReplacement(string command, string removed, string replacement)
    {
        var run = await CliRun.Of(command);

        Assert.Equal(1, run.Exit);
        Assert.Contains(
            $"{removed} was removed from this command: use {replacement}",
            run.Error,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task RecoverHelp_ListsEverydayOptionsFirst()
    {
        var parts = (await CliRun.Of("recover --help")).Out.Split("\n\nOptions for special cases:\n");

        Assert.Equal(2, parts.Length);
        Assert.Contains("--output", parts[0], StringComparison.Ordinal);
        Assert.Contains("--trust-functions", parts[1], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("recover", "ord", "orders")]
    [InlineData("recover", "--dry-run ord", "orders")]
    [InlineData("recover", "--database ord", "")]
    [InlineData("recover", "orders ord", "")]
    [InlineData("recover", "--dry", "--dry-run")]
    [InlineData("status", "", "orders stock")]
    [InlineData("incidents", "s", "show stock")]
    [InlineData("incidents show", "ord", "orders")]
    [InlineData("dismiss", "ord", "orders")]
    [InlineData("silence add", "ord", "orders")]
    public async Task Completion_WhereAClusterFits_OffersPlainNames(string command, string typed, string expected)
    {
        await using var server = await StartAsync();
        server.Feed.Publish(Snapshots.Healthy("ord$HOME"));

        Assert.Equal(expected, await CompleteAsync(Root, $"{command} --url {server.Url} {typed}"));
    }

    [Fact]
    public async Task Completion_ServiceIsDown_IsSilent()
    {
        using var closed = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        closed.Bind(new IPEndPoint(IPAddress.Loopback, 0));

        Assert.Equal("", await CompleteAsync(Root, $"recover --url http://{closed.LocalEndPoint} ord"));
    }

    static async Task<WebServer> StartAsync()
    {
        var server = await WebServer.Start();
        server.Feed.Publish(Snapshots.Healthy("orders"));
        server.Feed.Publish(Snapshots.Healthy("stock"));
        foreach (var cluster in (string[])["orders", "removed"])
        {
            var incident = TestIncidents.Firing(cluster);
            server.Journal.Append(cluster, LastKnownCluster.Empty, [incident], [TestIncidents.FiredEvent(incident)]);
        }
        return server;
    }

    static async Task<string> CompleteAsync(RootCommand root, string typed)
    {
        var line = $"primacy {typed}";
        var run = await RunAsync(root, $"[suggest:{line.Length}]", line);
        Assert.Equal((0, ""), (run.Exit, run.Error));
        return run.Out.TrimEnd().Replace('\n', ' ');
    }

    static async Task<CliRun> RunAsync(RootCommand root, params string[] arguments)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        var exit = await CommandLine.RunAsync(root, arguments, output, error);
        return new(exit, output.ToString(), error.ToString());
    }
}
