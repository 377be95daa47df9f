using System.Globalization;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Notifications;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The open incidents of a cluster and their notifications.</summary>
internal sealed record OpenIncidents(IReadOnlyList<OpenIncidentLine> Lines);

/// <summary>The notifications of an incident that have the same receiver and state.</summary>
/// <param name="Count">Their number: "3 notifications".</param>
/// <param name="Tone">good, doubtful or grave.</param>
/// <param name="Text">The status of the newest one, or of the one that is being retried.</param>
internal sealed record DeliveryLine(string Receiver, string Count, string Tone, string Text)
{
    const int FaultMax = 160;

    /// <summary>Sums up the notifications in one line for each receiver and state.</summary>
    public static IEnumerable<DeliveryLine> Summarize(IEnumerable<DeliveryRecord> records) =>
        from record in records
        orderby record.Receiver, record.CreatedAt
        group record by (record.Receiver, record.State) into same
        let retried = same.FirstOrDefault(one => one is { IsDelivered: null, Attempts: > 0 })
        select Of(retried ?? same.Last(), same.Count());

    static DeliveryLine Of(DeliveryRecord record, int count) =>
        new(
            PageText.Name(record.Receiver),
            HumanReadable.Count(count, "notification"),
            record switch
            {
                { IsDelivered: true } => "good",
                { State: "muted" or "held" } => "plain",
                { IsDelivered: false } => "grave",
                { LastError: null } => "plain",
                _ => "doubtful",
            },
            WordsOf(record)
        );

    static string WordsOf(DeliveryRecord record) =>
        record switch
        {
            { IsDelivered: true } => $"delivered, last at {At(record.SettledAt)}{Tries(record)}",
            { State: "muted" } => $"muted: {record.MutedBy}",
            { State: "held" } => $"held: {record.MutedBy}",
            { IsDelivered: false } => $"given up at {At(record.SettledAt)}{Tries(record)}{Fault(record)}",
            { Attempts: 0 } => "waiting",
            _ => $"retrying: failed {Times(record.Attempts)}, next attempt at {At(record.NextAttempt)}{Fault(record)}",
        };

    static string Tries(DeliveryRecord record) => record.Attempts > 1 ? $" after {Times(record.Attempts)}" : "";

    static string Times(int count) => count == 1 ? "once" : $"{count} times";

    static string Fault(DeliveryRecord record) =>
        record.LastError is { } fault ? $": {PageText.Cut(fault, FaultMax)}" : "";

    static string At(DateTimeOffset? time) =>
        time?.UtcDateTime.ToString("HH:mm:ss 'UTC'", CultureInfo.InvariantCulture) ?? "an unknown time";
}

/// <summary>An open incident on the cluster page.</summary>
internal sealed record OpenIncidentLine(
    Incident Incident,
    IncidentPolicy Policy,
    DisplayedTime Since,
    string? Muted,
    IReadOnlyList<DeliveryLine> Deliveries
)
{
    public string Key => Incident.Key;

    public string Phase => Incident.Phase.Word;

    public string Label => VerdictLabels.Of(Incident.Code);

    public string Tone => Incident.Verdict.Severity.Word;

    public string IncidentUrl => Links.ToIncident(Key);

    /// <summary>The reason why no notification has been sent yet; null once one has.</summary>
    public string? PendingReason =>
        Incident.Phase is not IncidentPhase.Pending ? null
        : Policy.ForIncident(Incident) is { } wait && Incident.ObservedFor < wait && !IsHeldBack
            ? $"observed for {HumanReadable.Elapsed(Incident.ObservedFor)}; notifications start after {HumanReadable.Elapsed(wait)}"
        : "held back, because it is part of a failover or split";

    /// <summary>The observed time of such an incident stays zero from poll to poll.</summary>
    bool IsHeldBack => Incident.ObservedFor == TimeSpan.Zero && Incident.LastSeen > Incident.Since;
}
