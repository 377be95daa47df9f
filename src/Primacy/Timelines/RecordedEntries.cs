using System.Diagnostics;
using System.Globalization;
using Primacy.Analysis;
using Primacy.Explaining;
using Primacy.Incidents;
using Primacy.Muting;
using Primacy.Notifications;
using Primacy.Notifications.Messages;
using Primacy.Notifications.Muting;

namespace Primacy.Timelines;

/// <summary>
/// Creates the timeline entries for what the journal recorded: state changes, actions of users, mutes and
/// notifications.
/// </summary>
internal static class RecordedEntries
{
    const int DecisionsMax = 20;
    const int DecisionLengthMax = 200;

    /// <summary>Creates the entries for the state changes and the notifications of an incident.</summary>
    /// <param name="namesAlert">True if the timeline has other incidents, too.</param>
    public static IEnumerable<TimelineEntry> Of(IncidentRecord record, bool namesAlert)
    {
        var alert = namesAlert ? $" ({record.Incident.Code.Slug})" : "";
        // The audit log has the steps of a repair in more detail.
        var changes = record.Events.Where(one => one.Incident.Repair is null).Select(one => Of(one, alert));
        return changes.Concat(record.Deliveries.Select(one => Of(one, alert)));
    }

    static TimelineEntry Of(IncidentEvent incidentEvent, string alert)
    {
        var (summary, severity) = (incidentEvent.Incident.Verdict.Summary, incidentEvent.Incident.Verdict.Severity);
        var firing = severity is Severity.Critical ? ExplanationMark.Grave : ExplanationMark.Doubtful;
        var (text, mark) = incidentEvent.Kind switch
        {
            _ when incidentEvent.Incident.Code is VerdictCode.Failover => (summary, ExplanationMark.Good),
            IncidentEventKind.Opened => ($"Pending: {summary}", ExplanationMark.Doubtful),
            IncidentEventKind.Fired => ($"Firing: {summary}", firing),
            IncidentEventKind.Changed => ($"Findings changed: {summary}", firing),
            IncidentEventKind.Withdrawn => (
                $"Ended while pending{alert}; no notification was due.",
                ExplanationMark.Good
            ),
            IncidentEventKind.Resolved => (
                incidentEvent.Incident.Loss?.Outcome?.Text ?? $"Resolved{alert}.",
                ExplanationMark.Good
            ),
            _ => throw new UnreachableException(),
        };
        return Entry(incidentEvent.At, TimelineEntryKind.Phase, text, mark);
    }

    /// <summary>Creates the entry for an action of a user.</summary>
    public static TimelineEntry Of(AuditEntry entry)
    {
        if (entry.Action is AuditEntry.MergeAction or AuditEntry.UndoAction)
            return OfMerge(entry);
        var user = entry.Actor.Name;
        return Action(
            entry.At,
            entry.Action switch
            {
                "incident.acknowledge" => $"{user} acknowledged the incident: {entry.Reason}",
                "incident.unacknowledge" =>
                    $"{user} withdrew the acknowledgement{(entry.Reason is { } reason ? $": {reason}" : "")}",
                "loss.undo-dismissal" => $"{user} took the dismissal back.",
                "loss.dismiss" => $"{user} dismissed the loss: {entry.Reason}",
                AuditEntry.FetchAction or AuditEntry.HoldAction => $"{entry.Reason}",
                AuditEntry.RescueAction => $"The hook or a rescue reported: {entry.Reason}",
                AuditEntry.CatchUpAction => $"The catch-up hook reported: {entry.Reason}",
                "repair.approve" => $"{user} approved a {entry.Reason}",
                var action when action.StartsWith("repair.", StringComparison.Ordinal) => $"Repair: {entry.Reason}",
                "merge.decisions" => $"{user} changed the kept decisions for merges",
                "configuration.reload" => $"{user} reloaded the configuration",
                _ => $"{user}: {entry.Action}",
            }
        );
    }

    static TimelineEntry OfMerge(AuditEntry entry)
    {
        var lines = (entry.Reason ?? "").Split('\n');
        var verb = entry.Action is AuditEntry.UndoAction ? "undid the merge of" : "merged";
        var decisions = lines[1..].Select(line => $"Decision: {TextSanitizer.ToSingleLine(line, DecisionLengthMax)}");
        if (lines.Length - 1 > DecisionsMax)
            decisions = decisions.Take(DecisionsMax).Append("The audit log has the other decisions.");
        return Action(entry.At, $"{entry.Actor.Name} {verb} {lines[0]}") with { Details = [.. decisions] };
    }

    /// <summary>
    /// Creates the entries for a silence or a maintenance window. Acknowledgements appear as actions of users, which
    /// are stored for longer.
    /// </summary>
    /// <param name="from">Start of the mute.</param>
    /// <param name="until">End of the timeline.</param>
    public static IEnumerable<TimelineEntry> Of(DateTimeOffset from, Mute mute, DateTimeOffset until)
    {
        var kind = mute.Kind is MuteKind.Silence ? "Silence" : "Maintenance";
        var end = mute.Until.UtcDateTime.ToString("yyyy-MM-dd HH:mm 'UTC'", CultureInfo.InvariantCulture);
        yield return Action(from, $"{kind} by {mute.By} mutes notifications until {end}: {mute.Reason}");
        if (mute.Until < until)
            yield return Action(mute.Until, $"{kind} by {mute.By} ended");
    }

    /// <summary>Creates the entry for a notification: delivered, failed, pending or muted.</summary>
    static TimelineEntry Of(DeliveryRecord record, string alert)
    {
        var (text, mark) = Describe(record);
        var at = record.DeliveredAt ?? record.SettledAt ?? record.CreatedAt;
        return Entry(at, TimelineEntryKind.Notification, $"{record.Receiver} {text}{alert}.", mark) with
        {
            // After a single attempt the error is none: it names the replica that delivered.
            Details = record is { IsDelivered: true, Attempts: > 1, LastError: { } error }
                ? [TextSanitizer.ToSingleLine($"A previous attempt failed: it {error}.", ObservedEntries.TextMax)]
                : [],
        };
    }

    static (string Text, ExplanationMark Mark) Describe(DeliveryRecord record)
    {
        var message = record.Kind switch
        {
            IncidentEventKind.Fired => "the incident fires",
            IncidentEventKind.Changed => "the incident changed",
            _ => "the incident is resolved",
        };
        var attempts = record.Attempts.ToString(CultureInfo.InvariantCulture);
        return record switch
        {
            { IsDelivered: true, LastError: { }, Attempts: > 1 } => (
                $"was notified that {message} at attempt {attempts}",
                ExplanationMark.Good
            ),
            { IsDelivered: true } => ($"was notified that {message}", ExplanationMark.Good),
            { State: "muted" } => ($"was not notified that {message}: {record.MutedBy}", ExplanationMark.Plain),
            { State: "held" } => ($"is not notified yet that {message}: {record.MutedBy}", ExplanationMark.Plain),
            { IsDelivered: false } => (
                $"was not notified that {message}: it {record.LastError}",
                ExplanationMark.Doubtful
            ),
            { Attempts: > 0 } => (
                $"could not be notified yet that {message}: it {record.LastError}; attempts: {attempts}",
                ExplanationMark.Grave
            ),
            _ => ($"will be notified that {message}", ExplanationMark.Plain),
        };
    }

    static TimelineEntry Action(DateTimeOffset at, string text) =>
        Entry(
            at,
            TimelineEntryKind.OperatorAction,
            text.EndsWith(';') ? text : $"{text.TrimEnd('.')}.",
            ExplanationMark.Plain
        );

    static TimelineEntry Entry(DateTimeOffset at, TimelineEntryKind kind, string text, ExplanationMark mark) =>
        new(at, kind, TextSanitizer.ToSingleLine(text, ObservedEntries.TextMax)) { Mark = mark };
}
