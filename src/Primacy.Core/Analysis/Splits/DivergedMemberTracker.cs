using Primacy.Topology;

namespace Primacy.Analysis.Splits;

/// <summary>
/// Tracks members that are, or were, on a branch that another primary lacks. This is cheap as long as there is a single
/// primary on the newest timeline and no member is past its fork.
/// </summary>
internal static class DivergedMemberTracker
{
    /// <summary>Returns the diverged members after a poll.</summary>
    /// <param name="view">The view with the previously known diverged members.</param>
    /// <param name="formerPrimaries">
    /// Newly found former primaries; existing records with better information are kept.
    /// </param>
    public static EquatableArray<DivergedMember> Update(ClusterView view, List<DivergedMember> formerPrimaries)
    {
        view = UnidentifiedSources.Identify(view);
        List<DivergedMember> observed = [];
        foreach (var primary in view.Primaries)
            AddDiverged(view, primary, observed);
        foreach (var diverged in formerPrimaries)
        {
            if (!view.DivergedMembers.Concat(observed).Any(known => IsSame(known, diverged)))
                observed.Add(diverged);
        }
        if (observed.Count == 0 && view.DivergedMembers.Count == 0)
            return [];
        List<DivergedMember> all =
        [
            .. view
                .DivergedMembers.Where(known => !observed.Exists(now => IsSame(known, now)))
                .Select(known => FreshCopyDetection.TrackPostmasters(view, known))
                .Where(known => !IsObsolete(view, known)),
            .. observed.Select(now => Refresh(view, now)),
        ];
        return [.. all.FindAll(diverged => !IsResolved(view, diverged, all))];
    }

    /// <summary>Adds all members on another branch than this primary, with WAL after the fork.</summary>
    static void AddDiverged(ClusterView view, Member primary, List<DivergedMember> observed)
    {
        foreach (var member in view.Members)
        {
            if (member.Id == primary.Id || !IsOfSystem(member, primary))
                continue;
            if (FindDiverged(view, primary, member) is not { } diverged)
                continue;
            observed.Add(diverged);
            if (IsRival(primary, member))
                observed.Add(DivergedFrom(view, primary, member));
        }
    }

    static DivergedMember? FindDiverged(ClusterView view, Member primary, Member member)
    {
        if (member.State is not { } state)
            return member.LastKnown is { Role: ServerRole.Primary }
                ? OnLeftTimeline(view, primary, member, member.Id)
                : null;
        if (StrandedStandby.FindFork(view, member) is { } fork)
            return Of(view, primary, member, KnownPrimary(view, primary, member) ?? member.Id, fork) with
            {
                Timeline = view.HistoryOf(member)!.Timeline,
            };
        var head = state.Role is ServerRole.Primary ? member : view.Replication.RootOf(member);
        if (head?.State?.Role is not ServerRole.Primary)
            return OnLeftTimeline(view, primary, member, member.LastKnown?.FollowedPrimary);
        return head.Id == primary.Id ? null : OnBranchOf(view, primary, member, head);
    }

    /// <summary>Handles members on the branch of another reachable primary.</summary>
    static DivergedMember? OnBranchOf(ClusterView view, Member primary, Member member, Member branchPrimary)
    {
        if (branchPrimary.State!.Timeline is null || primary.State!.Timeline is null)
            return null;
        var pair = Divergences.Of(view, primary, branchPrimary);
        return pair.Fork is null || LsnOf(member) > pair.Fork
            ? Of(view, primary, member, branchPrimary.Id, pair.Fork)
            : null;
    }

    /// <summary>Handles members on a timeline that the primary left before their position.</summary>
    static DivergedMember? OnLeftTimeline(ClusterView view, Member primary, Member member, InstanceId? branchPrimary)
    {
        if (
            TimelineOf(view, primary, member) is not { } old
            || primary.State!.Timeline is not { } current
            || old > current
        )
            return null;
        if (old == current)
            return IsRival(primary, member) ? Rival(view, primary, member) : null;
        var fork = view.HistoryOf(primary)?.SwitchPointOf(old) ?? primary.State.RecoveryEnd;
        if (fork is not { } at || LsnOf(member) <= at)
            return null;
        if (branchPrimary == primary.Id)
        {
            // Either it has switched since its timeline was last seen, or it was seen in a failing attempt to follow.
            if (CertainTimelineOf(view, member) != old)
                return null;
            branchPrimary = null;
        }
        branchPrimary ??= KnownPrimary(view, primary, member) ?? UnidentifiedSources.FindOnlyWriter(view, old);
        return Of(view, primary, member, branchPrimary ?? member.Id, at);
    }

    /// <summary>
    /// Returns the timeline of a member's position; null unless both were observed together. A standby reports no
    /// timeline without a WAL receiver, or to a role without pg_monitor, and may have left the last known one.
    /// </summary>
    static TimelineId? TimelineOf(ClusterView view, Member primary, Member member) =>
        member.State is { Timeline: null }
            ? CertainTimelineOf(view, member) ?? TimelineBeforePromotion(primary, member)
            : member.KnownTimeline;

    /// <summary>A position that was reached before a promotion cannot be on the timeline that this has begun.</summary>
    static TimelineId? TimelineBeforePromotion(Member primary, Member member) =>
        member.LastKnown is { Timeline: { } known } standby
        && standby.LsnAdvancedAt <= primary.LastKnown?.OtherRoleSeenAt
        && known.Value + 1 == primary.KnownTimeline?.Value
            ? known
            : null;

    /// <summary>The timeline of a history is certain as long as the position has not changed.</summary>
    static TimelineId? CertainTimelineOf(ClusterView view, Member member) =>
        view.HistoryOf(member) is { } history && history.At >= member.LastKnown?.LsnAdvancedAt
            ? history.Timeline
            : null;

    /// <summary>Returns the primary that the member followed when the divergence was found.</summary>
    static InstanceId? KnownPrimary(ClusterView view, Member primary, Member member) =>
        view.DivergedMembers.LastOrDefault(s => (s.Instance, s.OtherPrimary) == (member.Id, primary.Id))?.BranchPrimary;

    /// <summary>
    /// Handles a former primary with the same timeline number as the current one. A promotion takes a number that no
    /// ancestor has, so either one of the two is a copy that was never promoted, or both were promoted independently.
    /// PostgreSQL would let the former primary follow all the same.
    /// </summary>
    static DivergedMember Rival(ClusterView view, Member primary, Member member)
    {
        var promotedAt = ForkDetection.WasPromoted(primary) ? primary.State!.RecoveryEnd : null;
        return Of(view, primary, member, member.Id, LsnOf(member) > promotedAt ? promotedAt : null);
    }

    static bool IsRival(Member primary, Member member) =>
        member is { State: null, LastKnown: { Role: ServerRole.Primary, Timeline: { } old } }
        && old == primary.State!.Timeline;

    /// <summary>
    /// Records the divergence from the other side as well: the current primary may be attached to the unreachable one
    /// before both are reachable.
    /// </summary>
    static DivergedMember DivergedFrom(ClusterView view, Member primary, Member rival) =>
        Of(view, rival, primary, primary.Id, null) with
        {
            OtherTimeline = rival.LastKnown!.Timeline,
        };

    static DivergedMember Of(ClusterView view, Member primary, Member member, InstanceId branchPrimary, Lsn? fork) =>
        new()
        {
            Instance = member.Id,
            BranchPrimary = branchPrimary,
            OtherPrimary = primary.Id,
            Timeline = TimelineOf(view, primary, member) ?? member.KnownTimeline,
            OtherTimeline = primary.State?.Timeline,
            Fork = fork,
            ReachedLsn = LsnOf(member),
            At = member.Newest is { State: { } } ? member.Newest.At : member.LastKnown?.SeenAt ?? view.At,
            StartedAt = member.KnownStart,
            HistoryWrittenAt = view.HistoryOf(member)?.HistoryWrittenAt,
        };

    static Lsn LsnOf(Member member) => member.State?.Lsn ?? member.LastKnown!.Lsn;

    static bool IsOfSystem(Member member, Member primary) =>
        (member.State?.System ?? member.LastKnown?.System) == primary.State!.System;

    /// <summary>
    /// Data that a server wrote itself and data it replicated from another diverged primary are separate branches.
    /// </summary>
    static bool IsSame(DivergedMember one, DivergedMember other) =>
        (one.Instance, one.OtherPrimary, IsOwn(one)) == (other.Instance, other.OtherPrimary, IsOwn(other));

    static bool IsOwn(DivergedMember diverged) => diverged.BranchPrimary == diverged.Instance;

    static DivergedMember Refresh(ClusterView view, DivergedMember now)
    {
        var previous = view.DivergedMembers.FirstOrDefault(known => IsSame(known, now));
        return FreshCopyDetection.TrackPostmasters(
            view,
            previous is null ? UnidentifiedSources.Note(view, now) : Merge(previous, now)
        );
    }

    /// <summary>Keeps what is already known about the same postmaster.</summary>
    static DivergedMember Merge(DivergedMember previous, DivergedMember now)
    {
        now = now with { Postmasters = previous.Postmasters };
        if (previous.StartedAt != now.StartedAt || previous.Timeline != now.Timeline)
            return now;
        return now with
        {
            Fork = now.Fork is null || previous.Fork < now.Fork ? previous.Fork : now.Fork,
            ReachedLsn = Lsn.Max(previous.ReachedLsn, now.ReachedLsn),
            HistoryWrittenAt = now.HistoryWrittenAt ?? previous.HistoryWrittenAt,
            UnlistedReceiver = previous.UnlistedReceiver,
        };
    }

    /// <summary>Checks whether the member is no longer declared, or is proven to use another data directory.</summary>
    static bool IsObsolete(ClusterView view, DivergedMember diverged) =>
        view[diverged.Instance] is not { } member
        || view[diverged.OtherPrimary] is null
        || (member.State is { } state && view.System is { } own && state.System != own)
        || DivergedStandbyCheck.IsCleared(view, member, diverged);

    /// <summary>
    /// Once the losing primary has been repaired and follows the winner, the winner's branch is the cluster's only one.
    /// </summary>
    static bool IsResolved(ClusterView view, DivergedMember diverged, List<DivergedMember> all) =>
        view[diverged.OtherPrimary] is { State: { Role: ServerRole.Standby } } loser
        && view.Replication.RootOf(loser) is { State.Role: ServerRole.Primary } branchPrimary
        && branchPrimary.Id == diverged.BranchPrimary
        && !all.Exists(s => s.Instance == loser.Id && s.OtherPrimary == diverged.BranchPrimary);
}
