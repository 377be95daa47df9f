using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Adds to a loss what the members show: which still have its branch, and whether the primary has.</summary>
internal static class LossObservation
{
    /// <summary>Longer than a WAL receiver takes to show the timeline that it has switched to.</summary>
    static readonly TimeSpan SwitchTime = TimeSpan.FromSeconds(1);

    public static Loss WithView(this Loss loss, ClusterView view)
    {
        var diverged = view
            .DivergedMembers.Where(one => one.Timeline == loss.Timeline && one.OtherPrimary == loss.Kept)
            .Where(one => view[one.Instance] is { } member && !HasOtherHistory(loss, view, member))
            .ToArray();
        var remaining = loss.Copies.Holders.Where(id => view[id] is not { } member || !HasRejoined(loss, member));
        return loss with
        {
            Fork = loss.Fork ?? FindFork(loss, view),
            // An HA manager shows only on servers that answer.
            Platform = loss.Platform is ClusterPlatform.Hosts ? view.Platform.ToStorable() : loss.Platform,
            Branch = loss.Branch with
            {
                // With a position, a report would no longer be recognised as the branch that the tracker finds later.
                Reached = diverged
                    .Where(one => !loss.IsOnlyReported && IsPositionCertain(view, one))
                    .Select(one => (Lsn?)one.ReachedLsn)
                    .Append(loss.Branch.Reached)
                    .Max(),
            },
            Copies = loss.Copies with
            {
                Holders = [.. remaining.Union(diverged.Select(one => one.Instance))],
                IsReadable = diverged.Any(one => view[one.Instance] is { State: not null }),
            },
        };
    }

    /// <summary>Checks whether a primary writes this branch again.</summary>
    public static bool IsContinuedBy(this Loss loss, ClusterView view, Member primary) =>
        IsOnBranch(loss, primary)
        && (
            loss.Branch.Lineage is { } lineage
                ? lineage == Lineage.Of(view, primary) && (primary.Id == loss.Instance || loss.Branch.SeenAt is null)
                : primary.Id == loss.Instance && primary.Id != loss.Kept
        );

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
        || (known.Timeline == diverged.Timeline && !(view.At - known.LsnAdvancedAt < SwitchTime));

    static bool HasOtherHistory(Loss loss, ClusterView view, Member member) =>
        loss.Branch.Lineage is not null && member.State is not null && Lineage.Of(view, member) != loss.Branch.Lineage;

    static bool IsOnBranch(Loss loss, Member member) =>
        member.State is { } state && state.Timeline == loss.Timeline && !(state.Lsn < loss.Branch.Reached);

    static bool HasRejoined(Loss loss, Member member) =>
        member.State is { Upstream.IsStreaming: true }
        || (member.State is { Role: ServerRole.Primary } && !IsOnBranch(loss, member));
}
