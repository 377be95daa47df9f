using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Adds evidence to a loss, and derives its outcome. Only a complete export lowers an amount.</summary>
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
            { MayBeSwitchover: true, Branch.IsShutdownAtFork: true } =>
                $"{loss.Kept} has all WAL up to the shutdown of {loss.Instance}",
            { IsExact: true } => $"{loss.Instance} has no commit after the fork",
            { IsOfRestore: false, Branch.WasSynchronous: true, Branch.LowestSetting: CommitSetting.Remote } =>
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
            { UnmergedHolders.Count: > 0, Copies.AwaitsHook: false, Branch.Revert: null } =>
                $" More may be on {HumanReadable.List(loss.Copies.Holders)}: rescue its rows before a rewind.",
            _ => " Commits that the export lacks cannot be ruled out.",
        };
        var skipped = loss.Merges.Sum(merge => merge.Skipped) is > 0 and var count
            ? $", and skipped {count} as the operator chose"
            : "";
        return new(LossEnding.Merged, $"The merge has brought back {applied} of {loss.Instance}{skipped}.{rest}");
    }

    /// <summary>Adds the recovery target at which the history of the primary has left the branch, if any.</summary>
    public static Loss WithRestore(this Loss loss, TimelineHistory? ofPrimary) =>
        ofPrimary?.Switches?.FirstOrDefault(one => one.IsAtTarget && one.At == loss.Fork) is { } left
            ? loss with
            {
                Branch = loss.Branch with { RecoveryTarget = left.Reason },
            }
            : loss;

    /// <summary>Combines two accounts of one branch.</summary>
    public static Loss With(this Loss loss, Loss other)
    {
        // A server that has returned as a primary may have written more since it was counted.
        var hasContinued = other.Branch.Reached > loss.Branch.Reached && !(other.Branch.Reached <= loss.Count.To);
        var isOutdated = loss.Branch.Reached > other.Branch.Reached && !(loss.Branch.Reached <= other.Count.To);
        var named = loss.Branch.Reached is null && other.Branch.Reached is not null ? other : loss;
        var latest = hasContinued ? other.Branch : named.Branch;
        var combined = loss with
        {
            Instance = named.Instance,
            Kept = named.Kept,
            Branch = loss.Branch with
            {
                System = loss.Branch.System ?? other.Branch.System,
                Lineage = loss.Branch.Lineage ?? other.Branch.Lineage,
                Reached = Later(loss.Branch.Reached, other.Branch.Reached),
                SeenAt = other.Branch.SeenAt ?? loss.Branch.SeenAt,
                Split = other.Branch.Split ?? loss.Branch.Split,
                WasSynchronous = latest.WasSynchronous,
                WaitingSessions = latest.WaitingSessions,
                WasSeenToStop = latest.WasSeenToStop,
                HadNoClient = latest.HadNoClient,
                CaughtUp = Math.Max(loss.Branch.CaughtUp, other.Branch.CaughtUp),
            },
            // Only the replica that has counted a revert has compared its WAL.
            Fork =
                loss is { Branch.Revert: not null, Count.Commits: null } && other.IsCounted
                    ? other.Fork
                    : loss.Fork ?? other.Fork,
            Count = loss.Count with
            {
                ReachesEnd = loss.Count.ReachesEnd && !hasContinued,
                LastCommit = Later(loss.Count.LastCommit, other.Count.LastCommit),
                WithoutClientsTo = Later(loss.Count.WithoutClientsTo, other.Count.WithoutClientsTo),
            },
            Copies = loss.Copies with
            {
                Holders = [.. loss.Copies.Holders.Union(other.Copies.Holders)],
                HeldTo = CombineHeldTo(loss.Copies, other.Copies),
                Exports = BestOfEachHost(loss.Copies.Exports.Concat(other.Copies.Exports)),
                Recording = loss.Copies.Recording ?? other.Copies.Recording,
                Failure = other.Copies.Failure ?? loss.Copies.Failure,
            },
            UndoneDismissals = Math.Max(loss.UndoneDismissals, other.UndoneDismissals),
        };
        if (other.Count.Commits is not { } commits)
            return combined;
        var isExact = other.Count.ReachesEnd && !isOutdated;
        return other.Count.Estimate is { } estimate
            ? combined
                .WithCount(estimate.Confirmed, isExact: false, other.Count.Tables)
                .WithEstimate(commits, estimate.LastCommit, isExact, other.Count.To)
            : combined
                .WithCount(commits, isExact, other.Count.Tables, other.Count.Databases, other.Count.To)
                .WithBookkeeping(other.Count.Bookkeeping, commits);
    }

    /// <summary>Adds a count that errs upwards, as <see cref="LossEstimate"/> describes.</summary>
    public static Loss WithEstimate(this Loss loss, long commits, Lsn lastCommit, bool isExact, Lsn? to)
    {
        var known = loss.Count.Commits ?? 0;
        if (loss is { Count: { Estimate: null, Databases.Count: > 0, Commits: > 0 } } && loss.Count.To >= lastCommit)
            commits = Math.Min(commits, known);
        if (LacksCommit(loss, loss.Count.To, lastCommit) && !(loss.Count.Estimate?.LastCommit >= lastCommit))
            commits = Math.Max(commits, known + 1);
        // Counts arrive in any order, as from other replicas, and the higher one need not have the later commit.
        var estimate = loss.Count.Estimate switch
        {
            { } former => former with { LastCommit = Lsn.Max(former.LastCommit, lastCommit) },
            null => commits > known ? new LossEstimate(lastCommit, known) : null,
        };
        var raised = Raise(loss, commits, isExact, to);
        return RefutedCount.Remove(
            raised with
            {
                Count = raised.Count with { Estimate = estimate },
            },
            loss.Count.ReachesEnd
        );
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
        if (loss.Count.Estimate is { } estimate && commits >= estimate.Confirmed)
        {
            if (LacksCommit(loss, to, estimate.LastCommit) && commits >= loss.Count.Commits)
                loss = loss with { Count = loss.Count with { Commits = commits + 1 } };
            // An export of version 0.5 that has only bookkeeping does not show that no sequence has moved.
            if (databases.Count > 0 && to >= estimate.LastCommit && commits > 0 && commits < loss.Count.Commits)
                loss = loss with { Count = loss.Count with { Commits = commits } };
            loss = loss with
            {
                Count = loss.Count with
                {
                    Estimate = commits < loss.Count.Commits ? estimate with { Confirmed = commits } : null,
                },
            };
        }
        return RefutedCount.Remove(
            Raise(loss, commits, isExact, to, tables, databases),
            isExact || loss.Count.ReachesEnd
        );
    }

    /// <summary>
    /// Checks for a count that ends before the last commit of a split. Its number does not show that: an export also
    /// counts options and bookkeeping, which the count of the split leaves out.
    /// </summary>
    static bool LacksCommit(Loss loss, Lsn? to, Lsn lastCommit) => loss.Branch.Split is not null && to < lastCommit;

    static Loss Raise(
        Loss loss,
        long commits,
        bool isExact,
        Lsn? to,
        EquatableArray<LostTable> tables = default,
        EquatableArray<string> databases = default
    )
    {
        if (commits < loss.Count.Commits || (commits == 0 && !isExact && to is null))
            return loss is { Count.Tables: [], Merges: [] }
                ? loss with
                {
                    Count = loss.Count with { Tables = tables },
                }
                : loss;
        var isSame = commits == loss.Count.Commits;
        return loss with
        {
            Count = loss.Count with
            {
                Commits = commits,
                Bookkeeping = isSame ? loss.Count.Bookkeeping : 0,
                To = Later(loss.Count.To, to < loss.Fork ? loss.Fork : to),
                ReachesEnd = isExact || (loss.Count.ReachesEnd && (isSame || to <= loss.Count.To)),
                Tables = isSame || tables is [] ? Larger(loss.Count.Tables, tables) : tables,
                Databases = isSame ? [.. loss.Count.Databases.Union(databases)] : databases,
            },
        };
    }

    /// <summary>Selects the list with more tables, or else more rows. The other may be of an earlier count.</summary>
    static EquatableArray<LostTable> Larger(EquatableArray<LostTable> known, EquatableArray<LostTable> other) =>
        new[] { known, other }.MaxBy(list => (list.Count, list.Sum(one => one.Inserted + one.Updated + one.Deleted)));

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
        loss = loss.WithComparedFork(copies);
        var own = copies.Where(copy => copy.IsOf(loss)).ToLookup(copy => copy.Kind is CopyKind.Wal);
        // After a revert, only the comparison shows whose commits a copy has.
        var recordings = own[true]
            .Where(wal => loss.Branch.Revert is null || wal.Comparison is not null)
            .OrderBy(wal => (wal.To ?? new(ulong.MaxValue), !wal.HasNoScript))
            .ToList();
        var counted = recordings.Aggregate(own[false].Aggregate(loss, WithCountOf), WithWal);
        var exports = loss.Copies.Exports.Where(one => one.Host is not null);
        if (counted.IsCounted && CopyPolicy.FindBest(own[false]) is { } best)
            exports = exports.Append(best.ToExport());
        var onReplica = loss.Copies.Recording is { Replica: not null } ? loss.Copies.Recording : null;
        var furthest =
            recordings.FindLast(wal => !(wal.LastCommit <= loss.Fork))
            ?? copies.FirstOrDefault(wal => onReplica is null && wal.HasStartOf(loss));
        return counted with
        {
            Copies = counted.Copies with
            {
                Exports = BestOfEachHost(exports),
                Recording = furthest is null ? onReplica : Describe(furthest),
            },
        };

        LossRecording Describe(SavedCopy wal)
        {
            var lacksFork = recordings.Append(wal).All(one => one.From > loss.Fork) || wal.IntactFrom > loss.Fork;
            // On a full disk, a recording can write neither more WAL nor its end.
            var mayEndEarly = wal.To < loss.Branch.Reached || wal is { To: null, Gaps.Count: > 0 };
            return new(null, wal.Path, wal.Gaps is [var obstacle, ..] ? obstacle.Text : null)
            {
                IsPartial = recordings is [] || lacksFork || mayEndEarly || wal.Comparison is { Fork: null },
                LacksFork = lacksFork,
                HasNoScript = wal.HasNoScript,
            };
        }
    }

    /// <summary>Adds the transactions that a copy of its branch has.</summary>
    public static Loss WithCountOf(this Loss loss, SavedCopy copy)
    {
        if (loss.HasNoClientWorkInSplit() && ShowsNoOtherWork(copy, loss.Count))
            return loss;
        loss = loss with
        {
            Count = loss.Count with
            {
                Period = CommitPeriod.Covering(loss.Count.Period, copy.Period),
                WithoutClientsTo = Later(loss.Count.WithoutClientsTo, copy.RulesOutClients ? copy.To : null),
            },
        };
        var isExact = copy.ReachesEnd && copy.Instance == loss.Instance && copy.To >= loss.Branch.Reached;
        return loss.WithCount(copy.Commits, isExact, copy.Tables, copy.Databases, copy.To)
            .WithBookkeeping(copy.Bookkeeping, copy.Commits);
    }

    /// <summary>Checks for a second primary on which the count of its split has found no client's commit.</summary>
    public static bool HasNoClientWorkInSplit(this Loss loss) =>
        loss is { Branch.Split: not null, Count.Commits: 0, HasUncountedCommit: false };

    /// <summary>
    /// Only the count of a split recognises a merge, and the roles and definitions that an operator writes on a new
    /// primary. But only an export can tell the options of a client from those of a fence, and where a merge came from.
    /// </summary>
    static bool ShowsNoOtherWork(SavedCopy copy, LossCount ofSplit) =>
        copy is { Commits: > 0, MayHaveOptions: false }
        && (
            copy is { Tables: [] } or { HasOnlyMergesOfRival: true }
            || (IsCountOfMerge(copy) && (ofSplit.ReachesEnd || copy.To <= ofSplit.To))
        );

    static bool IsCountOfMerge(SavedCopy copy) =>
        copy.Kind is CopyKind.Count
        && copy.Tables.Any(table => table.Name.StartsWith("primacy_merge.", StringComparison.Ordinal));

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
        return merged.Count.Commits > loss.Count.Commits
            ? merged with
            {
                Count = merged.Count with { Tables = [] },
            }
            : merged;
    }

    /// <summary>
    /// Removes the merges that a failover, a split or a revert has lost. A missing result alone does not show that: an
    /// operator may drop the schema of the merges, and another merge would then double the rows.
    /// </summary>
    /// <param name="unmerged">The databases of the primary that were read, and have no result.</param>
    public static Loss WithoutLostMerges(
        this Loss loss,
        InstanceId primary,
        Lineage? lineage,
        IEnumerable<Loss> reverts,
        IReadOnlyList<string> unmerged
    )
    {
        var lost = loss
            .Merges.Where(one => unmerged.Contains(one.Database) && one.MayBeLostOn(lineage, reverts))
            .ToList();
        return lost.Count == 0
            ? loss
            : loss with
            {
                Kept = primary,
                IsKeptReplaced = false,
                Merges = [.. loss.Merges.Except(lost)],
            };
    }

    /// <summary>Another count may have left those transactions out already.</summary>
    static Loss WithBookkeeping(this Loss loss, long bookkeeping, long ofCommits) =>
        loss.Count.Commits == ofCommits && bookkeeping > loss.Count.Bookkeeping
            ? loss with
            {
                Count = loss.Count with { Bookkeeping = bookkeeping },
            }
            : loss;

    /// <summary>Replaces the estimated fork of a revert. A merge is known by its fork, which then stays.</summary>
    static Loss WithComparedFork(this Loss loss, IEnumerable<SavedCopy> copies) =>
        loss is { Branch.Revert: not null, Merges: [], Outcome: null }
        && copies.Where(copy => copy.IsOf(loss)).Min(copy => copy.Comparison?.Fork) is { } fork
        && fork != loss.Fork
            ? loss with
            {
                Fork = fork,
                Count = new(),
            }
            : loss;

    /// <summary>Returns the first reading of a result in the same history, which is nearest to its commit.</summary>
    static LossMerge? FindUnchanged(Loss loss, LossMerge read) =>
        loss.Merges.FirstOrDefault(known =>
            known
            == read with
            {
                Lineage = read.Lineage ?? known.Lineage,
                CommittedBefore = known.CommittedBefore,
                SeenAt = known.SeenAt,
            }
        );

    /// <summary>WAL without a further commit extends the count, if it begins where that has ended.</summary>
    static Loss WithWal(Loss loss, SavedCopy wal)
    {
        if (wal.LastCommit is not { } last || (loss.Count.To ?? loss.Fork) is not { } counted)
            return loss;
        if (last > counted)
            return loss with { Count = loss.Count with { LastCommit = Later(loss.Count.LastCommit, last) } };
        var isExact = wal.ReachesEnd && wal.To >= loss.Branch.Reached && wal.To >= counted;
        var hasFork = wal.From <= counted && wal.Comparison is not { Fork: null };
        return hasFork ? Raise(loss, loss.Count.Commits ?? 0, isExact, wal.To) : loss;
    }

    static EquatableArray<LossExport> BestOfEachHost(IEnumerable<LossExport> exports) =>
        [
            .. exports
                .GroupBy(one => one.Host)
                .Select(CopyPolicy.FindBest)
                .OfType<LossExport>()
                .OrderBy(one => one.Host, StringComparer.Ordinal),
        ];

    /// <summary>A further holder may have more.</summary>
    static Lsn? CombineHeldTo(LossCopies own, LossCopies other) => other.Holders is [] ? own.HeldTo : null;

    static Lsn? Later(Lsn? one, Lsn? other) => one is null || other > one ? other : one;
}
