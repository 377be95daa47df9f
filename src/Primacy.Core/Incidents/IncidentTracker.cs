using Primacy.Analysis;

namespace Primacy.Incidents;

/// <summary>Updates all incidents of a cluster.</summary>
internal static class IncidentTracker
{
    /// <summary>Returns the open incidents after a poll, and their events.</summary>
    /// <param name="open">Incidents that were pending or firing.</param>
    /// <param name="previousPoll">Time of the previous poll; null if unknown.</param>
    public static (EquatableArray<Incident> Open, EquatableArray<IncidentEvent> Events) Step(
        EquatableArray<Incident> open,
        string cluster,
        Assessment assessment,
        DateTimeOffset? previousPoll,
        DateTimeOffset now,
        IncidentPolicy policy
    )
    {
        var observed = policy.Observed(previousPoll, now);
        List<Incident> next = [];
        List<IncidentEvent> events = [];
        foreach (var finding in assessment.Findings)
        {
            // A healthy cluster and a switchover in progress are states, not incidents.
            if (finding.Code.Descriptor.FiresAfter is null)
                continue;
            var current = Find(open, finding.Code);
            if (current is null && finding.Detection is not Detection.Present)
                continue;
            var verdict = (finding.Detection as Detection.Present)?.Verdict ?? current!.Verdict;
            var (incident, kind) = IncidentStateMachine.Step(
                current,
                cluster,
                finding.Detection,
                observed,
                now,
                policy,
                IsInhibited(verdict, next)
            );
            if (incident is { Phase: not IncidentPhase.Resolved })
                next.Add(incident);
            if (kind is { } eventKind)
                events.Add(new IncidentEvent(eventKind, now, incident!));
        }
        return (next.ToEquatableArray(), events.ToEquatableArray());
    }

    /// <summary>
    /// Checks whether a verdict is a consequence of a split that is firing. Multiple-primaries is the most important
    /// code, so it has already been processed.
    /// </summary>
    static bool IsInhibited(Verdict verdict, List<Incident> processed) =>
        processed.Find(one => one.IsFiringSplit) is { } split
        && verdict.Code.Descriptor.IsCausedBySplit(verdict, split.Verdict);

    static Incident? Find(EquatableArray<Incident> open, VerdictCode code)
    {
        foreach (var incident in open)
        {
            if (incident.Code == code)
                return incident;
        }
        return null;
    }
}
