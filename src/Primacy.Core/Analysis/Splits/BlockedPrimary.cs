using Primacy.Analysis.Detectors;
using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Recognises a primary that cannot acknowledge commits, because it has lost its synchronous standbys. A commit is in
/// the WAL before it waits, so the count of a branch alone would take such a server for the one in use.
/// </summary>
/// <remarks>
/// Each waiting session accounts for one commit, even after its client has left. Any further commit was acknowledged:
/// by a standby, or to a client that has switched off or cancelled the wait.
/// </remarks>
internal static class BlockedPrimary
{
    /// <summary>The time that standbys get to connect to one of the primaries.</summary>
    static readonly TimeSpan ConnectTime = TimeSpan.FromSeconds(30);

    /// <summary>The time from the timestamp of a commit until its session waits for standbys.</summary>
    static readonly TimeSpan FlushTime = TimeSpan.FromSeconds(1);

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
        // A promotion that no standby follows may be a drill, and the clients' roles may never wait.
        if (!view.FollowersOf(able).Any() && blocked.All(one => one.State!.Usage!.WaitingForStandbys == 0))
            return choice;
        var names = HumanReadable.List(blocked.Select(one => one.Id));
        var reason = $"commits on {names} wait for synchronous standbys that do not confirm them";
        return blocked.Max(one => CommitsOf(view, one, able.Id, pairs)) switch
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

    /// <summary>Returns the primary that can acknowledge commits if all others are blocked; otherwise null.</summary>
    public static Member? FindOnlyAcknowledging(ClusterView view, IReadOnlyList<Member> primaries) =>
        primaries.Where(one => !IsBlocked(view, one)).ToArray()
            is [{ State: { Usage: not null, IsFenced: false, IsReadOnly: false } } only]
        && CountResponding(view, only) >= CountRequired(only.State)
            ? only
            : null;

    /// <summary>Checks for acknowledged commits that the primary to keep lacks.</summary>
    public static bool HasAcknowledged(
        ClusterView view,
        Member primary,
        InstanceId kept,
        EquatableArray<Divergence> pairs
    ) => !primary.State!.IsFenced && CommitsOf(view, primary, kept, pairs) is BranchCommits.Acknowledged;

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
            CountResponding(view, primary) < required
            && view.Members.Count(one => one.Id != primary.Id && !HasLeft(view, one, primary)) < required;
        return hasLostStandbys || usage.LongestWaitSeconds >= WaitingCommits.WaitSecondsMax;
    }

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
        || member.State?.Timeline > primary.State!.Timeline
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
            .All(other => CommitsOf(view, favourite, other.Id, pairs) < BranchCommits.Uncounted);
        return mayOnlyWait ? Pending(favourite.Id.Name) : null;
    }

    static bool IsRecent(ClusterView view, IReadOnlyList<Member> candidates) =>
        (view.At - ManagerVotes.Since(candidates))?.Duration() < ConnectTime;

    static PrimaryRecommendation.Undecidable Pending(string names) =>
        new($"the commits on {names} may all still wait for synchronous standbys", Basis: RecommendationBasis.Pending);

    /// <summary>Compares the client commits that another primary lacks with the sessions that wait.</summary>
    static BranchCommits CommitsOf(ClusterView view, Member primary, InstanceId other, EquatableArray<Divergence> pairs)
    {
        var pair = pairs.FirstOrDefault(one =>
            (one.Older, one.Newer) == (primary.Id, other) || (one.Older, one.Newer) == (other, primary.Id)
        );
        if (pair is not { IsExact: true } || primary.State!.Usage is not { } usage)
            return BranchCommits.Uncounted;
        var (bytes, wrote) =
            pair.Older == primary.Id ? (pair.OlderBytes, pair.OlderWrote) : (pair.NewerBytes, pair.NewerWrote);
        if (wrote is null)
            return bytes == 0 ? BranchCommits.OnlyWaiting : BranchCommits.Uncounted;
        if (wrote.ClientCommits <= usage.WaitingForStandbys)
            return wrote.Bytes >= bytes ? BranchCommits.OnlyWaiting : BranchCommits.OnlyWaitingSoFar;
        var couldAllWait = wrote.ClientCommits <= usage.Free + primary.State.Clients;
        var areSessionsOlder =
            usage.CountedAt < view.WalComparisonOf(primary, view[other]!)?.At
            && !(usage.CountedAt > wrote.LastCommitAt - primary.State.ClockOffset + FlushTime);
        return couldAllWait && areSessionsOlder ? BranchCommits.NewerThanSessions : BranchCommits.Acknowledged;
    }

    /// <summary>The client commits of a branch, ordered by the risk of giving it up.</summary>
    enum BranchCommits
    {
        OnlyWaiting,

        /// <summary>The count has not reached the end of the WAL.</summary>
        OnlyWaitingSoFar,

        /// <summary>There are more commits than waiting sessions, but those were counted earlier.</summary>
        NewerThanSessions,
        Uncounted,
        Acknowledged,
    }
}
