using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Finds the pgpools in pods that send clients to the wrong server. They have no watchdog, and
/// each chooses its primary again whenever it starts or attaches a backend.
/// </summary>
internal static class RouterCorrection
{
    /// <summary>Checks whether a pgpool still sends writes to a member that now streams from the primary.</summary>
    public static bool HasMissedFailover(ClusterView view, ManagerReport report, Member former) =>
        report.CanBeMoved
        && report.IsFresh(view.At)
        && former.State is { Role: ServerRole.Standby, Upstream.IsStreaming: true }
        && view is { Primaries: [var primary], PossiblyWritablePrimaries: [] }
        && view.IsNamedPrimary(report, former.Id)
        && view.FollowersOf(primary).Contains(former);

    /// <summary>Checks whether a pgpool uses a fenced primary or its standbys, and can be made to leave them.</summary>
    public static bool UsesFencedSide(ClusterView view, ManagerReport report, Member fenced, InstanceId keep)
    {
        if (!report.CanBeMoved)
            return CanFailOver(view, report, fenced.Id, keep);
        // Logins fail while an attached backend is away, but pcp still works.
        return !report.IsFresh(view.At)
            || !view.IsNamedPrimary(report, keep)
            || view.FollowersOf(fenced).Append(fenced).Any(one => IsAttached(view, report, one.Id));
    }

    /// <summary>
    /// Checks whether a pgpool writes to a fenced primary, and would find the other one if it lost its sessions. It
    /// searches only among the attached backends, and does so without end.
    /// </summary>
    public static bool CanFailOver(ClusterView view, ManagerReport report, InstanceId fenced, InstanceId keep) =>
        report.IsRouter
        && report.IsFresh(view.At)
        && view.IsNamedPrimary(report, fenced)
        && IsAttached(view, report, keep);

    /// <summary>Checks whether a router sends reads or writes to a member.</summary>
    public static bool IsAttached(ClusterView view, ManagerReport report, InstanceId member) =>
        report.IsRouter && report.Members.Any(one => one.Role is not null && view.FindMember(one)?.Id == member);
}
