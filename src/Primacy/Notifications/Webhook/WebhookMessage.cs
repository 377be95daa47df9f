using System.Globalization;
using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Text.Json.Serialization;
using System.Text.Json.Serialization.Metadata;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications.Messages;

namespace Primacy.Notifications.Webhook;

/// <summary>
/// A message in Alertmanager's webhook format, version 4, which existing Alertmanager integrations accept. See
/// https://prometheus.io/docs/alerting/latest/configuration/#webhook_config.
/// </summary>
internal sealed record WebhookMessage(
    string Version,
    string GroupKey,
    int TruncatedAlerts,
    string Status,
    string Receiver,
    JsonObject GroupLabels,
    JsonObject CommonLabels,
    JsonObject CommonAnnotations,
    [property: JsonPropertyName("externalURL")] string ExternalUrl,
    [property: JsonPropertyName("notification_reason")] string NotificationReason,
    IReadOnlyList<WebhookAlert> Alerts
)
{
    /// <summary>Go's zero time, which the format uses as the end of a firing alert.</summary>
    const string NotEnded = "0001-01-01T00:00:00Z";

    const string Firing = "firing";

    /// <param name="page">URL of Primacy's web interface; null if none is served.</param>
    public static WebhookMessage Of(DeliveryGroup group, string receiver, Uri? page)
    {
        WebhookAlert[] alerts =
        [
            .. group.Deliveries.Select(delivery => AlertOf(delivery.Event.Incident, page, delivery.IsUpdate)),
        ];
        var labels = Common(alerts.Select(alert => Object(alert.Labels, WebhookJson.Default.WebhookLabels)));
        // A single incident is identified by its own labels, also where the receiver groups by others.
        var groupLabels = alerts is [var one]
            ? new JsonObject { ["alertname"] = one.Labels.Alertname, ["cluster"] = one.Labels.Cluster }
            : new JsonObject(
                group.Labels.Select(label => KeyValuePair.Create<string, JsonNode?>(label.Name, label.Value))
            );
        return new WebhookMessage(
            "4",
            KeyOf(groupLabels),
            0,
            Array.Exists(alerts, alert => alert.Status == Firing) ? Firing : "resolved",
            receiver,
            groupLabels,
            labels,
            Common(alerts.Select(alert => Object(alert.Annotations, WebhookJson.Default.WebhookAnnotations))),
            page?.ToString() ?? "",
            ReasonOf(group.Deliveries),
            [.. alerts, .. group.Deliveries.SelectMany(delivery => OtherEndsOf(delivery, page))]
        );
    }

    public byte[] ToJson() => JsonSerializer.SerializeToUtf8Bytes(this, WebhookJson.Default.WebhookMessage);

    /// <summary>Returns the reason in the words of Alertmanager, which has none for changed findings.</summary>
    static string ReasonOf(IReadOnlyList<Delivery> deliveries) =>
        deliveries.Count(one => one.Event.Incident.Phase is IncidentPhase.Resolved) switch
        {
            > 0 and var resolved => resolved == deliveries.Count ? "all alerts resolved" : "some alerts resolved",
            _ when deliveries.All(one => one.IsRepeat) => "repeat interval elapsed",
            _ when deliveries.Any(one => one.Event.Kind is IncidentEventKind.Fired) => "first notification",
            _ => "unknown",
        };

    /// <summary>Ends the alerts of an incident that have another severity than this delivery.</summary>
    static IEnumerable<WebhookAlert> OtherEndsOf(Delivery delivery, Uri? page)
    {
        var incident = delivery.Event.Incident;
        var replacesWarning = delivery.Earlier is [.., var last]
            ? last.Incident.Verdict.Severity < incident.Verdict.Severity
            : incident.Loss is { IsEscalated: true };
        if (replacesWarning)
            yield return EndOfWarning(incident, page);
        if (incident.Phase is IncidentPhase.Resolved && delivery.Earlier.Any(one => one.IsUpdate))
            yield return AlertOf(incident, page, isUpdate: true);
    }

    /// <param name="isUpdate">True for labels of its own, so that the critical alert neither pages nor changes.</param>
    static WebhookAlert AlertOf(Incident incident, Uri? page, bool isUpdate = false)
    {
        var labels = WebhookLabels.Of(incident);
        if (isUpdate)
            labels = labels with { Severity = IncidentMessage.UpdateSeverity };
        return new WebhookAlert(
            incident.Phase is IncidentPhase.Resolved ? "resolved" : Firing,
            labels,
            WebhookAnnotations.Of(incident, page),
            Time(incident.FiredAt ?? incident.Since),
            incident.ResolvedAt is { } end ? Time(end) : NotEnded,
            IncidentMessage.LinkTo(incident.Cluster, page)?.AbsoluteUri ?? "",
            AlertFingerprint.Of(labels)
        );
    }

    /// <summary>
    /// Ends the warning that a critical alert has replaced, for receivers that identify alerts by labels. It has a key
    /// of its own, so that those that go by the key do not end the critical one.
    /// </summary>
    static WebhookAlert EndOfWarning(Incident incident, Uri? page)
    {
        const string Text = "This warning has become a critical alert.";
        var warning = AlertOf(incident with { Verdict = incident.Verdict with { IsUnconfirmed = true } }, page);
        return warning with
        {
            Status = "resolved",
            EndsAt = Time(incident.LastSeen),
            Annotations = warning.Annotations with
            {
                Summary = Text,
                Description = Text,
                Incident = $"{incident.Key}/warning",
            },
        };
    }

    /// <summary>Returns the properties that all objects share.</summary>
    static JsonObject Common(IEnumerable<JsonObject> all) =>
        all.Aggregate(
            (common, other) =>
            {
                foreach (var (name, value) in common.ToArray())
                    if (!JsonNode.DeepEquals(value, other[name]))
                        common.Remove(name);
                return common;
            }
        );

    static JsonObject Object<T>(T value, JsonTypeInfo<T> type) =>
        JsonSerializer.SerializeToNode(value, type)!.AsObject();

    static string KeyOf(JsonObject groupLabels) =>
        $"{{}}:{{{string.Join(", ", groupLabels.Select(label => $"{label.Key}={Quoted($"{label.Value}")}"))}}}";

    public static string Time(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fffffff'Z'", CultureInfo.InvariantCulture);

    static string Quoted(string text) =>
        $"\"{text.Replace("\\", "\\\\", StringComparison.Ordinal).Replace("\"", "\\\"", StringComparison.Ordinal)}\"";
}

/// <summary>
/// Computes an alert's fingerprint as Prometheus does: FNV-1a over the labels sorted by name, with a byte that UTF-8
/// never contains after each name and value.
/// </summary>
internal static class AlertFingerprint
{
    const ulong Offset = 14695981039346656037;
    const ulong Prime = 1099511628211;
    const byte End = 0xff;

    public static string Of(WebhookLabels labels)
    {
        string[] branch = labels.Branch is null ? [] : ["branch", labels.Branch];
        string[] texts =
        [
            "alertname",
            labels.Alertname,
            .. branch,
            "cluster",
            labels.Cluster,
            "severity",
            labels.Severity,
        ];
        var hash = Offset;
        foreach (var one in texts.SelectMany(text => Encoding.UTF8.GetBytes(text).Append(End)))
            hash = unchecked((hash ^ one) * Prime);
        return hash.ToString("x16", CultureInfo.InvariantCulture);
    }
}

internal sealed record WebhookAlert(
    string Status,
    WebhookLabels Labels,
    WebhookAnnotations Annotations,
    string StartsAt,
    string EndsAt,
    [property: JsonPropertyName("generatorURL")] string GeneratorUrl,
    string Fingerprint
);

/// <summary>Annotations of an alert, for people to read.</summary>
/// <param name="Summary">The verdict in one sentence.</param>
/// <param name="Description">The summary and the evidence, one fact per line.</param>
/// <param name="Incident">
/// The incident's key, which stays the same in all its notifications and across restarts.
/// </param>
/// <param name="Keep">The instance recommended as the primary; absent if undecided.</param>
/// <param name="KeepReason">
/// Reason for the recommendation or for its absence; absent if there is no choice to make.
/// </param>
/// <param name="SubKind">Cause of the split. Not a label, because it may become known while the alert fires.</param>
/// <param name="Harm">Writes that exist on one side only, a line per side.</param>
/// <param name="Votes">Votes for each primary, a line per voter.</param>
/// <param name="Repair">Progress of the repair; absent if the notification is not about one.</param>
/// <param name="RunbookUrl">The manual's section about the verdict; absent if no page is served.</param>
/// <param name="State">The state of a split, which names the loss at its end; absent for other verdicts.</param>
/// <param name="Next">The next step during a repair, such as the command that vetoes it; otherwise absent.</param>
internal sealed record WebhookAnnotations(
    string Summary,
    string Description,
    string Incident,
    string? Keep,
    [property: JsonPropertyName("keep_reason")] string? KeepReason,
    [property: JsonPropertyName("sub_kind")] string? SubKind,
    string? Harm,
    string? Votes,
    string? Repair,
    [property: JsonPropertyName("runbook_url")] string? RunbookUrl,
    string? State,
    string? Next
)
{
    /// <param name="page">URL of Primacy's web interface; null if none is served.</param>
    public static WebhookAnnotations Of(Primacy.Incidents.Incident incident, Uri? page)
    {
        var verdict = incident.Verdict;
        // The verdict is from the poll before, and still shows a fence that has just been lifted.
        var summary = incident.Repair is { Phase: RepairPhase.Lifted } lifted ? lifted.Summary : verdict.Summary;
        string[] lines = [summary, .. verdict.Evidence.Select(evidence => evidence.Text)];
        var outcome = Headline.OutcomeOf(incident);
        if (outcome is not null)
            lines = [outcome, $"Next: {Headline.NextOf(incident)}", "Last findings:", .. LastFindings(verdict)];
        else if (
            incident.Loss is not null
            || incident.Repair is { Phase: RepairPhase.Announced }
            || incident.Repair?.NeedsPerson() is true
        )
            lines = [.. lines, $"Next: {Headline.NextOf(incident)}"];
        else if (Headline.StateOf(incident) is { Action: NextAction.Choose } undecided)
            lines = [.. lines, $"Next: {undecided.Next}: {undecided.Command}"];
        if (incident.OtherFindings is { } others)
            lines = [.. lines, $"Also: {others}"];
        return new(
            outcome ?? summary,
            string.Join('\n', lines),
            incident.Key,
            (verdict.Recommendation as PrimaryRecommendation.Keep)?.Instance.Name,
            verdict.Recommendation?.Reason,
            KindOf(verdict),
            HarmOf(verdict.Split),
            VotesOf(verdict.Split),
            incident.Repair?.Summary,
            IncidentMessage.RunbookOf(incident.Code, page)?.AbsoluteUri,
            Headline.StateOf(incident)?.Headline,
            outcome is null ? incident.Repair?.Next : null
        );
    }

    /// <summary>A summary may give advice, which is outdated at the end. The situation of a split has none.</summary>
    static IEnumerable<string> LastFindings(Verdict verdict) =>
        verdict.Evidence.Select(evidence => evidence.Text).Prepend(verdict.Situation).OfType<string>();

    static string? KindOf(Verdict verdict) =>
        verdict switch
        {
            { SubKind: null } => null,
            { SubKind: { } kind, Split: { IsProven: false } } => $"perhaps {kind.Slug}",
            { SubKind: { } kind } => kind.Slug,
        };

    static string? HarmOf(SplitDetails? split) =>
        split is { Sides.Count: > 0 }
            ? string.Join('\n', split.Sides.Select(side => $"{side.Instance}: {side.Harm}"))
            : null;

    static string? VotesOf(SplitDetails? split) =>
        split is { Votes.Count: > 0 } ? string.Join('\n', split.Votes.Select(vote => vote.Sentence)) : null;
}

[JsonSourceGenerationOptions(
    PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase,
    DefaultIgnoreCondition = JsonIgnoreCondition.WhenWritingNull
)]
[JsonSerializable(typeof(WebhookMessage))]
[JsonSerializable(typeof(JsonObject))]
[JsonSerializable(typeof(WebhookLabels))]
[JsonSerializable(typeof(WebhookAnnotations))]
internal sealed partial class WebhookJson : JsonSerializerContext;

/// <summary>
/// Labels that identify an alert. The incident's key is an annotation instead: as a label it would make every split
/// brain of a cluster a different alert, which existing silences, routes and groups would not match.
/// </summary>
/// <param name="Branch">Distinguishes the losses of a cluster; null for other incidents.</param>
internal sealed record WebhookLabels(string Alertname, string Cluster, string Severity, string? Branch = null)
{
    public static WebhookLabels Of(Incident incident) =>
        new(incident.Code.AlertName, incident.Cluster, incident.Verdict.SeverityLabel, incident.Loss?.Label);
}
