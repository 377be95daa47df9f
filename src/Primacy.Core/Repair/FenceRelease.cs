using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Decides when a fence of Primacy has outlived its reason. That the kept primary does not respond is none: it may
/// still accept writes.
/// </summary>
internal static class FenceRelease
{
    /// <summary>Checks for a fence that Primacy has set, on this server or on the one it was copied from.</summary>
    public static bool IsOwned(ServerState state) =>
        state.FenceSettings is not null || state is { Role: ServerRole.Primary, HasMarkedDatabases: true };

    /// <summary>
    /// Checks for a fence that a person has approved. Only the journal has that for one of version 0.2.
    /// </summary>
    public static bool IsChosen(Member member, RepairContext context) =>
        member.State is { IsFenceChosen: true } || context.Approved?.Loser == member.Id;

    /// <summary>Returns why the fence of a member is to be lifted, as a sentence; null if it stays.</summary>
    public static string? FindReason(ClusterView view, InstanceId instance, RepairContext context)
    {
        if (
            view[instance] is not { State: { } state } member
            || !IsOwned(state)
            || !RepairCaseFinder.HasRecentAnswer(view, member)
        )
            return null;
        if (state.Role is ServerRole.Standby)
            return $"{member.Id} is a standby, and would refuse writes after a promotion.";
        if (
            view.Members.Count > 1
            && view.FollowersOf(member).Count(one => one.State is not null) == view.Members.Count - 1
        )
            return $"Every other member follows {member.Id}.";
        // An operator may keep another primary than the quorum names, for as long as that one may accept writes.
        var isOtherOpen =
            view.Primaries.Any(one => one.State is { IsFenced: false }) || view.UnreachablePrimaries.Count > 0;
        return IsChosen(member, context) && isOtherOpen ? null : FindQuorum(view, member);
    }

    /// <summary>A report from before the last promotion names a primary that has been replaced.</summary>
    static string? FindQuorum(ClusterView view, Member member)
    {
        var since = ManagerVotes.Since([.. view.Members.Where(view.WasPrimary)]);
        var primaries = view.Members.Select(one => one.Id).ToHashSet();
        var votes = view.Evidence.ManagerReports.Select(report => ManagerVotes.Vote(view, report, primaries, since));
        return ManagerVotes.QuorumChoice([.. votes]) is { } choice && choice.Instance == member.Id
            ? $"{choice.Manager} names {member.Id} as the primary, with a quorum."
            : null;
    }
}
