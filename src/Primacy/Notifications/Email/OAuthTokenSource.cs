using Primacy.Files;
using Primacy.Notifications.Http;

namespace Primacy.Notifications.Email;

/// <summary>
/// Gets access tokens by the client credentials grant of OAuth 2.0, and keeps each one until it is about to expire. See
/// https://www.rfc-editor.org/rfc/rfc6749#section-4.4.
/// </summary>
internal sealed class OAuthTokenSource(OAuthOptions options, TimeSpan timeout, NotifierContext context) : IDisposable
{
    static readonly TimeSpan Margin = TimeSpan.FromMinutes(1);
    static readonly TimeSpan LifetimeDefault = TimeSpan.FromMinutes(5);

    readonly HttpSender _sender = new(timeout, ClientTls.None, context with { Answered = null });
    (string Token, DateTimeOffset Until)? _known;

    /// <summary>Returns a token, or the reason for which there is none.</summary>
    public async Task<(string Token, DeliveryOutcome? Failure)> ReadAsync()
    {
        if (_known is var (known, until) && context.Time.GetUtcNow() < until)
            return (known, null);
        if (!options.ClientSecret.TryRead(out var secret, out var error))
            return ("", new DeliveryOutcome.Rejected(error));
        using var request = new HttpRequestMessage(HttpMethod.Post, options.TokenUrl)
        {
            Content = new FormUrlEncodedContent([
                new("grant_type", "client_credentials"),
                new("client_id", options.ClientId),
                new("client_secret", secret),
                .. options.Scope is { } scope ? [new("scope", scope)] : Array.Empty<KeyValuePair<string, string>>(),
            ]),
        };
        var token = "";
        var outcome = await _sender.SendAsync(
            request,
            [secret],
            body =>
            {
                token = body.Field("access_token") ?? "";
                _known = (token, context.Time.GetUtcNow() + Lifetime(body) - Margin);
                return token.Length == 0 ? "responded without an access token" : null;
            }
        );
        if (outcome is not DeliveryOutcome.Undelivered failure)
            return (token, null);
        Forget();
        var reason = $"cannot be notified: the token server {options.TokenUrl.Host} {failure.Reason}";
        return ("", failure with { Reason = reason });
    }

    /// <summary>Makes the next call request a new token.</summary>
    public void Forget() => _known = null;

    public void Dispose() => _sender.Dispose();

    static TimeSpan Lifetime(ResponseBody body) =>
        body.Number("expires_in") is { } seconds ? TimeSpan.FromSeconds(seconds) : LifetimeDefault;
}

/// <summary>Login by the client credentials grant of OAuth 2.0, as Microsoft 365 requires it.</summary>
internal sealed record OAuthOptions(Uri TokenUrl, string ClientId, ReceiverSecret ClientSecret)
{
    /// <summary>Requested scope, such as https://outlook.office365.com/.default; null for none.</summary>
    public string? Scope { get; init; }

    /// <summary>Reads <c>oauth2</c>; null if it is absent or invalid.</summary>
    public static OAuthOptions? Read(IReceiverSettings settings)
    {
        if (settings.Section("oauth2") is not { } section)
            return null;
        var url = section.Url("tokenUrl");
        if (url is null && !section.Has("tokenUrl"))
            section.AddError("tokenUrl", "'tokenUrl' is required: the URL that issues access tokens");
        var id = section.RequiredText("clientId");
        var secret = section.RequiredSecret("clientSecret");
        var scope = section.Text("scope");
        return url is null || id is null || secret is null ? null : new OAuthOptions(url, id, secret) { Scope = scope };
    }
}
