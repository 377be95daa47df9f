using Primacy.Analysis;
using Primacy.Analysis.Detectors;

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
            var observedFor = isInhibited
                ? TimeSpan.Zero
                : current.ObservedFor + (verdict is null ? default : observed);
            pending = current with { Verdict = verdict ?? current.Verdict, LastSeen = now, ObservedFor = observedFor };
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
        var seen = firing with { LastSeen = now, ObservedFor = TimeSpan.Zero };
        if (detection is not Detection.Present { Verdict: var verdict })
            return (seen, null);
        // The first cause tells the operator what to do. Later ones come and go with the answers of a manager.
        var hadCause = firing.HadCause || HasCause(firing.Verdict);
        // The advice for a proven split is to stay on the old primary, which is wrong once the clients have left it.
        if (hadCause && verdict.Has(CauseCode.AddressHasLeft))
            return (seen with { Verdict = verdict, HadCause = false }, IncidentEventKind.Changed);
        if (hadCause && !HasCause(verdict))
            seen = seen with { HadCause = true };
        if (verdict.Code is VerdictCode.ReplicationBroken && verdict.Subjects.Count < MostSubjectsOf(firing))
            seen = seen with { MostSubjects = MostSubjectsOf(firing) };
        if (!IsRelevantChange(firing, verdict) && (hadCause || !HasCause(verdict)))
            return (seen with { Verdict = verdict }, null);
        return isInhibited ? (seen, null) : (seen with { Verdict = verdict }, IncidentEventKind.Changed);
    }

    static bool HasCause(Verdict verdict) =>
        verdict.Code switch
        {
            VerdictCode.NoPrimary => NoPrimary.HasCause(verdict),
            VerdictCode.WritesBlocked => WritesBlocked.HasCause(verdict),
            VerdictCode.ReplicationBroken => verdict.Causes.Count > 0,
            VerdictCode.IsolatedPrimarySuspected => verdict.IsSplitAtAddress,
            _ => false,
        };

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

    /// <summary>
    /// Checks for changes that affect what the operator does next: conflicting primaries, recommendation, the first
    /// data that would be lost, and proof of a cause that was only likely before. Growing numbers do not matter, nor
    /// WAL without client transactions, nor members that come and go, unless more of them than ever lack replication.
    /// </summary>
    static bool IsRelevantChange(Incident firing, Verdict after) =>
        after.Code switch
        {
            VerdictCode.Blind => false,
            VerdictCode.ReplicationBroken => after.Subjects.Count > MostSubjectsOf(firing),
            _ => IsDifferent(firing.Verdict, after),
        };

    static int MostSubjectsOf(Incident firing) => Math.Max(firing.MostSubjects, firing.Verdict.Subjects.Count);

    static bool IsDifferent(Verdict before, Verdict after) =>
        before.Subjects != after.Subjects
        || before.Primaries != after.Primaries
        || (IsLeaking(after) && !IsLeaking(before))
        // An operator's choice is notified as the progress of its repair.
        || (after.Recommendation is not { Basis: RecommendationBasis.Chosen } && IsAdviceDifferent(before, after));

    static bool IsAdviceDifferent(Verdict before, Verdict after) =>
        before.Recommendation?.Favourite != after.Recommendation?.Favourite
        || (before.Recommendation is { IsPending: true } && after.Recommendation is { IsPending: false })
        || (
            before.Recommendation is PrimaryRecommendation.Undecidable
            && after.Recommendation is PrimaryRecommendation.Keep
        )
        || (after.Split is { IsProven: true } && before.Split is { IsProven: false })
        || IsLossDifferent(before, after);

    static bool IsLeaking(Verdict verdict) => verdict.Split?.Sides.Any(side => side.IsLeaking) is true;

    static bool IsLossDifferent(Verdict before, Verdict after) =>
        after.Recommendation is not { LosesNothing: true }
        && (
            before.Recommendation is { LosesNothing: true }
            || !before.Divergences.Select(d => d.State).SequenceEqual(after.Divergences.Select(d => d.State))
        );
}
