using Primacy.Analysis;
using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Finds members and HA managers that support another primary than the one to keep. They determine the role of a
/// stopped server when it comes back, so stopping it would make things worse as long as they disagree.
/// </summary>
internal static class DissentingMembers
{
    public static IEnumerable<Refusal> Objections(ClusterView view, Verdict split, Member keep, Member loser) =>
        Followers(view, split, keep).Concat(Managers(view, keep, loser));

    /// <summary>Returns the routers that answer and do not send writes to a member.</summary>
    public static IEnumerable<ManagerReport> RoutersElsewhere(ClusterView view, InstanceId primary) =>
        view.Evidence.ManagerReports.Where(report =>
            report.IsRouter && report.IsFresh(view.At) && !view.IsNamedPrimary(report, primary)
        );

    /// <summary>Checks members that follow another primary, also those that have no vote yet.</summary>
    static IEnumerable<Refusal> Followers(ClusterView view, Verdict split, Member keep) =>
        from primary in split.Primaries
        where primary != keep.Id
        from follower in view.FollowersOf(view[primary]!)
        select new Refusal(
            RefusalCode.MembersDisagree,
            $"{follower.Id} {VoteCounting.DescribeFollower(view, follower, primary)}, which is not {keep.Id}, the primary to keep.",
            $"Make {follower.Id} follow {keep.Id} through its HA manager, or stop it, and request a new plan."
        );

    static IEnumerable<Refusal> Managers(ClusterView view, Member keep, Member loser) =>
        from report in view.Evidence.ManagerReports
        // The losing primary's copy of a repmgr table is part of its branch and always names itself.
        where report.IsFresh(view.At) && report.Source != loser.Id.Name && !report.CanBeMoved
        from reported in report.Members
        let how = Contradicts(view, reported, keep)
        where how is not null
        select new Refusal(
            RefusalCode.MembersDisagree,
            $"{report.DisplayName} {how}, but {keep.Id} is the primary to keep.",
            report.IsRouter
                ? $"Set 'pcp' under 'managers', so that the plan moves it, or make {keep.Id} the primary in {report.Manager}, and request a new plan."
                : $"Make {keep.Id} the primary in {report.Manager}, and request a new plan."
        );

    static string? Contradicts(ClusterView view, ReportedMember reported, Member keep)
    {
        var isKept = view.FindMember(reported)?.Id == keep.Id;
        return reported.Role switch
        {
            ServerRole.Primary when !isKept => $"reports {reported.Name} as a primary ({reported.State})",
            ServerRole.Standby when isKept => $"reports {reported.Name} as a standby ({reported.State})",
            _ => null,
        };
    }
}
