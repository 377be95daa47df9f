using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Determines the cause of a split between an older and a newer timeline: the older primary came back, or it never
/// stopped. A manual promotion next to a running primary cannot be distinguished from a network partition and is
/// reported as one.
/// </summary>
internal static class SuccessiveTimelinesClassifier
{
    /// <summary>The change of a clock that may have happened since a server recorded a time.</summary>
    static readonly TimeSpan ClockSkewMax = TimeSpan.FromMinutes(2);

    /// <summary>Events within two polls cannot be ordered.</summary>
    static readonly TimeSpan RestartGapMax = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Timeline numbers alone do not prove descent: after twin promotions, another timeline has the same number.
    /// Nothing is proven until the fork is.
    /// </summary>
    public static SplitClassification Of(ClusterView view, Member older, Member newer, Divergence pair)
    {
        var kind = Of(view, older, newer);
        if (kind.Kind is SubKind.Partition && WasReplacedByPatroni(view, older, newer))
            kind = kind with
            {
                Reason =
                    $"Patroni has made {newer.Id} the leader. Patroni on {older.Id} does not respond, and has "
                    + "not demoted its server.",
                Causes = [new(CauseCode.ReplacedByPatroni, [older.Id])],
            };
        return kind with { IsProven = kind.IsProven && pair is { IsNested: true, IsExact: true } };
    }

    static bool WasReplacedByPatroni(ClusterView view, Member older, Member newer) =>
        UnmanagedPrimary.FindSilentPatronis(view, [older, newer]).Contains(older.Id)
        && view.ReportsOn(newer).Any(one => one.Report.CanHaveQuorum && one.Entry.Role is ServerRole.Primary);

    static SplitClassification Of(ClusterView view, Member older, Member newer)
    {
        var promotion = PromotedAt(view, newer);
        if (promotion is { } moment && WasUnreachableAt(older, moment) && HasNoFollowers(view, older))
            return Returned(
                $"{older.Id} was unreachable when {newer.Id} was promoted, and came back without standbys or clients.",
                IsPromotionObserved(newer)
            );
        if (WasRestartedDuringPromotion(older, newer))
            return Returned(
                $"{older.Id} was restarted while {newer.Id} was promoted: its previous postmaster responded until "
                    + $"{older.LastKnown!.PreviousPostmasterSeenAt:HH:mm:ss} UTC, before {newer.Id} was observed as a primary, "
                    + "and the current one was first observed later."
            );
        if (WasFollowed(older, newer) || RanDuringPromotion(older, newer))
            return NeverStopped(older, newer);
        if (promotion is { } promoted)
            return CompareClocks(older, newer, promoted);
        // It was already a primary at the first probe.
        if (newer.LastKnown?.RoleSince is { } known && StartOf(older) > known)
            return CompareClocks(older, newer, known);
        var isStartedBefore = StartOf(older) < StartOf(newer);
        return new(
            HasNoFollowers(view, older) && !isStartedBefore ? SubKind.Returned : SubKind.Partition,
            false,
            $"It is unknown when {newer.Id} was promoted, and so whether {older.Id} came back afterwards or never stopped; "
                + $"it has {(HasNoFollowers(view, older) ? "no standbys or clients" : "standbys or clients")}."
        );
    }

    /// <summary>Returns the start of a postmaster by Primacy's clock.</summary>
    static DateTimeOffset StartOf(Member member) => member.State!.StartedAt - member.State.ClockOffset;

    /// <summary>
    /// Compares times that servers have recorded, which only proves an order if they are far apart or Primacy observed
    /// the same order.
    /// </summary>
    static SplitClassification CompareClocks(Member older, Member newer, DateTimeOffset promoted)
    {
        var started = StartOf(older);
        var isFarApart = (started - promoted).Duration() > ClockSkewMax;
        if (started <= promoted)
            return NeverStopped(older, newer, IsPromotionObserved(newer) && isFarApart);
        var isProven = IsPromotionObserved(newer) && (isFarApart || WasUnreachableAt(older, promoted));
        return Returned(
            $"{older.Id} was started at {started:HH:mm:ss} UTC, after {newer.Id} had been promoted.",
            isProven
        );
    }

    static SplitClassification Returned(string reason, bool isProven = true) => new(SubKind.Returned, isProven, reason);

    static SplitClassification NeverStopped(Member older, Member newer, bool isProven = true) =>
        new(
            SubKind.Partition,
            isProven,
            $"{older.Id} was running before {newer.Id} was promoted and never stopped: {newer.Id} was promoted during a "
                + "network partition, or manually."
        );

    /// <summary>Returns the time of the promotion as observed, or as recorded in the history file.</summary>
    static DateTimeOffset? PromotedAt(ClusterView view, Member newer) =>
        newer.LastKnown is { RoleChanged: true } seen
            ? seen.RoleSince
            : view.HistoryOf(newer)?.HistoryWrittenAt - newer.State!.ClockOffset;

    /// <summary>
    /// Checks that the role change was a promotion of the running postmaster: it was observed as a standby, or it
    /// streamed and ended its recovery. A copy of a promoted server that is started without standby.signal becomes a
    /// primary long after its timeline started; a server that was rebuilt and promoted between two polls does so
    /// earlier.
    /// </summary>
    static bool IsPromotionObserved(Member newer) =>
        newer is { State: { } state, LastKnown: { RoleChanged: true } seen }
        && (
            (seen.StartObservedAt <= seen.OtherRoleSeenAt && seen.OtherRoleSeenAt < seen.RoleSince)
            || (state.PromotionLsn is not null && seen.StartObservedAt <= seen.RoleSince)
        );

    static bool WasUnreachableAt(Member older, DateTimeOffset promoted) =>
        older.LastKnown is { PreviouslyReachableUntil: { } until, ReachableSince: { } since }
        && since - until > ForkDetection.UnobservedMax
        && until < promoted
        && promoted <= since;

    /// <summary>
    /// Uses only Primacy's clock: the previous postmaster was last reachable just before the promotion was observed,
    /// and the current one was first reachable at that time or later. After a longer absence, the current postmaster
    /// may have been running for a while.
    /// </summary>
    static bool WasRestartedDuringPromotion(Member older, Member newer) =>
        IsDirectSuccessor(older, newer)
        && IsPromotionObserved(newer)
        && older.LastKnown is { PreviousPostmasterSeenAt: { } until, StartObservedAt: { } since }
        && newer.LastKnown is { RoleChanged: true, RoleSince: var promoted }
        && until < promoted
        && promoted - until <= RestartGapMax
        && promoted < since + Takeover.PollGap;

    /// <summary>The followed primary is forgotten as soon as another postmaster responds.</summary>
    static bool WasFollowed(Member older, Member newer) =>
        newer.LastKnown?.FollowedPrimary == older.Id
        && (older.LastKnown?.StartObservedAt).MayBeAtMost(newer.LastKnown.RoleSince);

    /// <summary>Uses only Primacy's clock: the postmaster was running before the promotion and still is.</summary>
    static bool RanDuringPromotion(Member older, Member newer) =>
        IsDirectSuccessor(older, newer)
        && IsPromotionObserved(newer)
        && older.LastKnown is { StartObservedAt: { } since } running
        && newer.LastKnown is { RoleChanged: true, OtherRoleSeenAt: { } standby, RoleSince: var promoted }
        && since < standby
        && standby < promoted
        && running.PreviousPostmasterSeenAt.MayBeAtMost(since);

    /// <summary>With a larger gap, a different promotion left the older timeline.</summary>
    static bool IsDirectSuccessor(Member older, Member newer) =>
        newer.State!.Timeline?.Value == older.State!.Timeline?.Value + 1;

    static bool HasNoFollowers(ClusterView view, Member older) =>
        older.State!.Clients is null or 0 && !view.FollowersOf(older).Any();
}
