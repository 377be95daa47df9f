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
    /// <summary>A standby that is down for longer has a fault of its own, for which a repair must not wait.</summary>
    static readonly TimeSpan RestartMax = TimeSpan.FromMinutes(2);

    /// <param name="replaced">The members whose pods are replaced, like those of pgpool; null if no pods are.</param>
    public static IEnumerable<Refusal> Objections(
        ClusterView view,
        Verdict split,
        Member keep,
        Member loser,
        LosingPods? replaced = null
    ) => Followers(view, split, keep, replaced).Concat(Managers(view, split, keep, loser, replaced));

    /// <summary>
    /// Finds the members whose pods have to be replaced with the loser's. None has data that only it has: a standby on
    /// a third timeline is left out, like a further primary with client work.
    /// </summary>
    public static LosingPods FindPods(ClusterView view, Verdict split, Member keep, Member loser)
    {
        var members = view
            .Primaries.Where(one => one != keep && one != loser && LosesNothing(split, keep.Id, one.Id))
            .Concat(view.Standbys.Concat(FindRestartingStandbys(view, keep)).Where(SidesWithLoser));
        var pods = new LosingPods([.. members.Select(one => RepairCaseFinder.TargetOnAnyTimeline(view, one))], [])
        {
            Down = [.. members.Where(one => one.State is null).Select(one => one.Id)],
        };
        var remaining = Objections(view, split, keep, loser, pods);
        return pods with { Objections = [.. Objections(view, split, keep, loser).Except(remaining)] };

        bool SidesWithLoser(Member standby) =>
            view.FollowersOf(loser).Contains(standby)
            || (
                (standby.KnownTimeline == keep.KnownTimeline || standby.KnownTimeline == loser.KnownTimeline)
                && !Receives(view, standby, keep)
            );
    }

    /// <summary>Checks that no counted client transaction of a primary is missing on the one to keep.</summary>
    public static bool LosesNothing(Verdict split, InstanceId keep, InstanceId other) =>
        split.Divergences.Any(pair => RepairCaseFinder.IsPairOf(pair, keep, other) && pair.IsNothingLostSoFar(other));

    /// <summary>Returns the routers that answer and do not send writes to a member.</summary>
    public static IEnumerable<ManagerReport> RoutersElsewhere(ClusterView view, InstanceId primary) =>
        view.Evidence.ManagerReports.Where(report =>
            report.IsRouter && report.IsFresh(view.At) && !view.IsNamedPrimary(report, primary)
        );

    /// <summary>
    /// repmgrd ends with its container when it cannot follow a fenced primary. The next container may clone the loser.
    /// </summary>
    static IEnumerable<Member> FindRestartingStandbys(ClusterView view, Member keep) =>
        view.Members.Where(member =>
            view.IsDown(member)
            && member.LastKnown is { Role: ServerRole.Standby } last
            && last.System == view.System
            && view.At - last.SeenAt < RestartMax
            && !HasReceivedToItsEnd(last, keep)
        );

    static bool HasReceivedToItsEnd(LastKnownState standby, Member primary) =>
        standby.IsStreaming
        && standby.FollowedPrimary == primary.Id
        && standby.Timeline == primary.KnownTimeline
        && (standby.Awaits is not { } awaited || standby.SeenAt - awaited.Since < ReplicationStatus.SilenceMax);

    /// <summary>Checks members that follow another primary, also those that have no vote yet.</summary>
    static IEnumerable<Refusal> Followers(ClusterView view, Verdict split, Member keep, LosingPods? replaced) =>
        from primary in split.Primaries
        where primary != keep.Id
        from follower in view.FollowersOf(view[primary]!)
        where replaced?.Contains(follower.Id) is not true
        select new Refusal(
            RefusalCode.MembersDisagree,
            $"{follower.Id} {VoteCounting.DescribeFollower(view, follower, primary)}, which is not {keep.Id}, the primary to keep.",
            $"Make {follower.Id} follow {keep.Id} through its HA manager, or stop it, and request a new plan."
        );

    static IEnumerable<Refusal> Managers(
        ClusterView view,
        Verdict split,
        Member keep,
        Member loser,
        LosingPods? replaced
    ) =>
        from report in view.Evidence.ManagerReports
        where report.IsFresh(view.At) && !report.CanBeMoved
        where view[new InstanceId(report.Source)] is not { } owner || HasLastingCopy(view, owner, keep, loser)
        where replaced is null || !(report.IsRouter || replaced.Contains(new(report.Source)))
        // Labels and Services follow a quorum, and a manager that hangs cannot remove its own label.
        where report.IsRouter || ManagerVotes.QuorumChoice(split.Split?.Votes ?? [])?.Instance != keep.Id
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

    /// <summary>
    /// Checks whether a returning server could still read a member's copy of repmgr's table as it was reported. The
    /// loser's is discarded, and that of a standby is overwritten by the primary whose WAL it replays.
    /// </summary>
    static bool HasLastingCopy(ClusterView view, Member owner, Member keep, Member loser)
    {
        var isHeldBack = owner.State is { IsReplayPaused: true } or { Setup.IsDelayed: true };
        return owner.Id != loser.Id && !view.IsDown(owner) && (isHeldBack || !Receives(view, owner, keep));
    }

    /// <summary>One that is cut off reports that it streams until its timeout, and may then promote itself.</summary>
    static bool Receives(ClusterView view, Member standby, Member primary) =>
        standby.State?.Timeline == primary.KnownTimeline
        && view.FollowersOf(primary).Contains(standby)
        && ReplicationStatus.DescribeSilence(view, primary, standby) is null;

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
