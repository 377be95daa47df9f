using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Hosting;
using Microsoft.Extensions.Logging;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Metrics;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>The table at the top of the dashboard, with 200 clusters in all states that Primacy has.</summary>
public sealed class ClusterTableTests
{
    [Fact]
    public async Task EveryState_HasTheColourOfItsSeverity_AndTheWorstComesFirst()
    {
        Promtool.Need();
        using var grafana = new GrafanaLibrary();
        var states = ShownState.All.ToArray();
        var clusters = Enumerable
            .Range(0, 200)
            .Select(number => (Name: $"shop-{number:000}", State: states[number % states.Length]))
            .ToArray();
        await using var target = await ServeAsync(string.Concat(clusters.Select(one => Series(one.Name, one.State))));
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["prometheus.yaml"],
            $"""
            global: {"{ scrape_interval: 1s }"}
            scrape_configs:
              - job_name: primacy
                static_configs: [targets: ["{new Uri(target.Urls.Single()).Authority}"]]
            """,
            TestContext.Current.CancellationToken
        );
        using var prometheus = PrometheusServer.Start(
            PrometheusServer.Programs[0],
            directory["prometheus.yaml"],
            directory["data"]
        );

        PanelCell[][] rows = [];
        await prometheus.FindsAsync("primacy_cluster_status");
        await Eventually.Holds(
            async () =>
                (rows = await grafana.DrawAsync(prometheus, "primacy.json", "Clusters"))
                    is [[_, not { Text: "unknown" }, ..], ..],
            "the table has rows"
        );

        Assert.Equal(
            clusters
                .OrderByDescending(one => StatusMetrics.RankOf(one.State))
                .Select(one => $"{one.Name} {one.State.Name} [{ColorOf(one.State.Severity)}]"),
            rows.Select(row => $"{row[0]} {row[1]}")
        );
        Assert.Equal(["http://primacy:9432/clusters/" + rows[0][0].Text], rows[0][0].Links);
    }

    internal static string ColorOf(Severity severity) =>
        severity switch
        {
            Severity.None => "green",
            Severity.Info => "blue",
            Severity.Warning => "orange",
            _ => "red",
        };

    static string Series(string cluster, ShownState state) =>
        $$"""
            primacy_cluster_members{cluster="{{cluster}}"} 3
            primacy_cluster_status{cluster="{{cluster}}",state="{{state.Name}}",primary="a",protection="partly"} {{StatusMetrics.RankOf(
                state
            )}}

            """;

    static async Task<WebApplication> ServeAsync(string page)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        builder.WebHost.UseUrls("http://127.0.0.1:0");
        var server = builder.Build();
        server.MapGet("/metrics", () => page);
        await server.StartAsync(TestContext.Current.CancellationToken);
        return server;
    }
}
