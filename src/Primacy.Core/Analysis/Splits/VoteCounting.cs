using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>Collects the votes for each conflicting primary.</summary>
internal static class VoteCounting
{
    /// <summary>Time for which a standby has to stay with another side before it votes for it.</summary>
    static readonly TimeSpan SettleTime = TimeSpan.FromSeconds(15);

    /// <summary>Returns one vote per declared member, followed by the votes of the HA managers.</summary>
    public static EquatableArray<Vote> Of(ClusterView view, IReadOnlyList<Member> candidates)
    {
        var names = candidates.Select(m => m.Id).ToHashSet();
        var since = ManagerVotes.Since(candidates);
        var followers = candidates
            .SelectMany(c => view.FollowersOf(c).Select(f => (Follower: f.Id, Primary: c)))
            .ToDictionary(pair => pair.Follower, pair => pair.Primary);
        return
        [
            .. view.Members.Select(m =>
                names.Contains(m.Id) ? MemberVote(m, m.Id, "is a primary itself")
                : followers.TryGetValue(m.Id, out var head) ? FollowerVote(view, m, head, since)
                : MemberVote(m, null, m.State is null ? m.NoAnswerReason : "follows none of them")
            ),
            .. view
                .Evidence.ManagerReports.Where(report => !report.IsPartial)
                .Select(report => ManagerVotes.Vote(view, report, names, since)),
        ];
    }

    /// <summary>Checks for a majority of the declared members, not just of the reachable ones.</summary>
    public static bool HasMajority(ClusterView view, EquatableArray<Vote> votes, InstanceId primary) =>
        votes.Count(vote => vote.Weight is VoteWeight.Member && vote.For == primary) * 2 > view.Members.Count;

    /// <summary>
    /// Returns the standbys that are about to vote: after a promotion, they need some seconds to connect to a primary,
    /// and then have to stay with it.
    /// </summary>
    public static Member[] FindPending(ClusterView view, IReadOnlyList<Member> candidates, EquatableArray<Vote> votes)
    {
        var promotion = candidates.Max(one =>
            one.LastKnown is { RoleChanged: true } known ? known.RoleSince : (DateTimeOffset?)null
        );
        var elapsed = (view.At - promotion)?.Duration();
        return [.. view.Standbys.Where(one => elapsed < 2 * SettleTime && !HasVoted(one) && IsOnItsWay(one))];

        bool HasVoted(Member standby) =>
            votes.Any(vote => vote is { Weight: VoteWeight.Member, For: not null } && vote.Voter == standby.Id.Name);

        bool IsOnItsWay(Member standby) =>
            IsChangingSides(view, standby, promotion)
            || (elapsed < SettleTime && standby.State is { HasPrimaryConninfo: true } or { Upstream: not null });
    }

    /// <summary>Describes a follower, as the end of a sentence that starts with it.</summary>
    public static string DescribeFollower(ClusterView view, Member follower, InstanceId head) =>
        $"follows {head}{(view.IsUnreachable(follower) ? ", which reports it as streaming" : "")}";

    /// <summary>A WAL receiver shows that it streams for a moment in each attempt, also one that fails.</summary>
    static Vote FollowerVote(ClusterView view, Member follower, Member head, DateTimeOffset? since)
    {
        if (follower.State?.Timeline is { } timeline && head.State!.Timeline is { } current && timeline != current)
            return MemberVote(follower, null, $"names {head.Id}, but does not stream its timeline");
        return IsChangingSides(view, follower, since)
            ? MemberVote(follower, null, $"is changing sides to {head.Id}")
            : MemberVote(follower, head.Id, DescribeFollower(view, follower, head.Id));
    }

    static bool IsChangingSides(ClusterView view, Member standby, DateTimeOffset? since) =>
        standby.LastKnown?.SideChangedAt is { } changed
        && changed > since
        && (view.At - changed).Duration() < SettleTime;

    static Vote MemberVote(Member member, InstanceId? supported, string reason) =>
        new(member.Id.Name, supported, reason, VoteWeight.Member);
}

/// <summary>Evaluates the HA managers' reports about the primary.</summary>
internal static class ManagerVotes
{
    /// <summary>
    /// Returns the only primary that is backed by a quorum, or null if there is none or the managers disagree.
    /// </summary>
    public static (InstanceId Instance, string Manager)? QuorumChoice(EquatableArray<Vote> votes)
    {
        (InstanceId Instance, string Manager)? choice = null;
        foreach (var vote in votes)
        {
            if (vote.Weight is not VoteWeight.Quorum || vote.For is not { } named)
                continue;
            if (choice is { } other && other.Instance != named)
                return null;
            choice = (named, vote.Voter);
        }
        return choice;
    }

    /// <summary>
    /// Returns a manager that has not been queried since the last of these servers became a primary and whose next
    /// answer may be decisive; otherwise null.
    /// </summary>
    public static string? PendingQuorum(ClusterView view, IReadOnlyList<Member> candidates)
    {
        var since = Since(candidates);
        return view
            .Evidence.ManagerReports.FirstOrDefault(c =>
                c is { CanHaveQuorum: true, IsPaused: false }
                && c.IsFresh(view.At)
                && !IsQueriedSince(c, since, view.At)
            )
            ?.DisplayName;
    }

    /// <summary>
    /// Returns the time from which on a quorum decides between primaries, or lifts a fence; null if there is nothing to
    /// decide.
    /// </summary>
    public static DateTimeOffset? NeedsQuorumSince(ClusterView view) =>
        view.Primaries.Count + view.PossiblyWritablePrimaries.Count > 1 || view.Primaries is [{ State.IsFenced: true }]
            ? Since(view.Primaries)
            : null;

    /// <summary>Returns the time since which all of these servers have been primaries, as far as known.</summary>
    public static DateTimeOffset? Since(IReadOnlyList<Member> candidates) => candidates.Max(Since);

    /// <summary>A server that was restarted may have been a standby in between and promoted again.</summary>
    static DateTimeOffset? Since(Member candidate) =>
        candidate.LastKnown is { } seen
            ? (seen.StartObservedAt > seen.RoleSince ? seen.StartObservedAt : seen.RoleSince)
            : null;

    /// <summary>
    /// Returns a manager's vote, which counts if it names exactly one primary that is part of the conflict.
    /// </summary>
    /// <remarks>
    /// A quorum only decides if the manager was queried after all of these servers had become primaries. Earlier
    /// answers may name a primary that has since been replaced.
    /// </remarks>
    public static Vote Vote(
        ClusterView view,
        ManagerReport report,
        HashSet<InstanceId> candidates,
        DateTimeOffset? since
    )
    {
        ReportedMember[] primaries = [.. report.Members.Where(m => m.Role is ServerRole.Primary)];
        var named =
            primaries is [var only] && view.FindMember(only) is { } found && candidates.Contains(found.Id)
                ? found
                : null;
        var isCounted = named is not null && report.IsFresh(view.At);
        var reason =
            report.Error is { } error ? error
            : !report.IsFresh(view.At) ? $"has not reported since {report.At:HH:mm:ss} UTC"
            : named is not null ? $"names {named.Id}{DescribeQuorum(report, since, view.At)}"
            : primaries.Length == 0 ? "names no primary"
            : $"names {HumanReadable.List(primaries.Select(m => new InstanceId(m.Name)))}";
        return new(
            report.DisplayName,
            isCounted ? named!.Id : null,
            reason,
            isCounted && report is { HasQuorum: true, IsPaused: false } && IsQueriedSince(report, since, view.At)
                ? VoteWeight.Quorum
                : VoteWeight.Hint
        );
    }

    /// <summary>Reports with a future timestamp date from before Primacy's clock was set back.</summary>
    static bool IsQueriedSince(ManagerReport report, DateTimeOffset? since, DateTimeOffset now) =>
        since.MayBeAtMost(report.At) && report.At <= now;

    static string DescribeQuorum(ManagerReport report, DateTimeOffset? since, DateTimeOffset now) =>
        report.IsPaused ? ", but is paused"
        : report.HasQuorum && report.At > now ? ", with a quorum, but before Primacy's clock was set back"
        : report.HasQuorum && !IsQueriedSince(report, since, now) ? ", with a quorum, but was asked before the split"
        : report.HasQuorum ? ", with a quorum"
        : ", without a quorum";
}
