using System.Text.Json.Nodes;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Telegram;

/// <summary>Sends messages as a Telegram bot. See https://core.telegram.org/bots/api#sendmessage.</summary>
internal sealed class TelegramNotifier(TelegramOptions options, NotifierContext context) : IGroupNotifier
{
    const int TextMax = 4096;

    readonly HttpSender _sender = new(options.Timeout, options.Tls, context);

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        if (!options.Token.TryRead(out var token, out var error))
            return new DeliveryOutcome.Rejected(error);
        var message = IncidentMessage.Of(group, context);
        var body = new JsonObject
        {
            ["chat_id"] = options.ChatId,
            // Without a parse mode the text is shown as it is.
            ["text"] = TextSanitizer.Truncate($"{message.Title}\n\n{message.Text.TrimEnd()}", TextMax),
            ["link_preview_options"] = new JsonObject { ["is_disabled"] = true },
        };
        if (options.ThreadId is { } thread)
            body["message_thread_id"] = thread;
        var url = new Uri($"{options.Url.GetLeftPart(UriPartial.Path).TrimEnd('/')}/bot{token}/sendMessage");
        using var request = JsonRequests.Post(url, body);
        return await _sender.SendAsync(
            request,
            [token],
            answer => answer.IsTrue("ok") ? null : "responded without \"ok\": true, which is not Telegram's API"
        );
    }

    public void Dispose() => _sender.Dispose();
}

/// <summary>A Telegram chat, reached through a bot.</summary>
/// <param name="ChatId">Number of the chat, or the @name of a channel.</param>
internal sealed record TelegramOptions(ReceiverSecret Token, string ChatId) : ReceiverOptions
{
    static readonly Uri UrlDefault = new("https://api.telegram.org");

    public Uri Url { get; init; } = UrlDefault;

    /// <summary>Topic within a forum; null for none.</summary>
    public int? ThreadId { get; init; }

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var token = settings.RequiredSecret("token");
        var chat = settings.RequiredText("chatId");
        var url = settings.Url("url");
        if (chat is not null && !chat.StartsWith('@') && !long.TryParse(chat, out _))
            settings.AddError("chatId", $"'chatId' must be a number, or a channel such as @dba, got '{chat}'");
        var thread = settings.Text("threadId");
        if (thread is not null && !int.TryParse(thread, out _))
            settings.AddError("threadId", $"'threadId' must be a number, got '{thread}'");
        return token is null || chat is null
            ? null
            : new TelegramOptions(token, chat)
            {
                Url = url ?? UrlDefault,
                ThreadId = int.TryParse(thread, out var number) ? number : null,
            };
    }

    public override INotifier Open(NotifierContext context) => new TelegramNotifier(this, context);
}
