using System.Text.Json.Nodes;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Primacy.Hooks;

/// <summary>
/// Reads one file as Patroni's PyYAML does: the last of equal keys applies, and a merge key inherits from other
/// mappings. YamlDotNet's node model does neither. See https://yaml.org/type/merge.html.
/// </summary>
internal sealed class PatroniFile
{
    const string TextTag = "tag:yaml.org,2002:str";

    readonly string _path;
    readonly Parser _parser;
    readonly Dictionary<AnchorName, Node> _anchors = [];

    PatroniFile(string path, string text) => (_path, _parser) = (path, new(new StringReader(text.TrimStart('\uFEFF'))));

    /// <exception cref="HookException">Patroni would reject the file, or might read it in another way.</exception>
    public static Node Read(string path, string text)
    {
        try
        {
            return new PatroniFile(path, text).ReadDocument();
        }
        catch (YamlException fault)
        {
            throw new HookException($"{path}:{fault.Start.Line}: invalid YAML: {fault.Message}", fault);
        }
        // The scanner throws this for an unclosed bracket.
        catch (InvalidOperationException fault)
        {
            throw new HookException($"{path}: invalid YAML: a bracket is not closed", fault);
        }
    }

    Node ReadDocument()
    {
        _parser.Consume<StreamStart>();
        if (!_parser.TryConsume<DocumentStart>(out _))
            return new(Value: null);
        var root = ReadNode();
        _parser.Consume<DocumentEnd>();
        return _parser.Accept<DocumentStart>(out var second)
            ? throw Refuse(second, "Patroni accepts only one document in a file")
            : root;
    }

    Node ReadNode()
    {
        if (_parser.TryConsume<AnchorAlias>(out var alias))
            return _anchors.GetValueOrDefault(alias.Value)
                ?? throw Refuse(alias, $"the anchor of *{alias.Value} is missing, or on a line that a hook replaces");
        var start = _parser.Consume<NodeEvent>();
        if (!start.Tag.IsEmpty && start.Tag.Value is not TextTag)
            throw Refuse(start, $"the tag {start.Tag} is not supported: write the value without it");
        var node = start switch
        {
            Scalar scalar => new Node(ValueOf(scalar)),
            MappingStart mapping => ReadMapping(mapping),
            _ => ReadSequence(),
        };
        if (!start.Anchor.IsEmpty)
            _anchors[start.Anchor] = node;
        return node;
    }

    Node ReadSequence()
    {
        var items = new List<Node>();
        while (!_parser.TryConsume<SequenceEnd>(out _))
            items.Add(ReadNode());
        return new(new JsonArray([.. items.Select(item => item.Value?.DeepClone())])) { Parts = items };
    }

    Node ReadMapping(MappingStart start)
    {
        var (values, entries) = (new JsonObject(), new List<(Scalar Key, Node Node)>());
        while (!_parser.TryConsume<MappingEnd>(out _))
            entries.Add((_parser.Consume<Scalar>(), ReadNode()));
        foreach (var (key, node) in entries.Where(one => IsMergeKey(one.Key)))
        {
            // In a list, the first mapping has precedence.
            foreach (var source in node.Value is JsonArray list ? list.Reverse() : [node.Value])
            {
                var inherited = source as JsonObject ?? throw Refuse(key, "'<<' needs a mapping, or a list of them");
                foreach (var (name, value) in inherited)
                    values[name] = value?.DeepClone();
            }
        }
        foreach (var (key, node) in entries.Where(one => !IsMergeKey(one.Key)))
            values[key.Value] = node.Value?.DeepClone();
        return new(values)
        {
            Lines = start.Style is MappingStyle.Block ? entries : [],
            Parts = [.. entries.Select(one => one.Node)],
        };
    }

    static bool IsMergeKey(Scalar key) => key is { Value: "<<", Style: ScalarStyle.Plain };

    /// <summary>Returns a text, unless the value is one that turns a setting off.</summary>
    static JsonValue? ValueOf(Scalar scalar) =>
        scalar.Value switch
        {
            var text when scalar is not { Style: ScalarStyle.Plain, Tag.IsEmpty: true } => JsonValue.Create(text),
            "" or "~" or "null" or "Null" or "NULL" => null,
            "false" or "False" or "FALSE" or "no" or "No" or "NO" or "off" or "Off" or "OFF" or "0" => JsonValue.Create(
                false
            ),
            var text => JsonValue.Create(text),
        };

    HookException Refuse(ParsingEvent place, string reason) => new($"{_path}:{place.Start.Line}: {reason}");

    /// <summary>A value with all that it inherits.</summary>
    internal sealed record Node(JsonNode? Value)
    {
        /// <summary>The entries as they are written; empty unless it is a mapping with a line for each key.</summary>
        public IReadOnlyList<(Scalar Key, Node Node)> Lines { get; init; } = [];

        public IReadOnlyList<Node> Parts { get; init; } = [];

        /// <summary>All mappings in it. An alias yields the same node as its anchor.</summary>
        public IEnumerable<Node> Mappings =>
            Parts.SelectMany(part => part.Mappings).Concat(Value is JsonObject ? [this] : []);
    }
}
