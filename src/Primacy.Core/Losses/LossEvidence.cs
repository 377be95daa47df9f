using Primacy.Analysis;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Adds evidence to a loss, and derives its outcome.</summary>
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
        var text = loss switch
        {
            { IsCounted: true } or { HasUncountedCommit: true } or { Count.Prepared.Count: > 0 } => null,
            _ when loss.FindProof() is { } proof => $"Nothing was lost: {proof}.",
            // A session that does not wait for a standby may have committed in WAL that was not read.
            { UncountedBytes: > 0 } => null,
            { IsOfRestore: false, Branch.WasSynchronous: true, Branch.LowestSetting: CommitSetting.Remote } =>
                $"No synchronous commit of {loss.Instance} was lost, and Primacy has found no other.",
            _ => null,
        };
        return text is null ? null : new(LossEnding.NothingLost, text);
    }

    /// <summary>
    /// Returns the evidence that a branch without known commits has none; null if there is none. Settings are not
    /// such evidence, because a session can lower synchronous_commit for itself.
    /// </summary>
    public static string? FindProof(this Loss loss) =>
        loss switch
        {
            { MayBeSwitchover: true, Branch.IsShutdownAtFork: true } =>
                $"{loss.Kept} has all WAL up to the shutdown of {loss.Instance}",
            { IsExact: true } => $"{loss.Instance} has no commit after the fork",
            _ => null,
        };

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

    public static Loss WithReadings(this Loss loss, params IEnumerable<LossReading> readings) =>
        readings.Except(loss.Readings).ToList() is [_, ..] added
            ? loss with
            {
                Readings = [.. loss.Readings, .. added],
            }
            : loss;

    /// <summary>Takes back that its readings have reached the end, as when its server has written more.</summary>
    public static Loss WithOpenEnd(this Loss loss) =>
        loss with
        {
            Readings = [.. loss.Readings.Select(one => one with { ReachesEnd = false })],
        };

    /// <summary>Combines two accounts of one branch: their observations, and the union of their readings.</summary>
    public static Loss Join(this Loss loss, Loss other)
    {
        var hasContinued = HasContinued(loss, other);
        var named = loss.Branch.Reached is null && other.Branch.Reached is not null ? other : loss;
        var latest = hasContinued ? other.Branch : named.Branch;
        return loss with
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
                WasSeenToStop = latest.WasSeenToStop,
                HadNoClient = latest.HadNoClient,
                CaughtUp = Math.Max(loss.Branch.CaughtUp, other.Branch.CaughtUp),
            },
            // Only the replica that has counted a revert has compared its WAL.
            Fork =
                loss is { Branch.Revert: not null, Count.Commits: null } && other.IsCounted
                    ? other.Fork
                    : loss.Fork ?? other.Fork,
            Readings =
            [
                .. (hasContinued ? loss.WithOpenEnd() : loss).Readings,
                .. (HasContinued(other, loss) ? other.WithOpenEnd() : other).Readings,
            ],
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
    }

    /// <summary>A server that has returned as a primary may have written more since it was counted.</summary>
    static bool HasContinued(Loss earlier, Loss later) =>
        later.Branch.Reached > earlier.Branch.Reached && later.Branch.Reached.MayBeAbove(earlier.Count.To);

    /// <summary>
    /// Adds the minimum recovery point of the former primary, which streams again. A crashed primary that starts as a
    /// standby replays its own WAL first, and sets that point to its end. After a rewind or a clone, the point is on
    /// the new timeline, and after a restore at the end of the snapshot. A snapshot from the very fork would pass, so
    /// the server must also have been watched until it stopped.
    /// </summary>
    public static Loss WithRecoveryPoint(this Loss loss, TimelineId timeline, Lsn point) =>
        loss.MayBeIdleCrash && timeline == loss.Timeline && point == loss.Fork
            ? loss.WithReadings(new LossReading(ReadingSource.Member, 0) { To = point, ReachesEnd = true })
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
        var counted = loss.WithReadingsOf([.. own[false], .. recordings]);
        var exports = loss.Copies.Exports.Where(one => one.Host is not null);
        if (counted.IsCounted && CopyPolicy.FindBest(own[false]) is { } best)
            exports = exports.Append(best.ToExport());
        var onReplica = loss.Copies.Recording is { Replica: not null } ? loss.Copies.Recording : null;
        var furthest =
            recordings.FindLast(wal => wal.LastCommit.MayBeAbove(loss.Fork))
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

    /// <summary>Adds what some copies of its branch have.</summary>
    public static Loss WithReadingsOf(this Loss loss, IEnumerable<SavedCopy> copies) =>
        loss.WithReadings(copies.Select(copy => copy.ToReading(loss)).OfType<LossReading>());

    /// <summary>Adds the results in some databases. A database that could not be read keeps its last result.</summary>
    public static Loss WithMerges(this Loss loss, EquatableArray<LossMerge> merges)
    {
        var all = merges
            .Select(read => FindUnchanged(loss, read) ?? read)
            .Concat(loss.Merges)
            .DistinctBy(one => one.Database);
        var merged = loss with { Merges = [.. all.OrderBy(one => one.Database, StringComparer.Ordinal)] };
        return merged.WithReadings(
            from merge in merges
            select new LossReading(ReadingSource.Merge, merge.Exported)
            {
                To = merge.End is { } end ? Lsn.Parse(end) : null,
            }
        );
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

    /// <summary>Replaces the estimated fork of a revert. A merge is known by its fork, which then stays.</summary>
    static Loss WithComparedFork(this Loss loss, IEnumerable<SavedCopy> copies) =>
        loss is { Branch.Revert: not null, Merges: [], Outcome: null }
        && copies.Where(copy => copy.IsOf(loss)).Min(copy => copy.Comparison?.Fork) is { } fork
        && fork != loss.Fork
            ? loss with
            {
                Fork = fork,
                Readings = [],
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
