using Primacy.Tests.Tidy;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>The alerting rules in deploy/prometheus.</summary>
internal sealed class AlertRulesFile
{
    public const string Name = "primacy.rules.yaml";

    readonly YamlStream _yaml = [];

    AlertRulesFile(TextReader text) => _yaml.Load(text);

    public static string Directory { get; } = Path.Combine(Repository.Root, "deploy", "prometheus");

    /// <summary>The files with promtool's unit tests of the rules.</summary>
    public static IReadOnlyList<string> Tests { get; } =
    [.. System.IO.Directory.EnumerateFiles(Directory, "*.test.yaml").Order(StringComparer.Ordinal)];

    public IEnumerable<AlertRule> Alerts =>
        Rules
            .Where(rule => rule.Children.ContainsKey("alert"))
            .Select(rule => new AlertRule(rule.Children["alert"].ToString(), rule));

    IEnumerable<YamlMappingNode> Rules =>
        ((YamlSequenceNode)_yaml.Documents[0].RootNode["groups"])
            .SelectMany(group => (YamlSequenceNode)group["rules"])
            .Cast<YamlMappingNode>();

    public static AlertRulesFile Read()
    {
        using var text = File.OpenText(Path.Combine(Directory, Name));
        return new AlertRulesFile(text);
    }

    /// <summary>Returns all expressions, and all templates, which can contain queries.</summary>
    public static IEnumerable<string> Texts() =>
        Read()
            .Rules.SelectMany(rule =>
                rule.Children.TryGetValue("annotations", out var words)
                    ? [rule["expr"], words["summary"], words["description"]]
                    : new[] { rule["expr"] }
            )
            .Select(text => text.ToString());

    public AlertRule Alert(string name) => Alerts.Single(alert => alert.Name == name);

    public void Write(string path)
    {
        using var text = File.CreateText(path);
        _yaml.Save(text, assignAnchors: false);
    }
}

/// <summary>An alerting rule of deploy/prometheus that tests can modify.</summary>
internal sealed record AlertRule(string Name, YamlMappingNode Node)
{
    public string Severity => Text(Below("labels"), "severity");

    public string Summary => Text(Below("annotations"), "summary");

    public string Description => Text(Below("annotations"), "description");

    public string Runbook => Text(Below("annotations"), "runbook_url");

    public string? For => Node.Children.TryGetValue("for", out var value) ? value.ToString() : null;

    YamlMappingNode Below(string key) => (YamlMappingNode)Node.Children[key];

    static string Text(YamlMappingNode node, string key) => node.Children[key].ToString();
}
