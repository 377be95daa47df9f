namespace Primacy.Incidents;

/// <summary>Ends the incidents of a cluster that is no longer monitored, which no observation would resolve.</summary>
internal static class RemovedCluster
{
    const string Notice = "The cluster was removed or hibernated, and is no longer monitored. Last finding: ";

    public static IncidentEvent End(Incident incident, DateTimeOffset now) =>
        new(
            incident.Phase is IncidentPhase.Firing ? IncidentEventKind.Resolved : IncidentEventKind.Withdrawn,
            now,
            incident with
            {
                Phase = IncidentPhase.Resolved,
                ResolvedAt = now,
                Verdict = incident.Verdict with { Summary = Notice + incident.Verdict.Summary },
            }
        );

    /// <summary>Checks for an incident that ended in this way, so that its condition may still hold.</summary>
    public static bool HasEnded(Incident incident) =>
        incident.Verdict.Summary.StartsWith(Notice, StringComparison.Ordinal);
}
