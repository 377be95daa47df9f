using System.Text.Json.Nodes;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Discord;

/// <summary>
/// Posts messages to a webhook of Discord. See https://docs.discord.com/developers/resources/webhook#execute-webhook.
/// </summary>
internal sealed class DiscordNotifier(DiscordOptions options, NotifierContext context) : IGroupNotifier
{
    const int ContentMax = 2000;
    const int DescriptionMax = 4096;

    readonly HttpSender _sender = new(options.Timeout, options.Tls, context);

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        if (SecretUrl.Read(options.Url, out var error) is not { } target)
            return new DeliveryOutcome.Rejected(error);
        // Without "wait", Discord accepts a message before it is saved and reports no error if that fails.
        var url = new UriBuilder(target.Url) { Query = $"{target.Url.Query.TrimStart('?')}&wait=true".TrimStart('&') };
        using var request = JsonRequests.Post(
            url.Uri,
            Message(IncidentMessage.Of(group, context, value => Markdown.Escape(value, DescriptionMax)))
        );
        return await _sender.SendAsync(
            request,
            target.Secrets,
            body => body.Field("id") is null ? "responded without a message ID, which is not Discord's API" : null
        );
    }

    public void Dispose() => _sender.Dispose();

    static JsonObject Message(IncidentMessage message) =>
        new()
        {
            ["content"] = Markdown.TitleOf(message, ContentMax),
            ["embeds"] = new JsonArray(
                new JsonObject { ["description"] = Markdown.TextOf(message, DescriptionMax), ["color"] = message.Color }
            ),
            // Templates may mention people; names of servers are escaped.
            ["allowed_mentions"] = new JsonObject
            {
                ["parse"] =
                    message.CustomTitle is null && message.CustomText is null
                        ? new JsonArray()
                        : new JsonArray("everyone", "roles", "users"),
            },
        };
}

/// <summary>A Discord channel, reached through a webhook.</summary>
/// <param name="Url">URL of the webhook, which is a secret.</param>
internal sealed record DiscordOptions(ReceiverSecret Url) : ReceiverOptions
{
    public static ReceiverOptions? Read(IReceiverSettings settings) =>
        settings.RequiredUrl("url") is { } url ? new DiscordOptions(url) : null;

    public override INotifier Open(NotifierContext context) => new DiscordNotifier(this, context);
}
