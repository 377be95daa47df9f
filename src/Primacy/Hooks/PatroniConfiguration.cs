using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;
using YamlDotNet.RepresentationModel;

namespace Primacy.Hooks;

/// <summary>
/// The section "postgresql" of Patroni's configuration. A variable overrides the files, a file overrides earlier ones,
/// and all override the dynamic configuration, of which Patroni keeps a copy in the data directory.
/// </summary>
/// <param name="files">The files with that section, in their order. The last one is edited.</param>
internal sealed class PatroniConfiguration(string[] files, ManagerProcess? process) : ManagerConfiguration(files[^1])
{
    const string Section = "postgresql";

    static readonly JsonSerializerOptions Readable = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    public override IReadOnlyList<string> Files => files;

    /// <param name="path">A file, or a directory of files.</param>
    public static PatroniConfiguration Open(string path, ManagerProcess? process)
    {
        var all = Directory.Exists(path)
            ? Directory.GetFiles(path).Where(IsYaml).Order(StringComparer.Ordinal).ToArray()
            : [path];
        return Array.FindAll(all, file => Parse(file, File.ReadAllText(file)) is not null) is [_, ..] files
            ? new(files, process)
            : throw new HookException($"{path} has no section '{Section}'");
    }

    public static bool IsYaml(string file) => System.IO.Path.GetExtension(file) is ".yml" or ".yaml";

    protected override JsonNode? FindLocal(string text, string name) => ToJson(FindNode(text, name));

    protected override JsonNode? Find(string text, string name)
    {
        var local = FindNode(text, name);
        if (local is not null || name is "data_dir")
            return ToJson(local);
        var dynamic = System.IO.Path.Combine(
            process?.WorkingDirectory ?? "",
            $"{Find(text, "data_dir")}",
            "patroni.dynamic.json"
        );
        return File.Exists(dynamic) ? ToJson(ChildOf(Parse(dynamic, File.ReadAllText(dynamic)), name)) : null;
    }

    protected override string Format(string name, JsonNode value) =>
        value is JsonObject mapping
            ? $"{name}: {{ {string.Join(", ", mapping.Select(one => Format(one.Key, one.Value ?? "")))} }}"
            : $"{name}: {value.ToJsonString(Readable)}";

    protected override (IEnumerable<int> Present, int Index, int Indent) Locate(string[] lines, string name)
    {
        if (Parse(Path, string.Join('\n', lines)) is not { Style: MappingStyle.Block } section)
            throw new HookException(
                $"{Path} cannot be edited: write '{Section}' with a line for each key, without braces"
            );
        var first = section.Children.Keys.First().Start;
        var (index, indent) = ((int)first.Line - 1, (int)first.Column - 1);
        if (section.Children.Keys.FirstOrDefault(key => $"{key}" == name) is not { } present)
            return ([], index, indent);
        var start = (int)present.Start.Line - 1;
        return (Enumerable.Range(start, 1 + lines.Skip(start + 1).TakeWhile(ContinuesValue).Count()), start, indent);

        bool ContinuesValue(string line) =>
            line.Trim() is "" or ['#', ..] || line.Length - line.TrimStart().Length > indent;
    }

    YamlNode? FindNode(string text, string name) =>
        process?.Variables.GetValueOrDefault($"PATRONI_POSTGRESQL_{name.ToUpperInvariant()}") is { } variable
            ? new YamlScalarNode(variable)
            : files
                .Select(file => ChildOf(Parse(file, file == Path ? text : File.ReadAllText(file)), name))
                .LastOrDefault(value => value is not null);

    static YamlMappingNode? Parse(string file, string text)
    {
        try
        {
            var stream = new YamlStream();
            stream.Load(new StringReader(text));
            return ChildOf(stream.Documents.FirstOrDefault()?.RootNode, Section) as YamlMappingNode;
        }
        catch (YamlException fault)
        {
            throw new HookException($"{file}:{fault.Start.Line}: invalid YAML: {fault.Message}", fault);
        }
        // The scanner throws this for an unclosed bracket.
        catch (InvalidOperationException fault)
        {
            throw new HookException($"{file}: invalid YAML: a bracket is not closed", fault);
        }
    }

    static YamlNode? ChildOf(YamlNode? node, string name) =>
        node is YamlMappingNode mapping && mapping.Children.TryGetValue(name, out var child) ? child : null;

    /// <summary>Converts a text, or a mapping of texts.</summary>
    static JsonNode? ToJson(YamlNode? node) =>
        node switch
        {
            YamlScalarNode { Value: not (null or "" or "~" or "null") and var value } => value,
            YamlMappingNode mapping => new JsonObject(
                mapping.Select(one => KeyValuePair.Create($"{one.Key}", ToJson(one.Value as YamlScalarNode)))
            ),
            _ => null,
        };
}
