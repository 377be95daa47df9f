using System.Text.Json;
using Microsoft.Extensions.Time.Testing;
using Primacy.Analysis;
using Primacy.Cli;
using Primacy.Incidents;
using Primacy.Tests.Storage;
using Primacy.Tests.Timelines;
using Primacy.Tests.Web;
using Primacy.Topology;
using Primacy.Web.Api;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary><c>incidents show</c> against the real endpoints.</summary>
public sealed class IncidentsShowCommandTests
{
    [Fact]
    public async Task Show_PrintsTextMarkdownAndJson()
    {
        var time = new FakeTimeProvider(JournaledSplitBrain.Start);
        await using var server = await WebServer.Start(time, "orders");
        var key = new JournaledSplitBrain(server.Journal, time).WriteAll().Key;

        var text = await CliRun.Of(["incidents", "show", key, "--url", server.Url]);
        var markdown = await CliRun.Of(["incidents", "show", key, "--url", server.Url, "-o", "markdown"]);
        var json = await CliRun.Of(["incidents", "show", key, "--url", server.Url, "--output=json"]);

        Assert.Equal((0, ""), (text.Exit, text.Error));
        Golden.Verify("incidents-show", text.Out);
        Assert.StartsWith("# orders: multiple-primaries\n", markdown.Out, StringComparison.Ordinal);
        Golden.Verify("incidents-show-json", json.Out);
    }

    [Fact]
    public async Task List_At80Columns_BreaksNoWord()
    {
        var time = new FakeTimeProvider(JournaledSplitBrain.Start);
        await using var server = await WebServer.Start(time, "orders");
        new JournaledSplitBrain(server.Journal, time).WriteAll();
        var json = (await CliRun.Of(["incidents", "--all", "--url", server.Url, "-o", "json"])).Out;
        var incidents = JsonSerializer.Deserialize(json, ApiJson.Compact.IReadOnlyListIncidentReport)!;
        await using var output = new StringWriter();

        IncidentsCommand.Write(new(output) { Columns = 80 }, incidents);

        var lines = output.ToString().Split('\n');
        Assert.All(lines, line => Assert.True(line.Length <= 80, line));
        Assert.Contains("resolved - orders: multiple-primaries", lines);
        var text = string.Join(' ', lines.Select(line => line.Trim()));
        Assert.All(incidents, one => Assert.Contains(one.Summary, text, StringComparison.Ordinal));
    }

    [Fact]
    public async Task Show_Cluster_SelectsMostSevereOpenIncident()
    {
        var time = new FakeTimeProvider(TestIncidents.Start);
        await using var server = await WebServer.Start(time, "orders");
        var split = TestIncidents.Firing("orders");
        var later = TestIncidents.Firing("orders", 1);
        var warning = later with
        {
            Key = "orders/manager-disagrees/1",
            Verdict = later.Verdict with { Code = VerdictCode.ManagerDisagrees },
        };
        server.Journal.Append(
            "orders",
            LastKnownCluster.Empty,
            [split, warning],
            [TestIncidents.FiredEvent(split), TestIncidents.FiredEvent(warning)]
        );

        var named = await CliRun.Of(["incidents", "show", "orders", "--url", server.Url, "-o", "json"]);

        using var timeline = JsonDocument.Parse(named.Out);
        Assert.Equal(split.Key, timeline.RootElement.GetProperty("incident").Text("key"));
    }

    [Fact]
    public async Task Show_ClusterWithoutOpenIncident_SelectsLatest()
    {
        var time = new FakeTimeProvider(JournaledSplitBrain.Start);
        await using var server = await WebServer.Start(time, "orders", "stock");
        new JournaledSplitBrain(server.Journal, time, "orders").WriteAll();

        var named = await CliRun.Of(["incidents", "show", "orders", "--url", server.Url, "-o", "json"]);
        var none = await CliRun.Of(["incidents", "show", "stock", "--url", server.Url]);
        var unknown = await CliRun.Of(["incidents", "show", "orders/none/1", "--url", server.Url]);

        using var timeline = JsonDocument.Parse(named.Out);
        Assert.Equal("orders", timeline.RootElement.GetProperty("incident").Text("cluster"));
        Assert.Equal((1, "primacy: no incident of a cluster 'stock' is recorded\n"), (none.Exit, none.Error));
        Assert.Equal(1, unknown.Exit);
        Assert.Contains("There is no incident 'orders/none/1'", unknown.Error, StringComparison.Ordinal);
    }
}
