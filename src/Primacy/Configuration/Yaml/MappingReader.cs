using System.Diagnostics.CodeAnalysis;
using System.Globalization;
using System.Numerics;

namespace Primacy.Configuration.Yaml;

/// <summary>
/// Reads the keys of a mapping one by one. Keys that are never read are unknown, so the valid keys are listed only
/// once, where they are read. A value is null when its key is missing or, with an error, when it is invalid.
/// </summary>
/// <remarks>
/// A lenient reader follows postgres_exporter: an empty value counts as missing, unknown keys are ignored with a
/// warning, the last of duplicate keys is used, and merged keys ("&lt;&lt;: *anchor") apply where the merge is written.
/// </remarks>
internal sealed class MappingReader
{
    readonly OrderedDictionary<string, (YamlNode.Text Key, YamlNode Value)> _entries = [];
    readonly SortedSet<string> _known = new(StringComparer.Ordinal);
    readonly List<MappingReader> _children = [];
    readonly bool _isLenient;

    MappingReader(YamlNode item, string directory, Problems problems, bool isLenient)
    {
        (At, Directory, Problems, _isLenient) = (item.At, directory, problems, isLenient);
        var seen = new HashSet<string>();
        foreach (var (key, value, isMerged) in Flatten(item as YamlNode.Mapping))
        {
            var isDuplicate = !isMerged && !seen.Add(key.Value);
            if (isDuplicate && !isLenient)
            {
                problems.Add(key.At, $"duplicate key '{key.Value}'");
                continue;
            }
            if (isDuplicate)
                problems.Warn(key.At, $"duplicate key '{key.Value}': the last one is used");
            _entries[key.Value] = (key, value);
        }
    }

    public SourceLocation At { get; }

    /// <summary>The directory of the file, for relative paths.</summary>
    public string Directory { get; }

    public Problems Problems { get; }

    /// <summary>The entries in order, for a mapping with arbitrary keys.</summary>
    public IEnumerable<(YamlNode.Text Key, YamlNode Value)> Entries => _entries.Values;

    /// <summary>Returns a reader of a mapping; null, with an error, for any other item.</summary>
    public static MappingReader? Open(YamlNode item, string name, string directory, Problems problems) =>
        IsMapping(item, name, problems) ? new MappingReader(item, directory, problems, isLenient: false) : null;

    /// <summary>Returns a lenient reader, which is empty for an empty item or, with an error, an invalid one.</summary>
    public static MappingReader OpenLenient(YamlNode item, string name, Problems problems)
    {
        if (!IsEmpty(item))
            IsMapping(item, name, problems);
        return new MappingReader(item, "", problems, isLenient: true);
    }

    public static bool IsEmpty([NotNullWhen(false)] YamlNode? item) => item is null or YamlNode.Text { Value: "" };

    /// <summary>Returns a reader of a nested mapping, whose unknown keys are reported with those of this one.</summary>
    public MappingReader? Open(YamlNode item, string name) => IsMapping(item, name, Problems) ? AddChild(item) : null;

    public bool Has(string key) => _entries.ContainsKey(key);

    /// <summary>Reports a missing key, with a hint about its value. Returns this reader.</summary>
    public MappingReader Require(string key, string? hint = null)
    {
        if (!Has(key))
            Problems.Add(At, hint is null ? $"'{key}' is required" : $"'{key}' is required: {hint}");
        return this;
    }

    public YamlNode? Take(string key)
    {
        _known.Add(key);
        return _entries.GetValueOrDefault(key).Value;
    }

    public Setting? TakeText(string key) =>
        Take(key) is { } item && !(_isLenient && IsEmpty(item)) ? ToText(item, $"'{key}'") : null;

    public Setting? TakeRequired(string key, string? hint = null) => Require(key, hint).TakeText(key);

    /// <summary>Returns the required key <c>name</c>, which has the syntax of the names of clusters.</summary>
    public Setting? TakeName()
    {
        var name = TakeRequired("name");
        if (name is null || ClusterNames.FindError(name.Value) is not { } error)
            return name;
        Problems.Add(name.At, error);
        return null;
    }

    /// <summary>Returns a single value; an empty one counts as missing.</summary>
    public Setting? TakeOptional(string key) => IsEmpty(Take(key)) ? null : TakeText(key);

    /// <summary>Returns an absolute path.</summary>
    public string? TakePath(string key) => ToPath(TakeText(key));

    /// <summary>Parses a single value. The error says that it "must be" what is expected.</summary>
    public T? TakeValue<T>(string key, string expected, Func<string, T?> parse)
        where T : struct
    {
        if (TakeText(key) is not { } setting)
            return null;
        var value = parse(setting.Value);
        if (value is null)
            Problems.Add(
                setting.At,
                RemovedSettings.FindError(key, setting.Value) ?? $"'{key}' must be {expected}, got '{setting.Value}'"
            );
        return value;
    }

    public bool? TakeFlag(string key) => TakeValue(key, "true or false", YamlBoolean.Parse);

    public T? TakeNumber<T>(string key, T min, string expected)
        where T : struct, IBinaryInteger<T> =>
        TakeValue<T>(
            key,
            expected,
            text =>
                T.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var number) && number >= min
                    ? number
                    : null
        );

    public T? TakeChoice<T>(string key, params (string Word, T Value)[] choices)
        where T : struct
    {
        string[] words = [.. choices.Select(choice => choice.Word)];
        return TakeValue<T>(
            key,
            $"{string.Join(", ", words[..^1])} or {words[^1]}",
            text => words.Contains(text) ? choices[words.IndexOf(text)].Value : null
        );
    }

    public TimeSpan? TakeDuration(string key, TimeSpan min, TimeSpan max) =>
        DurationSyntax.Read(key, TakeText(key), min, max, Problems);

    /// <summary>Returns the values of a list, or a single value as a list.</summary>
    public IReadOnlyList<Setting> TakeTexts(string key)
    {
        switch (Take(key))
        {
            case null:
                return [];
            case YamlNode.Text { Value.Length: > 0 } text:
                return [text.ToSetting()];
            case YamlNode.Sequence:
                var items = TakeList(key)?.Items ?? [];
                foreach (var item in items.Where(item => item is not YamlNode.Text { Value.Length: > 0 }))
                    Problems.Add(item.At, $"'{key}' must be a list of single values, got {item.Kind} in it");
                return [.. items.OfType<YamlNode.Text>().Select(text => text.ToSetting())];
            case var other:
                Problems.Add(other.At, $"'{key}' must be a list of single values, got {other.Kind}");
                return [];
        }
    }

    /// <summary>Returns a list that is not empty.</summary>
    public YamlNode.Sequence? TakeList(string key)
    {
        var item = Take(key);
        if (item is YamlNode.Sequence { Items.Count: > 0 } list)
            return list;
        if (item is YamlNode.Sequence)
            Problems.Add(item.At, $"'{key}' must not be empty");
        else if (item is not null)
            Problems.Add(item.At, $"'{key}' must be a list (lines that start with '- '), got {item.Kind}");
        return null;
    }

    /// <summary>Returns a mapping. With a shorthand key, a single value is the value of that key.</summary>
    public MappingReader? TakeMapping(string key, string? shorthandKey = null)
    {
        var item = Take(key);
        if (item is YamlNode.Text { Value.Length: > 0 } text && shorthandKey is not null)
            item = new YamlNode.Mapping([new(new YamlNode.Text(shorthandKey, text.At), text)], text.At);
        return item is null ? null : Open(item, $"'{key}'");
    }

    /// <summary>Returns a mapping; an empty value, as Helm charts leave it, counts as missing.</summary>
    public MappingReader? TakeOptionalMapping(string key) => IsEmpty(Take(key)) ? null : TakeMapping(key);

    /// <summary>Returns the mappings of a list. Errors call each by the given name, or "an entry" of the key.</summary>
    public IReadOnlyList<MappingReader> TakeMappings(string key, string? name = null) =>
        [
            .. (TakeList(key)?.Items ?? [])
                .Select(item => Open(item, name ?? $"an entry of '{key}'"))
                .OfType<MappingReader>(),
        ];

    /// <summary>Returns the settings of a feature: null for <c>false</c>, an empty mapping for <c>true</c>.</summary>
    public MappingReader? TakeFeature(string key, string expected = "true, false or a mapping")
    {
        var item = Take(key);
        if (item is YamlNode.Mapping or YamlNode.Text { Value: "true" })
            return AddChild(item);
        if (item is not (null or YamlNode.Text { Value: "false" }))
            Problems.Add(item.At, $"'{key}' must be {expected}");
        return null;
    }

    /// <summary>Returns a mapping of any names to single values.</summary>
    public IReadOnlyList<(string Name, string Value)> TakePairs(string key)
    {
        var mapping = TakeMapping(key);
        return
        [
            .. from entry in mapping?.Entries ?? []
            let value = mapping!.TakeText(entry.Key.Value)
            where value is not null
            select (entry.Key.Value, value.Value),
        ];
    }

    /// <summary>Returns the single values of a list. Errors call each by the given name.</summary>
    public IReadOnlyList<Setting> ToTexts(YamlNode.Sequence? list, string name) =>
        [.. (list?.Items ?? []).Select(item => ToText(item, name)).OfType<Setting>()];

    public string? ToPath(Setting? path) => path is null ? null : Path.GetFullPath(path.Value, Directory);

    /// <summary>Reports keys that were never read, here and in nested mappings.</summary>
    public void ReportUnknownKeys()
    {
        foreach (var (key, value) in Entries.Where(entry => !_known.Contains(entry.Key.Value)))
        {
            var hint = Spelling.Suggest(key.Value, _known);
            if (hint.Length == 0 && IsEmpty(value))
                hint = " It has no value: put a space after each colon, and quote a value that contains a comma.";
            if (_isLenient)
                Problems.Warn(key.At, $"ignored unknown key '{key.Value}'.{hint}");
            else if (RemovedSettings.FindError(key.Value) is { } removed)
                Problems.Add(key.At, removed);
            else if (hint.Length > 0)
                Problems.Add(key.At, $"unknown key '{key.Value}'.{hint}");
            else
                Problems.Add(key.At, $"unknown key '{key.Value}'. Known keys: {string.Join(", ", _known)}.");
        }
        _children.ForEach(child => child.ReportUnknownKeys());
    }

    static bool IsMapping(YamlNode item, string name, Problems problems)
    {
        if (item is not YamlNode.Mapping)
            problems.Add(item.At, $"{name} must be a mapping, got {item.Kind}");
        return item is YamlNode.Mapping;
    }

    MappingReader AddChild(YamlNode item)
    {
        _children.Add(new MappingReader(item, Directory, Problems, _isLenient));
        return _children[^1];
    }

    Setting? ToText(YamlNode item, string name)
    {
        if (item is YamlNode.Text { Value.Length: > 0 } text)
            return text.ToSetting();
        Problems.Add(item.At, $"{name} must be a single value, got {item.Kind}");
        return null;
    }

    IEnumerable<(YamlNode.Text Key, YamlNode Value, bool IsMerged)> Flatten(YamlNode.Mapping? mapping)
    {
        foreach (var (key, value) in mapping?.Entries ?? [])
        {
            if (!_isLenient || key.Value != "<<")
            {
                yield return (key, value, false);
                continue;
            }
            // In reverse, since the first mapping of a merge list takes precedence.
            var merged = ((value as YamlNode.Sequence)?.Items ?? [value]).OfType<YamlNode.Mapping>().Reverse();
            foreach (var entry in merged.SelectMany(Flatten))
                yield return entry with
                {
                    IsMerged = true,
                };
        }
    }
}

/// <summary>Booleans with all spellings of YAML 1.1. See https://yaml.org/type/bool.html.</summary>
internal static class YamlBoolean
{
    public static bool? Parse(string text) =>
        text.ToLowerInvariant() switch
        {
            "true" or "yes" or "y" or "on" => true,
            "false" or "no" or "n" or "off" => false,
            _ => null,
        };
}
