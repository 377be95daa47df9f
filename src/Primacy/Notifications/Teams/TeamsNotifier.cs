using System.Text.Json.Nodes;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Teams;

/// <summary>
/// Posts an adaptive card to a Microsoft Teams workflow. See
/// https://learn.microsoft.com/en-us/microsoftteams/platform/webhooks-and-connectors/how-to/connectors-using.
/// </summary>
internal sealed class TeamsNotifier(TeamsOptions options, NotifierContext context) : IGroupNotifier
{
    readonly HttpSender _sender = new(options.Timeout, options.Tls, context);

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        if (SecretUrl.Read(options.Url, out var error) is not { } target)
            return new DeliveryOutcome.Rejected(error);
        using var request = JsonRequests.Post(target.Url, Message(IncidentMessage.Of(group, context)));
        return await _sender.SendAsync(request, target.Secrets, FindError);
    }

    public void Dispose() => _sender.Dispose();

    /// <summary>
    /// Returns the reason for which a 2xx response does not count. The connectors that preceded workflows reported a
    /// card that Teams had refused with status 200.
    /// </summary>
    static string? FindError(ResponseBody body) =>
        body.IsMarkup ? "responded with a web page, which is not a workflow"
        : body.Text.Contains("delivery failed", StringComparison.OrdinalIgnoreCase) ? $"responded: {body.Text}"
        : null;

    static JsonObject Message(IncidentMessage message) =>
        new()
        {
            ["type"] = "message",
            ["attachments"] = new JsonArray(
                new JsonObject
                {
                    ["contentType"] = "application/vnd.microsoft.card.adaptive",
                    ["contentUrl"] = null,
                    ["content"] = Card(message),
                }
            ),
        };

    static JsonObject Card(IncidentMessage message)
    {
        var facts = message.CustomText is null ? message.Facts : [];
        JsonNode[] body =
        [
            Text(Run(message.Title, isStrong: true, Color(message))),
            .. (message.CustomText ?? message.Problem)
                .Split('\n')
                .Select(line => Text(Run(line, isStrong: false, "Default"))),
            .. facts.Where(fact => fact is { IsDetail: false, IsLink: false }).SelectMany(Lines),
            .. Links(message, facts),
            .. facts.Where(fact => fact.IsDetail).SelectMany(Lines),
        ];
        return new JsonObject
        {
            ["$schema"] = "http://adaptivecards.io/schemas/adaptive-card.json",
            ["type"] = "AdaptiveCard",
            ["version"] = "1.4",
            ["msteams"] = new JsonObject { ["width"] = "Full" },
            ["body"] = new JsonArray(body),
        };
    }

    /// <summary>Returns buttons, because URLs in rich text cannot be opened.</summary>
    static IEnumerable<JsonNode> Links(IncidentMessage message, IReadOnlyList<MessageFact> facts)
    {
        var links = facts.Where(fact => fact.IsLink).Select(fact => Button(fact.Name, fact.Text));
        if (message.Link is { } page)
            links = links.Append(Button("page", page.AbsoluteUri));
        JsonNode[] buttons = [.. links];
        if (buttons.Length > 0)
            yield return new JsonObject { ["type"] = "ActionSet", ["actions"] = new JsonArray(buttons) };
    }

    static JsonObject Button(string name, string url) =>
        new()
        {
            ["type"] = "Action.OpenUrl",
            ["title"] = $"Open the {name.ToLowerInvariant()}",
            ["url"] = url,
        };

    static IEnumerable<JsonNode> Lines(MessageFact fact)
    {
        var lines = fact.Text.Split('\n');
        yield return Text(Run($"{fact.Name}: ", isStrong: true, "Default"), Run(lines[0], isStrong: false, "Default"));
        foreach (var line in lines.Skip(1))
            yield return Text(Run(line, isStrong: false, "Default"));
    }

    /// <summary>
    /// Builds a line of rich text. A text block would interpret names that servers chose as Markdown.
    /// </summary>
    static JsonObject Text(params ReadOnlySpan<JsonNode?> runs) =>
        new() { ["type"] = "RichTextBlock", ["inlines"] = new JsonArray(runs) };

    static JsonObject Run(string text, bool isStrong, string color) =>
        new()
        {
            ["type"] = "TextRun",
            ["text"] = text,
            ["weight"] = isStrong ? "Bolder" : "Default",
            ["color"] = color,
        };

    static string Color(IncidentMessage message) =>
        message.IsResolved ? "Good"
        : message.IsCritical ? "Attention"
        : "Warning";
}

/// <summary>
/// A Microsoft Teams channel or chat, reached through a workflow that posts what its webhook receives.
/// </summary>
/// <param name="Url">URL of the workflow, which contains its secret.</param>
internal sealed record TeamsOptions(ReceiverSecret Url) : ReceiverOptions
{
    public static ReceiverOptions? Read(IReceiverSettings settings) =>
        settings.RequiredUrl("url") is { } url ? new TeamsOptions(url) : null;

    public override INotifier Open(NotifierContext context) => new TeamsNotifier(this, context);
}
