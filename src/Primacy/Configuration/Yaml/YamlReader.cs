using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Files;
using YamlDotNet.Core;
using YamlDotNet.Core.Events;

namespace Primacy.Configuration.Yaml;

/// <summary>
/// Parses a YAML file. YamlDotNet's own node model stops at the first duplicate key; this one keeps duplicates, so that
/// all errors of a file are reported at once.
/// </summary>
internal sealed class YamlReader(string source, string file, Problems problems, bool ignoresLaterDocuments)
{
    const int DepthMax = 50;

    /// <summary>
    /// Maximum number of values that aliases repeat. A few nested ones could stand for billions, which take hours to
    /// read.
    /// </summary>
    const int RepeatedMax = 100_000;

    readonly Parser _parser = new(new StringReader(file));
    readonly Dictionary<AnchorName, (YamlNode Node, int Size)> _anchors = [];
    int _depth;

    /// <summary>The number of values so far, including those that aliases repeat.</summary>
    int _size;

    int _repeated;

    /// <summary>Returns the document; null when there is none or, with an error, when it is invalid.</summary>
    public static YamlNode? Read(string source, TextReader text, Problems problems, bool ignoresLaterDocuments = false)
    {
        var file = text.ReadToEnd();
        if (file.Contains('\0', StringComparison.Ordinal))
        {
            // The parser would take it for the end of the file.
            problems.Add(new SourceLocation(source, 1, 1), TextFile.HasZeroBytes);
            return null;
        }
        var reader = new YamlReader(source, file, problems, ignoresLaterDocuments);
        try
        {
            return reader.ReadDocument();
        }
        catch (YamlException e) when (reader.ReadIndented(file, e) is { } indented)
        {
            return indented;
        }
        catch (YamlException e) when (FindCause(file, e) is var (line, column, cause))
        {
            problems.Add(new SourceLocation(source, line, column), $"invalid YAML: {cause}");
        }
        catch (YamlException e)
        {
            problems.Add(reader.At(e.Start), $"invalid YAML: {LowerFirst(e.Message)}");
        }
        // The scanner throws this for unclosed flow sequences.
        catch (InvalidOperationException)
        {
            var at = reader._parser.Current?.End ?? Mark.Empty;
            problems.Add(reader.At(at), "invalid YAML: there may be an unclosed bracket or brace before this point");
        }
        return null;
    }

    /// <summary>Finds traces of editors and pasting, for which the parser has a vague message or line.</summary>
    static (int Line, int Column, string Cause)? FindCause(string file, YamlException fault)
    {
        var isAboutTab = fault.Message.Contains(" tab", StringComparison.Ordinal);
        foreach (var (index, line) in file.ReplaceLineEndings("\n").Split('\n').Index())
        {
            var text = line.TrimStart(' ');
            if (isAboutTab && index + 1 >= fault.Start.Line && text is ['\t', ..] && !string.IsNullOrWhiteSpace(text))
                return (index + 1, line.Length - text.Length + 1, "line starts with a tab, use spaces");
            if (index + 1 == fault.Start.Line && text is ['`', '`', '`', ..])
                return (index + 1, 1, "this is a code fence of Markdown, remove it");
            var isSyntax =
                text is ['\u00A0', ..] or ['-', '\u00A0', ..] || text.Split(':') is [not ['#', ..], ['\u00A0', ..], ..];
            if (index < fault.End.Line && isSyntax)
                return (
                    index + 1,
                    line.IndexOf('\u00A0', StringComparison.Ordinal) + 1,
                    "no-break space, use a plain one"
                );
        }
        return null;
    }

    /// <summary>
    /// Returns the document after indenting quoted lines; null when that does not help, and the first error is
    /// reported.
    /// </summary>
    YamlNode? ReadIndented(string text, YamlException fault)
    {
        while (QuotedTextIndentation.Indented(text, fault) is { } indented)
        {
            text = indented;
            try
            {
                return new YamlReader(source, text, problems, ignoresLaterDocuments).ReadDocument();
            }
            catch (YamlException next)
            {
                fault = next;
            }
            catch (InvalidOperationException)
            {
                return null;
            }
        }
        return null;
    }

    YamlNode? ReadDocument()
    {
        _parser.Consume<StreamStart>();
        YamlNode? root = null;
        while (_parser.TryConsume<DocumentStart>(out var start))
        {
            var document = ReadItem();
            _parser.Consume<DocumentEnd>();
            // Templates and editors leave empty documents before and after the content.
            if (document is YamlNode.Text { Value: "" })
                continue;
            if (root is not null && ignoresLaterDocuments)
                problems.Warn(At(start.Start), "ignored a further document: only the first one is used");
            else if (root is not null)
                problems.Add(At(start.Start), "unexpected second document: the file must contain only one");
            root ??= document;
        }
        return root;
    }

    YamlNode ReadItem()
    {
        if (_parser.TryConsume<AnchorAlias>(out var alias))
        {
            if (!_anchors.TryGetValue(alias.Value, out var anchored))
                throw Fault(alias, "undefined anchor: quote a value that starts with '*'");
            _size += anchored.Size;
            _repeated += anchored.Size;
            return _repeated <= RepeatedMax
                ? anchored.Node
                : throw Fault(alias, $"aliases repeat more than {RepeatedMax} values");
        }
        var sizeBefore = _size++;
        // Real files have about five levels. The limit prevents a stack overflow.
        if (++_depth > DepthMax)
            throw Fault(_parser.Current!, $"more than {DepthMax} levels of nesting");
        var (item, anchor) = ReadNode();
        _depth--;
        if (!anchor.IsEmpty)
            _anchors[anchor] = (item, _size - sizeBefore);
        return item;
    }

    (YamlNode, AnchorName) ReadNode()
    {
        if (_parser.TryConsume<SequenceStart>(out var sequence))
        {
            var items = new List<YamlNode>();
            while (!_parser.TryConsume<SequenceEnd>(out _))
                items.Add(ReadItem());
            return (new YamlNode.Sequence(items, At(sequence.Start)), sequence.Anchor);
        }
        if (_parser.TryConsume<MappingStart>(out var mapping))
        {
            var entries = new List<KeyValuePair<YamlNode.Text, YamlNode>>();
            while (!_parser.TryConsume<MappingEnd>(out _))
                entries.Add(ReadEntry());
            return (new YamlNode.Mapping(entries, At(mapping.Start)), mapping.Anchor);
        }
        var scalar = _parser.Consume<Scalar>();
        return (ToText(scalar), scalar.Anchor);
    }

    KeyValuePair<YamlNode.Text, YamlNode> ReadEntry()
    {
        if (!_parser.TryConsume<Scalar>(out var scalar))
            throw Fault(_parser.Current!, "a key must be a single value");
        var (key, value) = (ToText(scalar), ReadItem());
        // Between braces, a comma ends a value, and its rest becomes a key.
        var followsComma = file.AsSpan(0, (int)scalar.Start.Index) is [.., ','];
        var hasColon = file.AsSpan((int)scalar.End.Index).TrimStart() is [':', ..];
        if (key.IsPlain && (followsComma || !hasColon))
            problems.Secrets.AddRest(key.ToSetting());
        return new(key, hasColon ? value : value with { At = key.At });
    }

    /// <summary>Positions within a value are exact only on a single line without escapes.</summary>
    YamlNode.Text ToText(Scalar scalar)
    {
        // In comments, other encodings do no harm.
        if (TextFile.IndexOfUndecoded(scalar.Value) >= 0)
            throw Fault(scalar, $"this value {TextFile.NotUtf8}");
        var quotes = scalar.Style is ScalarStyle.SingleQuoted or ScalarStyle.DoubleQuoted ? 2 : 0;
        var isExact =
            scalar.Start.Line == scalar.End.Line
            && scalar.End.Index - scalar.Start.Index == scalar.Value.Length + quotes;
        var value = scalar is { Style: ScalarStyle.Plain, Value: "~" or "null" } ? "" : scalar.Value;
        var start = At(scalar.Start, isExact);
        problems.Secrets.Check(new(value, start));
        return new YamlNode.Text(value, isExact ? start.Offset(quotes / 2) : start)
        {
            IsPlain = scalar.Style is ScalarStyle.Plain,
        };
    }

    static YamlException Fault(ParsingEvent at, string message) => new(at.Start, at.End, message);

    SourceLocation At(Mark mark, bool isExact = false) => new(source, (int)mark.Line, (int)mark.Column, isExact);

    /// <summary>Makes a sentence of the library fit after a colon.</summary>
    static string LowerFirst(string message) =>
        message.Length > 0 ? char.ToLowerInvariant(message[0]) + message[1..].TrimEnd('.') : message;
}

/// <summary>
/// Indents the lines of multi-line strings in double quotes. YAML 1.2 and this parser require it, but Go's library does
/// not, and query files for postgres_exporter rely on that. The indentation does not change the string.
/// </summary>
internal static class QuotedTextIndentation
{
    const string IndentationError = "multi-line double-quoted scalar, found wrong indentation";

    /// <summary>Returns the file with these lines indented; null when the error has another cause.</summary>
    public static string? Indented(string file, YamlException fault)
    {
        if (!fault.Message.Contains(IndentationError, StringComparison.Ordinal))
            return null;
        var first = file.LastIndexOf('\n', (int)fault.End.Index - 1) + 1;
        var end = EndOfQuotes(file, first);
        var indent = new string(' ', (int)fault.Start.Column);
        var lines = file[first..end].Replace("\n", "\n" + indent, StringComparison.Ordinal);
        return file[..first] + indent + lines + file[end..];
    }

    static int EndOfQuotes(string file, int at)
    {
        while (at < file.Length && file[at] != '"')
            at += file[at] == '\\' ? 2 : 1;
        return Math.Min(at, file.Length);
    }
}

/// <summary>A node of a YAML document with its position.</summary>
internal abstract partial record YamlNode(SourceLocation At)
{
    public sealed record Text(string Value, SourceLocation At) : YamlNode(At)
    {
        /// <summary>True without quotes, so that the value may be a number or a boolean.</summary>
        public bool IsPlain { get; init; }

        public Setting ToSetting() => new(Value, At);
    }

    public sealed record Sequence(IReadOnlyList<YamlNode> Items, SourceLocation At) : YamlNode(At)
    {
        /// <summary>Returns the items; null unless all are single values.</summary>
        public List<Setting>? ToSettings() =>
            Items.All(item => item is Text { Value.Length: > 0 })
                ? [.. Items.Cast<Text>().Select(text => text.ToSetting())]
                : null;
    }

    /// <summary>Contains all entries as written, including duplicate keys.</summary>
    public sealed record Mapping(IReadOnlyList<KeyValuePair<Text, YamlNode>> Entries, SourceLocation At) : YamlNode(At);

    /// <summary>Converts the node to JSON. Of duplicate keys the last one is used.</summary>
    public JsonNode? ToJson()
    {
        switch (this)
        {
            case Mapping mapping:
                var json = new JsonObject();
                foreach (var (key, value) in mapping.Entries)
                    json[key.Value] = value.ToJson();
                return json;
            case Sequence list:
                return new JsonArray([.. list.Items.Select(item => item.ToJson())]);
            case Text { IsPlain: true } plain:
                return plain.Value switch
                {
                    "" => null,
                    "true" => true,
                    "false" => false,
                    var text => JsonNumber().IsMatch(text) ? JsonNode.Parse(text) : text,
                };
            default:
                return ((Text)this).Value;
        }
    }

    /// <summary>The kind of the node, for messages.</summary>
    public string Kind =>
        this switch
        {
            Text { Value: "" } => "an empty value",
            Text => "a single value",
            Sequence => "a list",
            _ => "a mapping",
        };

    [GeneratedRegex(@"^-?(0|[1-9][0-9]{0,17})(\.[0-9]{1,17})?$")]
    private static partial Regex JsonNumber();
}
