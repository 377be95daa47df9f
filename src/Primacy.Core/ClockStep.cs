using Primacy.Incidents;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy;

/// <summary>
/// Moves the times of a cluster's state along with a step of Primacy's clock. They keep their order and distances, and
/// stay comparable with the times of the servers.
/// </summary>
internal static class ClockStep
{
    /// <param name="measured">The step since the last poll; zero if there was none, or if it is unknown.</param>
    public static ClusterState Apply(ClusterState state, TimeSpan measured, DateTimeOffset now)
    {
        if (measured != TimeSpan.Zero)
            state = Shift(state, measured);
        var latest = now;
        foreach (var known in state.LastKnown.Instances)
            latest = known.SeenAt > latest ? known.SeenAt : latest;
        if (latest == now)
            return state;
        // The clock was set back while Primacy was down. The times keep their order, and end with this poll.
        state = Shift(state, now - latest);
        var instances = state.LastKnown.Instances.Select(one =>
            one with
            {
                SeenAt = one.ReachableSince is null ? one.SeenAt : now,
                ClockSetBackAt = now,
            }
        );
        return state with { LastKnown = state.LastKnown with { Instances = [.. instances] } };
    }

    /// <summary>Limits the time of each probe, which may have been sent before a step, to the possible range.</summary>
    public static ClusterObservations Apply(
        ClusterObservations observations,
        LastKnownCluster known,
        DateTimeOffset now
    )
    {
        var states = new SequentialLookup<LastKnownState>(known.Instances, static one => one.Instance);
        foreach (var observation in observations.Newest)
        {
            if (Limit(observation, states, now) != observation.At)
                return Limit(observations, states, now);
        }
        return observations;
    }

    static ClusterObservations Limit(
        ClusterObservations observations,
        SequentialLookup<LastKnownState> states,
        DateTimeOffset now
    ) =>
        observations with
        {
            Newest = [.. observations.Newest.Select(one => one with { At = Limit(one, states, now) })],
        };

    static DateTimeOffset Limit(Observation observation, SequentialLookup<LastKnownState> states, DateTimeOffset now) =>
        observation.At > now ? now
        : states.Find(observation.Instance) is { } known && observation.At < known.SeenAt ? known.SeenAt
        : observation.At;

    static ClusterState Shift(ClusterState state, TimeSpan step) =>
        state with
        {
            LastKnown = state.LastKnown with
            {
                Instances = [.. state.LastKnown.Instances.Select(one => one.Shift(step))],
                DivergedMembers = [.. state.LastKnown.DivergedMembers.Select(one => one with { At = one.At + step })],
            },
            Incidents = [.. state.Incidents.Select(one => Shift(one, step))],
            LastPolledAt = state.LastPolledAt + step,
            SettlingSince = state.SettlingSince + step,
            LastPrimary = state.LastPrimary is { } last
                ? last with
                {
                    WritingSince = last.WritingSince + step,
                    WritingUntil = last.WritingUntil + step,
                }
                : null,
            Writes = state.Writes?.Shift(step),
            FenceOutage = state.FenceOutage is { } outage ? outage with { Since = outage.Since + step } : null,
            Fences = [.. state.Fences.Select(one => Shift(one, step))],
            ReportedFences = [.. state.ReportedFences.Select(one => one with { At = one.At + step })],
        };

    static ObservedFence Shift(ObservedFence fence, TimeSpan step) =>
        fence with
        {
            Leak = fence.Leak with { Since = fence.Leak.Since + step },
            LeakedAt = fence.LeakedAt + step,
        };

    static Incident Shift(Incident open, TimeSpan step) =>
        open with
        {
            Since = open.Since + step,
            FiredAt = open.FiredAt + step,
            LastSeen = open.LastSeen + step,
        };
}
