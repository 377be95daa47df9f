using System.Net.Http.Headers;
using System.Security.Cryptography;
using System.Text;
using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Opsgenie;

/// <summary>
/// Creates, updates and closes alerts in Jira Service Management or in Opsgenie, which have the same API. See
/// https://developer.atlassian.com/cloud/jira/service-desk-ops/rest/v1/api-group-integration-events/ and
/// https://docs.opsgenie.com/docs/alert-api.
/// </summary>
internal sealed class OpsgenieNotifier(OpsgenieOptions options, NotifierContext context) : INotifier
{
    const int MessageMax = 130;
    const int DescriptionMax = 15_000;

    /// <summary>Maximum number of characters of all details together.</summary>
    const int DetailsMax = 8_000;

    /// <summary>Delay after status 429 without Retry-After: the limits apply per minute.</summary>
    static readonly TimeSpan ThrottledDelay = TimeSpan.FromMinutes(1);

    readonly HttpSender _sender = new(options.Timeout, options.Tls, context) { ThrottledDelay = ThrottledDelay };

    public async Task<DeliveryOutcome> DeliverAsync(Delivery delivery)
    {
        if (!options.ApiKey.TryRead(out var key, out var error))
            return new DeliveryOutcome.Rejected(error);
        foreach (var (method, path, body) in Requests(delivery, IncidentMessage.Of(delivery, context)))
        {
            var url = new Uri($"{options.Url.GetLeftPart(UriPartial.Path).TrimEnd('/')}/v2/alerts{path}");
            using var request = JsonRequests.Post(url, body);
            request.Method = method;
            request.Headers.Authorization = new AuthenticationHeaderValue("GenieKey", key);
            var outcome = await _sender.SendAsync(request, [key], FindError);
            if (outcome is not DeliveryOutcome.Delivered)
                return outcome;
        }
        return DeliveryOutcome.Accepted;
    }

    public void Dispose() => _sender.Dispose();

    string? FindError(ResponseBody body) =>
        body.Field("requestId") is null
            ? $"responded without a request ID, which is not the API of {(options.IsJira ? "Jira" : "Opsgenie")}"
            : null;

    /// <summary>Returns the requests for an event. A warning is closed only after its critical alert exists.</summary>
    IEnumerable<(HttpMethod Method, string Path, JsonObject Body)> Requests(Delivery delivery, IncidentMessage message)
    {
        var text = TextSanitizer.Truncate(message.Text, DescriptionMax);
        var opening = AlertKeys.ToOpen(message.Incident) is { } key ? Open(delivery, message, AliasOf(key), text) : [];
        var note = message.IsResolved ? text : "This warning has become a critical alert.";
        return opening.Concat(
            AlertKeys
                .ToClose(message.Incident)
                .Select(one => (HttpMethod.Post, PathOf(AliasOf(one), "close"), Note(note)))
        );
    }

    /// <summary>
    /// Returns the requests that create or update an alert. An open alert ignores what a further creation contains, so
    /// that the text of a changed or repeated notification is sent in addition.
    /// </summary>
    IEnumerable<(HttpMethod Method, string Path, JsonObject Body)> Open(
        Delivery delivery,
        IncidentMessage message,
        string alias,
        string text
    )
    {
        var title = TextSanitizer.ToSingleLine(message.CustomTitle ?? message.Subject, MessageMax);
        yield return (HttpMethod.Post, "", Create(message, alias, title, text));
        if (delivery is { IsRepeat: false, Event.Kind: IncidentEventKind.Fired })
            yield break;
        if (options.IsJira)
        {
            yield return (HttpMethod.Post, PathOf(alias, "notes"), Note($"{message.Title}\n\n{text}"));
            yield break;
        }
        yield return (HttpMethod.Put, PathOf(alias, "message"), new JsonObject { ["message"] = title });
        yield return (HttpMethod.Put, PathOf(alias, "description"), new JsonObject { ["description"] = text });
    }

    static string PathOf(string alias, string action) => $"/{alias}/{action}?identifierType=alias";

    static JsonObject Note(string text) => new() { ["source"] = "Primacy", ["note"] = text };

    static JsonObject Create(IncidentMessage message, string alias, string title, string text)
    {
        var incident = message.Incident;
        var (details, length) = (new JsonObject(), 0);
        foreach (var fact in message.Facts)
        {
            length += fact.Name.Length + fact.Text.Length;
            if (length <= DetailsMax)
                details[fact.Name] = fact.Text;
        }
        return new JsonObject
        {
            ["message"] = title,
            ["alias"] = alias,
            ["description"] = text,
            ["priority"] = incident.Verdict.Severity is Severity.Critical ? "P1" : "P3",
            ["entity"] = incident.Cluster,
            ["source"] = "Primacy",
            ["tags"] = new JsonArray(incident.Code.Slug, incident.Verdict.SeverityLabel),
            ["details"] = details,
        };
    }

    /// <summary>
    /// Returns the alias by which alerts are deduplicated and closed: a hash of the alert's key, because the slashes
    /// of a key do not fit into a path.
    /// </summary>
    internal static string AliasOf(string key) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(key)).AsSpan(0, 16));
}

/// <summary>An integration of Jira Service Management or Opsgenie.</summary>
/// <param name="Url">Base URL of the API.</param>
internal sealed record OpsgenieOptions(ReceiverSecret ApiKey, Uri Url) : ReceiverOptions
{
    static readonly Uri OpsgenieUrl = new("https://api.opsgenie.com");
    static readonly Uri JiraUrl = new("https://api.atlassian.com/jsm/ops/integration");

    /// <summary>True for Jira Service Management, which takes notes instead of updates.</summary>
    public bool IsJira { get; init; }

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var options = Read(settings, OpsgenieUrl);
        // See https://support.atlassian.com/opsgenie/docs/what-happens-when-opsgenie-is-turned-off.
        if (options is { Url.Host: "api.opsgenie.com" or "api.eu.opsgenie.com" })
            settings.Warn(
                "Opsgenie is turned off on 2027-04-05: move to Jira Service Management and use 'jiraServiceManagement' "
                    + "with the API key of its integration"
            );
        return options;
    }

    public static ReceiverOptions? ReadJira(IReceiverSettings settings) =>
        Read(settings, JiraUrl) is { } options ? options with { IsJira = true } : null;

    public override INotifier Open(NotifierContext context) => new OpsgenieNotifier(this, context);

    static OpsgenieOptions? Read(IReceiverSettings settings, Uri defaultUrl)
    {
        var (key, url) = (settings.RequiredSecret("apiKey"), settings.Url("url") ?? defaultUrl);
        return key is null ? null : new OpsgenieOptions(key, url);
    }
}
