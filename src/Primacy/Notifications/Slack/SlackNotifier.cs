using System.Text;
using System.Text.Json.Nodes;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Slack;

/// <summary>
/// Posts messages to an incoming webhook of Slack or Mattermost. Both render the fields of an attachment, while blocks
/// are shown by Slack only. See https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks and
/// https://developers.mattermost.com/integrate/reference/message-attachments/.
/// </summary>
internal sealed class SlackNotifier(SlackOptions options, NotifierContext context) : IGroupNotifier
{
    const int TextMax = 3000;
    const int ValueMax = 1500;

    readonly HttpSender _sender = new(options.Timeout, options.Tls, context);

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        if (SecretUrl.Read(options.Url, out var error) is not { } target)
            return new DeliveryOutcome.Rejected(error);
        using var request = JsonRequests.Post(
            target.Url,
            Message(IncidentMessage.Of(group, context, value => Escape(value, TextMax)))
        );
        return await _sender.SendAsync(
            request,
            target.Secrets,
            body => body.IsMarkup ? $"responded with a web page, which is not {options.Service}'s API" : null
        );
    }

    public void Dispose() => _sender.Dispose();

    /// <summary>
    /// Builds a message with the title as text, which phones show, and the content in a colored attachment. Details
    /// follow as one text, because Slack and Mattermost collapse long texts, but not fields.
    /// </summary>
    JsonObject Message(IncidentMessage message)
    {
        var attachment = new JsonObject
        {
            ["color"] = $"#{message.Color:x6}",
            ["fallback"] = Escape(message.Problem, TextMax),
            // A template may contain formatting, links and mentions of the user; the values in it are escaped.
            ["text"] = message.CustomText is { } text
                ? TextSanitizer.Truncate(text, TextMax)
                : Escape(message.Problem, TextMax),
            ["mrkdwn_in"] = message.CustomText is null ? new JsonArray() : new JsonArray("text"),
            ["fields"] = new JsonArray([.. Fields(message)]),
        };
        var body = new JsonObject
        {
            ["text"] = options.IsMattermost
                ? Markdown.TitleOf(message, TextMax)
                : message.CustomTitle ?? EscapeForSlack(message.Title, TextMax),
            ["attachments"] = new JsonArray([attachment, .. Details(message)]),
        };
        if (options.Channel is { } channel)
            body["channel"] = channel;
        return body;
    }

    IEnumerable<JsonNode> Fields(IncidentMessage message)
    {
        foreach (var fact in message.CustomText is null ? message.Facts.Where(fact => !fact.IsDetail) : [])
            yield return fact.IsLink
                ? Field(fact.Name, Link(fact.Text, $"Open the {fact.Name.ToLowerInvariant()}"), isShort: true)
                : Field(Escape(fact.Name, ValueMax / 4), Escape(fact.Text, ValueMax), isShort: false);
        if (message.Link is { } link)
            yield return Field("Page", Link(link.AbsoluteUri, "Open the page"), isShort: true);
    }

    IEnumerable<JsonNode> Details(IncidentMessage message)
    {
        if (message.CustomText is not null || !message.Facts.Any(fact => fact.IsDetail))
            yield break;
        var lines = message.Facts.Where(fact => fact.IsDetail).Select(fact => $"{fact.Name}: {fact.Text}");
        yield return new JsonObject
        {
            ["fallback"] = "Details",
            ["text"] = string.Join('\n', lines.Select(line => Escape(line, ValueMax))),
            ["mrkdwn_in"] = new JsonArray(),
        };
    }

    string Link(string url, string text) =>
        options.IsMattermost ? $"[{text}]({url})" : $"<{EscapeForSlack(url, ValueMax)}|{text}>";

    /// <summary>Short fields are shown side by side.</summary>
    static JsonObject Field(string title, string value, bool isShort) =>
        new()
        {
            ["title"] = title,
            ["value"] = value,
            ["short"] = isShort,
        };

    string Escape(string text, int most) =>
        options.IsMattermost ? Markdown.Escape(text, most) : EscapeForSlack(text, most);

    /// <summary>Escapes characters that start links and mentions, and truncates without splitting an escape.</summary>
    static string EscapeForSlack(string text, int most) => TextSanitizer.Escape(text, most, EscapeForSlack);

    static string EscapeForSlack(Rune rune) =>
        rune.Value switch
        {
            '&' => "&amp;",
            '<' => "&lt;",
            '>' => "&gt;",
            _ => rune.ToString(),
        };
}

/// <summary>A channel of Slack or Mattermost, reached through an incoming webhook.</summary>
/// <param name="Url">URL of the webhook, which is a secret.</param>
internal sealed record SlackOptions(ReceiverSecret Url) : ReceiverOptions
{
    /// <summary>True for Mattermost, which renders Markdown instead of Slack's markup.</summary>
    public bool IsMattermost { get; init; }

    /// <summary>Channel of Mattermost that replaces the webhook's own; null for that.</summary>
    public string? Channel { get; init; }

    public string Service => IsMattermost ? "Mattermost" : "Slack";

    public static ReceiverOptions? Read(IReceiverSettings settings) =>
        settings.RequiredUrl("url") is { } url ? new SlackOptions(url) : null;

    public static ReceiverOptions? ReadMattermost(IReceiverSettings settings)
    {
        var (url, channel) = (settings.RequiredUrl("url"), settings.Text("channel"));
        return url is null ? null : new SlackOptions(url) { IsMattermost = true, Channel = channel };
    }

    public override INotifier Open(NotifierContext context) => new SlackNotifier(this, context);
}
