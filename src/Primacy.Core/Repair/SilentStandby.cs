using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Finds a standby for which pgpool may be waiting. pgpool connects each new session to all attached servers, so one
/// whose host does not respond makes every login hang until the health check gives up.
/// </summary>
internal static class SilentStandby
{
    /// <summary>
    /// Returns the addresses of the pgpools at which a login has timed out since a standby became silent. A pgpool in a
    /// pod is replaced instead.
    /// </summary>
    public static EquatableArray<string> FindWaitingPgpools(ClusterView view, Member member) =>
        member
            is {
                Newest.Failure: ProbeFailure.TimedOut or ProbeFailure.Unreachable,
                LastKnown: { Role: ServerRole.Standby } known,
            }
        && view is { InPods: false, Primaries.Count: 1 }
        && RouterCorrection.FindClearPrimary(view) is not null
            ?
            [
                .. from address in AddressStatus.OfAll(view)
                where address is { IsBroken: true, Report.HasTimedOut: true } && address.Report.At > known.SeenAt
                from report in view.Evidence.ManagerReports
                where report.CanBeMoved && report.Source == address.Report.Address && MayWaitFor(view, report, member)
                select report.Source,
            ]
            : [];

    /// <summary>Checks for a pgpool that was not asked in this silence, or a failure that is old enough.</summary>
    public static bool IsDue(Member member, Attempt? last, EquatableArray<string> pgpools, DateTimeOffset now) =>
        last is null
        || last.EndedAt < member.LastKnown!.SeenAt
        || pgpools.Except(last.Result.Effect.Pgpools).Any()
        || (last.Failures > 0 && (now - last.EndedAt).Duration() >= DetachedStandby.PauseAfter(last.Failures));

    /// <summary>A pgpool that hangs has no current report. Its backends are then read through pcp.</summary>
    static bool MayWaitFor(ClusterView view, ManagerReport report, Member member) =>
        !report.IsFresh(view.At)
        || (view.IsNamedPrimary(report, view.Primaries[0].Id) && RouterCorrection.IsAttached(view, report, member.Id));
}
