using System.Globalization;
using System.Text.Json.Nodes;
using Primacy.Analysis;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.PagerDuty;

/// <summary>
/// Triggers and resolves alerts in PagerDuty. See https://developer.pagerduty.com/docs/events-api-v2/trigger-events/.
/// </summary>
internal sealed class PagerDutyNotifier(PagerDutyOptions options, NotifierContext context) : INotifier
{
    const int SummaryMax = 1024;

    /// <summary>PagerDuty asks for a pause of a few minutes after status 429.</summary>
    static readonly TimeSpan ThrottledDelay = TimeSpan.FromMinutes(2);

    readonly HttpSender _sender = new(options.Timeout, options.Tls, context) { ThrottledDelay = ThrottledDelay };

    public async Task<DeliveryOutcome> DeliverAsync(Delivery delivery)
    {
        if (!options.RoutingKey.TryRead(out var key, out var error))
            return new DeliveryOutcome.Rejected(error);
        var message = IncidentMessage.Of(delivery, context);
        JsonObject[] trigger = AlertKeys.ToOpen(message.Incident) is { } alert
            ? [Event(message, key, "trigger", alert)]
            : [];
        var resolutions = AlertKeys.ToClose(message.Incident).Select(one => Event(message, key, "resolve", one));
        foreach (var body in trigger.Concat(resolutions))
        {
            using var request = JsonRequests.Post(options.Url, body);
            var outcome = await _sender.SendAsync(request, [key], FindError);
            if (outcome is not DeliveryOutcome.Delivered)
                return outcome;
        }
        return DeliveryOutcome.Accepted;
    }

    public void Dispose() => _sender.Dispose();

    static string? FindError(ResponseBody body) =>
        body.Field("status") is null ? "responded without a status, which is not PagerDuty's API" : null;

    /// <summary>Builds an event. PagerDuty de-duplicates by the alert's key, however often it is sent.</summary>
    static JsonObject Event(IncidentMessage message, string routingKey, string action, string alertKey)
    {
        var incident = message.Incident;
        var payload = new JsonObject
        {
            ["routing_key"] = routingKey,
            ["event_action"] = action,
            ["dedup_key"] = alertKey,
            ["payload"] = new JsonObject
            {
                ["summary"] = AdviceText.ToSingleLine(message.CustomTitle ?? Summary(message), SummaryMax),
                ["source"] = incident.Cluster,
                ["severity"] = incident.Verdict.SeverityLabel,
                ["timestamp"] = incident.Since.UtcDateTime.ToString("o", CultureInfo.InvariantCulture),
                ["group"] = incident.Cluster,
                ["class"] = incident.Code.Slug,
                ["custom_details"] = Details(message),
            },
            ["client"] = "Primacy",
        };
        if (message.Link is { } link)
            payload["client_url"] = link.AbsoluteUri;
        return payload;
    }

    static string Summary(IncidentMessage message) =>
        message.Subject.EndsWith(message.ProblemLine, StringComparison.Ordinal)
            ? message.Subject
            : $"{message.Subject.TrimEnd('.')}. {message.ProblemLine}";

    static JsonObject Details(IncidentMessage message)
    {
        var details = new JsonObject();
        if (message.CustomText is { } text)
            details["Text"] = text;
        foreach (var fact in message.Facts)
            details[fact.Name] = fact.Text;
        return details;
    }
}

/// <summary>A PagerDuty service, reached through the Events API v2.</summary>
/// <param name="RoutingKey">Integration key of the service.</param>
/// <param name="Url">Endpoint for events; differs from PagerDuty's own behind a relay.</param>
internal sealed record PagerDutyOptions(ReceiverSecret RoutingKey, Uri Url) : ReceiverOptions
{
    static readonly Uri UrlDefault = new("https://events.pagerduty.com/v2/enqueue");

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var (key, url) = (settings.RequiredSecret("routingKey"), settings.Url("url") ?? UrlDefault);
        return key is null ? null : new PagerDutyOptions(key, url);
    }

    public override INotifier Open(NotifierContext context) => new PagerDutyNotifier(this, context);
}
