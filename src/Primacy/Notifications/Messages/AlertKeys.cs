using Primacy.Analysis;
using Primacy.Incidents;

namespace Primacy.Notifications.Messages;

/// <summary>
/// The keys of an incident's alerts at a paging service. An open alert keeps its priority, and pages no more once it
/// is acknowledged. So a warning that becomes critical is replaced by a new alert.
/// </summary>
internal static class AlertKeys
{
    /// <summary>Returns the key of the alert to open or update; null if the incident is resolved.</summary>
    public static string? ToOpen(Incident incident) =>
        incident switch
        {
            { Phase: IncidentPhase.Resolved } => null,
            { IsEscalated: true } => EscalatedKeyOf(incident),
            _ => incident.Key,
        };

    /// <summary>Returns the keys of the alerts to close afterwards. The services ignore an unknown key.</summary>
    public static string[] ToClose(Incident incident) =>
        incident switch
        {
            // Another replica may have seen the warning that this one has not.
            { Phase: IncidentPhase.Resolved } when MayHaveEscalated(incident) =>
            [
                EscalatedKeyOf(incident),
                incident.Key,
            ],
            { Phase: IncidentPhase.Resolved } or { IsEscalated: true } => [incident.Key],
            _ => [],
        };

    static bool MayHaveEscalated(Incident incident) =>
        incident
            is { Loss: not null, Verdict.IsUnconfirmed: false }
                or { Code: VerdictCode.WritesBlocked or VerdictCode.IsolatedPrimarySuspected };

    static string EscalatedKeyOf(Incident incident) => $"{incident.Key}/critical";
}
