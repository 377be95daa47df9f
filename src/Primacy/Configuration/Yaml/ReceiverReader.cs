using System.Text.Json.Nodes;
using Primacy.Files;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Pipeline;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads an entry of <c>receivers:</c>: a name, and one key for its kind.</summary>
internal sealed class ReceiverReader(Problems problems)
{
    const int TemplateMax = 4000;

    /// <summary>True if the configuration file itself contains a secret of a receiver.</summary>
    public bool HasSecretInPlace { get; private set; }

    /// <summary>
    /// Returns the name and the receiver; the receiver is null when it is invalid, and the result when it has no name.
    /// The names of invalid receivers are returned so that routes to them are not reported as errors, too.
    /// </summary>
    public (Setting Name, Receiver? Receiver)? Read(MappingReader entry)
    {
        var name = entry.TakeName();
        var sendsResolved = entry.TakeFlag("sendResolved") ?? true;
        var (templates, grouping, options) = (ReadTemplates(entry), ReadGrouping(entry), ReadOptions(entry));
        if (name is null)
            return null;
        if (options is null)
            return (name, null);
        var receiver = new Receiver(name.Value, options);
        return (name, receiver with { SendsResolved = sendsResolved, Grouping = grouping, Templates = templates });
    }

    public IReceiverSettings KeysOf(MappingReader mapping) =>
        new ReceiverKeysReader(mapping, () => HasSecretInPlace = true);

    MessageTemplates ReadTemplates(MappingReader entry)
    {
        var words = new MessageTemplates(ReadTemplate(entry, "title"), ReadTemplate(entry, "text"));
        if (words != MessageTemplates.None && KindOf(entry) is { HasFixedFormat: true } kind)
        {
            problems.Add(
                (entry.Take("title") ?? entry.Take("text"))!.At,
                $"'title' and 'text' are not supported for {kind.Key}, whose messages are read by programs"
            );
        }
        return words;
    }

    GroupingOptions? ReadGrouping(MappingReader entry)
    {
        if (entry.Take("group") is { } item && KindOf(entry)?.NoGroupingReason is { } reason)
            problems.Add(item.At, $"'group' is not supported for this receiver: {reason}");
        if (entry.TakeMapping("group") is not { } reader)
            return null;
        return new GroupingOptions
        {
            By = [.. reader.TakeTexts("by").Select(label => label.Value).Distinct()],
            Wait = reader.TakeDuration("wait", TimeSpan.Zero, GroupingOptions.WaitMost),
        };
    }

    static ReceiverKind? KindOf(MappingReader entry) => ReceiverKinds.All.FirstOrDefault(kind => entry.Has(kind.Key));

    MessageTemplate? ReadTemplate(MappingReader entry, string key)
    {
        if (entry.TakeText(key) is not { } setting)
            return null;
        if (setting.Value.Length > TemplateMax)
            problems.Add(setting.At, $"'{key}' must have at most {TemplateMax} characters, got {setting.Value.Length}");
        else if (MessageTemplate.TryParse(setting.Value, out var template, out var fault))
            return template;
        else
            problems.Add(
                setting.At,
                $"'{key}' {fault.Message}{(fault.UnknownPlaceholder is { } name ? PlaceholderHint(name) : "")}"
            );
        return null;
    }

    /// <summary>Suggests a similar placeholder and lists all of them.</summary>
    static string PlaceholderHint(string name)
    {
        var known = TemplatePlaceholders.All.Select(one => one.Name).ToArray();
        return $".{Spelling.Suggest(name, known)} Known placeholders: {string.Join(", ", known)}.";
    }

    ReceiverOptions? ReadOptions(MappingReader entry)
    {
        var given = ReceiverKinds.All.Where(kind => entry.Take(kind.Key) is not null).ToArray();
        if (given is [var only])
        {
            if (entry.TakeMapping(only.Key, only.ShorthandKey) is not { } reader)
                return null;
            var timeout = reader.TakeDuration("timeout", ReceiverOptions.TimeoutLeast, ReceiverOptions.TimeoutMost);
            var options = only.Read(KeysOf(reader));
            var tls = only.UsesHttp ? ClientTlsReader.Read(reader) : ClientTls.None;
            return options is null ? null : options with { Timeout = timeout ?? options.Timeout, Tls = tls };
        }
        var keys = string.Join(", ", ReceiverKinds.All.Select(kind => kind.Key));
        if (given.Length == 0)
            problems.Add(entry.At, $"one of {keys} is required");
        else
            problems.Add(
                entry.Take(given[1].Key)!.At,
                $"a receiver must have only one of {keys}: define another receiver"
            );
        return null;
    }
}

/// <summary>Provides the keys of a receiver to the options type of its kind.</summary>
internal sealed class ReceiverKeysReader(MappingReader reader, Action onInlineSecret) : IReceiverSettings
{
    public IReadOnlyList<string> Keys => [.. reader.Entries.Select(entry => entry.Key.Value)];

    public IReceiverSettings? Section(string key) =>
        reader.TakeMapping(key) is { } inner ? new ReceiverKeysReader(inner, onInlineSecret) : null;

    public JsonNode? Json(string key) => reader.Take(key)?.ToJson();

    public void Warn(string message) => reader.Problems.Warn(reader.At, message);

    public string? Text(string key) => reader.TakeText(key)?.Value;

    public string? OneOf(string key, params IReadOnlyList<string> known)
    {
        if (reader.TakeText(key) is not { } setting)
            return null;
        if (known.Contains(setting.Value))
            return setting.Value;
        AddError(
            key,
            $"'{key}' must be one of {string.Join(", ", known)}, got '{setting.Value}'."
                + Spelling.Suggest(setting.Value, known)
        );
        return null;
    }

    public TimeSpan? Duration(string key, TimeSpan least, TimeSpan most) => reader.TakeDuration(key, least, most);

    public IReadOnlyList<string> Texts(string key) => [.. reader.TakeTexts(key).Select(setting => setting.Value)];

    public Uri? Url(string key) => NotificationsReader.ParseUrl(key, reader.TakeText(key), reader.Problems);

    public IReadOnlyList<Uri> Urls(string key) =>
        [.. reader.TakeTexts(key).Select(url => NotificationsReader.ParseUrl(key, url, reader.Problems)).OfType<Uri>()];

    public string? Path(string key) => reader.TakePath(key);

    public ReceiverSecret? Secret(string key)
    {
        var (inline, file) = (reader.TakeText(key), Path($"{key}File"));
        if (inline is null)
            return file is null ? null : ReceiverSecret.InFile(file);
        if (file is not null)
            AddError(key, $"'{key}' and '{key}File' are mutually exclusive");
        onInlineSecret();
        return file is null ? ReceiverSecret.Of(inline.Value) : ReceiverSecret.InFile(file);
    }

    public bool Has(string key) => reader.Has(key);

    public void AddError(string key, string message) => reader.Problems.Add(reader.Take(key)?.At ?? reader.At, message);
}
