using Primacy.Tests.Kubernetes;
using Xunit;
using YamlDotNet.RepresentationModel;

namespace Primacy.Tests.Deployment;

/// <summary>The nodes that the chart prefers for Primacy's pods.</summary>
public sealed class ChartPlacementTests
{
    const string Affinity = "spec/template/spec/affinity";

    [Fact]
    public async Task Pod_ByDefault_AvoidsTheDatabasePodsOfEveryOperator()
    {
        var selectors = (await ListTermsAsync(""))
            .Select(one => (YamlMappingNode)one.At("labelSelector/matchLabels"))
            .ToArray();

        foreach (var cluster in OperatorClusters.All)
        {
            var labels = cluster.Manifests.First(one =>
                $"{one["kind"]}" is "Pod" && $"{one["metadata"]!["name"]}" == cluster.Instances[0]
            )["metadata"]!["labels"]!;
            Assert.True(
                selectors.Any(selector => selector.All(one => $"{labels[$"{one.Key}"]}" == $"{one.Value}")),
                cluster.Preset
            );
        }
    }

    [Theory]
    [InlineData("", "1.34.0", "namespaceSelector")]
    [InlineData("", "1.20.0", null)]
    [InlineData("discovery: { namespaces: [shop] }", "1.20.0", "namespaces")]
    public async Task Preference_ReachesOtherNamespaces_IfKubernetesCan(string values, string version, string? field) =>
        Assert.All(
            await ListTermsAsync(values, version),
            term =>
                Assert.Equal(
                    field,
                    term.Select(one => $"{one.Key}").Except(["topologyKey", "labelSelector"]).SingleOrDefault()
                )
        );

    [Fact]
    public async Task Affinity_OfTheUser_ReplacesThePreference()
    {
        var set = await RenderAsync("affinity: { nodeAffinity: {} }", "1.34.0");

        Assert.Equal("nodeAffinity", $"{Assert.Single((YamlMappingNode)set.At(Affinity)).Key}");
    }

    static async Task<YamlMappingNode[]> ListTermsAsync(string values, string version = "1.34.0")
    {
        var set = await RenderAsync(values, version);
        var terms = (YamlSequenceNode)
            set.At($"{Affinity}/podAntiAffinity/preferredDuringSchedulingIgnoredDuringExecution");
        return [.. terms.Select(one => (YamlMappingNode)one["podAffinityTerm"])];
    }

    static async Task<YamlMappingNode> RenderAsync(string values, string version)
    {
        Helm.Need();
        return (await Helm.TemplateAsync(values, "--kube-version", version)).Only("StatefulSet");
    }
}
