using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// Lets the rows of a split be merged before it ends, once its losers are fenced. Their entries are not notified while
/// the split lasts, and close by themselves if a loser is kept after all.
/// </summary>
internal static class FencedSplit
{
    /// <summary>Returns the primary to keep if no other side accepts writes; otherwise null.</summary>
    public static Member? FindKept(Incident? split, ClusterView view) =>
        split?.Verdict is { Recommendation: PrimaryRecommendation.Keep keep, Split.Sides: var sides }
        && view.Primaries.Where(one => !one.State!.IsFenced).ToArray() is [var open]
        && open.Id == keep.Instance
        && sides.All(side =>
            side.Instance == open.Id
            || !side.AcceptsWrites
            || (view[side.Instance] is { } member && view.IsDown(member))
        )
            ? open
            : null;

    /// <summary>Gives each loser of a decided split an entry, or adds its newest count to its entry.</summary>
    public static LossLedger AddLosers(
        this LossLedger ledger,
        Incident? split,
        ClusterView view,
        BranchTracker branches
    )
    {
        if (split?.Verdict.Split is not { } details || FindKept(split, view) is not { } kept)
            return ledger;
        var losers =
            from side in details.Sides
            where side.Instance != kept.Id && side.IsExact
            from branch in branches.Branches
            where (branch.Instance, branch.Timeline) == (side.Instance, side.Timeline)
            let newest = branch with
            {
                Reached = Lsn.Max(branch.Reached ?? side.Lsn, side.Lsn),
                Split = BranchInSplit.Of(split.Key, side, split.Verdict),
            }
            select newest.AbandonFor(view, kept);
        foreach (var loser in losers.Where(one => one.Fork is not null))
        {
            ledger = ledger.Add(loser);
            var isReadable = view[loser.Instance] is { State: not null };
            if (ledger.Find(loser) is { } entry)
                ledger = ledger.Update(
                    entry.Key,
                    loss => loss with { Kept = kept.Id, Copies = loss.Copies with { IsReadable = isReadable } }
                );
        }
        return ledger;
    }

    /// <summary>Adds the merges behind its fence to a firing split, and drops the advice for a finished one.</summary>
    public static Incident WithMergesSoFar(this LossLedger ledger, Incident split)
    {
        if (!split.IsFiringSplit)
            return split;
        var isFinished =
            ledger.Losses.Where(loss => loss.Branch.Split == split.Key).ToArray() is [_, ..] own
            && own.All(loss => loss.IsMerged || loss.Outcome is not null);
        if (isFinished && split.Repair is { NextAfterMerge: { } next } repair)
            split = split with { Repair = repair with { Next = next } };
        return ledger.CountMerges(split, split.Verdict.Recommendation?.Favourite);
    }

    /// <summary>Adds to the resolution of a split what the ledger has: merged transactions, and open entries.</summary>
    public static IncidentEvent WithMerges(this LossLedger ledger, IncidentEvent change)
    {
        if (change.Incident is not { Phase: IncidentPhase.Resolved, Verdict.Split: { }, Kept: { } kept } split)
            return change;
        var hasOpenLoss = ledger.Losses.Any(loss =>
            loss.Outcome is null && loss.Branch.Split == split.Key && loss.Instance != kept
        );
        return change with { Incident = ledger.CountMerges(split, kept) with { HasOpenLoss = hasOpenLoss } };
    }

    /// <summary>
    /// Returns the transactions of a side that merges have applied or skipped, and the skipped ones alone. They may
    /// have been merged before its split, as when an old primary returns.
    /// </summary>
    public static (long Settled, long Skipped) CountMerges(
        this LossLedger ledger,
        string split,
        SplitSide side,
        InstanceId? kept
    )
    {
        (long Settled, long Skipped)[] counts =
        [
            .. from loss in ledger.Losses
            where loss.Instance == side.Instance && loss.Kept == kept
            where loss.Branch.Split == split || IsBranchOf(side, loss)
            where loss.Outcome is not { Kind: LossEnding.Restored }
            let settled = (loss.IsCountMerged ? loss.Count.Commits : loss.Transactions - loss.Missing) ?? 0
            let counted = Math.Min(settled, side.ClientCommits ?? settled)
            select (counted, Math.Min(counted, loss.Merges.Sum(merge => merge.Skipped))),
        ];
        return (counts.Sum(one => one.Settled), counts.Sum(one => one.Skipped));
    }

    /// <summary>The branch before a revert has the same fork and timeline, but other commits.</summary>
    static bool IsBranchOf(SplitSide side, Loss loss) =>
        side.IsExact && (loss.Timeline, loss.Fork) == (side.Timeline, side.Fork) && loss.Branch.Revert is null;

    static Incident CountMerges(this LossLedger ledger, Incident split, InstanceId? kept)
    {
        var counts = (split.Verdict.Split?.Sides ?? [])
            .Select(side => ledger.CountMerges(split.Key, side, kept))
            .ToList();
        return split with
        {
            MergedCommits = counts.Sum(one => one.Settled),
            SkippedCommits = counts.Sum(one => one.Skipped),
        };
    }
}
