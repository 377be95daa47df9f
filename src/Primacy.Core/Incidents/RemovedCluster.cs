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
                IsClusterRemoved = true,
                Verdict = incident.Verdict with { Summary = Notice + incident.Verdict.Summary },
            }
        );
}
