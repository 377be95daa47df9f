using Primacy.Topology;

namespace Primacy.Analysis.Detectors;

/// <summary>Finds the reason why an HA manager promotes no standby, as far as its reports show one.</summary>
internal static class OutageCause
{
    /// <summary>Returns the reason as sentences, with its codes; null if none was observed.</summary>
    public static (string Text, EquatableArray<Cause> Causes)? Find(ClusterView view)
    {
        var withheld = new Cause(CauseCode.PromotionWithheld);
        foreach (var report in view.Evidence.ManagerReports)
        {
            if (FindDcsFault(view, report) is { } fault)
                return (fault, [withheld, new(CauseCode.DcsUnavailable, [.. ListLeaders(view, report)])]);
            if (FindRule(view, report) is { } rule)
                return (rule, [withheld]);
        }
        if (FindStoppedRepmgrd(view) is { } stopped)
            return (stopped, [withheld]);
        foreach (var report in view.Evidence.ManagerReports.Where(one => one.IsFresh(view.At)))
        {
            if (FindLostMajority(view, report) is var (text, silent))
                return (text, [withheld, new(CauseCode.MajorityLost, silent)]);
        }
        return null;
    }

    /// <summary>
    /// repmgrd promotes a standby only if that reaches more than half of the active nodes that follow the primary
    /// directly, including itself and a witness (do_election in repmgrd-physical.c). Locations and
    /// primary_visibility_consensus can only prevent a promotion. A node that is not probed counts as reachable.
    /// </summary>
    static (string Text, EquatableArray<InstanceId> Silent)? FindLostMajority(ClusterView view, ManagerReport report)
    {
        if (report.Members.Where(one => one.Role is ServerRole.Primary).ToArray() is not [var primary])
            return null;
        Member?[] voters = [.. report.Members.Where(one => one.Upstream == primary.Name).Select(view.FindMember)];
        InstanceId[] candidates = [.. view.Standbys.Where(voters.Contains).Select(one => one.Id)];
        EquatableArray<InstanceId> silent = [.. voters.OfType<Member>().Where(IsGone).Select(one => one.Id)];
        if (candidates is [] || view.FindMember(primary) is not { State: null } || 2 * silent.Count < voters.Length)
            return null;
        return (
            $"repmgrd needs a majority of the primary's {voters.Length} standbys and witnesses, and so cannot promote "
                + $"{string.Join(" or ", candidates)} without {HumanReadable.List(silent)}, which Primacy cannot reach.",
            silent
        );

        // A server that rejects Primacy may admit repmgrd, and one that is starting soon will.
        static bool IsGone(Member member) =>
            member.Newest?.Failure
                is ProbeFailure.Refused
                    or ProbeFailure.TimedOut
                    or ProbeFailure.Unreachable
                    or ProbeFailure.NameNotFound;
    }

    /// <summary>While the repmgrd of another standby runs, that standby can still be promoted.</summary>
    static string? FindStoppedRepmgrd(ClusterView view) =>
        view.Standbys.Select(standby => standby.Id).ToArray() is [_, ..] stopped && stopped.All(view.IsRepmgrdStopped)
            ? $"repmgrd does not run on {HumanReadable.List(stopped)}, so it promotes no standby there."
            : null;

    static IEnumerable<InstanceId> ListLeaders(ClusterView view, ManagerReport report) =>
        view.Members.Select(member => member.Id).Where(member => view.IsNamedPrimary(report, member));

    static string? FindDcsFault(ClusterView view, ManagerReport report) =>
        report switch
        {
            { DcsError: { } error } => $"{report.Manager} {error}.",
            _ when !report.IsFresh(view.At) || report.IsPaused => null,
            { IsLeaderWithoutDcs: true } => $"{report.Manager} on the last leader {ManagerReports.DcsFault}.",
            // An etcd without a quorum still serves reads, but lets no lease expire.
            { IsLockOverdue: true }
                when ListLeaders(view, report).ToArray() is [var leader]
                    && !HasServedWithin(view, leader, report.Rules?.LockAgeMax) =>
                $"{report.Manager}'s DCS (etcd, Consul …) probably has no quorum, because it still lists {leader} as "
                    + $"the leader after its ttl. If it has one, {report.Manager} still runs on {leader}.",
            _ => null,
        };

    /// <summary>
    /// A Patroni whose API is silent may have renewed its lock for as long as its server was the primary.
    /// </summary>
    static bool HasServedWithin(ClusterView view, InstanceId leader, TimeSpan? period) =>
        view[leader]?.LastKnown is { Role: ServerRole.Primary } known && view.At - known.SeenAt <= period;

    static string? FindRule(ClusterView view, ManagerReport report) =>
        report switch
        {
            // A manager that Primacy cannot reach may still work.
            _ when !report.IsFresh(view.At) => null,
            { IsPaused: true } when IsPausedEverywhere(view, report.Manager) =>
                $"{report.Manager} is paused, and promotes no standby.",
            // The manager compares the standbys only when the lock of its leader has expired.
            _ when report.Members.Any(member => member.Role is ServerRole.Primary) => null,
            { Rules.PromotesOnlySynchronous: true } when !report.Members.Any(member => member.IsSynchronous) =>
                $"{report.Manager} has no synchronous standby, and with synchronous_mode it promotes no other, "
                    + "which may lack commits.",
            { Rules.LagBytesMax: var limit } when AllLackMoreThan(limit, view) =>
                $"Every reachable standby lacks more than the {HumanReadable.Bytes(limit)} of WAL that "
                    + $"{report.Manager} allows with maximum_lag_on_failover.",
            _ => null,
        };

    /// <summary>Each member has a repmgrd of its own, and one that is not paused can still promote.</summary>
    static bool IsPausedEverywhere(ClusterView view, string manager) =>
        view
            .Evidence.ManagerReports.Where(one => one.Manager == manager && one.IsFresh(view.At))
            .All(one => one.IsPaused);

    static bool AllLackMoreThan(ulong bytes, ClusterView view) =>
        view.Standbys.Count > 0
        && MostAdvanced.FindFormerPrimary(view)?.LastKnown is { } former
        && view.Standbys.All(standby =>
            standby.KnownTimeline == former.Timeline && former.Lsn.BytesSince(standby.State!.WalEnd) > bytes
        );
}
