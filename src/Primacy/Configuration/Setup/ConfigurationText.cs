using System.Text.Json.Nodes;
using Primacy.Configuration.Yaml;
using static Primacy.Configuration.Setup.InstanceList;

namespace Primacy.Configuration.Setup;

/// <summary>
/// Edits the text of a configuration, which keeps its comments and its layout. An edit returns null if the result
/// would differ in anything else, as it does for a shared anchor.
/// </summary>
internal static class ConfigurationText
{
    /// <summary>Returns the value at a path of keys; null if there is none.</summary>
    /// <param name="cluster">The cluster in which the path begins; null for the top of the file.</param>
    public static YamlNode? Find(string text, string? cluster, params string[] keys) =>
        keys.Aggregate(Open(text, cluster)?.Node as YamlNode, ValueOf);

    /// <param name="cluster">The cluster that has the section; null for the top of the file.</param>
    /// <param name="section">The mapping that has the key; null if the key is outside of one.</param>
    /// <param name="value">The value in the flow style of YAML.</param>
    public static string? Set(string text, string? cluster, string? section, string key, string value)
    {
        if (Open(text, cluster) is not var (owner, json))
            return null;
        var (node, entry) = (section is null ? owner : ValueOf(owner, section), $"{key}: {value}");
        // Only 'repair' has a short form, which is its mode.
        if (section is not null && node is not YamlNode.Mapping)
            json[section] = node is YamlNode.Text word ? new JsonObject { ["mode"] = word.Value } : new JsonObject();
        (section is null ? json : json[section]!)[key] = Parse(value)?.ToJson();
        var changed = node switch
        {
            YamlNode.Text mode when key is "mode" => Replace(text, mode, $"{{ {entry} }}"),
            YamlNode.Text mode => Replace(text, mode, $"{{ mode: {mode.Value}, {entry} }}"),
            _ when ValueOf(node, key) is YamlNode.Text old => Replace(text, old, value),
            YamlNode.Mapping keys when ValueOf(keys, key) is null => Insert(text, keys, entry),
            null => Insert(text, owner, $"{section}: {{ {entry} }}"),
            _ => text,
        };
        return Verify(changed, json.Root);
    }

    /// <summary>Removes a key with a single value from a section at the top of the file.</summary>
    public static string? Remove(string text, string section, string key)
    {
        if (
            Open(text, null) is not var (root, json)
            || ValueOf(root, section) is not YamlNode.Mapping keys
            || keys.Entries.FirstOrDefault(one => one.Key.Value == key) is not (var name, YamlNode.Text value)
        )
            return null;
        var (start, end) = (OffsetOf(text, name), OffsetOf(text, value) + value.Value.Length);
        if (keys.Entries.Count > 1)
        {
            json[section]!.AsObject().Remove(key);
            return Verify(text[..start] + text[end..].TrimStart(','), json);
        }
        json.Remove(section);
        start = OffsetOf(text, root.Entries.First(one => one.Key.Value == section).Key);
        return Verify(text[..start] + text[end..].TrimStart(' ', '}'), json);
    }

    /// <summary>Appends an item in block style to the list <c>clusters</c>, if that has the same style.</summary>
    public static string? AddCluster(string text, string item)
    {
        if (
            Open(text, null) is not var (root, json)
            || ValueOf(root, "clusters") is not YamlNode.Sequence { Items: [.., { At.Line: { } last }] }
        )
            return null;
        json["clusters"]!.AsArray().Add(Parse(item)!.ToJson()![0]!.DeepClone());
        var lines = text.ReplaceLineEndings("\n").Split('\n').ToList();
        var indent = IndentOf(lines[last - 1]);
        var rest = lines.Skip(last).TakeWhile(line => IndentOf(line) > indent || line.Trim() is "" or ['#', ..]);
        var end = last + rest.ToList().FindLastIndex(line => IndentOf(line) > indent) + 1;
        lines.InsertRange(end, item.Split('\n').Select(line => new string(' ', indent) + line));
        var newLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
        return Verify(string.Join(newLine, lines), json);
    }

    /// <summary>Returns a cluster or the top of the file, and its place in the JSON of the whole file.</summary>
    static (YamlNode.Mapping Node, JsonObject Json)? Open(string text, string? cluster)
    {
        if (Parse(text) is not YamlNode.Mapping root)
            return null;
        var json = root.ToJson()!.AsObject();
        if (cluster is null)
            return (root, json);
        var clusters = (ValueOf(root, "clusters") as YamlNode.Sequence)?.Items.ToList() ?? [];
        var index = clusters.FindIndex(one => (ValueOf(one, "name") as YamlNode.Text)?.Value == cluster);
        return index < 0 ? null : ((YamlNode.Mapping)clusters[index], json["clusters"]![index]!.AsObject());
    }

    /// <summary>Inserts an entry before the first one, in the style of the mapping.</summary>
    static string Insert(string text, YamlNode.Mapping mapping, string entry)
    {
        var start = OffsetOf(text, mapping);
        var newLine = text.Contains("\r\n", StringComparison.Ordinal) ? "\r\n" : "\n";
        return text[start] is '{'
            ? text.Insert(start + 1, $" {entry},")
            : text.Insert(start, entry + newLine + new string(' ', mapping.At.Column!.Value - 1));
    }

    static string Replace(string text, YamlNode.Text old, string value) =>
        text.Remove(OffsetOf(text, old), old.Value.Length).Insert(OffsetOf(text, old), value);

    static int OffsetOf(string text, YamlNode node) =>
        text.Split('\n').Take(node.At.Line!.Value - 1).Sum(line => line.Length + 1) + node.At.Column!.Value - 1;

    static string? Verify(string text, JsonNode expected) =>
        JsonNode.DeepEquals(Parse(text)?.ToJson(), expected) ? text : null;

    static YamlNode? Parse(string text)
    {
        using var reader = new StringReader(text);
        return YamlReader.Read("", reader, new Problems());
    }
}
