using Primacy.Analysis;
using Primacy.Tests.Documentation;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>Tests the alerting rules of deploy/prometheus with promtool and checks their annotations.</summary>
public sealed class AlertRulesTests
{
    /// <summary>The page that alerts link to. The rules use the address of Primacy in prometheus.yaml.</summary>
    const string Manual = "http://primacy:9432/docs/paged";

    public static TheoryData<string> Names => [.. AlertRulesFile.Read().Alerts.Select(alert => alert.Name)];

    public static TheoryData<string> NotifiedVerdicts =>
        [
            .. VerdictCodes
                .All.Where(code => code.Severity is Severity.Warning or Severity.Critical)
                .Select(code => code.Slug),
        ];

    [Theory]
    [InlineData("check", "rules", AlertRulesFile.Name)]
    [InlineData("check", "config", "prometheus.yaml")]
    public async Task Promtool_accepts_rules_and_configuration(params string[] arguments)
    {
        Promtool.Need();

        var (exitCode, output) = await Promtool.RunAsync(AlertRulesFile.Directory, arguments);

        Assert.True(exitCode == 0, output);
    }

    [Fact]
    public async Task The_unit_tests_of_the_rules_pass()
    {
        Promtool.Need();
        Assert.NotEmpty(AlertRulesFile.Tests);

        var (exitCode, output) = await Promtool.RunAsync(
            AlertRulesFile.Directory,
            ["test", "rules", .. AlertRulesFile.Tests]
        );

        Assert.True(exitCode == 0, output);
    }

    /// <summary>
    /// Checks the unit tests by mutating each alert: they must fail if it never fires, always fires, or fires without
    /// its delay. eng/check/mutate runs this.
    /// </summary>
    [Theory]
    [Trait("Category", "Mutation")]
    [MemberData(nameof(Names))]
    public async Task The_unit_tests_fail_if_an_alert_never_fires_always_fires_or_fires_too_early(string name)
    {
        Promtool.Need();

        await FailsAsync(name, alert => alert.Node.Children["expr"] = new YamlScalarNode("vector(1) > 2"));
        await FailsAsync(name, alert => alert.Node.Children["expr"] = new YamlScalarNode("vector(1)"));
        if (AlertRulesFile.Read().Alert(name).For is { })
            await FailsAsync(name, alert => alert.Node.Children.Remove("for"));
    }

    [Theory]
    [MemberData(nameof(Names))]
    public void An_alert_has_a_severity_a_cluster_and_a_runbook(string name)
    {
        var alert = AlertRulesFile.Read().Alert(name);

        Assert.True(alert.Severity is "critical" or "warning", alert.Severity);
        Assert.Contains("Labels.cluster", AnyLabels(alert.Summary + alert.Description), StringComparison.Ordinal);
        Assert.StartsWith(Manual, alert.Runbook, StringComparison.Ordinal);
        Assert.Contains(
            $"| [`{name}`]({alert.Runbook[Manual.Length..]}) | {alert.Severity} |",
            ManualText.Pages["paged"],
            StringComparison.Ordinal
        );
        Assert.Contains(
            $"## {alert.Runbook[Manual.Length..].TrimStart('#')}\n",
            ManualText.Pages["paged"],
            StringComparison.OrdinalIgnoreCase
        );
    }

    [Theory]
    [MemberData(nameof(NotifiedVerdicts))]
    public void Every_notified_verdict_has_an_alert_with_the_same_severity(string slug)
    {
        var code = VerdictCodes.FromSlug(slug)!.Value;
        var alert = AlertRulesFile.Read().Alert(code.AlertName);

        Assert.Equal(code.Severity.ToString(), alert.Severity, ignoreCase: true);
        Assert.Equal($"{Manual}#{code.Slug}", alert.Runbook);
        Assert.Contains($"verdict=\"{code.Slug}\"", alert.Node.Children["expr"].ToString(), StringComparison.Ordinal);
    }

    static async Task FailsAsync(string name, Action<AlertRule> change)
    {
        using var directory = new TemporaryDirectory();
        // Each file takes most of a second, so only those that mention the alert are run.
        string[] tests =
        [
            .. AlertRulesFile.Tests.Where(test => File.ReadAllText(test).Contains(name, StringComparison.Ordinal)),
        ];
        foreach (var test in tests)
            File.Copy(test, directory[Path.GetFileName(test)]);
        var rules = AlertRulesFile.Read();
        change(rules.Alert(name));
        rules.Write(directory[AlertRulesFile.Name]);

        var (exitCode, output) = await Promtool.RunAsync(
            directory.Path,
            ["test", "rules", .. tests.Select(test => Path.GetFileName(test)!)]
        );

        Assert.True(exitCode == 1, output);
        Assert.Contains("FAILED", output, StringComparison.Ordinal);
        Assert.Contains(name, output, StringComparison.Ordinal);
    }

    /// <summary>Queries refer to the labels of an alert as $labels and to those of a query result as .Labels.</summary>
    static string AnyLabels(string template) => template.Replace("$labels", ".Labels", StringComparison.Ordinal);
}
