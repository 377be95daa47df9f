using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Tests.Metrics.Scraping;
using Xunit;

namespace Primacy.Tests.Deployment;

/// <summary>Tests that rules and dashboards show the split-brain in a real Prometheus.</summary>
public sealed partial class SplitBrainScenarioTests(SplitBrainScenario scenario) : IClassFixture<SplitBrainScenario>
{
    const string PrimacyDashboard = "primacy.json";
    const string OriginalDashboard = "postgres-primaries.json";

    /// <summary>Labels that distinguish the series of a panel, the most specific first.</summary>
    static readonly string[] DistinguishingLabels = ["server", "verdict", "cluster"];

    /// <summary>The exit code of promtool if it only reports naming conventions.</summary>
    const int OnlyLinted = 3;

    /// <summary>All panels of all dashboards.</summary>
    public static TheoryData<string, string> Panels
    {
        get
        {
            var all = new TheoryData<string, string>();
            foreach (var dashboard in Dashboard.All)
            {
                foreach (var panel in dashboard.Drawn)
                    all.Add(dashboard.Name, Dashboard.Text(panel, "title"));
            }
            return all;
        }
    }

    [Theory]
    [MemberData(nameof(Panels))]
    public async Task A_panel_shows_data_of_the_selected_cluster_only(string dashboard, string title)
    {
        scenario.Need();
        foreach (var server in scenario.Servers)
        {
            foreach (var query in Dashboard.Of(dashboard).Queries(title, "orders"))
            {
                var all = await server.QueryAsync(query, scenario.Healthy, scenario.End);
                Assert.NotEmpty(all);
                Assert.All(all, series => Assert.Matches("^(orders|each cluster)$", series.Label("cluster")));
            }
            foreach (var query in Dashboard.Of(dashboard).Queries(title, "another"))
                Assert.Empty(await server.QueryAsync(query, scenario.Healthy, scenario.End));
        }
    }

    [Theory]
    [InlineData(OriginalDashboard, "The number of primaries", "orders=1", "orders=2")]
    [InlineData(PrimacyDashboard, "Primaries per cluster", "orders=1", "orders=2")]
    [InlineData(PrimacyDashboard, "Role of every server", "node-1=0 node-2=1 node-3=1", "node-1=0 node-2=0 node-3=1")]
    [InlineData(PrimacyDashboard, "Timeline", "node-1=1 node-2=1 node-3=1", "node-1=1 node-2=2 node-3=1")]
    [InlineData(PrimacyDashboard, "Verdicts", "healthy=1", "multiple-primaries=1")]
    [InlineData(PrimacyDashboard, "Probes", "node-1=1 node-2=1 node-3=1", "node-1=1 node-2=1 node-3=1")]
    [InlineData(PrimacyDashboard, "Unreachable members", "orders=0", "orders=0")]
    [InlineData(PrimacyDashboard, "Diverged bytes", "", null)]
    [InlineData(PrimacyDashboard, "Client transactions past the fork", "", null)]
    [InlineData(PrimacyDashboard, "Probe failures", "", "")]
    public async Task A_panel_shows_the_state_before_and_during_the_split(
        string dashboard,
        string title,
        string before,
        string? during
    )
    {
        scenario.Need();
        var query = Dashboard.Of(dashboard).Queries(title, "orders").First();
        foreach (var server in scenario.Servers)
        {
            Assert.Equal(before, Format(await server.QueryAsync(query, scenario.Healthy)));
            var split = await server.QueryAsync(query, scenario.Split);
            if (during is { })
                // Consequences of the split, such as a standby of the losing primary, may be reported as well.
                Assert.Subset(Format(split).Split(' ').ToHashSet(), during.Split(' ').ToHashSet());
            else
                Assert.Equal(
                    "node-1 node-2",
                    string.Join(' ', split.Where(one => one.Values[0] > 0).Select(Name).Order())
                );
        }
    }

    [Fact]
    public async Task A_stopped_server_is_shown_as_unreachable()
    {
        scenario.Need();
        var role = Assert.Single(Dashboard.Of(PrimacyDashboard).Queries("Role of every server", "orders"));
        foreach (var server in scenario.Servers)
            Assert.Equal("node-1=-1 node-2=0 node-3=1", Format(await server.QueryAsync(role, scenario.End)));
    }

    /// <summary>Runs the original query unchanged, as in an installation with a single cluster.</summary>
    [Fact]
    public async Task The_original_query_still_works()
    {
        scenario.Need();
        const string query = """count(pg_replication_is_replica{job="kubernetes-service-endpoints"}==0)""";
        foreach (var server in scenario.Servers)
        {
            Assert.Equal(1, Assert.Single(await server.QueryAsync(query, scenario.Healthy)).Values[0]);
            Assert.Equal(2, Assert.Single(await server.QueryAsync(query, scenario.Split)).Values[0]);
        }
    }

    [Fact]
    public async Task Annotations_mark_only_the_time_of_the_split()
    {
        scenario.Need();
        foreach (var annotation in Dashboard.Of(PrimacyDashboard).Annotations)
        {
            var query = Dashboard.Substitute(Dashboard.Text(annotation, "expr"), "orders");
            foreach (var server in scenario.Servers)
            {
                Assert.Empty(await server.QueryAsync(query, scenario.Healthy));
                Assert.NotEmpty(await server.QueryAsync(query, scenario.Split));
            }
        }
    }

    [Fact]
    public async Task The_cluster_variable_lists_the_cluster()
    {
        scenario.Need();
        var variable = Dashboard.Of(PrimacyDashboard).Variables.Single(one => Dashboard.Text(one, "name") == "cluster");
        var match = LabelValues().Match(Dashboard.Text(variable["query"]!, "query"));
        foreach (var server in scenario.Servers)
        {
            var path = $"/api/v1/label/{match.Groups[2].Value}/values?match[]={match.Groups[1].Value}";
            Assert.Equal(["orders"], (await server.GetAsync(path)).EnumerateArray().Select(one => one.GetString()));
        }
    }

    [Fact]
    public async Task The_alerts_fire_only_during_the_split()
    {
        scenario.Need();
        const string query = "count by (alertname, cluster) (ALERTS{alertstate='firing', job='primacy'})";
        foreach (var server in scenario.Servers)
        {
            Assert.Empty(await server.QueryAsync(query, scenario.Healthy));
            var fired = await server.QueryAsync(query, scenario.Split);
            Assert.Subset(
                fired.Select(alert => alert.Label("alertname")).ToHashSet(),
                new HashSet<string> { "MultiplePrimaries", "PrimariesDiverged" }
            );
            Assert.All(fired, alert => Assert.Equal("orders", alert.Label("cluster")));
        }
    }

    [Fact]
    public void All_queried_metrics_and_labels_exist()
    {
        scenario.Need();
        var page = Series.Parse(MergePages(scenario.HealthyPage + scenario.SplitPage + scenario.LastPage));
        var expressions = AlertRulesFile
            .Texts()
            .Concat(
                Dashboard.All.SelectMany(one => one.Drawn.SelectMany(Expressions).Concat(one.Annotations.Select(Expr)))
            );
        var asked = expressions.SelectMany(text => Metric().Matches(text)).ToArray();

        Assert.NotEmpty(asked);
        foreach (var metric in asked)
        {
            var labels = Matcher().Matches(metric.Groups[2].Value).Select(label => label.Groups[1].Value);
            Assert.True(
                page.Any(series => series.Name == metric.Groups[1].Value && labels.All(label => Has(series, label))),
                $"{metric.Value} is asked for, and not on the page"
            );
        }
    }

    /// <summary>
    /// The page includes scraped metrics and custom queries. Metrics of built-in collectors keep the names of
    /// postgres_exporter, even where promtool objects.
    /// </summary>
    [Fact]
    public async Task Promtool_accepts_the_metrics_during_a_split()
    {
        scenario.Need();
        Promtool.Need();

        var (exitCode, output) = await Promtool.RunAsync(Path.GetTempPath(), ["check", "metrics"], scenario.SplitPage);

        Assert.Contains("pg_sessions_age_seconds_bucket{", scenario.SplitPage, StringComparison.Ordinal);
        Assert.True(exitCode is 0 or OnlyLinted, output);
        Assert.DoesNotMatch(
            @"(?m)^(primacy_|process_|pg_(sessions|replication|postmaster|exporter|scrape|up))",
            output
        );
    }

    [Fact]
    public async Task Prometheus_scrapes_the_OpenMetrics_format()
    {
        scenario.Need();
        Assert.NotEmpty(scenario.Proxy!.Requests);
        Assert.All(
            scenario.Proxy.Requests,
            one =>
            {
                Assert.Contains("application/openmetrics-text", one.Accept, StringComparison.Ordinal);
                Assert.StartsWith(
                    "application/openmetrics-text; version=1.0.0",
                    one.ContentType,
                    StringComparison.Ordinal
                );
            }
        );
        foreach (var server in scenario.Servers)
        {
            // A scrape can exceed its timeout of one second on a busy machine, but a parsing error would persist.
            await Eventually.Holds(
                async () => (await ErrorsAsync(server)).All(error => error.Length == 0),
                "the last scrape of each was taken"
            );
            var scraped = await server.QueryAsync(
                "count(pg_up{job='kubernetes-service-endpoints'} == 1)",
                scenario.Healthy
            );
            Assert.Equal(3, Assert.Single(scraped).Values[0]);
        }
    }

    /// <summary>Returns the last scrape error of each target.</summary>
    static async Task<IReadOnlyList<string>> ErrorsAsync(PrometheusServer server)
    {
        var targets = (await server.GetAsync("/api/v1/targets")).GetProperty("activeTargets").EnumerateArray();
        return [.. targets.Select(target => target.GetProperty("lastError").GetString()!)];
    }

    /// <summary>Prometheus adds the labels job and instance.</summary>
    static bool Has(Series series, string label) =>
        label is "job" or "instance" || $",{series.Labels}".Contains($",{label}=", StringComparison.Ordinal);

    /// <summary>Merges pages and removes duplicate metadata lines.</summary>
    static string MergePages(string pages) =>
        string.Join(
            '\n',
            pages.Split('\n').Where(line => line.StartsWith("# TYPE", StringComparison.Ordinal)).Distinct()
        )
        + "\n"
        + string.Join('\n', pages.Split('\n').Where(line => !line.StartsWith('#')));

    static IEnumerable<string> Expressions(JsonNode panel) => panel["targets"]!.AsArray().Select(one => Expr(one!));

    static string Expr(JsonNode one) => Dashboard.Text(one, "expr");

    static string Format(IEnumerable<QueriedSeries> all) =>
        string.Join(' ', all.Select(one => $"{Name(one)}={one.Values[0]}").Order(StringComparer.Ordinal));

    /// <summary>Returns the label value that distinguishes a series within its panel.</summary>
    static string Name(QueriedSeries one) => DistinguishingLabels.Select(one.Label).First(label => label.Length > 0);

    [GeneratedRegex(@"label_values\((\w+), (\w+)\)")]
    private static partial Regex LabelValues();

    /// <summary>
    /// Matches metrics of Primacy and the original exporter, but not recording rules (which contain colons) or labels.
    /// </summary>
    [GeneratedRegex(@"(?<![\w:])((?:primacy|pg)_\w+)(?![\w:])(?:\{([^}]*)\})?")]
    private static partial Regex Metric();

    [GeneratedRegex(@"(\w+)\s*[=!]")]
    private static partial Regex Matcher();
}
