using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy;

/// <summary>The state of a cluster between polls and across restarts.</summary>
/// <param name="Incidents">Incidents that are pending or firing.</param>
internal sealed record ClusterState(LastKnownCluster LastKnown, EquatableArray<Incident> Incidents)
{
    /// <summary>End of fast polling. It does not have to be persisted.</summary>
    public DateTimeOffset? FastPollingUntil { get; init; }

    /// <summary>
    /// Time of the last poll. It does not have to be persisted, because nothing was observed while the process was
    /// down.
    /// </summary>
    public DateTimeOffset? LastPolledAt { get; init; }

    public static ClusterState Initial { get; } = new(LastKnownCluster.Empty, default);
}
