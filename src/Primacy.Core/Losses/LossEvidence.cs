using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Adds evidence to a loss. Its amount never shrinks, and closing it needs a proof or a merge.</summary>
internal static class LossEvidence
{
    /// <summary>Combines two accounts of one branch.</summary>
    public static Loss With(this Loss loss, Loss other)
    {
        var reached = loss.Reached is null || other.Reached > loss.Reached ? other.Reached : loss.Reached;
        var combined = loss with
        {
            Instance = other.Instance,
            Kept = other.Kept,
            Fork = other.Fork ?? loss.Fork,
            Reached = reached,
            Split = other.Split ?? loss.Split,
            // A server that has returned as a primary may have written more since it was counted.
            IsExact = loss.IsExact && other.Split is null && !(other.Reached > loss.Reached),
            Holders = [.. loss.Holders.Union(other.Holders)],
            Failure = other.Failure ?? loss.Failure,
            Outcome = loss.Commits > 0 ? null : other.Outcome,
        };
        if (other.Export is { } export)
            combined = combined.WithExport(export, other.Tables, other.Databases);
        return other.Commits is { } commits
            ? combined.WithCount(commits, other.IsExact, other.Tables, other.Databases)
            : combined;
    }

    /// <param name="isExact">True if the count has reached the end of the branch.</param>
    /// <param name="databases">All databases that these commits have changed; empty if some may be unknown.</param>
    public static Loss WithCount(
        this Loss loss,
        long commits,
        bool isExact,
        EquatableArray<LostTable> tables = default,
        EquatableArray<string> databases = default
    )
    {
        if (commits < loss.Commits || (commits == 0 && !isExact))
            return loss is { Tables: [], Merges: [] } ? loss with { Tables = tables } : loss;
        return loss with
        {
            Commits = commits,
            IsExact = isExact || (loss.IsExact && commits == loss.Commits),
            Tables =
                tables.Count > 0 && (commits != loss.Commits || tables.Count > loss.Tables.Count)
                    ? tables
                    : loss.Tables,
            Databases = commits == loss.Commits && databases.Count == 0 ? loss.Databases : databases,
            Outcome = commits == 0 ? $"Nothing was lost: {loss.Instance} has no commit after the fork." : loss.Outcome,
        };
    }

    /// <summary>Keeps the export with the most commits, and of those the one with the fewest gaps.</summary>
    public static Loss WithExport(
        this Loss loss,
        LossExport export,
        EquatableArray<LostTable> tables,
        EquatableArray<string> databases = default
    )
    {
        var isBetter = loss.Export is { } known
            ? (export.Commits, known.Gaps.Count).CompareTo((known.Commits, export.Gaps.Count)) > 0
            : export.Commits > 0;
        if (!isBetter)
            return loss;
        return loss.WithCount(export.Commits, isExact: false, tables, databases) with { Export = export };
    }

    public static Loss WithMerges(this Loss loss, EquatableArray<LossMerge> merges)
    {
        if (merges.Count == 0)
            return loss;
        var merged = loss.WithCount(merges.Max(merge => merge.Exported), isExact: false) with { Merges = merges };
        // The tables of a smaller count may lack a database that is still to be merged.
        if (merged.Commits > loss.Commits)
            merged = merged with { Tables = [] };
        if (!merged.IsMerged)
            return merged;
        var carried = HumanReadable.Count(merges.Sum(merge => merge.Carried), "transaction");
        var rest =
            merged.IsExact ? ""
            : merged.Holders.Count > 0
                ? $" More may be on {HumanReadable.List(merged.Holders)}: rescue its rows before a rewind."
            : " Commits that the export lacks cannot be ruled out.";
        return merged with { Outcome = $"The merge has brought back {carried} of {loss.Instance}.{rest}" };
    }

    /// <summary>Applies the finding that the last record before the fork is a shutdown checkpoint.</summary>
    public static Loss WithShutdownAtFork(this Loss loss) =>
        loss.MayBeSwitchover
            ? loss with
            {
                Outcome = $"Nothing was lost: {loss.Kept} has all WAL up to the shutdown of {loss.Instance}.",
            }
            : loss;

    /// <summary>Follows the members that have the branch.</summary>
    /// <param name="primary">The undisputed primary; null if none is known.</param>
    /// <param name="since">The start of its incident. An older view may show the former primary in service.</param>
    public static Loss WithView(this Loss loss, ClusterView view, InstanceId? primary, DateTimeOffset since)
    {
        if (view.At < since)
            return loss;
        if (view.Primaries is [var only] && only.Id == primary && only.Id == loss.Instance && IsOnBranch(loss, only))
            return loss with { Outcome = $"{loss.Instance} is the primary again, and has its commits." };
        var diverged = view
            .DivergedMembers.Where(one => one.Timeline == loss.Timeline && one.OtherPrimary == loss.Kept)
            .ToArray();
        var remaining = loss.Holders.Where(id => view[id] is not { } member || !HasRejoined(loss, member));
        return loss with
        {
            Fork = loss.Fork ?? FindFork(loss, view),
            Reached = diverged.Select(one => (Lsn?)one.ReachedLsn).Append(loss.Reached).Max(),
            Holders = [.. remaining.Union(diverged.Select(one => one.Instance))],
            IsReadable = diverged.Any(one => view[one.Instance] is { State: not null }),
        };
    }

    /// <summary>If the role may not read the history, the postmaster that took over has the fork.</summary>
    static Lsn? FindFork(Loss loss, ClusterView view)
    {
        if (
            loss is not { Split: null, Timeline: { } timeline }
            || view[loss.Kept] is not { } kept
            || view.HistoryOf(kept) is not { } history
        )
            return null;
        if (history.Switches is not null)
            return history.SwitchPointOf(timeline);
        var wasPromoted = kept.LastKnown is { RoleChanged: true } known && known.StartObservedAt <= known.RoleSince;
        return wasPromoted && kept.KnownTimeline?.Value == timeline.Value + 1 ? kept.State?.RecoveryEnd : null;
    }

    static bool IsOnBranch(Loss loss, Member member) =>
        member.State is { } state && state.Timeline == loss.Timeline && state.Lsn >= loss.Reached;

    static bool HasRejoined(Loss loss, Member member) =>
        member.State is { Upstream.IsStreaming: true }
        || (member.State is { Role: ServerRole.Primary } && !IsOnBranch(loss, member));
}
