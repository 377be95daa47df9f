using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a primary that cannot acknowledge commits, because it has lost its synchronous standbys. A commit is in
/// the WAL before it waits, so the count of a branch alone would take such a server for the one in use.
/// </summary>
internal static class BlockedPrimary
{
    /// <summary>The time that standbys get to connect to one of the primaries.</summary>
    static readonly TimeSpan ConnectTime = TimeSpan.FromSeconds(30);

    /// <summary>Replaces a recommendation for which waiting commits have counted as the work of clients.</summary>
    public static PrimaryRecommendation Overrule(
        PrimaryRecommendation choice,
        ClusterView view,
        IReadOnlyList<Member> candidates,
        EquatableArray<Divergence> pairs
    )
    {
        // A fence has replaced synchronous_standby_names, and has ended the waiting sessions.
        if (candidates.Any(one => one.State!.IsFenced))
            return choice;
        choice = PreferAcknowledging(choice, view, candidates, pairs);
        return AwaitStandbys(choice, view, candidates, pairs) ?? choice;
    }

    static PrimaryRecommendation PreferAcknowledging(
        PrimaryRecommendation choice,
        ClusterView view,
        IReadOnlyList<Member> candidates,
        EquatableArray<Divergence> pairs
    )
    {
        if (FindOnlyAcknowledging(view, candidates) is not { } able)
            return choice;
        if (choice.Favourite == able.Id && choice.Basis > RecommendationBasis.Acknowledging)
            return choice;
        Member[] blocked = [.. candidates.Where(one => one.Id != able.Id)];
        var hasHangingClient = blocked.Any(one => pairs.Any(pair => BranchWaits.HasHangingClient(one, pair)));
        var names = HumanReadable.List(blocked.Select(one => one.Id));
        var reason = DescribeWait(blocked);
        var commits = blocked.Max(one => BranchWaits.Of(view, one, able.Id, pairs));
        if (commits is BranchCommits.PassedEarlier or BranchCommits.MayBePassing)
        {
            if (
                choice.Favourite == able.Id
                || pairs.Any(pair => pair.Newer == able.Id && BranchWaits.IsOutdated(view, pair))
            )
                return choice;
            if (commits is BranchCommits.MayBePassing)
                return IsRecent(view, candidates) ? Pending(names) : LeaveToOperator(blocked);
            if (hasHangingClient)
                return SendClientsTo(able, blocked);
            return choice.IsPending ? choice : LeaveToOperator(blocked);
        }
        // A promotion that no standby follows may be a drill, and the clients' roles may never wait.
        if (!hasHangingClient && !view.FollowersOf(able).Any())
            return choice;
        return commits switch
        {
            BranchCommits.OnlyWaiting => new PrimaryRecommendation.Keep(
                able.Id,
                reason,
                RecommendationBasis.Acknowledging
            ),
            BranchCommits.OnlyWaitingSoFar when IsRecent(view, candidates) => Pending(names),
            BranchCommits.OnlyWaitingSoFar => new PrimaryRecommendation.Undecidable(
                $"{reason}, but the newest WAL there is not counted yet",
                able.Id,
                RecommendationBasis.Open
            ),
            BranchCommits.NewerThanSessions => Pending(names),
            _ => choice,
        };
    }

    static PrimaryRecommendation.Undecidable LeaveToOperator(Member[] blocked) =>
        new($"{DescribeWait(blocked)}, but earlier ones may have been acknowledged", Basis: RecommendationBasis.Open);

    static PrimaryRecommendation.Undecidable SendClientsTo(Member used, Member[] blocked) =>
        LeaveToOperator(blocked) with
        {
            Basis = RecommendationBasis.Blocked,
            InUse = used.Id,
        };

    static string DescribeWait(Member[] blocked) =>
        $"commits on {HumanReadable.List(blocked.Select(one => one.Id))} wait for synchronous standbys that do not confirm them";

    /// <summary>
    /// Keeps clients away from the blocked primaries that they have left, also when the waits there have ended or the
    /// other primary lacks its standby for a moment. Returns null if that does not apply.
    /// </summary>
    public static PrimaryRecommendation? KeepClientsAway(ClusterView view, Verdict split, InstanceId? inUse)
    {
        if (
            split.Recommendation is not { IsPending: false, Basis: < RecommendationBasis.OnlyManaged } now
            || view.Primaries.Any(one => one.State!.IsFenced)
            || view.Primaries.FirstOrDefault(one => one.Id == inUse) is not { } used
            || now.Favourite == used.Id
        )
            return null;
        Member[] blocked = [.. view.Primaries.Where(one => one.Id != used.Id)];
        if (!blocked.All(one => IsBlocked(view, one) || LacksStandbys(view, one)))
            return null;
        var commits = blocked.Max(one => (BranchCommits?)BranchWaits.Of(view, one, used.Id, split.Divergences));
        return commits is BranchCommits.PassedEarlier or BranchCommits.MayBePassing
            ? SendClientsTo(used, blocked)
            : null;
    }

    static Member? FindOnlyUnblocked(ClusterView view, IReadOnlyList<Member> primaries) =>
        primaries.Where(one => !IsBlocked(view, one)).ToArray() is [var only] ? only : null;

    /// <summary>Returns the primary that can acknowledge commits if all others are blocked; otherwise null.</summary>
    public static Member? FindOnlyAcknowledging(ClusterView view, IReadOnlyList<Member> primaries) =>
        FindOnlyUnblocked(view, primaries) is { State: { Usage: not null, IsFenced: false, IsReadOnly: false } } only
        && !LacksStandbys(view, only)
            ? only
            : null;

    /// <summary>Checks for acknowledged commits that the primary to keep lacks.</summary>
    public static bool HasAcknowledged(
        ClusterView view,
        Member primary,
        InstanceId kept,
        EquatableArray<Divergence> pairs
    ) =>
        !primary.State!.IsFenced
        && BranchWaits.Of(view, primary, kept, pairs) is >= BranchCommits.PassedEarlier and not BranchCommits.Uncounted;

    /// <summary>Returns the clients of a primary, without those that wait on a blocked one; null if unknown.</summary>
    public static int? CountServedClients(ClusterView view, Member primary) =>
        primary.State!.Clients - (IsBlocked(view, primary) ? primary.State.Usage!.WaitingForStandbys : 0);

    /// <summary>A restarting standby blocks commits for a moment, which must not move any client.</summary>
    static bool IsBlocked(ClusterView view, Member primary)
    {
        if (primary.State is not { Usage: { } usage } state)
            return false;
        var required = CountRequired(state);
        var hasLostStandbys =
            LacksStandbys(view, primary)
            && view.Members.Count(one => one.Id != primary.Id && !HasLeft(view, one, primary)) < required;
        return hasLostStandbys || usage.LongestWaitSeconds >= WaitingCommits.WaitSecondsMax;
    }

    static bool LacksStandbys(ClusterView view, Member primary) =>
        CountResponding(view, primary) < CountRequired(primary.State!);

    static int CountRequired(ServerState state) =>
        state.CommitsWaitForStandbys || state.Usage?.WaitingForStandbys > 0
            ? SynchronousStandbys.Parse(state.SynchronousStandbyNames).Required
            : 0;

    /// <summary>A primary that was cut off lists its former standbys until wal_sender_timeout.</summary>
    static int CountResponding(ClusterView view, Member primary) =>
        primary.State!.Standbys.Count(link =>
            link is { SyncState: "sync" or "quorum", HasRecentReply: true }
            && !(view.Replication.MemberOf(link) is { } standby && HasLeft(view, standby, primary))
        );

    static bool HasLeft(ClusterView view, Member member, Member primary) =>
        member.State is { Role: ServerRole.Primary }
        || (member.State?.Timeline ?? member.LastKnown?.Timeline) > primary.State!.Timeline
        || (view.Replication.RootOf(member) is { } root && root.Id != primary.Id);

    /// <summary>After a promotion, the standbys have yet to show which primary can acknowledge commits.</summary>
    static PrimaryRecommendation.Undecidable? AwaitStandbys(
        PrimaryRecommendation choice,
        ClusterView view,
        IReadOnlyList<Member> candidates,
        EquatableArray<Divergence> pairs
    )
    {
        // The fence of a returned primary must not wait for the next count of sessions.
        var hasOneReturned = pairs.Any(pair =>
            pair.Newer == choice.Favourite && ReturnedPrimary.HasReturned(view, pair)
        );
        if (
            !IsRecent(view, candidates)
            || hasOneReturned
            || candidates.FirstOrDefault(one => one.Id == choice.Favourite)
                is not { State.Usage.WaitingForStandbys: > 0 } favourite
        )
            return null;
        var mayOnlyWait = candidates
            .Where(other => other.Id != favourite.Id)
            .All(other => BranchWaits.Of(view, favourite, other.Id, pairs) < BranchCommits.PassedEarlier);
        return mayOnlyWait ? Pending(favourite.Id.Name) : null;
    }

    static bool IsRecent(ClusterView view, IReadOnlyList<Member> candidates) =>
        (view.At - ManagerVotes.Since(candidates))?.Duration() < ConnectTime;

    static PrimaryRecommendation.Undecidable Pending(string names) =>
        new($"the commits on {names} may still wait for synchronous standbys", Basis: RecommendationBasis.Pending);
}
