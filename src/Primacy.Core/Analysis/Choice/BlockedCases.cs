using Primacy.Analysis.Splits;
using Primacy.Topology;

namespace Primacy.Analysis.Choice;

/// <summary>The cases of <see cref="PrimaryChoice"/> in which commits wait for synchronous standbys.</summary>
internal sealed class BlockedCases(Contenders split)
{
    /// <summary>The time that standbys get to connect to one of the primaries.</summary>
    static readonly TimeSpan ConnectTime = TimeSpan.FromSeconds(30);

    ClusterView View => split.View;

    bool IsRecent => (View.At - ManagerVotes.Since(split.Primaries))?.Duration() < ConnectTime;

    /// <summary>A fence has replaced synchronous_standby_names, and has ended the waiting sessions.</summary>
    bool HasFence => split.Primaries.Any(one => one.State!.IsFenced);

    /// <summary>Leaves the choice to an operator, and directs clients to the primary that can serve them.</summary>
    public static PrimaryRecommendation.Undecidable SendClientsTo(Member used, Member[] blocked) =>
        LeaveToOperator(blocked) with
        {
            Basis = RecommendationBasis.Blocked,
            InUse = used.Id,
        };

    public PrimaryRecommendation.Undecidable? AwaitWaits(PrimaryRecommendation weaker) =>
        FindBlock(weaker) is { } block
        && (
            block.Commits is BranchCommits.NewerThanSessions
            || (block.Commits is BranchCommits.MayBePassing or BranchCommits.OnlyWaitingSoFar && IsRecent)
        )
            ? Pending(block.Blocked)
            : null;

    public PrimaryRecommendation.Undecidable? ClientsHang(PrimaryRecommendation weaker) =>
        FindBlock(weaker) is { Commits: BranchCommits.PassedEarlier, HasHangingClient: true } block
            ? SendClientsTo(block.Able, block.Blocked)
            : null;

    public PrimaryRecommendation.Undecidable? MaybeAcknowledged(PrimaryRecommendation weaker) =>
        FindBlock(weaker) is { } block
        && (
            block.Commits is BranchCommits.MayBePassing
            || (block.Commits is BranchCommits.PassedEarlier && !weaker.IsPending)
        )
            ? LeaveToOperator(block.Blocked)
            : null;

    /// <summary>After a promotion, the standbys have yet to show which primary can acknowledge commits.</summary>
    public PrimaryRecommendation.Undecidable? AwaitStandbys(PrimaryRecommendation weaker)
    {
        var kept = (Acknowledging(weaker) ?? weaker).Favourite;
        if (
            HasFence
            || !IsRecent
            || split.Primaries.FirstOrDefault(one => one.Id == kept)
                is not { State.Usage.WaitingForStandbys: > 0 } favourite
            // The fence of a returned primary must not wait for the next count of sessions.
            || split.Pairs.Any(pair => pair.Newer == kept && ReturnedPrimary.HasReturned(View, pair))
        )
            return null;
        var mayOnlyWait = split
            .Primaries.Where(other => other.Id != favourite.Id)
            .All(other => BranchWaits.Of(View, favourite, other.Id, split.Pairs) < BranchCommits.PassedEarlier);
        return mayOnlyWait ? Pending([favourite]) : null;
    }

    public PrimaryRecommendation.Keep? Acknowledging(PrimaryRecommendation weaker) =>
        FindBlock(weaker) is { Commits: BranchCommits.OnlyWaiting } block
            ? new(block.Able.Id, DescribeWait(block.Blocked), RecommendationBasis.Acknowledging)
            : null;

    public PrimaryRecommendation.Undecidable? WaitsUncounted(PrimaryRecommendation weaker) =>
        FindBlock(weaker) is { Commits: BranchCommits.OnlyWaitingSoFar } block
            ? new(
                $"{DescribeWait(block.Blocked)}, but the newest WAL there is not counted yet",
                block.Able.Id,
                RecommendationBasis.Open
            )
            : null;

    /// <summary>Returns null unless only one primary can acknowledge commits, and that affects the choice.</summary>
    Block? FindBlock(PrimaryRecommendation weaker)
    {
        if (HasFence || BlockedPrimary.FindOnlyAcknowledging(View, split.Primaries) is not { } able)
            return null;
        var isFavourite = weaker.Favourite == able.Id;
        if (isFavourite && weaker.Basis > RecommendationBasis.Acknowledging)
            return null;
        Member[] blocked = [.. split.Primaries.Where(one => one.Id != able.Id)];
        var hasHangingClient = blocked.Any(one => split.Pairs.Any(pair => BranchWaits.HasHangingClient(one, pair)));
        var commits = blocked.Max(one => BranchWaits.Of(View, one, able.Id, split.Pairs));
        var block = new Block(able, blocked, commits, hasHangingClient);
        if (commits is BranchCommits.PassedEarlier or BranchCommits.MayBePassing)
        {
            var isOutdated = split.Pairs.Any(pair => pair.Newer == able.Id && BranchWaits.IsOutdated(View, pair));
            return isFavourite || isOutdated ? null : block;
        }
        // A promotion that no standby follows may be a drill, and the clients' roles may never wait.
        return hasHangingClient || View.FollowersOf(able).Any() ? block : null;
    }

    static PrimaryRecommendation.Undecidable LeaveToOperator(Member[] blocked) =>
        new($"{DescribeWait(blocked)}, but earlier ones may have been acknowledged", Basis: RecommendationBasis.Open);

    static PrimaryRecommendation.Undecidable Pending(Member[] waiting) =>
        PrimaryRecommendation.Pending($"the commits on {Names(waiting)} may still wait for synchronous standbys");

    static string DescribeWait(Member[] blocked) =>
        $"commits on {Names(blocked)} wait for synchronous standbys that do not confirm them";

    static string Names(Member[] members) => HumanReadable.List(members.Select(one => one.Id));

    /// <summary>The only primary that can acknowledge commits, and the others.</summary>
    /// <param name="Commits">The commits of the blocked primary that has the most to lose.</param>
    sealed record Block(Member Able, Member[] Blocked, BranchCommits Commits, bool HasHangingClient);
}
