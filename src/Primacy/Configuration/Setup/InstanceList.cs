using Primacy.Configuration.Yaml;

namespace Primacy.Configuration.Setup;

/// <summary>Adds members to the text of a configuration, which keeps its comments and its layout.</summary>
internal static class InstanceList
{
    /// <summary>Returns the new text; null unless the cluster has a list <c>instances</c> of its own.</summary>
    /// <param name="entries">The new items, in the flow style of YAML.</param>
    public static string? Add(string text, string cluster, IReadOnlyList<string> entries)
    {
        if (
            Find(text, cluster)
            is not { At: { Line: { } start, Column: { } column }, Items: [.., { At.Line: { } lastItem }] } list
        )
            return null;
        var newLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
        var lines = text.ReplaceLineEndings("\n").Split('\n').ToList();
        var (first, last) = (start - 1, lastItem - 1);
        if (lines[first].ElementAtOrDefault(column - 1) is '[')
            lines[first] = lines[first].Insert(column, $"{string.Join(", ", entries)}, ");
        else
        {
            // The last item ends before the next line that is not indented beyond its dash.
            var indent = IndentOf(lines[last]);
            var end = last + 1 + lines.Skip(last + 1).TakeWhile(line => IndentOf(line) > indent).Count();
            lines.InsertRange(end, entries.Select(entry => $"{new string(' ', indent)}- {entry}"));
        }
        var changed = string.Join(newLine, lines);
        return Find(changed, cluster)?.Items.Count == list.Items.Count + entries.Count ? changed : null;
    }

    static YamlNode.Sequence? Find(string text, string cluster)
    {
        using var reader = new StringReader(text);
        var clusters = (ValueOf(YamlReader.Read("", reader, new Problems()), "clusters") as YamlNode.Sequence)?.Items;
        var own = clusters?.FirstOrDefault(one => (ValueOf(one, "name") as YamlNode.Text)?.Value == cluster);
        var list = ValueOf(own, "instances") as YamlNode.Sequence;
        // With an anchor, several clusters can share a list.
        return clusters?.Count(one => ReferenceEquals(ValueOf(one, "instances"), list)) == 1 ? list : null;
    }

    public static YamlNode? ValueOf(YamlNode? node, string key) =>
        (node as YamlNode.Mapping)?.Entries.FirstOrDefault(entry => entry.Key.Value == key).Value;

    public static int IndentOf(string line) => line.Length - line.TrimStart(' ').Length;
}
