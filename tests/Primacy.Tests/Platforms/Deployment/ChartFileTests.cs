using Primacy.Tests.Tidy;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>Tests the chart's files without rendering it.</summary>
public sealed class ChartFileTests
{
    /// <summary>
    /// Copies would diverge from the files for Prometheus and Grafana installations without the chart.
    /// </summary>
    [Fact]
    public void Rules_and_dashboards_are_symbolic_links()
    {
        var files = Path.Combine(Helm.Chart, "files");
        string[] linked =
        [
            .. Directory
                .EnumerateFiles(files, "*", SearchOption.AllDirectories)
                .Select(path => File.ResolveLinkTarget(path, returnFinalTarget: true)?.FullName ?? path)
                .Order(),
        ];

        var deploy = Path.Combine(Repository.Root, "deploy");
        string[] originals =
        [
            .. Directory.EnumerateFiles(Path.Combine(deploy, "grafana"), "*.json"),
            .. Directory.EnumerateFiles(Path.Combine(deploy, "prometheus"), "*.rules.yaml"),
        ];
        Assert.Equal(originals.Order(), linked);
    }

    [Fact]
    public void The_README_documents_exactly_the_existing_values()
    {
        var page = File.ReadAllText(Path.Combine(Helm.Chart, "README.md")).Split("## Values")[1];
        string[] named =
        [
            .. page.Split('\n')
                .Where(line => line.StartsWith("| `", StringComparison.Ordinal))
                .SelectMany(line => line.Split('|')[1].Split('`').Where((_, at) => at % 2 == 1))
                .Order(StringComparer.Ordinal),
        ];

        Assert.Equal(Values().Order(StringComparer.Ordinal), named);
    }

    /// <summary>Lists the paths of the values that the chart defines itself.</summary>
    static IEnumerable<string> Values()
    {
        string[] whole = ["resources", "podSecurityContext", "securityContext"];
        var stream = new YamlStream();
        stream.Load(new StringReader(File.ReadAllText(Path.Combine(Helm.Chart, "values.yaml"))));
        foreach (var (key, value) in (YamlMappingNode)stream.Documents[0].RootNode)
        {
            if (value is not YamlMappingNode { Children.Count: > 0 } parts || whole.Contains(key.ToString()))
                yield return key.ToString();
            else
            {
                foreach (var (part, _) in parts)
                    yield return $"{key}.{part}";
            }
        }
    }
}
