using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Stores what must survive a crash: the last known state of members, incidents, and pending notifications. An append
/// is atomic and durable when it returns; otherwise it throws <see cref="JournalException"/>.
/// </summary>
internal interface IJournal
{
    /// <summary>
    /// Returns the state of a cluster as last appended; <see cref="ClusterState.Initial"/> if there is none.
    /// </summary>
    ClusterState Load(string cluster);

    /// <summary>Returns the newest stored view of a cluster; null if there is none.</summary>
    ClusterView? LoadView(string cluster);

    /// <summary>
    /// Writes, in one transaction, the last known state of the members, the open incidents, the events that led to them
    /// with a delivery to each receiver concerned, and the observation itself if it is given.
    /// </summary>
    void Append(
        string cluster,
        LastKnownCluster members,
        EquatableArray<Incident> open,
        EquatableArray<IncidentEvent> events,
        ClusterView? view = null
    );
}

/// <summary>
/// The journal cannot be written or read, because of a full disk, missing permissions or a damaged file.
/// </summary>
internal sealed class JournalException(string message, Exception? inner = null) : Exception(message, inner)
{
    /// <summary>True if another process has locked the state directory, and so monitors the clusters.</summary>
    public bool IsInUse { get; init; }
}
