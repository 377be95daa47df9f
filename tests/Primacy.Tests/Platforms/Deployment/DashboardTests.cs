using System.Diagnostics;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Tests.Tidy;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>Tests the dashboards of deploy/grafana as far as possible without Grafana.</summary>
public sealed class DashboardTests
{
    const string DataSource = "${datasource}";
    const int CannotFetch = 3;

    public static TheoryData<string> Names => [.. Dashboard.All.Select(dashboard => dashboard.Name)];

    [Fact]
    public void Exactly_the_critical_verdicts_are_red()
    {
        var pattern = Assert.Single(
            from panel in Dashboard.All.SelectMany(dashboard => dashboard.Drawn)
            from rule in panel["fieldConfig"]?["overrides"]?.AsArray() ?? []
            where Dashboard.Text(rule!["matcher"]!, "id") == "byRegexp"
            where rule!["properties"]!.ToJsonString().Contains("\"color\":\"red\"", StringComparison.Ordinal)
            select Dashboard.Text(rule!["matcher"]!, "options").Trim('/')
        );

        Assert.Equal(
            VerdictCodes.All.Where(code => code.Severity is Severity.Critical),
            VerdictCodes.All.Where(code => Regex.IsMatch($"orders {code.Slug}", pattern))
        );
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void Panels_have_unique_IDs_and_do_not_overlap(string name)
    {
        var panels = Dashboard.Of(name).Panels.ToArray();

        Assert.Equal(panels.Length, panels.Select(panel => Number(panel, "id")).Distinct().Count());
        var cells = panels.SelectMany(Cells).ToArray();
        Assert.All(cells, cell => Assert.InRange(cell.X, 0, 23));
        Assert.Equal(cells.Length, cells.Distinct().Count());
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void All_queries_use_the_selected_data_source(string name)
    {
        var dashboard = Dashboard.Of(name);
        var targets = dashboard.Drawn.SelectMany(panel => panel["targets"]!.AsArray()).ToArray();

        Assert.NotEmpty(targets);
        Assert.All(targets, target => Assert.NotEmpty(Dashboard.Text(target!, "expr")));
        Assert.All(
            dashboard
                .Drawn.Concat(targets)
                .Concat(dashboard.Annotations)
                .Concat(dashboard.Variables.Where(one => Dashboard.Text(one, "type") is "query")),
            one => Assert.Equal(DataSource, Dashboard.Text(one!["datasource"]!, "uid"))
        );
        Assert.All(dashboard.Drawn, panel => Assert.NotEmpty(Dashboard.Text(panel, "description")));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void The_data_source_is_an_import_parameter_and_a_variable(string name)
    {
        var dashboard = Dashboard.Of(name);

        var input = Assert.Single(dashboard.Json["__inputs"]!.AsArray());
        Assert.Equal("datasource", Dashboard.Text(input!, "type"));
        Assert.Equal("prometheus", Dashboard.Text(input!, "pluginId"));
        Assert.Equal(["datasource", "cluster"], dashboard.Variables.Take(2).Select(one => Dashboard.Text(one, "name")));
        var chosen = dashboard.Variables.First()["current"]!;
        Assert.Equal($"${{{Dashboard.Text(input!, "name")}}}", Dashboard.Text(chosen, "value"));
        var required = dashboard.Json["__requires"]!.AsArray().Select(one => Dashboard.Text(one!, "id"));
        Assert.Empty(dashboard.Drawn.Select(panel => Dashboard.Text(panel, "type")).Except(required));
    }

    [Fact]
    public void Every_dashboard_has_a_unique_UID() =>
        Assert.Equal(
            Dashboard.All.Count,
            Dashboard.All.Select(dashboard => Dashboard.Text(dashboard.Json, "uid")).Distinct().Count()
        );

    [Fact]
    public void Provisioning_file_has_the_version_and_type_that_Grafana_expects()
    {
        var yaml = new YamlStream();
        using var text = File.OpenText(Path.Combine(Dashboard.Directory, "provisioning", "dashboards", "primacy.yaml"));
        yaml.Load(text);
        var root = yaml.Documents[0].RootNode;

        Assert.Equal("1", root["apiVersion"].ToString());
        Assert.Equal("file", Assert.Single((YamlSequenceNode)root["providers"])["type"].ToString());
    }

    /// <summary>The script eng/check/dashboards fetches Grafana's schema.</summary>
    [Fact]
    public async Task Dashboards_match_Grafanas_schema()
    {
        Assert.SkipUnless(OnPath("npm"), "npm is not installed, which fetches Grafana's schema");

        using var check = Process.Start(
            new ProcessStartInfo(Path.Combine(Repository.Root, "eng", "check", "dashboards"))
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
            }
        )!;
        var errors = check.StandardError.ReadToEndAsync(TestContext.Current.CancellationToken);
        var output = await check.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await check.WaitForExitAsync(TestContext.Current.CancellationToken);

        Assert.SkipWhen(check.ExitCode == CannotFetch, "Grafana's schema cannot be fetched");
        Assert.True(check.ExitCode == 0, output + await errors);
        Assert.StartsWith($"{Dashboard.All.Count} dashboards", output, StringComparison.Ordinal);
    }

    static bool OnPath(string program) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(Path.PathSeparator)
            .Any(folder => File.Exists(Path.Combine(folder, program)));

    static IEnumerable<(int X, int Y)> Cells(JsonNode panel)
    {
        var grid = panel["gridPos"]!;
        return from x in Enumerable.Range(Number(grid, "x"), Number(grid, "w"))
            from y in Enumerable.Range(Number(grid, "y"), Number(grid, "h"))
            select (x, y);
    }

    static int Number(JsonNode node, string key) => node[key]!.GetValue<int>();
}
