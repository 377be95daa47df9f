using System.Collections.Concurrent;
using System.Globalization;
using System.Net.Http.Headers;
using System.Text.Json;
using System.Text.Json.Nodes;
using Primacy.Incidents;
using Primacy.Notifications.Http;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Webhook;

namespace Primacy.Notifications.Alertmanager;

/// <summary>
/// Posts alerts to every peer of an Alertmanager cluster. One peer that accepts is enough: each of them can notify. The
/// others are tried again soon: one that has missed the end of an incident would announce it as firing. See
/// https://prometheus.io/docs/alerting/latest/alerts_api/.
/// </summary>
internal sealed class AlertmanagerNotifier(AlertmanagerOptions options, NotifierContext context) : INotifier
{
    readonly HttpSender _sender = new(options.Timeout, options.Tls, context);

    /// <summary>The newest incident that was sent for each alert. A step of the clock moves its start.</summary>
    readonly ConcurrentDictionary<WebhookLabels, (string Key, DateTimeOffset Since)> _newest = new();

    public TimeSpan? ResendInterval => options.Resend;

    public async Task<DeliveryOutcome> DeliverAsync(Delivery delivery)
    {
        var incident = delivery.Event.Incident;
        // Alertmanager identifies an alert by its labels: the late end of an earlier incident would resolve this one.
        var newest = _newest.AddOrUpdate(
            WebhookLabels.Of(incident),
            (incident.Key, incident.Since),
            (_, known) =>
                known.Key != incident.Key && known.Since > incident.Since ? known : (incident.Key, incident.Since)
        );
        if (incident.Phase is IncidentPhase.Resolved && newest.Key != incident.Key)
            return DeliveryOutcome.Accepted;
        var secret = "";
        if ((options.BearerToken ?? options.Password) is { } source && !source.TryRead(out secret, out var error))
            return new DeliveryOutcome.Rejected(error);
        var alerts = AlertmanagerAlerts.Of(delivery, context, options.Resend * 4);
        var outcomes = await Task.WhenAll(
            options.Urls.Select(async peer => (Peer: peer, Outcome: await SendAsync(peer, alerts, secret)))
        );
        var missed = Array.FindAll(outcomes, one => one.Outcome is not DeliveryOutcome.Delivered);
        return missed.Length == 0 ? DeliveryOutcome.Accepted
            : missed.Length == outcomes.Length ? Worst([.. outcomes.Select(one => one.Outcome)])
            : new DeliveryOutcome.Delivered($"missed {string.Join("; ", missed.Select(Describe))}")
            {
                IsIncomplete = Array.Exists(missed, one => one.Outcome is DeliveryOutcome.Failed),
            };
    }

    /// <summary>Names a peer without the password that its URL may contain, and the reason.</summary>
    static string Describe((Uri Peer, DeliveryOutcome Outcome) missed)
    {
        var reason = (missed.Outcome as DeliveryOutcome.Undelivered)?.Reason;
        return $"{missed.Peer.GetComponents(UriComponents.SchemeAndServer, UriFormat.Unescaped)}, which {reason}";
    }

    public void Dispose() => _sender.Dispose();

    async Task<DeliveryOutcome> SendAsync(Uri peer, byte[] alerts, string secret)
    {
        var url = new Uri(peer.GetLeftPart(UriPartial.Path).TrimEnd('/') + "/api/v2/alerts");
        using var request = JsonRequests.Post(url, alerts);
        request.Headers.Authorization = options switch
        {
            { BearerToken: not null } => new AuthenticationHeaderValue("Bearer", secret),
            { Password: not null } => BasicLogin.Of($"{options.Username}:{secret}"),
            _ => BasicLogin.Of(peer),
        };
        return await _sender.SendAsync(
            request,
            [secret, peer.UserInfo],
            body => body.IsMarkup ? "responded with a web page, which is not Alertmanager's API" : null
        );
    }

    /// <summary>
    /// Returns a temporary failure if any peer has one, since it is worth an early retry; a rejection by all peers
    /// needs a change of the configuration.
    /// </summary>
    static DeliveryOutcome Worst(IReadOnlyList<DeliveryOutcome> outcomes) =>
        outcomes.FirstOrDefault(outcome => outcome is DeliveryOutcome.Failed) ?? outcomes[0];
}

/// <summary>
/// Alerts in the format of Alertmanager's API v2, with the labels and annotations of the webhook. A firing alert
/// has an end time in the future, so that Alertmanager resolves it when Primacy stops sending it.
/// </summary>
internal static class AlertmanagerAlerts
{
    /// <summary>
    /// Returns the incident's alert, and one for each urgent notice so far. Alertmanager passes on no change of an
    /// annotation, and delays a new alert of a known group by group_interval, so these have names of their own.
    /// </summary>
    public static byte[] Of(Delivery delivery, NotifierContext context, TimeSpan lasts)
    {
        var incident = delivery.Event.Incident;
        var alerts = new JsonArray(AlertOf(incident, WebhookLabels.Of(incident), context, lasts));
        if (incident.WasWarning)
            alerts.Add((JsonNode)EndOfWarning(incident, context));
        Notice[] notices = [.. delivery.Earlier.Append(delivery.Notice).OfType<Notice>()];
        var number = 0;
        foreach (var (index, notice) in notices.Index().Where(one => one.Item.IsUrgent))
        {
            var labels = WebhookLabels.Of(notice.Incident);
            // Alertmanager may not have notified yet, so an earlier notice keeps its own report.
            var shown =
                index == delivery.Earlier.Count || incident.ResolvedAt is not null
                    ? incident
                    : incident with
                    {
                        Repair = notice.Incident.Repair,
                    };
            var vetoEnd =
                index < delivery.Earlier.Count ? notice.FindEndOfVeto(notices[(index + 1)..], incident) : null;
            var alert = AlertOf(
                shown,
                labels with
                {
                    Alertname = $"{labels.Alertname}{notice.Reason}",
                },
                context,
                lasts
            );
            alert["labels"]!["notice"] = (++number).ToString(CultureInfo.InvariantCulture);
            if (vetoEnd is { } end && incident.ResolvedAt is null)
                alert["endsAt"] = WebhookMessage.Time(end);
            if (shown is { Repair: { } repair, ResolvedAt: null })
                alert["annotations"]!["summary"] = $"{repair.Summary} {repair.Next}";
            alerts.Add((JsonNode)alert);
        }
        return JsonRequests.Write(alerts);
    }

    /// <summary>The warning has other labels than the critical alert that has replaced it.</summary>
    static JsonObject EndOfWarning(Incident incident, NotifierContext context)
    {
        var warning = incident with { Verdict = incident.Verdict with { IsUnconfirmed = true } };
        return AlertOf(warning, WebhookLabels.Of(warning), context, lasts: TimeSpan.Zero);
    }

    static JsonObject AlertOf(Incident incident, WebhookLabels labels, NotifierContext context, TimeSpan lasts)
    {
        var annotations = JsonSerializer.SerializeToNode(
            WebhookAnnotations.Of(incident, context.ExternalUrl),
            WebhookJson.Default.WebhookAnnotations
        );
        var alert = new JsonObject
        {
            ["labels"] = JsonSerializer.SerializeToNode(labels, WebhookJson.Default.WebhookLabels),
            ["annotations"] = annotations,
            ["startsAt"] = WebhookMessage.Time(incident.FiredAt ?? incident.Since),
            ["endsAt"] = WebhookMessage.Time(incident.ResolvedAt ?? context.Time.GetUtcNow() + lasts),
        };
        if (IncidentMessage.LinkTo(incident.Cluster, context.ExternalUrl) is { } link)
            alert["generatorURL"] = link.AbsoluteUri;
        return alert;
    }
}

/// <summary>An Alertmanager, or all peers of an Alertmanager cluster, reached through API v2.</summary>
internal sealed record AlertmanagerOptions : ReceiverOptions
{
    static readonly TimeSpan ResendLeast = TimeSpan.FromSeconds(1);
    static readonly TimeSpan ResendMost = TimeSpan.FromHours(1);

    public static TimeSpan ResendDefault { get; } = TimeSpan.FromMinutes(1);

    /// <summary>All peers, because an Alertmanager does not forward alerts to the others.</summary>
    public required EquatableArray<Uri> Urls { get; init; }

    /// <summary>
    /// Interval at which a firing alert is sent again. Alertmanager resolves it after four intervals without a resend.
    /// </summary>
    public TimeSpan Resend { get; init; } = ResendDefault;

    public string? Username { get; init; }

    public ReceiverSecret? Password { get; init; }

    public ReceiverSecret? BearerToken { get; init; }

    public static ReceiverOptions? Read(IReceiverSettings settings)
    {
        var urls = settings.Urls("urls");
        if (urls.Count == 0 && !settings.Has("urls"))
            settings.AddError("urls", "'urls' is required: list every peer of the Alertmanager");
        var options = new AlertmanagerOptions
        {
            Urls = [.. urls],
            Resend = settings.Duration("resend", ResendLeast, ResendMost) ?? ResendDefault,
            Username = settings.Text("username"),
            Password = settings.Secret("password"),
            BearerToken = settings.Secret("bearerToken"),
        };
        return urls.Count == 0 ? null : options;
    }

    public override INotifier Open(NotifierContext context) => new AlertmanagerNotifier(this, context);
}
