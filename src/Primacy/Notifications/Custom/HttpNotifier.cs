using System.Net.Http.Headers;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Custom;

/// <summary>Sends requests that the user has defined, for services without a kind of their own.</summary>
internal sealed class HttpNotifier(HttpOptions options, NotifierContext context) : IGroupNotifier
{
    readonly HttpSender _sender = new(options.Timeout, options.Tls, context);

    public async Task<DeliveryOutcome> DeliverAsync(DeliveryGroup group)
    {
        if (SecretUrl.Read(options.Url, out var error) is not { } target)
            return new DeliveryOutcome.Rejected(error);
        var (secret, token, password) = ("", "", "");
        if (
            options.Secret?.TryRead(out secret, out error) is false
            || options.BearerToken?.TryRead(out token, out error) is false
            || options.Password?.TryRead(out password, out error) is false
        )
            return new DeliveryOutcome.Rejected(error);
        var message = IncidentMessage.Of(group, context);
        var body = message.IsResolved && options.ResolvedBody is { } ended ? ended : options.Body;
        using var request = new HttpRequestMessage(options.Method, target.Url)
        {
            Content = body.Render(message, secret),
        };
        request.Headers.Authorization =
            token.Length > 0 ? new AuthenticationHeaderValue("Bearer", token)
            : options.Username is { } user ? BasicLogin.Of($"{user}:{password}")
            : BasicLogin.Of(target.Url);
        foreach (var (name, value) in options.Headers)
            request.Headers.TryAddWithoutValidation(name, value.Fill(_ => secret));
        return await _sender.SendAsync(
            request,
            [.. target.Secrets, secret, token, password, .. options.HeaderSecrets],
            answer => answer.IsPage ? "responded with a web page instead of accepting the request" : null
        );
    }

    public void Dispose() => _sender.Dispose();
}

/// <summary>A service that takes HTTP requests of the user's own.</summary>
/// <param name="Url">URL of the service, which may contain a secret.</param>
internal sealed record HttpOptions(ReceiverSecret Url, HttpBody Body) : ReceiverOptions
{
    const string ContentType = "Content-Type";
    const int SecretLengthMin = 8;

    public HttpMethod Method { get; init; } = HttpMethod.Post;

    /// <summary>Body for resolved incidents; null for the same.</summary>
    public HttpBody? ResolvedBody { get; init; }

    public IReadOnlyList<(string Name, MessageTemplate Value)> Headers { get; init; } = [];

    /// <summary>Header values that are long enough to be secrets.</summary>
    public IEnumerable<string> HeaderSecrets =>
        Headers.Select(one => one.Value.Source).Where(value => value.Length >= SecretLengthMin);

    /// <summary>Value of the placeholder {secret} in headers and bodies; null for none.</summary>
    public ReceiverSecret? Secret { get; init; }

    public ReceiverSecret? BearerToken { get; init; }

    public string? Username { get; init; }

    public ReceiverSecret? Password { get; init; }

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var url = settings.RequiredUrl("url");
        var method = settings.OneOf("method", "POST", "PUT", "PATCH") ?? "POST";
        var (secret, token) = (settings.Secret("secret"), settings.Secret("bearerToken"));
        var (user, password) = (settings.Text("username"), settings.Secret("password"));
        var headers = ReadHeaders(settings, out var type);
        var body = ReadBody(settings, "body", type);
        var resolved = settings.Has("resolvedBody") ? ReadBody(settings, "resolvedBody", type) : null;
        // Declares the key also if it is absent.
        settings.Json("resolvedBody");
        if (!settings.Has("body"))
            settings.AddError("body", "'body' is required: a mapping that is sent as JSON, or a text");
        return url is null || body is null
            ? null
            : new HttpOptions(url, body)
            {
                Method = HttpMethod.Parse(method),
                ResolvedBody = resolved,
                Headers = headers,
                Secret = secret,
                BearerToken = token,
                Username = user,
                Password = password,
            };
    }

    public override INotifier Open(NotifierContext context) => new HttpNotifier(this, context);

    /// <summary>Hides the members, which a record would print: headers may contain secrets.</summary>
    public override string ToString() => "http";

    static HttpBody? ReadBody(IReceiverSettings settings, string key, MediaTypeHeaderValue? type)
    {
        if (settings.Json(key) is not { } source)
            return null;
        var body = HttpBody.Read(source, type, out var error);
        if (error is not null)
            settings.AddError(key, $"'{key}' {error}");
        return body;
    }

    static List<(string, MessageTemplate)> ReadHeaders(IReceiverSettings settings, out MediaTypeHeaderValue? type)
    {
        type = null;
        var headers = new List<(string, MessageTemplate)>();
        if (settings.Section("headers") is not { } section)
            return headers;
        using var probe = new HttpRequestMessage();
        foreach (var name in section.Keys)
        {
            if (section.Text(name) is not { } value)
                continue;
            if (name.Equals(ContentType, StringComparison.OrdinalIgnoreCase))
            {
                if (!MediaTypeHeaderValue.TryParse(value, out type))
                    section.AddError(name, $"'{name}' must be a media type such as application/json, got '{value}'");
            }
            else if (value.Any(c => !char.IsAscii(c) || char.IsControl(c)))
                section.AddError(name, $"the header '{name}' must contain printable ASCII characters only");
            else if (!probe.Headers.TryAddWithoutValidation(name, value))
                section.AddError(name, $"'{name}' is not a header that can be set");
            else if (
                MessageTemplate.TryParse(value, out var template, out var error, one => one == HttpPlaceholders.Secret)
            )
                headers.Add((name, template));
            else
                section.AddError(name, $"the header '{name}' {error.Message}; it may contain {{secret}} only");
        }
        return headers;
    }
}
