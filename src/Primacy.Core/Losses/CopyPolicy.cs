using Primacy.Export.RowComparison;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Decides which copy of a branch is the best, which is stale, and which may be deleted.</summary>
internal static class CopyPolicy
{
    /// <summary>
    /// Returns the export with the most commits. Among equal ones, one with all of their rows is better, and then
    /// that of this service, which needs no other host.
    /// </summary>
    public static LossExport? FindBest(IEnumerable<LossExport> exports) => exports.MaxBy(RankOf);

    /// <summary>Returns the export with the most commits, and among those the one that can apply most.</summary>
    public static SavedCopy? FindBest(IEnumerable<SavedCopy> copies) =>
        copies.Where(one => one is { Kind: CopyKind.Export, Commits: > 0 }).MaxBy(RankOf);

    /// <summary>
    /// Returns the export of the same branch that can apply most, if that is more than the best one can. It is merged
    /// first, and the best one then adds its later commits.
    /// </summary>
    public static SavedCopy? FindAbler(SavedCopy best, IEnumerable<SavedCopy> others) =>
        others.Where(one => one.Applicable > best.Applicable).MaxBy(one => one.Applicable);

    /// <summary>Returns the one of several exports of a branch whose copy is the best.</summary>
    public static T? FindBestOf<T>(IEnumerable<T> exports, Func<T, SavedCopy> copyOf) =>
        exports.MaxBy(one => RankOf(copyOf(one)));

    /// <summary>Returns the best export of each branch. Among equal ones, the first stays.</summary>
    /// <param name="covers">Applies <see cref="Covers"/>.</param>
    public static List<T> SelectBest<T>(IEnumerable<T> exports, Func<T, T, bool> covers)
    {
        List<T> best = [];
        foreach (var export in exports)
        {
            if (best.Exists(other => covers(other, export)))
                continue;
            best.RemoveAll(other => covers(export, other));
            best.Add(export);
        }
        return best;
    }

    /// <summary>
    /// Checks that a merge loses nothing by using one export instead of another. Of two that name their branch, a
    /// stale one comes last. Others are compared by their commits, and an export without any may be unreadable.
    /// </summary>
    public static bool Covers(SavedCopy one, Lazy<ExportContent> ones, SavedCopy other, Lazy<ExportContent> others)
    {
        if (!one.IsUnidentified && !other.IsUnidentified)
            return IsSameBranch(one, other)
                && (one.IsStale == other.IsStale ? RankOf(one).CompareTo(RankOf(other)) >= 0 : other.IsStale);
        var (own, compared) = (ones.Value, others.Value);
        return compared.Commits.Count > 0
            && own.Commits.IsSupersetOf(compared.Commits)
            && (own.Commits.Count > compared.Commits.Count || own.Applicable >= compared.Applicable);
    }

    /// <summary>Returns the place of the best copy that has something to merge.</summary>
    public static LossSource FindSource(this Loss loss)
    {
        if (loss.IsMerged || loss.State is LossState.PreparedTransactions)
            return loss is { UnmergedHolders.Count: > 0, Count.ReachesEnd: false }
                ? LossSource.StoppedMember
                : LossSource.None;
        if (NeedsRescue(loss))
            return LossSource.StoppedMember;
        if (loss.Export is { } export && !loss.IsCountMerged && HasUnmergedWork(export, loss))
            return export switch
            {
                { Host: null } => LossSource.Service,
                { IsOnReplica: true } => LossSource.Replica,
                _ => LossSource.Host,
            };
        return loss.FindUnexportedWal() switch
        {
            { Replica: null } => LossSource.Service,
            _ when loss.Copies.IsReadable => LossSource.Service,
            not null => LossSource.Replica,
            _ when loss.LocalExport is not null && loss.Merges.Any(merge => merge.Held > 0) => LossSource.Service,
            _ => loss.UnmergedHolders.Count > 0 ? LossSource.StoppedMember : LossSource.None,
        };
    }

    /// <summary>Returns the recording of a loss if it may have commits that are neither exported nor merged.</summary>
    public static LossRecording? FindUnexportedWal(this Loss loss) =>
        loss.Count.Commits is null
        || loss.HasUncountedCommit
        || (!loss.IsCountMerged && loss.Count.Commits > (loss.Export?.Commits ?? 0))
            ? loss.Copies.Recording
            : null;

    /// <summary>Checks for a copy that outlasts a rewind of the members.</summary>
    public static bool HasSavedCopy(this Loss loss) => loss.Export is not null || loss.FindUnexportedWal() is not null;

    /// <summary>Checks whether the exact count of its loss shows that a cut-off export lacks no commit.</summary>
    public static bool IsProvenComplete(SavedCopy export, Loss loss) =>
        export.Gaps is [{ Kind: GapKind.UnknownEnd }]
        && loss is { IsExact: true, HasUncountedCommit: false }
        && export.Commits == loss.Count.Commits;

    /// <summary>Checks that an export has all of an older one, which may then be deleted.</summary>
    public static bool Replaces(IReadOnlyList<SavedCopy> newer, IReadOnlyList<SavedCopy> older) =>
        older.All(old =>
            newer.Any(one =>
                IsSameBranch(one, old)
                && one.Commits >= old.Commits
                && one.Applicable.MayBeAtLeast(old.Applicable)
                && Gap.AreWithin(one.Gaps, old.Gaps)
            )
        );

    /// <summary>Checks that an export has all of another one, and more. A failed one has no sides.</summary>
    public static bool Surpasses(IReadOnlyList<SavedCopy> one, IReadOnlyList<SavedCopy> other) =>
        Replaces(one, other) && !Replaces(other, one);

    /// <summary>Checks whether an open loss needs these copies, so that only a person may delete them.</summary>
    public static bool IsNeeded(IEnumerable<SavedCopy> copies, IEnumerable<Loss> losses) =>
        losses.Any(loss => AwaitsMerge(loss) && copies.Any(copy => copy.IsOf(loss) || copy.HasStartOf(loss)));

    /// <summary>Checks whether an open loss has commits or rows in this WAL that none of its exports has.</summary>
    public static bool IsOnlyCopy(IEnumerable<SavedCopy> wal, IEnumerable<Loss> losses) =>
        IsNeeded(
            wal,
            losses.Where(loss =>
                loss.LocalExport is not { } export || MayLackRows(export) || loss.FindUnexportedWal() is not null
            )
        );

    /// <summary>An export counts its commits in the WAL, also if it could not read all of their rows.</summary>
    public static bool MayLackRows(LossExport export) => export is { HasAllRows: false, Gaps.Count: > 0 };

    /// <summary>Checks that the primary has every lost side of one export.</summary>
    public static bool IsMerged(IEnumerable<SavedCopy> sides, IEnumerable<Loss> losses)
    {
        var lost = losses.Where(loss => sides.Any(side => side.Commits > 0 && side.IsOf(loss))).ToList();
        return lost.Count == 0 ? sides.Any(side => side.IsMerged) : lost.TrueForAll(loss => loss.IsMerged);
    }

    /// <summary>Checks whether an export has transactions that a person has left out of its merge.</summary>
    public static bool HasSkipped(IEnumerable<SavedCopy> sides, IEnumerable<Loss> losses) =>
        losses.Any(loss => loss.Merges.Any(merge => merge.Skipped > 0) && sides.Any(side => side.IsOf(loss)));

    /// <summary>
    /// Returns the exports to merge: the best of each open loss. In a split, or without an open loss, it adds the
    /// newest directory that is not stale.
    /// </summary>
    public static List<SavedCopy> Recommend(IReadOnlyList<SavedCopy> copies, IReadOnlyList<Loss> losses, bool isSplit)
    {
        var open = losses.Where(AwaitsMerge).ToList();
        var best = open.Select(loss => FindBest(copies.Where(copy => copy.IsOf(loss)))).OfType<SavedCopy>().ToList();
        if (!isSplit && open.Count > 0 && open.TrueForAll(loss => loss.Fork is not null))
            return best;
        var newest =
            copies
                .Where(copy => copy is { Kind: CopyKind.Export, Commits: > 0 })
                .Where(copy => FindStaleness(copy.Path, copies, losses) is null)
                .GroupBy(copy => copy.Path)
                .MaxBy(sides => sides.First().At)
                ?.ToList()
            ?? [];
        var lost = newest.FindAll(side => losses.Any(side.IsOf));
        return [.. best.Union(isSplit || lost.Count == 0 ? newest : lost)];
    }

    /// <summary>Returns why the export in a directory is not the one to merge; null if it may be.</summary>
    public static string? FindStaleness(string path, IReadOnlyList<SavedCopy> copies, IReadOnlyList<Loss> losses)
    {
        var sides = copies.Where(copy => copy.Path == path && copy.Kind is CopyKind.Export).ToList();
        if (IsMerged(sides, losses))
            return "Its transactions were merged.";
        foreach (var side in sides)
        {
            var branch = copies.Where(other => IsSameBranch(side, other)).ToList();
            if (FindBest(branch) is { } best && best != side && FindAbler(best, branch) != side)
                return best.Commits > side.Commits
                    ? $"It has {side.Commits} of the {best.Commits} saved transactions of {side.Instance}."
                    : $"Another export has the same transactions of {side.Instance}.";
        }
        return sides.Exists(side => losses.LastOrDefault(side.IsOf)?.Outcome?.Kind is LossEnding.Restored)
            ? "The primary has its branch again, or a later export includes it."
            : null;
    }

    /// <summary>
    /// Returns the fork after which the commits of saved WAL are lost: that of its entry, or else that with the primary
    /// which shares most of its history. From an earlier fork, a merge would repeat what that primary has.
    /// </summary>
    public static Lsn? FindFork(SavedCopy wal, IEnumerable<Loss> losses, ClusterView view) =>
        FindRevert(wal, losses)?.Fork
        ?? losses.LastOrDefault(loss => loss is { Outcome: null, Branch.Lineage: not null } && wal.IsOf(loss))?.Fork
        ?? view.Primaries.Max(one => wal.Lineage?.FindFork(Lineage.Of(view, one)));

    /// <summary>Returns the entry of the revert that has abandoned saved WAL; null if none has.</summary>
    public static Loss? FindRevert(SavedCopy wal, IEnumerable<Loss> losses) =>
        losses.FirstOrDefault(loss =>
            loss.Branch.Revert is not null && loss.Outcome?.Kind is not LossEnding.Restored && wal.IsOf(loss)
        );

    /// <summary>Returns the primary that shares most of a history, and so has the definitions of its tables.</summary>
    public static Member? FindNearestPrimary(Lineage? lineage, ClusterView view) =>
        view.Primaries.MaxBy(one =>
            (lineage?.FindFork(Lineage.Of(view, one)) ?? default, one.State is { IsFenced: false })
        );

    static bool AwaitsMerge(Loss loss) => loss is { Outcome: null, IsMerged: false };

    /// <summary>Checks whether all that is missing was held back from an incomplete export of the service.</summary>
    static bool NeedsRescue(Loss loss) =>
        loss is { Copies.Holders.Count: > 0, Copies.IsReadable: false, Copies.Failure: null, Missing: > 0 }
        && loss.Copies.Exports is [{ Host: null } only]
        && MayLackRows(only)
        && only.Oversized is not { AreOnlyGap: true, MayFitElsewhere: false }
        && loss.Merges.Sum(merge => merge.Held) >= loss.Missing;

    /// <summary>If no transaction is missing, the script of a further database has still to move sequences.</summary>
    static bool HasUnmergedWork(LossExport export, Loss loss) =>
        loss.Missing > loss.Count.Commits - export.Commits || loss is { Missing: 0, Merges.Count: > 0 };

    static bool IsSameBranch(SavedCopy one, SavedCopy other) =>
        one.Instance == other.Instance
        && one.From == other.From
        && (one.Timeline is null || other.Timeline is null || one.Timeline == other.Timeline);

    static (long, long, (long, bool, bool, int), bool, DateTimeOffset) RankOf(SavedCopy export) =>
        (
            export.Commits,
            export.Applicable ?? (export.Gaps is [] ? export.Commits : 0),
            RankOf(export.ToExport()),
            !export.IsShared,
            export.At
        );

    static (long, bool, bool, int) RankOf(LossExport export) =>
        (export.Commits, !MayLackRows(export), export.Host is null, -export.Gaps.Count);
}

/// <summary>The places from which the rows of a loss come back.</summary>
internal enum LossSource
{
    None,

    /// <summary>This service has an export or WAL, or can read a running member.</summary>
    Service,

    /// <summary>Another replica of Primacy has an export or WAL.</summary>
    Replica,

    /// <summary>A rescue has left an export on the host of a member.</summary>
    Host,
    StoppedMember,
}
