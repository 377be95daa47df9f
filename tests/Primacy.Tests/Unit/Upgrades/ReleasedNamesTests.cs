using System.Text.RegularExpressions;
using Primacy.Tests.Deployment;
using Primacy.Tests.Documentation;
using Primacy.Tests.Tidy;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Upgrades;

/// <summary>Names that users of a release have written into files and queries exist in every later one.</summary>
public sealed partial class ReleasedNamesTests
{
    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public void Metrics_OfEarlierRelease_AreExported(string release)
    {
        const string Page = "tests/Primacy.Tests/Golden/metrics.txt";
        var current = Series(File.ReadLines(Path.Combine(Repository.Root, Page))).ToHashSet();

        AssertContains(current, Series(File.ReadLines(new ReleaseSample(release)["metrics-page.txt"])));
    }

    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public void ConfigurationKeys_OfEarlierRelease_AreInManual(string release)
    {
        var rows = ManualText.All.Split('\n').Where(line => line.TrimStart().StartsWith('|'));
        var current = rows.SelectMany(row => Code().Matches(row)).Select(name => name.Groups[1].Value).ToHashSet();

        AssertContains(current, File.ReadLines(new ReleaseSample(release)["configuration-keys.txt"]));
    }

    [Theory]
    [MemberData(nameof(ReleaseSample.All), MemberType = typeof(ReleaseSample))]
    public void ChartValues_OfEarlierRelease_AreInChart(string release)
    {
        var current = Values(File.ReadAllText(Path.Combine(Repository.Root, "deploy/helm/primacy/values.yaml")))
            .ToHashSet();
        var released = File.ReadAllText(new ReleaseSample(release)["values.yaml"]);

        AssertContains(current, Values(released));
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
