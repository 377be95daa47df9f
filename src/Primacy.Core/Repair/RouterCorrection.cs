using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Finds the pgpools that send clients to the wrong server. Each chooses its primary again whenever it starts or
/// attaches a backend.
/// </summary>
internal static class RouterCorrection
{
    /// <summary>A pgpool that is searching for a primary finds an attached one by itself within this time.</summary>
    static readonly TimeSpan SearchTime = TimeSpan.FromSeconds(2);

    /// <summary>A pgpool that fails later than this after a promotion has another fault.</summary>
    static readonly TimeSpan FailoverTime = TimeSpan.FromMinutes(2);

    /// <summary>
    /// Checks whether a pgpool does not lead to the only primary: it sends writes to one of that primary's standbys, or
    /// has not worked since the promotion.
    /// </summary>
    public static bool HasMissedFailover(ClusterView view, ManagerReport report, Member primary)
    {
        if (!report.CanBeMoved || view.Primaries is not [var only] || only.Id != primary.Id || HasRival(view, primary))
            return false;
        // A standby that Primacy cannot reach may have been promoted, too.
        if (view.Members.Where(view.IsUnreachable).Any(one => view.ReportsOn(one).Any(NamesPrimary)))
            return false;
        // A watchdog passes a move on to a pgpool that may still reach the former primary.
        if (
            !view.InPods
            && view.PossiblyWritablePrimaries.Any()
            && view.Evidence.ManagerReports.Any(one => one.IsRouter && one != report && !one.IsFresh(view.At))
        )
            return false;
        // pgpool may have followed since.
        if (primary.LastKnown is { RoleChanged: true } known && report.At < known.RoleSince)
            return false;
        var isNew =
            primary.LastKnown is { RoleChanged: true, RoleSince: var promotedAt }
            && view.At - promotedAt >= SearchTime
            && view.At - promotedAt < FailoverTime;
        if (!report.IsFresh(view.At))
            return isNew && report.AcceptsNoClients;
        return isNew
            ? !view.IsNamedPrimary(report, primary.Id)
            : view.FollowersOf(primary).Any(one => one.State is not null && view.IsNamedPrimary(report, one.Id));

        static bool NamesPrimary((ManagerReport Report, ReportedMember Entry) one) =>
            one is { Report.IsRouter: true, Entry.Role: ServerRole.Primary };
    }

    /// <summary>Returns the only primary that accepts writes; null if there is none, or may be another.</summary>
    public static Member? FindClearPrimary(ClusterView view) =>
        view.Primaries.Where(one => !one.State!.IsFenced).ToArray() is [var open] && !HasRival(view, open)
            ? open
            : null;

    /// <summary>
    /// Checks for a former primary that may still serve clients. One that has been silent to Primacy and to the
    /// standbys since before the promotion does not count: it is frozen, or its node is down.
    /// </summary>
    static bool HasRival(ClusterView view, Member primary) =>
        view.PossiblyWritablePrimaries.Any(former =>
            former.IsShuttingDown
            || (former.KnownTimeline?.Value).MayBeAtLeast(primary.KnownTimeline?.Value)
            || former.LastKnown!.SeenAt > primary.LastKnown!.RoleSince
            || PrimaryUnreachable.IsHeardAfter(view, former.LastKnown.SeenAt)
        );

    /// <summary>Checks whether a pgpool uses a fenced primary or its standbys, and can be made to leave them.</summary>
    public static bool UsesFencedSide(ClusterView view, ManagerReport report, Member fenced, InstanceId keep)
    {
        if (!report.CanBeMoved)
            return CanFailOver(view, report, fenced.Id, keep);
        // Logins fail while an attached backend is away, but pcp still works.
        if (!report.IsFresh(view.At))
            return report.AcceptsNoClients;
        return !view.IsNamedPrimary(report, keep)
            || view.FollowersOf(fenced)
                .Append(fenced)
                .Concat(FindCutOff(view, keep))
                .Any(one => IsAttached(view, report, one.Id));
    }

    /// <summary>
    /// Returns the pods that a split has cut off from a primary. They report that they stream from it until their
    /// timeout, and meanwhile answer reads with outdated rows. pgpool's probe attaches them again later.
    /// </summary>
    public static IEnumerable<Member> FindCutOff(ClusterView view, InstanceId keep) =>
        view is { InPods: true, Primaries.Count: > 1 } && view[keep] is { } primary
            ? view.FollowersOf(primary)
                .Where(one =>
                    one.State is not null && ReplicationStatus.DescribeSilence(view, primary, one) is not null
                )
            : [];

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
