using System.Net.Http.Headers;
using Primacy.Notifications.Http;

namespace Primacy.Notifications.Webhook;

/// <summary>Posts messages in Alertmanager's webhook format; any 2xx response accepts them.</summary>
internal sealed class WebhookNotifier(WebhookOptions options, NotifierContext context) : IGroupNotifier
{
    readonly HttpSender _sender = new(options.Timeout, options.Tls, context);

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        if (SecretUrl.Read(options.Address, out var error) is not { } target)
            return new DeliveryOutcome.Rejected(error);
        var token = "";
        if (options.BearerToken is { } secret && !secret.TryRead(out token, out error))
            return new DeliveryOutcome.Rejected(error);
        using var request = JsonRequests.Post(
            target.Url,
            WebhookMessage.Of(group, context.Receiver, context.ExternalUrl).ToJson()
        );
        request.Headers.Authorization =
            token.Length > 0 ? new AuthenticationHeaderValue("Bearer", token) : BasicLogin.Of(target.Url);
        return await _sender.SendAsync(request, [.. target.Secrets, token]);
    }

    public void Dispose() => _sender.Dispose();
}

/// <summary>A receiver of Alertmanager's webhook format, version 4.</summary>
/// <param name="Address">URL to post to, which may contain a secret.</param>
internal sealed record WebhookOptions(ReceiverSecret Address) : ReceiverOptions
{
    public WebhookOptions(Uri url)
        : this(ReceiverSecret.Of(url.OriginalString)) { }

    public ReceiverSecret? BearerToken { get; init; }

    /// <summary>
    /// Name in logs, metrics and the journal for a webhook without a configured one: scheme, host and port, which
    /// contain no secrets.
    /// </summary>
    public string Name =>
        Address.InlineValue is { } url
            ? new Uri(url).GetComponents(UriComponents.SchemeAndServer, UriFormat.Unescaped)
            : "webhook";

    /// <summary>True if the URL in the configuration contains a login.</summary>
    public bool HasPassword => Address.InlineValue is { } url && new Uri(url).UserInfo.Length > 0;

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var (address, token) = (settings.RequiredUrl("url"), settings.Secret("bearerToken"));
        return address is null ? null : new WebhookOptions(address) { BearerToken = token };
    }

    public override INotifier Open(NotifierContext context) => new WebhookNotifier(this, context);

    /// <summary>Hides the members, which a record would print: one is a secret.</summary>
    public override string ToString() => Name;
}
