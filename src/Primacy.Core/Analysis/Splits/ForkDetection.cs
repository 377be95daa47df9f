using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Determines the fork point of two primaries from the best available evidence. Comparing their WAL proves it. Timeline
/// histories and the end of the promoted server's recovery also name a position, but after twin promotions two
/// different histories can have the same number and even identical history files. They are therefore only an upper
/// bound, unless the promoted server was observed to follow this very primary, or the WAL at that position is recycled
/// and the WAL that is left does not refute it.
/// </summary>
/// <remarks>
/// The position from a history is too late if two servers were once promoted to the same timeline unseen, and the older
/// primary has removed that WAL, or happens to have a record that ends there.
/// </remarks>
internal static class ForkDetection
{
    /// <summary>Losing one or two probes does not count as being unreachable.</summary>
    public static readonly TimeSpan UnobservedMax = TimeSpan.FromSeconds(3);

    public static DetectedFork? Between(ClusterView view, Member older, Member newer)
    {
        DetectedFork?[] forks =
        [
            ByWal(view, older, newer),
            ByHistory(view, older, newer),
            ByRecoveryEnd(older, newer),
            ByTwoRecoveries(older, newer),
        ];
        if (forks.FirstOrDefault(f => f is { IsExact: true }) is { } exact)
            return exact;
        var bound = forks.OfType<DetectedFork>().MinBy(f => f.At);
        // An upper bound is exact if both servers' WAL is known to be identical up to that position.
        var wal = view.WalComparisonOf(older, newer);
        if (bound is not null && wal?.Relation is WalRelation.Same && wal.To == bound.At)
            return bound with { IsExact = true, Proof = ForkProof.Wal, Wal = wal };
        return bound;
    }

    /// <summary>Checks whether the member created its timeline itself, by being promoted from standby.</summary>
    public static bool WasPromoted(Member member) =>
        member.State is { Role: ServerRole.Primary } state
        && (state.PromotionLsn is not null || state.Timeline > member.LastKnown?.StandbyTimeline);

    static DetectedFork? ByWal(ClusterView view, Member older, Member newer)
    {
        if (view.WalComparisonOf(older, newer) is not { } wal)
            return null;
        if (wal is { IsForkRecycled: true, Relation: WalRelation.Forked, Fork: { } named })
            return new(named, IsExact: !HasTwin(view, older), ForkProof.History, IsNested: true, wal);
        if (wal is { Relation: WalRelation.Forked, Fork: { } at })
            return new(at, IsExact: true, ForkProof.Wal, IsNestedAt(view, at, older, newer), wal);
        if (wal is { Relation: WalRelation.Apart, Fork: { } bound })
            return new(bound, IsExact: false, ForkProof.Wal, IsNested: false, wal);
        // The newer primary contains everything that the older one has.
        if (wal.Relation is WalRelation.Same && wal.To >= older.State!.Lsn)
            return new(older.State.Lsn, IsExact: true, ForkProof.Wal, IsOlder(older, newer), wal);
        return null;
    }

    /// <summary>Checks for another branch with the same timeline number, from which a history may descend.</summary>
    static bool HasTwin(ClusterView view, Member member) =>
        view.DivergedMembers.Any(one => one.Timeline == member.KnownTimeline && one.OtherTimeline == one.Timeline);

    static DetectedFork? ByHistory(ClusterView view, Member older, Member newer)
    {
        if (view.HistoryOf(newer) is not { } newerHistory || older.State!.Timeline is not { } timeline)
            return null;
        var common =
            view.HistoryOf(older) is { Switches: { } } old ? TimelineHistories.FindFork(old, newerHistory)
            : newerHistory.SwitchPointOf(timeline) is { } left ? new HistoryFork(left, IsNested: true)
            : null;
        if (common is not { } point)
            return null;
        var isExact = point.IsNested && FindPromotionSource(newer) == older.Id;
        return new(point.At, isExact, ForkProof.History, point.IsNested);
    }

    static DetectedFork? ByRecoveryEnd(Member older, Member newer)
    {
        if (!IsOlder(older, newer))
            return null;
        var (olderState, newerState) = (older.State!, newer.State!);
        var isExact =
            newerState.PromotionLsn is not null
            && newerState.Timeline!.Value.Value == olderState.Timeline!.Value.Value + 1
            && FindPromotionSource(newer) == older.Id;
        // Without a recorded end of recovery, the newer primary's own position is the only upper bound.
        return new(newerState.RecoveryEnd ?? newerState.Lsn, isExact, ForkProof.RecoveryEnd, IsNested: isExact);
    }

    /// <summary>
    /// Two servers promoted to the same timeline number share at most what the shorter recovery replayed.
    /// </summary>
    static DetectedFork? ByTwoRecoveries(Member one, Member other)
    {
        if (one.State!.PromotionLsn is not { } left || other.State!.PromotionLsn is not { } right)
            return null;
        if (one.State.Timeline != other.State.Timeline)
            return null;
        var isExact =
            FindPromotionSource(one) is { } followed
            && FindPromotionSource(other) == followed
            && IsNextAfterStandby(one)
            && IsNextAfterStandby(other);
        return new(Lsn.Min(left, right), isExact, ForkProof.RecoveryEnd, IsNested: false);
    }

    /// <summary>
    /// Returns the primary that the member followed until its promotion, or null if it was unreachable shortly before.
    /// It could then have followed another primary or been promoted twice.
    /// </summary>
    static InstanceId? FindPromotionSource(Member member) =>
        member.LastKnown is { FollowedPrimary: { } followed } lastKnown && IsRoleChangeObserved(lastKnown)
            ? followed
            : null;

    /// <summary>Checks that the member was reachable around its role change.</summary>
    public static bool IsRoleChangeObserved(LastKnownState lastKnown) =>
        !IsRoleGapUnknown(lastKnown) && lastKnown.RoleSince - lastKnown.OtherRoleSeenAt <= UnobservedMax;

    /// <summary>
    /// Checks whether Primacy's clock was set back between the member's last answer in one role and its first in the
    /// other. Both times are equal if it answered the first poll after that.
    /// </summary>
    public static bool IsRoleGapUnknown(LastKnownState lastKnown) =>
        lastKnown is { OtherRoleSeenAt: { } other, ClockSetBackAt: var setBack, RoleSince: var since }
        && (other >= since || (other <= setBack && setBack < since));

    /// <summary>A larger gap means that there was another timeline in between.</summary>
    static bool IsNextAfterStandby(Member member) =>
        member.State!.Timeline?.Value == member.LastKnown?.StandbyTimeline?.Value + 1;

    /// <summary>Checks whether the fork found in the WAL is where the newer history left the older timeline.</summary>
    static bool IsNestedAt(ClusterView view, Lsn fork, Member older, Member newer) =>
        IsOlder(older, newer)
        && (
            (ByHistory(view, older, newer) is { IsNested: true } history && history.At == fork)
            || newer.State!.PromotionLsn == fork
        );

    static bool IsOlder(Member older, Member newer) => older.State!.Timeline < newer.State!.Timeline;
}

/// <summary>The fork point of two primaries according to one kind of evidence.</summary>
/// <param name="At">The position; an upper bound unless exact.</param>
/// <param name="IsNested">True if the newer history contains the older one up to the fork.</param>
/// <param name="Wal">The underlying WAL comparison, older primary first.</param>
internal sealed record DetectedFork(Lsn At, bool IsExact, ForkProof Proof, bool IsNested, WalComparison? Wal = null);
