using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Decides when a fence of Primacy has outlived its reason. That the kept primary does not answer is none: it may still
/// accept writes.
/// </summary>
internal static class FenceRelease
{
    /// <summary>Checks for a fence that Primacy has set, on this server or on the one it was copied from.</summary>
    public static bool IsOwned(ServerState state) =>
        state.FenceSettings is not null || state is { Role: ServerRole.Primary, HasMarkedDatabases: true };

    /// <summary>Returns why the fence of a member is to be lifted, as a sentence; null if it stays.</summary>
    /// <param name="isQuorumOverruled">True if an operator has fenced it although a quorum names it.</param>
    public static string? FindReason(ClusterView view, Member member, bool isQuorumOverruled = false)
    {
        if (member.State is not { } state || !IsOwned(state) || !RepairCaseFinder.HasRecentAnswer(view, member))
            return null;
        if (state.Role is ServerRole.Standby)
            return $"{member.Id} is a standby, and would refuse writes after a promotion.";
        if (
            view.Members.Count > 1
            && view.FollowersOf(member).Count(one => one.State is not null) == view.Members.Count - 1
        )
            return $"Every other member follows {member.Id}.";
        return isQuorumOverruled ? null : FindQuorum(view, member);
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
