using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Kubernetes.Presets;

namespace Primacy.Tests.Kubernetes;

/// <summary>Runs the discovery on manifests, without an API server.</summary>
static class ManifestDiscovery
{
    static readonly ObjectReader Reader = new(BuiltInPresets.Annotations.ToHashSet());

    /// <summary>Applies all presets.</summary>
    public static DiscoveryResult In(IEnumerable<JsonObject> manifests) =>
        In([.. manifests.Select(Read)], BuiltInPresets.All);

    public static DiscoveryResult In(KubernetesObject[] objects, IEnumerable<IPreset> presets) =>
        ClusterAssembler.Assemble(
            presets.Select(preset =>
                (
                    preset,
                    (IReadOnlyCollection<KubernetesObject>)
                        objects.Where(item => preset.Selectors.Any(selector => IsSelected(selector, item))).ToArray()
                )
            )
        );

    public static KubernetesObject Read(JsonObject manifest)
    {
        var copy = manifest.DeepClone().AsObject();
        copy["metadata"]!["namespace"] ??= "shop";
        var raw = copy.Deserialize(KubernetesJson.Default.RawObject)!;
        return Reader.Read(KindOf(manifest), raw)!;
    }

    static ObjectKind KindOf(JsonObject manifest) =>
        manifest["kind"]!.GetValue<string>() is "Cluster"
            ? manifest["apiVersion"]!.GetValue<string>().Contains("enterprisedb", StringComparison.Ordinal)
                ? ObjectKind.EdbCluster
                : ObjectKind.CnpgCluster
            : Enum.Parse<ObjectKind>(manifest["kind"]!.GetValue<string>());

    static bool IsSelected(ObjectSelector selector, KubernetesObject item) =>
        ((item as CnpgCluster)?.Kind.ToString() ?? item.GetType().Name) == selector.Kind.ToString()
        && LabelSelector.Matches(selector.Labels, item.Meta);
}

/// <summary>Evaluates label selectors as the API server does.</summary>
static class LabelSelector
{
    public static bool Matches(string? selector, ObjectMeta meta) =>
        selector is null || Requirements(selector).All(requirement => Holds(requirement, meta));

    /// <summary>Splits at commas that are not within parentheses.</summary>
    static IEnumerable<string> Requirements(string selector)
    {
        var (start, depth) = (0, 0);
        for (var i = 0; i <= selector.Length; i++)
        {
            if (i == selector.Length || (selector[i] == ',' && depth == 0))
            {
                yield return selector[start..i].Trim();
                start = i + 1;
            }
            else
            {
                depth += selector[i] switch
                {
                    '(' => 1,
                    ')' => -1,
                    _ => 0,
                };
            }
        }
    }

    static bool Holds(string requirement, ObjectMeta meta)
    {
        if (requirement.StartsWith('!'))
            return meta.Label(requirement[1..]) is null;
        if (requirement.Split(" in ") is [var key, var values])
            return meta.Label(key) is { } value && Values(values).Contains(value);
        if (requirement.Split(" notin ") is [var other, var unwanted])
            return meta.Label(other) is not { } value || !Values(unwanted).Contains(value);
        return requirement.Split('=') is [var name, var wanted]
            ? meta.Label(name) == wanted
            : meta.Label(requirement) is not null;
    }

    static string[] Values(string list) => list.Trim('(', ')').Split(',');
}
