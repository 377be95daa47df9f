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
        Story story,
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
            if (Delays.Of(finding.Code) is null)
                continue;
            var current = Find(open, finding.Code);
            if (current is null && finding.Detection is not Detection.Present)
                continue;
            var verdict = (finding.Detection as Detection.Present)?.Verdict ?? current!.Verdict;
            var (incident, kind) = IncidentStateMachine.Step(
                current,
                cluster,
                story.Continue(current, finding.Detection),
                observed,
                now,
                policy,
                story.Covers(verdict, next),
                story.KeepsOpen(finding.Code)
            );
            if (kind is IncidentEventKind.Fired && open.Concat(next).Any(IsPageOfFailover))
                incident = incident! with { FollowsPage = true };
            if (story.Follow(incident) is { } present)
                (incident, kind) = IncidentStateMachine.Restate(incident!, present);
            if (incident is { Phase: not IncidentPhase.Resolved })
                next.Add(incident);
            if (kind is { } eventKind)
                events.Add(new IncidentEvent(eventKind, now, incident!));
        }
        for (var i = 0; i < events.Count; i++)
            events[i] = story.WithOtherFindings(events[i], next);
        return (next.ToEquatableArray(), events.ToEquatableArray());
    }

    static bool IsPageOfFailover(Incident incident) =>
        incident
            is { IsOpenPage: true }
                and (
                    { Verdict.IsOutage: true }
                    or { Code: VerdictCode.IsolatedPrimarySuspected or VerdictCode.OutdatedPrimary }
                );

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
