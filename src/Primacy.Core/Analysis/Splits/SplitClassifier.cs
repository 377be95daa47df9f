using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Determines the cause of a split. A promotion takes a number that none of its ancestors has. Equal numbers therefore
/// mean that both servers were promoted (twin promotion) or that one never was (same-timeline fork). With different
/// numbers, neither history contains the other (twin promotion), or the older primary came back (returned) or never
/// stopped (partition).
/// </summary>
internal static class SplitClassifier
{
    /// <summary>Returns the most informative cause among all pairs; of equal ones, a proven one.</summary>
    public static SplitClassification Of(
        ClusterView view,
        IReadOnlyList<Member> candidates,
        EquatableArray<Divergence> pairs
    )
    {
        var members = candidates.ToDictionary(m => m.Id);
        return pairs
            .Select(pair => Of(view, members[pair.Older], members[pair.Newer], pair))
            .OrderByDescending(found => found.Kind)
            .ThenByDescending(found => found.IsProven)
            .First();
    }

    static SplitClassification Of(ClusterView view, Member older, Member newer, Divergence pair)
    {
        var common = (view.HistoryOf(older), view.HistoryOf(newer)) is ({ } olderHistory, { } newerHistory)
            ? TimelineHistories.FindFork(olderHistory, newerHistory)
            : null;
        if (common is { IsNested: false } siblings)
            return new(
                SubKind.TwinPromotion,
                true,
                $"{older.Id} and {newer.Id} were both promoted: neither timeline history contains the other, and they "
                    + $"diverged at or before {siblings.At}."
            );
        return older.State!.Timeline == newer.State!.Timeline
            ? SameTimelineClassifier.Of(view, older, newer, pair)
            : SuccessiveTimelinesClassifier.Of(view, older, newer, pair);
    }
}

/// <summary>The cause of a split.</summary>
/// <param name="IsProven">True if proven; otherwise the most likely cause.</param>
/// <param name="Reason">The explanation, as a sentence.</param>
internal sealed record SplitClassification(SubKind Kind, bool IsProven, string Reason)
{
    /// <summary>The causes that the reason names besides the kind.</summary>
    public EquatableArray<Cause> Causes { get; init; }
}

/// <summary>Determines the cause of a split on one timeline number: twin promotion or same-timeline fork.</summary>
internal static class SameTimelineClassifier
{
    public static SplitClassification Of(ClusterView view, Member one, Member other, Divergence pair)
    {
        if (one.State!.Timeline is not { } timeline)
            return new(SubKind.TwinPromotion, false, $"Neither {one.Id} nor {other.Id} shows its timeline.");
        if (timeline.Value == 1)
            return SameTimelineFork(
                $"{one.Id} and {other.Id} are both on timeline 1, which no promotion creates: one of them is a copy that "
                    + "was started without standby.signal."
            );
        if ((FindCopy(one, other, timeline) ?? FindCopy(other, one, timeline)) is { } copy)
            return SameTimelineFork(
                $"{copy.Id} followed timeline {timeline} as a standby and is a primary on it now: it was never promoted, "
                    + "but started without standby.signal."
            );
        if (
            pair is { Proof: ForkProof.Wal, IsExact: true, Fork: { } at }
            && TimelineStart(view, one, other) is { } start
        )
            return at > start
                ? SameTimelineFork(
                    $"According to their WAL, {one.Id} and {other.Id} diverged at {at}, within timeline {timeline}, which "
                        + $"started at {start}: one of them is a copy that was started without standby.signal."
                )
                : TwinPromotion(
                    $"According to their WAL, {one.Id} and {other.Id} diverged at {at}, where timeline {timeline} started: "
                        + "each was promoted to a timeline with that number."
                );
        if (EndedRecovery(one) && EndedRecovery(other))
            return TwinPromotion(
                $"{one.Id} and {other.Id} were both promoted, each to a timeline {timeline} of its own."
            );
        return Unproven(view, one, other, timeline);
    }

    /// <summary>
    /// Returns the most likely cause. A promoted primary has ended a recovery; one that was merely started has not.
    /// </summary>
    static SplitClassification Unproven(ClusterView view, Member one, Member other, TimelineId timeline)
    {
        var isTwinPromotion =
            (one.State!.RecoveryEnd is { } && other.State!.RecoveryEnd is { })
            || (ForkDetection.WasPromoted(one) && ForkDetection.WasPromoted(other));
        var missing = NeedsReplication(view, one, other)
            ? "proving it requires a role with REPLICATION, to read their timeline histories and WAL"
            : "their WAL could prove it, but has not been read";
        return new(
            isTwinPromotion ? SubKind.TwinPromotion : SubKind.SameTimelineFork,
            false,
            $"{one.Id} and {other.Id} are both on timeline {timeline}. Apparently "
                + (isTwinPromotion ? "both were promoted to it" : "one of them was started without standby.signal")
                + $"; {missing}."
        );
    }

    static bool EndedRecovery(Member member) => member.State?.PromotionLsn is not null;

    static bool NeedsReplication(ClusterView view, Member one, Member other) =>
        view.WalComparisonOf(one, other) is { MissingPrivileges.Count: > 0 }
        || view.HistoryOf(one) is { MissingPrivileges.Count: > 0 }
        || view.HistoryOf(other) is { MissingPrivileges.Count: > 0 };

    static Member? FindCopy(Member member, Member other, TimelineId timeline) =>
        // A server that ended a standby recovery was promoted, whatever it followed before.
        !EndedRecovery(member)
        && member.LastKnown is { Role: ServerRole.Primary, StandbyTimeline: { } followed }
        && followed == timeline
        && member.LastKnown.FollowedPrimary == other.Id
        // While unreachable, it may have been rebuilt from another server and promoted to this number.
        && ForkDetection.IsRoleChangeObserved(member.LastKnown)
            ? member
            : null;

    /// <summary>Returns the start of the common timeline, which is the same in both histories.</summary>
    static Lsn? TimelineStart(ClusterView view, Member one, Member other) =>
        (view.HistoryOf(one)?.Switches ?? view.HistoryOf(other)?.Switches) is { Count: > 0 } switches
            ? switches[^1].At
            : null;

    static SplitClassification SameTimelineFork(string reason) => new(SubKind.SameTimelineFork, true, reason);

    static SplitClassification TwinPromotion(string reason) => new(SubKind.TwinPromotion, true, reason);
}
