using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Adds to a loss what the members show: which still have its branch, and whether the primary has.</summary>
internal static class LossObservation
{
    /// <summary>The header of a segment and a checkpoint record.</summary>
    const ulong CheckpointBytesMax = 176;

    const ulong UsualSegmentBytes = 16 << 20;

    /// <summary>Longer than a WAL receiver takes to show the timeline that it has switched to.</summary>
    static readonly TimeSpan SwitchTime = TimeSpan.FromSeconds(1);

    /// <summary>A standby that cannot replay connects again and again, and streams for a moment each time.</summary>
    static readonly TimeSpan ProgressAgeMax = TimeSpan.FromSeconds(5);

    public static Loss WithView(this Loss loss, ClusterView view)
    {
        var diverged = view
            .DivergedMembers.Where(one =>
                loss.Branch.Revert is null && one.Timeline == loss.Timeline && one.OtherPrimary == loss.Kept
            )
            .Where(one => view[one.Instance] is { } member && IsOfLoss(loss, view, member, one))
            .ToArray();
        var remaining = loss.Copies.Holders.Where(id =>
            view[id] is { } member ? !HasLeftBranch(loss, view, member) : !IsRetired(view, id)
        );
        EquatableArray<InstanceId> holders = [.. remaining.Union(diverged.Select(one => one.Instance))];
        var ends = holders.Select(holder => FindEndOn(holder, loss, view)).ToList();
        var observed = loss with
        {
            Fork = loss.Fork ?? FindFork(loss, view),
            // An HA manager shows only on servers that answer.
            Platform = loss.Platform is ClusterPlatform.Hosts ? view.Platform : loss.Platform,
            Security = view.Members is [{ Instance.Security: { Count: > 0 } checks }, ..]
                ? string.Join(' ', checks)
                : null,
            Branch = loss.Branch with
            {
                // With a position, a report would no longer be recognised as the branch that the tracker finds later.
                Reached = diverged
                    .Where(one =>
                        loss.Origin is not LossOrigin.Rescue
                        && IsPositionCertain(view, one)
                        && !IsOfShutdown(loss, one, FindSegmentBytes(view))
                    )
                    .Select(one => (Lsn?)one.ReachedLsn)
                    .Append(loss.Branch.Reached)
                    .Max(),
            },
            Copies = loss.Copies with
            {
                Holders = holders,
                HeldTo = ends.Contains(null) ? null : ends.Max(),
                IsWriterGone = loss.Branch.Reached is not null && IsRetired(view, loss.Instance),
                IsReadable = diverged.Any(one => view[one.Instance] is { State: not null }),
            },
        };
        return observed with { Copies = observed.Copies with { CountableSince = FindCountableSince(observed, view) } };
    }

    /// <summary>Checks whether a person has removed a member. A pod can vanish by itself.</summary>
    public static bool IsRetired(ClusterView view, InstanceId member) => !view.InPods && view[member] is null;

    /// <summary>Checks whether a standby replays the WAL that its primary has written since a revert.</summary>
    public static bool FollowsAfter(BranchRevert revert, ClusterView view, Member standby) =>
        standby is { State: { Upstream.IsStreaming: true } state, LastKnown: { } known }
        && view.Primaries.Any(one => one.State?.Lsn >= state.WalEnd)
        && known.LsnAdvancedAt >= revert.At
        && known.SeenAt - known.LsnAdvancedAt < ProgressAgeMax;

    /// <summary>Checks whether a primary writes this branch again.</summary>
    public static bool IsContinuedBy(this Loss loss, ClusterView view, Member primary) =>
        loss.Branch.Revert is null
        && IsOnBranch(loss, primary)
        && (
            loss.Branch.Lineage is { } lineage
                ? lineage == Lineage.Of(view, primary) && (primary.Id == loss.Instance || loss.Branch.SeenAt is null)
                : primary.Id == loss.Instance && primary.Id != loss.Kept
        );

    /// <summary>
    /// The time outlasts a rewind, after which the WAL is fetched. The sides of a split were counted while it lasted.
    /// </summary>
    static DateTimeOffset? FindCountableSince(Loss loss, ClusterView view) =>
        loss is { State: LossState.UnreadWal, Branch.Split: null, IsOfRestore: false }
            ? loss.Copies.CountableSince ?? (loss.Copies.IsReadable ? view.At : null)
            : null;

    /// <summary>Returns how far a standby has the branch; null if its disk may have more than it shows.</summary>
    static Lsn? FindEndOn(InstanceId holder, Loss loss, ClusterView view) =>
        view[holder]?.State switch
        {
            _ when holder == loss.Instance => null,
            null => loss.Copies.Holders.Contains(holder) ? loss.Copies.HeldTo : null,
            { Role: ServerRole.Primary } or { IsReplayPaused: true } or { Setup.IsDelayed: true } => null,
            { ReplayWait: not ReplayWait.None } => null,
            // After a revert, it receives the WAL of the new branch.
            var standby => loss.Branch.Revert is null ? standby.WalEnd : standby.Lsn,
        };

    /// <summary>If the role may not read the history, the postmaster that took over has the fork.</summary>
    static Lsn? FindFork(Loss loss, ClusterView view)
    {
        if (
            loss is not { Branch.Split: null, Timeline: { } timeline }
            || view[loss.Kept] is not { } kept
            || view.HistoryOf(kept) is not { } history
        )
            return null;
        if (history.Switches is not null)
            return history.SwitchPointOf(timeline);
        var wasPromoted = kept.LastKnown is { RoleChanged: true } known && known.StartObservedAt <= known.RoleSince;
        return wasPromoted && kept.KnownTimeline?.Value == timeline.Value + 1 ? kept.State?.RecoveryEnd : null;
    }

    /// <summary>
    /// A standby that switches to the new primary may show a position of the new timeline with the number of the old
    /// one. The amount of a loss never shrinks, so a standby's position counts only once it has stayed there.
    /// </summary>
    static bool IsPositionCertain(ClusterView view, DivergedMember diverged) =>
        view[diverged.Instance] is not { State.Role: ServerRole.Standby, LastKnown: { } known }
        || (known.Timeline == diverged.Timeline && view.At - known.LsnAdvancedAt >= SwitchTime);

    /// <summary>
    /// Checks for the position of a former primary that was watched until it stopped, and has since only begun the next
    /// segment with a checkpoint. With an archive, the recovery before a rewind does that, so it proves no commit.
    /// </summary>
    static bool IsOfShutdown(Loss loss, DivergedMember diverged, ulong segmentBytes) =>
        diverged.Instance == loss.Instance
        && loss.Branch is { Reached: { } seen, WasSeenToStop: true }
        && diverged.ReachedLsn.BytesSince(new(seen.SegmentStart(segmentBytes).Value + segmentBytes))
            is > 0
                and <= CheckpointBytesMax;

    /// <summary>All members of a database system have one size. It is unknown if no pg_wal can be listed.</summary>
    static ulong FindSegmentBytes(ClusterView view) =>
        view.Evidence.TimelineHistories.Min(one => one.WalFiles?.SegmentBytes) ?? UsualSegmentBytes;

    /// <summary>The clone of an idle primary shows no progress, but all of its WAL files are new.</summary>
    static bool IsClonedAfter(BranchRevert revert, ClusterView view, Member standby) =>
        standby.State is { Upstream.IsStreaming: true } state
        && view.Primaries.Any(one => one.State?.Lsn == state.Lsn)
        && state.StartedAt - state.ClockOffset > revert.At
        && view.HistoryOf(standby)?.WalFiles?.OldestFileAt - state.ClockOffset > revert.At;

    /// <summary>
    /// Checks a diverged member by its history, or else by its fork: each standby that is promoted beside one primary
    /// takes the same timeline number. A holder has an earlier fork if the loss is only the rest of its branch.
    /// </summary>
    static bool IsOfLoss(Loss loss, ClusterView view, Member member, DivergedMember diverged)
    {
        if (loss.Branch.Lineage is { } lineage && member.State is not null)
            return Lineage.Of(view, member) == lineage;
        if (loss.Fork is null || diverged.Fork == loss.Fork)
            return true;
        return loss.Fork.MayBeAtLeast(diverged.Fork)
            && (diverged.BranchPrimary == loss.Instance || loss.Copies.Holders.Contains(member.Id));
    }

    static bool IsOnBranch(Loss loss, Member member) =>
        member.State is { } state && state.Timeline == loss.Timeline && loss.Branch.Reached.MayBeAtMost(state.Lsn);

    static bool HasLeftBranch(Loss loss, ClusterView view, Member member) =>
        member.State switch
        {
            null => false,
            { System: var system } when !loss.IsOfSystem(system) => true,
            { WalEnd: var end } when loss.Branch.Revert is { } revert => end <= loss.Fork
                || FollowsAfter(revert, view, member)
                || IsClonedAfter(revert, view, member),
            { Role: ServerRole.Primary } => !IsOnBranch(loss, member)
                || loss.Branch.Lineage?.FindFork(Lineage.Of(view, member)) <= loss.Fork,
            var standby => standby.Upstream is { IsStreaming: true },
        };
}
