using System.Text.Encodings.Web;
using System.Text.Json;
using System.Text.Json.Nodes;

namespace Primacy.Hooks;

/// <summary>
/// The section "postgresql" of Patroni's configuration, as its config.py builds it. Files are merged in their order,
/// and then the variables. A setting among these replaces the whole setting of the dynamic configuration, of which
/// Patroni keeps a copy in the data directory.
/// </summary>
/// <param name="files">The files with that section, in their order. The last one is edited.</param>
/// <param name="allFiles">Also those without it.</param>
internal sealed class PatroniConfiguration(string[] files, string[] allFiles, ManagerProcess? process)
    : ManagerConfiguration(files[^1])
{
    const string Section = "postgresql";

    static readonly JsonSerializerOptions Readable = new() { Encoder = JavaScriptEncoder.UnsafeRelaxedJsonEscaping };

    static readonly string[] Programs =
    [
        "pg_ctl",
        "initdb",
        "pg_controldata",
        "pg_basebackup",
        "postgres",
        "pg_isready",
        "pg_rewind",
    ];

    public override IReadOnlyList<string> Files => files;

    protected override IEnumerable<string> Sources =>
        FindDynamic(Get("data_dir")) is { } dynamic ? files.Prepend(dynamic) : files;

    /// <param name="path">A file, or a directory of files.</param>
    public static PatroniConfiguration Open(string path, ManagerProcess? process)
    {
        var all = Directory.Exists(path)
            ? Directory.GetFiles(path).Where(IsYaml).Where(File.Exists).Order(StringComparer.Ordinal).ToArray()
            : [path];
        foreach (var (index, file) in all.Index())
            RefuseChangedAnchors(file, all[(index + 1)..]);
        return Array.FindAll(all, file => Parse(file, File.ReadAllText(file)).ContainsKey(Section)) is [_, ..] files
            ? new(files, all, process)
            : throw new HookException($"{path} has no section '{Section}'");
    }

    public static bool IsYaml(string file) => System.IO.Path.GetExtension(file) is ".yml" or ".yaml";

    /// <summary>Returns a local setting of any section, such as restapi.listen; null if it is not set.</summary>
    public string? GetText(params string[] keys)
    {
        var variable = string.Join('_', keys is [Section, "authentication", .. var login] ? login : keys);
        if (process?.Variables.GetValueOrDefault($"PATRONI_{variable.ToUpperInvariant()}") is [_, ..] value)
            return value;
        var all = new JsonObject();
        foreach (var file in allFiles)
            Patch(all, Parse(file, File.ReadAllText(file)));
        return UnlessEmpty(keys.Aggregate((JsonNode?)all, (node, key) => (node as JsonObject)?[key]))?.ToString();
    }

    /// <summary>Returns such a setting as an absolute path.</summary>
    public string? GetPath(params string[] keys) =>
        GetText(keys) is { } path ? System.IO.Path.GetFullPath(path, process?.WorkingDirectory ?? "/") : null;

    /// <summary>Checks whether an empty setting of this member turns that of the dynamic configuration off.</summary>
    public bool DisablesDynamic(string name) =>
        GetFormer(name) is null && UnlessEmpty(ReadDynamic(Get("data_dir"))?[name]) is not null;

    protected override JsonNode? FindLocal(string text, string name) => UnlessEmpty(ReadLocal(text)[name]);

    protected override JsonNode? Find(string text, string name)
    {
        var local = ReadLocal(text);
        return UnlessEmpty(local.TryGetPropertyValue(name, out var own) ? own : ReadDynamic(local["data_dir"])?[name]);
    }

    protected override string Format(string name, JsonNode value) =>
        value is JsonObject mapping
            ? $"{name}: {{ {string.Join(", ", mapping.Select(one => Format(one.Key, one.Value ?? "")))} }}"
            : $"{name}: {value.ToJsonString(Readable)}";

    protected override (IEnumerable<int> Present, int Index, int Indent) Locate(string[] lines, string name)
    {
        var root = PatroniFile.Read(Path, string.Join('\n', lines));
        if (root.Lines.LastOrDefault(one => one.Key.Value is Section).Node?.Lines is not [var first, ..] entries)
            throw new HookException(
                $"{Path} cannot be edited: write '{Section}' with a line for each key, without braces"
            );
        var indent = (int)first.Key.Start.Column - 1;
        int[] present =
        [
            .. from entry in entries
            where entry.Key.Value == name
            let start = (int)entry.Key.Start.Line - 1
            from line in Enumerable.Range(start, 1 + lines.Skip(start + 1).TakeWhile(ContinuesValue).Count())
            select line,
        ];
        return (present, present.FirstOrDefault((int)first.Key.Start.Line - 1), indent);

        bool ContinuesValue(string line) =>
            line.Trim() is "" or ['#', ..] || line.Length - line.TrimStart().Length > indent;
    }

    /// <summary>An alias can carry the new line to "bootstrap", from where it would reach all members.</summary>
    protected override void CheckEdit(string before, string after, string name)
    {
        if (!JsonNode.DeepEquals(Parse(Path, before)["bootstrap"], Parse(Path, after)["bootstrap"]))
            throw new HookException($"{name} in {Path} would also change 'bootstrap': replace the alias between them");
    }

    /// <summary>Patroni merges in place, so a later file can change the section through the key of an anchor.</summary>
    static void RefuseChangedAnchors(string file, string[] laterFiles)
    {
        var entries = PatroniFile.Read(file, File.ReadAllText(file)).Lines.ToLookup(one => one.Key.Value is Section);
        var used = entries[true].SelectMany(one => one.Node.Mappings).ToHashSet();
        foreach (var (key, _) in entries[false].Where(one => used.Overlaps(one.Node.Mappings)))
        {
            if (Array.Find(laterFiles, one => Parse(one, File.ReadAllText(one)).ContainsKey(key.Value)) is { } later)
                throw new HookException(
                    $"'{key.Value}' in {file} shares an anchor with '{Section}', and {later} sets it again: "
                        + "rename one of them, or replace the alias"
                );
        }
    }

    JsonObject ReadLocal(string text)
    {
        var all = new JsonObject();
        foreach (var file in files)
            Patch(all, Parse(file, file == Path ? text : File.ReadAllText(file)));
        var section = all[Section] as JsonObject ?? [];
        foreach (var name in (string[])["data_dir", "bin_dir"])
        {
            if (GetVariable(name) is { } value)
                section[name] = value;
        }
        foreach (var program in Programs)
        {
            if (GetVariable($"bin_{program}") is { } value)
                Patch(section, new() { ["bin_name"] = new JsonObject { [program] = value } });
        }
        return section;
    }

    string? GetVariable(string name) =>
        process?.Variables.GetValueOrDefault($"PATRONI_POSTGRESQL_{name.ToUpperInvariant()}") is [_, ..] value
            ? value
            : null;

    JsonObject? ReadDynamic(JsonNode? dataDirectory) =>
        FindDynamic(dataDirectory) is { } file ? Parse(file, File.ReadAllText(file))[Section] as JsonObject : null;

    string? FindDynamic(JsonNode? dataDirectory)
    {
        var file = System.IO.Path.Combine(process?.WorkingDirectory ?? "", $"{dataDirectory}", "patroni.dynamic.json");
        return dataDirectory is not null && File.Exists(file) ? file : null;
    }

    /// <summary>Merges as Patroni's patch_config does: null deletes a key, but stays within a new mapping.</summary>
    static void Patch(JsonObject target, JsonObject changes)
    {
        foreach (var (name, value) in changes)
        {
            if (value is null)
                target.Remove(name);
            else if (value is JsonObject inner && target[name] is JsonObject present)
                Patch(present, inner);
            else
                target[name] = value.DeepClone();
        }
    }

    static JsonObject Parse(string file, string text) => PatroniFile.Read(file, text).Value as JsonObject ?? [];

    static JsonNode? UnlessEmpty(JsonNode? value) => value?.ToJsonString() is "false" or "\"\"" or "[]" ? null : value;
}
