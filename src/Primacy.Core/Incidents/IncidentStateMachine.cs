using Primacy.Analysis;

namespace Primacy.Incidents;

/// <summary>
/// Updates the incident of one verdict code. It is pure. An undetermined result neither fires nor resolves an incident,
/// and its time counts toward neither.
/// </summary>
/// <remarks>After a restart of Primacy, waiting times continue from what the journal last kept.</remarks>
internal static class IncidentStateMachine
{
    /// <summary>Returns the incident after a poll, and its event.</summary>
    /// <param name="current">The incident before the poll; null if there was none.</param>
    /// <param name="observed">The part of the time since the previous poll that counts as observed.</param>
    /// <param name="isInhibited">
    /// True to keep a pending incident from firing; its duration starts when this becomes false. A firing one keeps
    /// the verdict that was notified, so that only a change that lasts is notified afterwards.
    /// </param>
    /// <param name="staysOpen">True to delay the end of a firing incident, without extending its condition.</param>
    public static (Incident? Next, IncidentEventKind? Event) Step(
        Incident? current,
        string cluster,
        Detection detection,
        TimeSpan observed,
        DateTimeOffset now,
        IncidentPolicy policy,
        bool isInhibited = false,
        bool staysOpen = false
    )
    {
        current = current?.ClampTo(now);
        if (current is { Phase: IncidentPhase.Firing })
        {
            // If its condition returns after its end was due, that is a new incident.
            var isOver = current.ObservedFor.Ticks > 0 && current.ObservedFor >= policy.KeepFiringForIncident(current);
            if ((staysOpen && detection is Detection.Absent) || (isOver && detection is Detection.Undetermined))
                return (current with { ObservedFor = current.ObservedFor + observed }, null);
            if (isOver)
                return (Resolve(current, now), IncidentEventKind.Resolved);
        }
        if (current is { Phase: not IncidentPhase.Pending })
            return StepFiring(current, detection, observed, now, policy, isInhibited);
        var verdict = (detection as Detection.Present)?.Verdict;
        Incident pending;
        if (current is null)
        {
            if (verdict is null)
                return (null, null);
            pending = Open(cluster, verdict, now);
        }
        else
        {
            if (detection is Detection.Absent)
                return (Resolve(current, now), IncidentEventKind.Withdrawn);
            var presentFor = verdict is null ? TimeSpan.Zero : observed;
            pending = SeenAgain(current, presentFor, now) with
            {
                Verdict = verdict ?? current.Verdict,
                ObservedFor = isInhibited ? TimeSpan.Zero : current.ObservedFor + presentFor,
            };
        }
        if (verdict is not null && !isInhibited && pending.ObservedFor >= policy.ForIncident(pending))
            return (Fire(pending, now), IncidentEventKind.Fired);
        return (pending, current is null ? IncidentEventKind.Opened : null);
    }

    static (Incident?, IncidentEventKind?) StepFiring(
        Incident firing,
        Detection detection,
        TimeSpan observed,
        DateTimeOffset now,
        IncidentPolicy policy,
        bool isInhibited
    )
    {
        if (detection is Detection.Absent)
        {
            var absentFor = firing.ObservedFor + observed;
            return absentFor >= policy.KeepFiringForIncident(firing)
                ? (Resolve(firing, now), IncidentEventKind.Resolved)
                : (firing with { ObservedFor = absentFor }, null);
        }
        var presentFor = detection is Detection.Undetermined { MayHaveEnded: true } ? TimeSpan.Zero : observed;
        var seen = SeenAgain(firing, presentFor, now) with { ObservedFor = TimeSpan.Zero };
        if (detection is not Detection.Present { Verdict: var verdict })
            return (seen, null);
        var (next, change) = Restate(seen, verdict);
        return change is not null && isInhibited ? (seen, null) : (next, change);
    }

    /// <param name="presentFor">The part of the time since it was last seen that belongs to its condition.</param>
    static Incident SeenAgain(Incident incident, TimeSpan presentFor, DateTimeOffset now) =>
        incident with
        {
            LastSeen = now,
            PausedFor =
                incident.Verdict.IsOutage && now - incident.LastSeen > presentFor
                    ? incident.PausedFor + (now - incident.LastSeen - presentFor)
                    : incident.PausedFor,
        };

    /// <summary>Gives a firing incident a new verdict, with an event if that is news.</summary>
    public static (Incident Next, IncidentEventKind? Event) Restate(Incident firing, Verdict verdict)
    {
        // Receivers identify an alert by its labels, so its severity never drops.
        var next = firing with
        {
            Verdict = verdict with { IsUnconfirmed = verdict.IsUnconfirmed && firing.Verdict.IsUnconfirmed },
            WasWarning = firing.WasWarning || verdict.Severity > firing.Verdict.Severity,
        };
        var told = Told.Of(firing);
        return (told.Remember(next), PagingPolicy.Decide(told, next) is null ? null : IncidentEventKind.Changed);
    }

    static Incident Open(string cluster, Verdict verdict, DateTimeOffset now) =>
        new()
        {
            Key = Incident.KeyOf(cluster, verdict.Code, now),
            Cluster = cluster,
            Verdict = verdict,
            Phase = IncidentPhase.Pending,
            Since = now,
            LastSeen = now,
        };

    static Incident Fire(Incident incident, DateTimeOffset now) =>
        incident with
        {
            Phase = IncidentPhase.Firing,
            FiredAt = now,
            ObservedFor = TimeSpan.Zero,
        };

    static Incident Resolve(Incident incident, DateTimeOffset now) =>
        incident with
        {
            Phase = IncidentPhase.Resolved,
            ResolvedAt = now,
        };
}
