using System.Net.Http.Headers;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Custom;

/// <summary>
/// A request body from the configuration. Every text in it is a template. A JSON body is kept as a tree, so that no
/// value can break out of its text, whatever a server is called.
/// </summary>
internal sealed class HttpBody
{
    const string Form = "application/x-www-form-urlencoded";

    /// <summary>The body; its texts are templates.</summary>
    readonly JsonNode? _json;
    readonly MessageTemplate? _text;
    readonly MediaTypeHeaderValue _type;

    HttpBody(JsonNode? json, MessageTemplate? text, MediaTypeHeaderValue type) =>
        (_json, _text, _type) = (json, text, type);

    /// <summary>
    /// Reads a body; returns null and the error, as a phrase whose subject is the body, if it is invalid.
    /// </summary>
    /// <param name="source">A mapping or list for JSON, or a text, which may contain JSON.</param>
    /// <param name="type">Content type from the configuration; null for that of the body.</param>
    public static HttpBody? Read(JsonNode? source, MediaTypeHeaderValue? type, out string? error)
    {
        error = null;
        if (source is JsonValue value && value.TryGetValue(out string? text))
        {
            if (type is null ? text.TrimStart() is not ['{' or '[', ..] : !IsJson(type))
            {
                var template = HttpPlaceholders.Parse(text, out error);
                return template is null
                    ? null
                    : new HttpBody(null, template, type ?? new MediaTypeHeaderValue("text/plain", "utf-8"));
            }
            try
            {
                source = JsonNode.Parse(text);
            }
            catch (JsonException exception)
            {
                error = $"is not valid JSON: {exception.Message}";
                return null;
            }
        }
        if (source is not (JsonObject or JsonArray))
        {
            error = "must be a mapping, a list or a text";
            return null;
        }
        error = Texts(source).Select(FindError).FirstOrDefault(one => one is not null);
        return error is null ? new HttpBody(source, null, type ?? new MediaTypeHeaderValue("application/json")) : null;
    }

    public ByteArrayContent Render(IncidentMessage message, string secret)
    {
        var isForm = _type.MediaType?.Equals(Form, StringComparison.OrdinalIgnoreCase) is true;
        var bytes = _text is { } text
            ? Encoding.UTF8.GetBytes(text.Fill(name => isForm ? Uri.EscapeDataString(ValueOf(name)) : ValueOf(name)))
            : JsonRequests.Write(Fill(_json)!);
        var content = new ByteArrayContent(bytes);
        content.Headers.ContentType = _type;
        return content;

        string ValueOf(string name) => HttpPlaceholders.ValueOf(name, message, secret);

        JsonNode? Fill(JsonNode? node) =>
            node switch
            {
                JsonObject json => new JsonObject(json.Select(one => KeyValuePair.Create(one.Key, Fill(one.Value)))),
                JsonArray list => new JsonArray([.. list.Select(Fill)]),
                JsonValue value when value.TryGetValue(out string? source) => HttpPlaceholders
                    .Parse(source, out _)!
                    .Fill(ValueOf),
                _ => node?.DeepClone(),
            };
    }

    static bool IsJson(MediaTypeHeaderValue type) =>
        type.MediaType?.EndsWith("json", StringComparison.OrdinalIgnoreCase) is true;

    static string? FindError(string text)
    {
        HttpPlaceholders.Parse(text, out var error);
        return error;
    }

    static IEnumerable<string> Texts(JsonNode? node) =>
        node switch
        {
            JsonObject json => json.SelectMany(one => Texts(one.Value)),
            JsonArray list => list.SelectMany(Texts),
            JsonValue value when value.TryGetValue(out string? text) => [text],
            _ => [],
        };
}

/// <summary>
/// Placeholders for requests: those of templates, the rendered title and text, and the receiver's secret.
/// </summary>
internal static class HttpPlaceholders
{
    public const string Secret = "secret";

    static readonly IReadOnlyList<TemplatePlaceholder> s_own =
    [
        new("title", message => message.Title),
        new("text", message => message.Text.TrimEnd()),
        new("state", message => message.IsResolved ? "resolved" : "firing"),
    ];

    /// <summary>
    /// Parses a text; returns null and the error, as a phrase whose subject is the text, if it is invalid.
    /// </summary>
    public static MessageTemplate? Parse(string text, out string? error)
    {
        error = null;
        if (MessageTemplate.TryParse(text, out var template, out var found, IsKnown))
            return template;
        string[] known = [.. TemplatePlaceholders.All.Concat(s_own).Select(one => one.Name), Secret];
        error = found.UnknownPlaceholder is null
            ? found.Message
            : $"{found.Message}. Known placeholders: {string.Join(", ", known)}.";
        return null;
    }

    public static string ValueOf(string name, IncidentMessage message, string secret) =>
        name == Secret ? secret : Find(name)!.GetValue(message);

    static bool IsKnown(string name) => name == Secret || Find(name) is { };

    static TemplatePlaceholder? Find(string name) =>
        TemplatePlaceholders.Find(name) ?? s_own.FirstOrDefault(one => one.Name == name);
}
