using Primacy.Sites;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads <c>separateSites:</c>, the pairs of clusters that are no longer sites of one database.</summary>
internal static class SeparateSitesReader
{
    const string Key = "separateSites";

    public static EquatableArray<SiteSeparation> Read(
        MappingReader file,
        IReadOnlyCollection<string> clusters,
        bool isDiscoveryOn
    )
    {
        List<SiteSeparation> pairs = [];
        foreach (var item in file.TakeList(Key)?.Items ?? [])
        {
            if (
                item is YamlNode.Sequence { Items: [YamlNode.Text one, YamlNode.Text other] }
                && one.Value != other.Value
            )
                pairs.Add(new(ReadName(one), ReadName(other)));
            else
                file.Problems.Add(item.At, $"'{Key}' must be a list of pairs of clusters, such as [[east, west]]");
        }
        return [.. pairs];

        // It is only a warning, because one of the two may have been removed since.
        string ReadName(YamlNode.Text name)
        {
            if (clusters.Contains(name.Value))
                return name.Value;
            if (isDiscoveryOn && MaintenanceReader.DiscoveredName(name.Value) is { } discovered)
                return discovered;
            file.Problems.Warn(name.At, $"unknown cluster '{name.Value}'.{Spelling.Suggest(name.Value, clusters)}");
            return name.Value;
        }
    }
}
