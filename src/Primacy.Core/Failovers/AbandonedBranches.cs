using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Failovers;

/// <summary>Derives losses from their three sources: a failover, the end of a split, and a rescue.</summary>
internal static class AbandonedBranches
{
    /// <summary>Returns the branch of a former primary, which may have written more after its last answer.</summary>
    public static Loss OfFailover(
        PrimarySuccession succession,
        LastKnownState former,
        ClusterView view,
        Member successor
    )
    {
        var fork = FindFork(succession.History, former, view, successor);
        // A standby that was restarted for its promotion has not streamed, and its history is not read yet.
        var end = fork ?? (successor.LastKnown?.OtherRoleSeenAt >= former.SeenAt ? successor.State?.RecoveryEnd : null);
        var isLossless = end is { } at && succession.Synchronous?.Covers(at, former, view, successor) is true;
        return new(former.Instance, successor.Id, former.Timeline, fork)
        {
            Reached = former.Lsn,
            Holders = [former.Instance],
            Outcome = isLossless ? $"Nothing was lost: commits on {former.Instance} were synchronous." : null,
        };
    }

    /// <summary>Returns the branches that were not kept. If no primary is left, each of them may be lost.</summary>
    public static IEnumerable<Loss> OfSplit(Incident split) =>
        from side in split.Verdict.Split?.Sides ?? []
        where split.Phase is IncidentPhase.Resolved && side.Instance != split.Kept
        let kept = split.Kept ?? split.Verdict.Subjects.First(other => other != side.Instance)
        select new Loss(side.Instance, kept, side.Timeline, side.IsExact ? side.Fork : null)
        {
            Split = split.Key,
            IsQuiet = split.FiredAt is not null,
            Reached = side.Lsn,
            Holders = [side.Instance],
            Commits = side.ClientCommits,
            IsExact = side.IsCountFinal,
            Outcome = side.HasNoCommits
                ? $"The WAL of {side.Instance} had no commit of a client when last read."
                : null,
        };

    /// <summary>
    /// Relates a rescue to the cluster. It may be that of a standby, which has only a part of the branch. So its count
    /// is exact only if all members but the former primary are running.
    /// </summary>
    public static Loss? OfRescue(Loss rescue, EquatableArray<Incident> known, ClusterView view)
    {
        var former = LossTracker.Find(known, rescue)?.Loss;
        var stopped = view.Members.Where(one => one.State is null).Select(one => one.Id).ToArray();
        var instance = former?.Instance ?? (stopped is [var only] ? only : rescue.Instance);
        var wasPrimary = former is { Reached: not null } || (view[instance] is { } member && view.WasPrimary(member));
        var isExact = rescue.IsExact && wasPrimary && stopped.All(one => one == instance);
        var loss = rescue with { Instance = instance, Kept = former?.Kept ?? rescue.Kept, IsExact = isExact };
        // A complete rescue without commits does not indicate a loss.
        if (rescue is { Commits: 0, IsExact: true })
            return isExact ? loss.WithCount(0, isExact) : null;
        return loss;
    }

    static Lsn? FindFork(TimelineHistory? formerHistory, LastKnownState former, ClusterView view, Member successor)
    {
        if (successor.State is not { } state || state.System != former.System)
            return null;
        var history = view.HistoryOf(successor);
        if (
            history is not null
            && formerHistory is not null
            && TimelineHistories.FindFork(formerHistory, history) is { } fork
        )
            return fork.At;
        if (former.Timeline is { } timeline && history?.SwitchPointOf(timeline) is { } left)
            return left;
        // There may have been further promotions while Primacy was down.
        return state.Timeline?.Value == former.Timeline?.Value + 1 ? state.PromotionLsn : null;
    }
}
