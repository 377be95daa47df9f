using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Repair;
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

    /// <summary>
    /// The fences of its primaries. They are not persisted, because a leak shows again within seconds.
    /// </summary>
    public EquatableArray<ObservedFence> Fences { get; init; }

    /// <summary>The failures of clients at a fence. It is not persisted, because the split keeps the result.</summary>
    public FenceOutage? FenceOutage { get; init; }

    /// <summary>It is not persisted: without it, an outage is reported from the present answers alone.</summary>
    public LastPrimary? LastPrimary { get; init; }

    /// <summary>It is not persisted, because the next polls show again whether clients write.</summary>
    public PrimaryWrites? Writes { get; init; }

    /// <summary>The fences that repairs have set. They are not persisted, because the incident keeps them.</summary>
    public EquatableArray<ReportedFence> ReportedFences { get; init; }

    /// <summary>The system of a deleted cluster that had this name. It does not have to be persisted.</summary>
    public SystemIdentifier? DeletedSystem { get; init; }

    /// <summary>The newest <see cref="ProtectionTracker.Warning"/>, if any. It is not persisted.</summary>
    public Detection? ProtectionWarning { get; init; }

    /// <summary>See <see cref="Story.SettlingSince"/>. It is not persisted: without it, alerts come sooner.</summary>
    public DateTimeOffset? SettlingSince { get; init; }

    /// <summary>
    /// The primaries of a split that an event has reported as gone. They are not persisted, because receivers do not
    /// get the same advice twice.
    /// </summary>
    public EquatableArray<InstanceId> GonePrimaries { get; init; }

    public static ClusterState Initial { get; } = new(LastKnownCluster.Empty, default);
}
