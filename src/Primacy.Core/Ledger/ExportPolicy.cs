using Primacy.Export.RowComparison;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>Decides when running servers are exported.</summary>
internal static class ExportPolicy
{
    /// <summary>A terminated session or a restarting standby makes one reading incomplete.</summary>
    const int AttemptsMax = 3;

    /// <summary>Checks whether diverged servers are counted again, and exported if they have something new.</summary>
    public static bool IsReadingDue(SavingPolicy saving, SideReadings sides, ClusterView view)
    {
        // The first reading is at the fork, and an operator is about to choose a side by it.
        var isUrgent = sides.IsFarBehind || (saving.ExportsContinuously && view.Primaries.Count > 1);
        return sides.Age is not { } age || (age > sides.PauseForLoad && (isUrgent || age > sides.PauseMin));
    }

    /// <summary>Checks whether the sides of a split have something that no export has.</summary>
    /// <param name="counted">The sides in the latest reading without rows.</param>
    /// <param name="earlier">The sides of each export of this split.</param>
    /// <param name="fenced">The exports of fenced servers. With the loser's, the other side needs none.</param>
    public static bool IsDueInSplit(
        SavingPolicy saving,
        IReadOnlyList<SavedCopy> counted,
        IEnumerable<IReadOnlyList<SavedCopy>> earlier,
        IEnumerable<SavedCopy> fenced
    ) =>
        saving.SavesRows
        && !earlier.Any(export => CopyPolicy.Replaces(export, counted))
        && !(counted.Count == 2 && fenced.Any(loser => counted.Any(side => HasAllOf(loser, side))));

    /// <summary>
    /// Checks whether the work of these sides may be lost. That of the only primary is not: a rewound standby that is
    /// catching up lacks it, but will get it. A primary that does not respond may still be the one to keep.
    /// </summary>
    public static bool MayBeLost(IEnumerable<InstanceId> writers, ClusterView view) =>
        view is not { Primaries: [var only], PossiblyWritablePrimaries.Count: 0 }
        || writers.Any(writer => writer != only.Id);

    /// <summary>Checks whether a fenced server that was exported, or is being exported, needs another export.</summary>
    /// <param name="work">Its client transactions as counted now; null if they are unknown.</param>
    /// <param name="exported">That count at the start of the former export.</param>
    /// <param name="hasFailed">True if the former export has ended, and is incomplete.</param>
    public static bool IsDueAfterFence(WorkCount? work, WorkCount? exported, bool hasFailed) =>
        hasFailed || work is null || work != exported;

    /// <summary>Checks whether the export of a fenced server is tried again at once.</summary>
    public static bool IsRepeated(int attempts, bool isComplete) => !isComplete && attempts < AttemptsMax;

    /// <summary>Returns what may have more of a loss than its exports, and so is exported for a download.</summary>
    public static (InstanceId[] Members, string? Wal) FindSources(Loss loss, ClusterView view) =>
        (
            [.. loss.Copies.Holders.Where(one => loss.Copies.IsReadable && view[one] is { State: not null })],
            loss.FindUnexportedWal() is { Replica: null } wal ? wal.Path : null
        );

    /// <summary>
    /// Returns the saved WAL to decode because the queries of the exports have failed; null if they have not, or if
    /// there is none. During a split, the ledger lacks the newest copies, whose WAL is still being streamed.
    /// </summary>
    /// <param name="copies">The saved copies, and the results of <see cref="FindSources"/>.</param>
    public static string? FindFallback(Loss loss, IEnumerable<SavedCopy> copies)
    {
        var own = copies.Where(one => one.IsOf(loss)).ToList();
        var commits = own.Select(one => one.Commits).Append(loss.Count.Commits ?? 0).Max();
        var best = CopyPolicy.FindBest(own);
        var lacksRows = (best?.Commits ?? 0) < commits || (best is not null && HasFailed(best));
        return lacksRows && !loss.IsCountMerged
            ? own.Where(one => one.Kind is CopyKind.Wal && one.LastCommit.MayBeAbove(loss.Fork))
                .Where(wal => loss.Branch.Revert is null || wal.Comparison is not null)
                .MaxBy(wal => (wal.To ?? new(ulong.MaxValue), !wal.HasNoScript))
                ?.Path
            : null;
    }

    /// <summary>Checks whether the rows that an export may lack are those of failed queries.</summary>
    static bool HasFailed(SavedCopy export) =>
        CopyPolicy.MayLackRows(export.ToExport())
        && export.Applicable.MayBeBelow(export.Commits)
        && export.Gaps.Any(gap =>
            gap.Kind
                is GapKind.UnreadDatabase
                    or GapKind.PartlyReadDatabase
                    or GapKind.UnreadTable
                    or GapKind.PartlyReadTable
                    or GapKind.MissingRows
        );

    static bool HasAllOf(SavedCopy export, SavedCopy side) =>
        export.Gaps is [] && (export.Instance, export.From, export.Commits) == (side.Instance, side.From, side.Commits);
}

/// <summary>The last reading of diverged servers, which a person may have requested.</summary>
/// <param name="Age">The time since its end; zero while it runs, and null if the incident had none.</param>
/// <param name="PauseForLoad">The shortest pause that keeps the share of the time spent reading.</param>
/// <param name="IsFarBehind">True if it lacks most of the commits by now.</param>
/// <param name="LackedRoom">True if its export has failed for a full disk or budget.</param>
internal sealed record SideReadings(
    TimeSpan? Age,
    TimeSpan PauseMin,
    TimeSpan PauseForLoad = default,
    bool IsFarBehind = false,
    bool LackedRoom = false
);
