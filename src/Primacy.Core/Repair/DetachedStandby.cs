using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// A standby that streams from the primary, and that a pgpool has detached. That pgpool would not find it after its
/// promotion.
/// </summary>
/// <param name="Backend">Its entry in the report of that pgpool.</param>
internal sealed record DetachedStandby(Member Member, ManagerReport Router, ReportedMember Backend)
{
    /// <summary>A script that detaches a standby has stopped or attached it within this time.</summary>
    static readonly TimeSpan Delay = TimeSpan.FromSeconds(20);

    /// <summary>The pause after the first failed attachment. It doubles with each further one.</summary>
    static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(5);

    /// <summary>An operator or a health check that detaches the same standby again has a reason.</summary>
    static readonly TimeSpan PauseMax = TimeSpan.FromMinutes(15);

    /// <summary>Returns the detached standbys of the pgpools that send writes to the only primary.</summary>
    public static IEnumerable<DetachedStandby> FindAll(ClusterView view) =>
        from report in view.Evidence.ManagerReports
        where report.IsRouter && report.IsFresh(view.At)
        from backend in report.Members
        where backend.AttachCommand is not null
        let member = view.FindMember(backend)
        where member is not null && IsFit(view, member) && view.IsNamedPrimary(report, view.Primaries[0].Id)
        select new DetachedStandby(member, report, backend);

    /// <summary>
    /// Checks that a standby itself reports a stream from the only primary, and answers reads with current rows. The
    /// primary lists a lost standby for up to a minute.
    /// </summary>
    public static bool IsFit(ClusterView view, Member member) =>
        view.Primaries is [var primary]
        && RouterCorrection.FindClearPrimary(view) is not null
        && member.State is { Upstream.IsStreaming: true, Setup: not { IsDelayed: true } }
        && view.Replication.RootOf(member)?.Id == primary.Id
        && ReplicationStatus.Of(view, primary, member).IsFollowing
        && view.DivergedMembers.All(one => one.Instance != member.Id);

    /// <summary>Checks for a member that a pgpool has detached, and that is not known to be down.</summary>
    public static bool MayStillBe(ClusterView view, InstanceId id) =>
        view[id] is { } member
        && !view.IsDown(member)
        && view.ReportsOn(member).Any(one => one.Entry.AttachCommand is not null);

    /// <summary>Checks whether a standby has been detached for long enough, and was not attached recently.</summary>
    public static bool IsDue(ServerRepair server, RepairTarget primary, DateTimeOffset now)
    {
        if (((now - server.DetachedSince)?.Duration()).MayBeBelow(Delay))
            return false;
        // A change of the primary detaches all standbys.
        if (server.Last(RepairAction.AttachStandby) is not { } last || last.Result.Effect.Keep != primary)
            return true;
        // The pause respects the detachments of others, and not Primacy's own.
        return (
                server.Last(RepairAction.DetachStandby) is { Status: EffectStatus.Done } own
                && own.EndedAt > last.EndedAt
            )
            || (now - last.EndedAt).Duration() >= PauseAfter(last.Failures);
    }

    /// <summary>Returns the time until the same request to pgpool is made again.</summary>
    public static TimeSpan PauseAfter(int failures)
    {
        var retry = TimeSpan.FromTicks(FirstPause.Ticks << Math.Clamp(failures - 1, 0, 10));
        return failures > 0 && retry < PauseMax ? retry : PauseMax;
    }
}
