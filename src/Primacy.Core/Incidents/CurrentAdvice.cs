using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Incidents;

/// <summary>
/// Keeps notifications true. An event has the state of its time, and the incident of a split keeps its last verdict
/// while one of the primaries is gone, so that routes and fences stay. Neither may reach a person as the present state.
/// </summary>
internal static class CurrentAdvice
{
    /// <summary>For this time, an event may be ahead of the probes, as directly after a fence.</summary>
    public static TimeSpan LateAfter { get; } = TimeSpan.FromSeconds(2);

    /// <summary>A shorter silence may be one lost probe.</summary>
    static readonly TimeSpan GoneAfter = TimeSpan.FromSeconds(5);

    /// <summary>Checks whether a later verdict takes back the primary to keep, or that nothing would be lost.</summary>
    public static bool IsWithdrawn(Verdict told, Verdict now) =>
        told.Recommendation is PrimaryRecommendation.Keep keep
        && (
            now.Recommendation?.Favourite != keep.Instance
            || (keep.LosesNothing && !now.Recommendation.LosesNothing && SplitLoss.Of(now, keep.Instance).Count > 0)
        );

    /// <summary>Returns a delayed, retried or repeated event without the statements that no longer hold.</summary>
    /// <param name="open">The incidents after the poll of this view.</param>
    public static IncidentEvent Restate(IncidentEvent late, EquatableArray<Incident> open, ClusterView view)
    {
        var told = late.Incident;
        if (
            view.At - late.At < LateAfter
            || told.Phase is not IncidentPhase.Firing
            || open.FirstOrDefault(one => one.Key == told.Key) is not { } current
        )
            return late;
        var now = WithoutGonePrimaries(current.Verdict, view);
        if (IsClosedSince(told, view))
            return late with { Incident = Replace(told with { Repair = null }, now, view) };
        var holds = told.IsFiringSplit
            ? HasSameSides(told.Verdict, now) && !IsWithdrawn(told.Verdict, now) && !IsOvertaken(told.Verdict, now)
            : told.Verdict.Summary == now.Summary;
        return holds && !HasFenceChanged(told, view) ? late : late with { Incident = Replace(told, now, view) };
    }

    /// <summary>Returns an incident for a new event, without the primaries that are gone.</summary>
    public static Incident Of(Incident incident, ClusterView view) =>
        ListGone(incident.Verdict, view).Count > 0
            ? Replace(incident, WithoutGonePrimaries(incident.Verdict, view), view)
            : incident;

    /// <summary>Adds an event to a step in which a primary of a split has gone, or has come back.</summary>
    public static ClusterStep AddCorrection(ClusterStep step)
    {
        var split =
            step.State.Incidents.Count == 0 ? null : step.State.Incidents.FirstOrDefault(one => one.IsFiringSplit);
        // If the split is ending, its resolution is the correction.
        if (split?.LastSeen < step.View.At)
            return step;
        var gone = split is null ? [] : ListGone(split.Verdict, step.View);
        if (gone == step.State.GonePrimaries)
            return step;
        step = step with { State = step.State with { GonePrimaries = gone } };
        if (split is null || step.Events.Any(one => one.Incident.Key == split.Key))
            return step;
        return step with
        {
            Events = [.. step.Events, new(IncidentEventKind.Changed, step.View.At, Of(split, step.View))],
        };
    }

    static bool HasSameSides(Verdict told, Verdict now) =>
        told.Primaries == now.Primaries && Writers(told).SequenceEqual(Writers(now));

    /// <summary>Checks whether a request to wait or to choose has been answered by a recommendation.</summary>
    static bool IsOvertaken(Verdict told, Verdict now) =>
        told.Recommendation is not PrimaryRecommendation.Keep && now.Recommendation is PrimaryRecommendation.Keep;

    static IEnumerable<InstanceId> Writers(Verdict split) =>
        (split.Split?.Sides ?? []).Where(side => side.AcceptsWrites).Select(side => side.Instance);

    /// <summary>Returns the kept primary if it is gone, and the others that have become standbys unfenced.</summary>
    static EquatableArray<InstanceId> ListGone(Verdict verdict, ClusterView view)
    {
        if (verdict.Code is not VerdictCode.MultiplePrimaries)
            return [];
        var demoted = Writers(verdict).Where(one => view[one]?.State is { Role: ServerRole.Standby });
        return [.. demoted.Union(IsKeptGone(verdict, view) ? [verdict.Recommendation!.Favourite!.Value] : [])];
    }

    static bool IsKeptGone(Verdict verdict, ClusterView view) =>
        verdict is { Code: VerdictCode.MultiplePrimaries, Recommendation: PrimaryRecommendation.Keep keep }
        && IsGone(view, keep.Instance);

    static bool IsGone(ClusterView view, InstanceId primary) =>
        view[primary] switch
        {
            null => true,
            { Newest: null } => false,
            { State: { } state } => state.Role is not ServerRole.Primary,
            var silent => view.IsDown(silent) || view.At - silent.LastKnown?.SeenAt >= GoneAfter,
        };

    /// <summary>A primary that is only silent may still accept writes.</summary>
    static bool HasEnded(ClusterView view, InstanceId primary) =>
        IsGone(view, primary) && !view.Unreachable.Any(silent => silent.Id == primary);

    /// <summary>Describes the servers of a split as they are now, if one no longer responds as a primary.</summary>
    static Verdict WithoutGonePrimaries(Verdict split, ClusterView view)
    {
        var hasOneEnded = split.Subjects.Any(one => HasEnded(view, one));
        if (split.Code is not VerdictCode.MultiplePrimaries || !(hasOneEnded || IsKeptGone(split, view)))
            return split;
        var situation = string.Join(' ', split.Subjects.Select(one => $"{one} {DescribeState(view, one)}."));
        var advice = split.Recommendation switch
        {
            PrimaryRecommendation.Keep keep when !IsGone(view, keep.Instance) => split.Recommendation,
            _ => new PrimaryRecommendation.Undecidable(
                "not all servers of the split respond as primaries",
                Basis: RecommendationBasis.Open
            ),
        };
        return new()
        {
            Code = split.Code,
            SubKind = split.SubKind,
            Situation = situation,
            Summary = $"{situation} {SplitDescription.Recommendation(advice)}",
            Subjects = split.Subjects,
            Primaries = [.. split.Subjects.Where(one => !IsGone(view, one))],
            Recommendation = advice,
        };
    }

    static string DescribeState(ClusterView view, InstanceId server) =>
        view[server] switch
        {
            null => "is no longer a member",
            { State: null } silent => view.IsDown(silent) ? "accepts no connections" : silent.Symptom,
            { State.Role: ServerRole.Standby } => "is a standby",
            { State.IsFenced: true } => "is fenced",
            _ => "accepts writes",
        };

    static Incident Replace(Incident told, Verdict now, ClusterView view) =>
        told with
        {
            Verdict = now,
            Repair = HasFenceChanged(told, view) ? null : FindValidProgress(told, now),
            OtherFindings = null,
        };

    /// <summary>Checks whether a report calls a server open that has been fenced or has ended since.</summary>
    static bool IsClosedSince(Incident told, ClusterView view)
    {
        return told.Repair switch
        {
            { Phase: RepairPhase.Lifted, Subject: { } reopened } => IsClosed(new(reopened)),
            { Phase: RepairPhase.Suspended } => Writers(told.Verdict).Count(one => !IsClosed(one)) < 2,
            _ => false,
        };

        bool IsClosed(InstanceId server) => HasEnded(view, server) || view[server]?.State is { IsFenced: true };
    }

    /// <summary>Checks whether the report of a repair states a fence that no longer holds.</summary>
    static bool HasFenceChanged(Incident told, ClusterView view)
    {
        return told.Repair switch
        {
            { Phase: RepairPhase.Fenced, Subject: { } fenced } => IsOpen(new(fenced)),
            { Phase: RepairPhase.Declined } => told.Verdict.Split?.Sides.Any(side =>
                side.IsFenced && IsOpen(side.Instance)
            )
                is true,
            _ => false,
        };

        bool IsOpen(InstanceId server) => view[server]?.State is { Role: ServerRole.Primary, IsFenced: false };
    }

    /// <summary>Returns the report of a repair; null if it rests on advice that was withdrawn.</summary>
    static RepairProgress? FindValidProgress(Incident told, Verdict now)
    {
        if (
            told.Verdict.Recommendation is not PrimaryRecommendation.Keep { Instance: var kept }
            || now.Recommendation?.Favourite == kept
        )
            return told.Repair;
        return told.Repair switch
        {
            { Phase: RepairPhase.Fenced or RepairPhase.Failed or RepairPhase.Lifted } past => past,
            // Its delivery starts the veto time, so an announcement is never left out.
            { Phase: RepairPhase.Announced } announced => announced with
            {
                Summary = $"Only if {kept} is recommended again: {announced.Summary}",
            },
            _ => null,
        };
    }
}
