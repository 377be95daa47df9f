using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Adds evidence to a loss, and derives its outcome. Only an estimated amount can shrink.</summary>
internal static class LossEvidence
{
    /// <summary>
    /// Returns the proof or the merge that closes a loss; null if there is none. A commit that was found beats every
    /// inference.
    /// </summary>
    public static LossOutcome? FindOutcome(this Loss loss)
    {
        if (loss.IsMerged)
            return loss.IsExact ? loss.ToMergeOutcome() : null;
        var proof = loss switch
        {
            { IsCounted: true } or { HasUncountedCommit: true } => null,
            { MayBeSwitchover: true, IsShutdownAtFork: true } =>
                $"{loss.Kept} has all WAL up to the shutdown of {loss.Instance}",
            { IsExact: true } => $"{loss.Instance} has no commit after the fork",
            { WasSynchronous: true, LowestSetting: CommitSetting.Remote } =>
                $"commits on {loss.Instance} were synchronous",
            _ => null,
        };
        return proof is null ? null : new(LossEnding.NothingLost, $"Nothing was lost: {proof}.");
    }

    /// <summary>Returns the end of an incident whose known commits are merged.</summary>
    public static LossOutcome ToMergeOutcome(this Loss loss)
    {
        var applied = HumanReadable.Count(loss.Merges.Sum(merge => merge.Carried), "transaction");
        var rest = loss switch
        {
            { IsExact: true } => "",
            { Holders.Count: > 0, AwaitsHook: false } =>
                $" More may be on {HumanReadable.List(loss.Holders)}: rescue its rows before a rewind.",
            _ => " Commits that the export lacks cannot be ruled out.",
        };
        var skipped = loss.Merges.Sum(merge => merge.Skipped) is > 0 and var count
            ? $", and left out {count} as the operator chose"
            : "";
        return new(LossEnding.Merged, $"The merge has brought back {applied} of {loss.Instance}{skipped}.{rest}");
    }

    /// <summary>Adds the recovery target at which the history of the primary has left the branch, if any.</summary>
    public static Loss WithRestore(this Loss loss, TimelineHistory? ofPrimary) =>
        ofPrimary?.Switches?.FirstOrDefault(one => one.IsAtTarget && one.At == loss.Fork) is { } left
            ? loss with
            {
                RecoveryTarget = left.Reason,
            }
            : loss;

    /// <summary>Combines two accounts of one branch.</summary>
    public static Loss With(this Loss loss, Loss other)
    {
        // A server that has returned as a primary may have written more since it was counted.
        var hasContinued = other.Reached > loss.Reached && !(other.Reached <= loss.CountedTo);
        var isOutdated = loss.Reached > other.Reached && !(loss.Reached <= other.CountedTo);
        var named = loss.Reached is null && other.Reached is not null ? other : loss;
        var combined = loss with
        {
            Instance = named.Instance,
            Kept = named.Kept,
            System = loss.System ?? other.System,
            Fork = loss.Fork ?? other.Fork,
            Lineage = loss.Lineage ?? other.Lineage,
            Reached = Later(loss.Reached, other.Reached),
            SeenAt = other.SeenAt ?? loss.SeenAt,
            Split = other.Split ?? loss.Split,
            WasSynchronous = hasContinued ? other.WasSynchronous : named.WasSynchronous,
            WasSeenToStop = hasContinued ? other.WasSeenToStop : named.WasSeenToStop,
            IsCountedToEnd = loss.IsCountedToEnd && !hasContinued,
            LastCommit = Later(loss.LastCommit, other.LastCommit),
            Holders = [.. loss.Holders.Union(other.Holders)],
            Exports = BestOfEachHost(loss.Exports.Concat(other.Exports)),
            Recording = loss.Recording ?? other.Recording,
            CaughtUp = Math.Max(loss.CaughtUp, other.CaughtUp),
            Failure = other.Failure ?? loss.Failure,
            UndoneDismissals = Math.Max(loss.UndoneDismissals, other.UndoneDismissals),
        };
        if (other.Commits is not { } commits)
            return combined;
        var isExact = other.IsCountedToEnd && !isOutdated;
        return other.Estimate is { } estimate
            ? combined
                .WithCount(estimate.Confirmed, isExact: false, other.Tables)
                .WithEstimate(commits, estimate.LastCommit, isExact, other.CountedTo)
            : combined.WithCount(commits, isExact, other.Tables, other.Databases, other.CountedTo);
    }

    /// <summary>Adds a count that errs upwards, as <see cref="LossEstimate"/> describes.</summary>
    public static Loss WithEstimate(this Loss loss, long commits, Lsn lastCommit, bool isExact, Lsn? to)
    {
        var known = loss.Commits ?? 0;
        if (loss is { Estimate: null, Databases.Count: > 0 } && loss.CountedTo >= lastCommit)
            commits = Math.Min(commits, known);
        var estimate = commits > known ? new(lastCommit, loss.Estimate?.Confirmed ?? known) : loss.Estimate;
        return Raise(loss, commits, isExact, to) with { Estimate = estimate };
    }

    /// <param name="isExact">True if the count has reached the end of the branch.</param>
    /// <param name="databases">All databases that these commits have changed; empty if some may be unknown.</param>
    /// <param name="to">The position up to which it has counted; null if unknown.</param>
    public static Loss WithCount(
        this Loss loss,
        long commits,
        bool isExact,
        EquatableArray<LostTable> tables = default,
        EquatableArray<string> databases = default,
        Lsn? to = null
    )
    {
        if (loss.Estimate is { } estimate && commits >= estimate.Confirmed)
        {
            // Without a commit there is no merge, which would advance the sequences.
            if (commits > 0 && databases.Count > 0 && to >= estimate.LastCommit && commits < loss.Commits)
                loss = loss with { Commits = commits };
            loss = loss with { Estimate = commits < loss.Commits ? estimate with { Confirmed = commits } : null };
        }
        return Raise(loss, commits, isExact, to, tables, databases);
    }

    static Loss Raise(
        Loss loss,
        long commits,
        bool isExact,
        Lsn? to,
        EquatableArray<LostTable> tables = default,
        EquatableArray<string> databases = default
    )
    {
        if (commits < loss.Commits || (commits == 0 && !isExact && to is null))
            return loss is { Tables: [], Merges: [] } ? loss with { Tables = tables } : loss;
        var isSame = commits == loss.Commits;
        return loss with
        {
            Commits = commits,
            CountedTo = Later(loss.CountedTo, to < loss.Fork ? loss.Fork : to),
            IsCountedToEnd = isExact || (loss.IsCountedToEnd && (isSame || to <= loss.CountedTo)),
            Tables = tables.Count > (isSame ? loss.Tables.Count : 0) ? tables : loss.Tables,
            Databases = isSame && databases.Count == 0 ? loss.Databases : databases,
        };
    }

    /// <summary>
    /// Adds the minimum recovery point of the former primary, which streams again. A crashed primary that starts as a
    /// standby replays its own WAL first, and sets that point to its end. After a rewind or a clone, the point is on
    /// the new timeline, and after a restore at the end of the snapshot. A snapshot from the very fork would pass, so
    /// the server must also have been watched until it stopped.
    /// </summary>
    public static Loss WithRecoveryPoint(this Loss loss, TimelineId timeline, Lsn point) =>
        loss.MayBeIdleCrash && timeline == loss.Timeline && point == loss.Fork
            ? loss.WithCount(0, isExact: true, to: point)
            : loss;

    /// <summary>
    /// Replaces what is known about the copies of this service. Copies of other branches are ignored.
    /// </summary>
    public static Loss WithCopies(this Loss loss, IEnumerable<SavedCopy> copies)
    {
        var own = copies.Where(copy => copy.IsOf(loss)).ToLookup(copy => copy.Kind is CopyKind.Wal);
        var recordings = own[true].OrderBy(wal => wal.To ?? new(ulong.MaxValue)).ToList();
        var counted = recordings.Aggregate(own[false].Aggregate(loss, WithCountOf), WithWal);
        var exports = loss.Exports.Where(one => one.Host is not null);
        if (counted.IsCounted && CopyPolicy.FindBest(own[false]) is { } best)
            exports = exports.Append(best.ToExport());
        var withCommits = recordings.FindLast(wal => !(wal.LastCommit <= loss.Fork));
        var onReplica = loss.Recording is { Replica: not null } ? loss.Recording : null;
        return counted with
        {
            Exports = BestOfEachHost(exports),
            Recording = (withCommits ?? copies.FirstOrDefault(wal => onReplica is null && wal.HasStartOf(loss)))
                is { } last
                ? new(null, last.Path, last.Gaps is [var obstacle, ..] ? obstacle.Text : null)
                : onReplica,
        };
    }

    /// <summary>Adds the transactions that a copy of its branch has.</summary>
    public static Loss WithCountOf(this Loss loss, SavedCopy copy)
    {
        // Only the count of a split recognises the roles and definitions that an operator writes on a new primary.
        if (loss is { Split: not null, Commits: 0 } && copy is { Tables: [], Commits: > 0 } && !loss.HasUncountedCommit)
            return loss;
        var isExact = copy.ReachesEnd && copy.Instance == loss.Instance && copy.To >= loss.Reached;
        return loss.WithCount(copy.Commits, isExact, copy.Tables, copy.Databases, copy.To);
    }

    /// <summary>Adds the results in some databases. A database that could not be read keeps its last result.</summary>
    public static Loss WithMerges(this Loss loss, EquatableArray<LossMerge> merges)
    {
        var all = merges
            .Select(read => FindUnchanged(loss, read) ?? read)
            .Concat(loss.Merges)
            .DistinctBy(one => one.Database);
        var merged = loss with { Merges = [.. all.OrderBy(one => one.Database, StringComparer.Ordinal)] };
        foreach (var merge in merges)
            merged = merged.WithCount(merge.Exported, isExact: false, to: merge.End is { } end ? Lsn.Parse(end) : null);
        // The tables of a smaller count may lack a database that is still to be merged.
        return merged.Commits > loss.Commits ? merged with { Tables = [] } : merged;
    }

    /// <summary>
    /// Removes the merges that a failover or a split has lost. A missing result alone does not show that: an operator
    /// may drop the schema of the merges, and another merge would then double the rows.
    /// </summary>
    /// <param name="unmerged">The databases of the primary that were read, and have no result.</param>
    public static Loss WithoutLostMerges(
        this Loss loss,
        InstanceId primary,
        Lineage? lineage,
        IReadOnlyList<string> unmerged
    )
    {
        var lost = loss.Merges.Where(one => unmerged.Contains(one.Database) && one.MayBeLostOn(lineage)).ToList();
        return lost.Count == 0 ? loss : loss with { Kept = primary, Merges = [.. loss.Merges.Except(lost)] };
    }

    /// <summary>Returns the first reading of a result in the same history, which is nearest to its commit.</summary>
    static LossMerge? FindUnchanged(Loss loss, LossMerge read) =>
        loss.Merges.FirstOrDefault(known =>
            known == read with { Lineage = read.Lineage ?? known.Lineage, CommittedBefore = known.CommittedBefore }
        );

    /// <summary>WAL without a further commit extends the count, if it begins where that has ended.</summary>
    static Loss WithWal(Loss loss, SavedCopy wal)
    {
        if (wal.LastCommit is not { } last || (loss.CountedTo ?? loss.Fork) is not { } counted)
            return loss;
        if (last > counted)
            return loss with { LastCommit = Later(loss.LastCommit, last) };
        var isExact = wal.ReachesEnd && wal.To >= loss.Reached && wal.To >= counted;
        return wal.From <= counted ? Raise(loss, loss.Commits ?? 0, isExact, wal.To) : loss;
    }

    static EquatableArray<LossExport> BestOfEachHost(IEnumerable<LossExport> exports) =>
        [
            .. exports
                .GroupBy(one => one.Host)
                .Select(CopyPolicy.FindBest)
                .OfType<LossExport>()
                .OrderBy(one => one.Host, StringComparer.Ordinal),
        ];

    static Lsn? Later(Lsn? one, Lsn? other) => one is null || other > one ? other : one;
}
