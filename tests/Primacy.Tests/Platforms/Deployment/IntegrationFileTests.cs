using System.Text.RegularExpressions;
using CliWrap.Buffered;
using Primacy.Tests.Failovers;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>The files for other monitoring systems. A single server is healthy, but not ready for a failover.</summary>
public sealed partial class IntegrationFileTests
{
    const string Icinga = "/usr/sbin/icinga2";

    [Fact]
    public async Task Icinga_RunsTheCheckCommand()
    {
        Assert.SkipUnless(File.Exists(Icinga), "needs icinga2");
        await using var lab = await WatchedLab.StartAsync(instances: 1);
        var results = lab.Files["results"];
        await File.WriteAllTextAsync(
            lab.Files["main.conf"],
            $$"""
            include "{{lab.Example("icinga2.conf", ("/usr/bin/primacy", TestedProgram.Path))}}"
            object CheckerComponent "checker" {}
            object PerfdataWriter "results" {
              host_temp_path = "{{results}}"
              host_perfdata_path = "{{results}}.done"
              service_temp_path = "{{lab.Files["services"]}}"
              service_perfdata_path = "{{lab.Files["services.done"]}}"
              host_format_template = "$host.name$ $host.state$ $host.output$"
              rotation_interval = 1s
            }
            template Host "all" default { check_command = "primacy"; check_interval = 3s; retry_interval = 3s }
            object Host "verdict" { vars.primacy_connection = "host=127.0.0.1 port={{lab.Servers.Lab.Instances[
                0
            ].RealPort}} user=primacy" }
            object Host "failover" { vars = { primacy_config = "{{lab.Configuration}}", primacy_cluster = "orders", primacy_ready = true } }
            """,
            TestContext.Current.CancellationToken
        );
        string[] directories = ["DataDir", "LogDir", "CacheDir", "SpoolDir", "InitRunDir", "ZonesDir"];
        var group = (await lab.RunAsync("id", "-gn")).StandardOutput.Trim();

        lab.Start(
            Icinga,
            [
                "daemon",
                "-c",
                lab.Files["main.conf"],
                "-DNodeName=test",
                $"-DRunAsUser={Environment.UserName}",
                $"-DRunAsGroup={group}",
                .. directories.Select(name => $"-D{name}={Directory.CreateDirectory(lab.Files[name])}"),
            ]
        );

        foreach (var expected in new[] { "verdict UP OK - ", "failover DOWN CRITICAL - orders: not-ready" })
            await Eventually.Holds(
                () =>
                    Directory
                        .GetFiles(lab.Files.Path, "results.done*")
                        .Any(file => File.ReadAllText(file).Contains(expected, StringComparison.Ordinal)),
                expected
            );
    }

    /// <summary>Checkmk's agent passes everything after the first word of a line to a shell.</summary>
    [Fact]
    public async Task CheckmkCommands_ReturnPluginStates()
    {
        await using var lab = await WatchedLab.StartAsync(instances: 1);
        var file = lab.Example("mrpe.cfg", ("/usr/bin/primacy", TestedProgram.Path), ("/etc/primacy", lab.Files.Path));

        var results = await Task.WhenAll(
            File.ReadLines(file)
                .Where(line => !line.StartsWith('#'))
                .Select(line => lab.RunAsync("sh", "-c", line.Split(' ', 2)[1]))
        );

        Assert.Equal([0, 2], results.Select(result => result.ExitCode));
    }

    [Fact]
    public async Task AlertList_HasValidQueriesOfExportedSeries()
    {
        Promtool.Need();
        var (list, cancellation) = (new YamlStream(), TestContext.Current.CancellationToken);
        using var text = File.OpenText(Path.Combine(AlertRulesFile.Directory, "alert-list.yaml"));
        list.Load(text);
        var rules = string.Join(
            ", ",
            ((YamlSequenceNode)list.Documents[0].RootNode["rules"]).Select(
                (rule, i) => $"{{ alert: A{i}, expr: '{rule["query"]}' }}"
            )
        );
        using var directory = new TemporaryDirectory();
        await File.WriteAllTextAsync(
            directory["rules.yaml"],
            $"groups: [{{ name: list, rules: [{rules}] }}]",
            cancellation
        );

        var (exit, output) = await Promtool.RunAsync(directory.Path, ["check", "rules", "rules.yaml"]);

        Assert.True(exit == 0, output);
        var page = await File.ReadAllTextAsync(Golden.Beside("Golden", "metrics.txt"), cancellation);
        Assert.All(NameOrLabel().Matches(rules), used => Assert.Contains(used.Value, page, StringComparison.Ordinal));
    }

    [Theory]
    [InlineData("", false)]
    [InlineData(", readiness: true", true)]
    public async Task Chart_AddsReadinessRulesOnlyOnRequest(string setting, bool isAdded)
    {
        Helm.Need();
        var objects = await Helm.TemplateAsync($"prometheusRule: {{ enabled: true{setting} }}");

        var groups = ((YamlSequenceNode)objects.Only("PrometheusRule").At("spec/groups"))
            .Select(group => $"{group["name"]}")
            .ToArray();
        Assert.Contains("primacy-clusters", groups);
        Assert.Equal(isAdded, groups.Contains("primacy-readiness"));
    }

    /// <summary>The route has the matcher that the Prometheus Operator adds to an AlertmanagerConfig.</summary>
    [Fact]
    public async Task Chart_Alerts_ReachTheRouteOfItsNamespace()
    {
        const string Amtool = "/usr/bin/amtool";
        Helm.Need();
        Promtool.Need();
        Assert.SkipUnless(File.Exists(Amtool), "needs amtool");
        using var directory = new TemporaryDirectory();
        var cancellation = TestContext.Current.CancellationToken;
        var objects = await Helm.TemplateAsync("prometheusRule: { enabled: true, readiness: true }");
        var rules = objects.Only("PrometheusRule").At("spec");
        await using (var file = File.CreateText(directory["rules.yaml"]))
            new YamlStream(new YamlDocument(rules)).Save(file, assignAnchors: false);
        // The second alert continues without its series, through a recording that has the new label.
        await File.WriteAllTextAsync(
            directory["test.yaml"],
            """
            rule_files: [rules.yaml]
            tests:
              - interval: 1m
                input_series:
                  - { series: 'primacy_build_info{job="p",instance="i"}', values: 1 1 stale }
                  - series: primacy_cluster_verdict{job="p",cluster="c",verdict="multiple-primaries"}
                    values: 1 1 stale
                  - { series: 'primacy_incident_firing{job="p",cluster="c",verdict="multiple-primaries"}', values: 1x5 }
                promql_expr_test:
                  - expr: count by (alertname, namespace) (ALERTS{alertstate="firing",severity="critical"})
                    eval_time: 5m
                    exp_samples:
                      - { labels: '{alertname="PrimacyIsDown",namespace="watching"}', value: 1 }
                      - { labels: '{alertname="MultiplePrimaries",namespace="watching"}', value: 1 }
            """,
            cancellation
        );
        await File.WriteAllTextAsync(
            directory["routes.yaml"],
            """
            route: { receiver: default, routes: [{ receiver: team, matchers: ['namespace="watching"'] }] }
            receivers: [{ name: default }, { name: team }]
            """,
            cancellation
        );
        var labels = ((YamlSequenceNode)rules["groups"])
            .SelectMany(group => (YamlSequenceNode)group["rules"])
            .Where(rule => ((YamlMappingNode)rule).Children.ContainsKey("alert"))
            .Select(rule => $"namespace={rule.At("labels/namespace")}");

        var (exit, output) = await Promtool.RunAsync(directory.Path, ["test", "rules", "test.yaml"]);
        var route = await CliWrap
            .Cli.Wrap(Amtool)
            .WithArguments([
                "config",
                "routes",
                "test",
                "--config.file",
                directory["routes.yaml"],
                Assert.Single(labels.Distinct()),
            ])
            .ExecuteBufferedAsync(cancellation);

        Assert.True(exit == 0, output);
        Assert.Equal("team", route.StandardOutput.Trim());
    }

    [GeneratedRegex("""primacy_\w+|verdict="[^"]+.""")]
    private static partial Regex NameOrLabel();
}
