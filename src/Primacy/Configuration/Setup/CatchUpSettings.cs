using System.Text.Json.Nodes;
using Primacy.Configuration.Yaml;

namespace Primacy.Configuration.Setup;

/// <summary>Adds the settings for catching up to the text of a configuration, which keeps its layout.</summary>
internal static class CatchUpSettings
{
    const string Key = "catchUp";

    /// <summary>Adds the listener; null if the layout does not allow that.</summary>
    public static string? AddListener(string text, string address)
    {
        if (Parse(text) is not YamlNode.Mapping root)
            return null;
        var expected = root.ToJson()!;
        expected[Key] = new JsonObject { ["listen"] = address };
        return Verify(Insert(text, root, $"{Key}: {{ listen: \"{address}\" }}"), expected);
    }

    /// <summary>Sets <c>repair.catchUp</c>; null if that would change more, as it does for a shared anchor.</summary>
    public static string? Allow(string text, string cluster)
    {
        var root = Parse(text);
        var clusters = (InstanceList.ValueOf(root, "clusters") as YamlNode.Sequence)?.Items.ToList() ?? [];
        var index = clusters.FindIndex(one => (InstanceList.ValueOf(one, "name") as YamlNode.Text)?.Value == cluster);
        if (index < 0)
            return null;
        var repair = InstanceList.ValueOf(clusters[index], "repair");
        var settings = repair is YamlNode.Text word
            ? new JsonObject { ["mode"] = word.Value }
            : repair?.ToJson() ?? new JsonObject();
        settings[Key] = true;
        var expected = root!.ToJson()!;
        expected["clusters"]![index]!["repair"] = settings;
        var changed = repair switch
        {
            YamlNode.Text mode => Replace(text, mode, $"{{ mode: {mode.Value}, {Key}: true }}"),
            _ when InstanceList.ValueOf(repair, Key) is YamlNode.Text off => Replace(text, off, "true"),
            YamlNode.Mapping keys => Insert(text, keys, $"{Key}: true"),
            _ => Insert(text, (YamlNode.Mapping)clusters[index], $"repair: {{ {Key}: true }}"),
        };
        return Verify(changed, expected);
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
