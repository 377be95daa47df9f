using System.Text.RegularExpressions;
using Primacy.Tests.Deployment;
using Primacy.Tests.Documentation;
using Primacy.Tests.Tidy;
using Xunit;
using YamlDotNet.RepresentationModel;
using RemovedSettings = Primacy.Configuration.Yaml.RemovedSettings;

namespace Primacy.Tests.Upgrades;

/// <summary>Names that users of the last release have written into files and queries still exist.</summary>
public sealed partial class ReleasedNamesTests
{
    [Fact]
    public void Metrics_OfLastRelease_AreExported()
    {
        const string Page = "tests/Primacy.Tests/Golden/metrics.txt";
        var current = Series(File.ReadLines(Path.Combine(Repository.Root, Page))).ToHashSet();

        AssertContains(current, Series(File.ReadLines(ReleaseSample.Baseline["metrics-page.txt"])));
    }

    [Fact]
    public void ConfigurationKeys_OfLastRelease_AreInManual()
    {
        var rows = ManualText.All.Split('\n').Where(line => line.TrimStart().StartsWith('|'));
        var current = rows.SelectMany(row => Code().Matches(row)).Select(name => name.Groups[1].Value).ToHashSet();
        var released = File.ReadLines(ReleaseSample.Baseline["configuration-keys.txt"]);

        AssertContains(current, released.Where(key => RemovedSettings.FindError(key) is null));
    }

    [Fact]
    public void ChartValues_OfLastRelease_AreInChart()
    {
        var current = Values(File.ReadAllText(Path.Combine(Repository.Root, "deploy/helm/primacy/values.yaml")))
            .ToHashSet();
        var released = File.ReadAllText(ReleaseSample.Baseline["values.yaml"]);

        AssertContains(current, Values(released).Except([".repair.cloudNativePg"]));
    }

    static void AssertContains(HashSet<string> current, IEnumerable<string> released)
    {
        var names = released.Distinct().ToArray();
        Assert.NotEmpty(names);
        Repository.AssertNone(names.Where(name => !current.Contains(name)));
    }

    /// <summary>Returns the metrics of a page with their types and the names of their labels.</summary>
    static IEnumerable<string> Series(IEnumerable<string> page) =>
        from line in page
        where line.Length > 0 && !line.StartsWith("# HELP", StringComparison.Ordinal)
        select line[0] == '#' ? line : LabelValue().Replace(line[..line.LastIndexOf(' ')], "");

    static IEnumerable<string> Values(string yaml)
    {
        var stream = new YamlStream();
        stream.Load(new StringReader(yaml));
        return Values(stream.Documents[0].RootNode, "");
    }

    static IEnumerable<string> Values(YamlNode node, string path) =>
        node is YamlMappingNode mapping
            ? mapping.SelectMany(one => Values(one.Value, $"{path}.{one.Key}").Prepend($"{path}.{one.Key}"))
            : [];

    [GeneratedRegex(@"=""(\\.|[^""\\])*""")]
    private static partial Regex LabelValue();

    [GeneratedRegex("`([^`]+)`")]
    private static partial Regex Code();
}
