using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>
/// Gives an entry to the saved commits that the primary lacks, and that no entry covers. That happens if the ledger was
/// lost, as with a backup of only the saved data. The age of a copy does not matter: the entry of a closed loss is
/// stored with its copies, and so lasts as long as they do.
/// </summary>
internal static class OrphanedCopies
{
    /// <summary>Returns the history that shows which copies are lost; null unless one local primary is known.</summary>
    public static Lineage? FindHistory(ClusterView view, BranchTracker branches) =>
        branches is { Undisputed: { } id, WaitingSince: null } && view[id] is { } primary && !view.IsRemote(id)
            ? Lineage.Of(view, primary)
            : null;

    public static LossLedger Adopt(
        this LossLedger ledger,
        IReadOnlyList<SavedCopy> copies,
        ClusterView view,
        BranchTracker branches
    )
    {
        if (FindHistory(view, branches) is not { } history || branches.Undisputed is not { } primary)
            return ledger;
        // The view itself has no system until each member has answered, which the lost primary may never do.
        var system = view[primary]?.State?.System;
        // A site that is no longer in the view may be a separate database.
        var related = copies
            .Where(one => one.System is not null && one.System == system)
            .Where(one => view[one.Instance] is { } || RemoteMembers.Split(one.Instance) is null)
            .Select(WithTimeline)
            .ToLookup(one => one.Kind);
        foreach (var wal in related[CopyKind.Wal])
        {
            if (!ledger.Losses.Any(wal.IsOf) && OfWal(wal, primary, history) is { } loss && !IsMerged(loss))
                ledger = ledger.Add(loss);
        }
        // The WAL of a complete export may have been deleted for space, and a repair exports without any.
        foreach (var export in related[CopyKind.Export].Where(IsAbandoned).OrderByDescending(RankOf))
        {
            var sides = copies.Where(one => one.Path == export.Path);
            if (!sides.Any(side => ledger.Losses.Any(loss => Overlaps(loss, side))))
                ledger = ledger.Add(OfExport(export, primary, history));
        }
        return ledger;

        // An export takes its timeline from the WAL around it. Without that, its fork is a switch in the history.
        SavedCopy WithTimeline(SavedCopy copy) =>
            copy is { Timeline: null, IsShared: false }
                ? copy with
                {
                    Timeline = history.Switches.FirstOrDefault(one => one.At == copy.From)?.Parent,
                }
                : copy;

        bool IsMerged(Loss loss) => copies.Any(one => one.IsMerged && one.IsOf(loss));

        // The fork of an export with a history follows from its WAL, and may have changed since.
        bool IsAbandoned(SavedCopy export) =>
            export is { Commits: > 0, IsMerged: false, Lineage: null, Timeline: { } timeline }
            && !Continues(history, timeline, export.From);

        // Of the two sides of a split, the one whose timeline the primary has never had is the lost one.
        (bool, bool, long) RankOf(SavedCopy export) =>
            (!ListTimelines(history).Any(one => one.Timeline == export.Timeline), !export.IsOfStandby, export.Commits);
    }

    /// <summary>Returns null if the primary has its commits. No history shows the fork of a revert.</summary>
    static Loss? OfWal(SavedCopy wal, InstanceId primary, Lineage history)
    {
        var fork = wal.Comparison?.Fork ?? wal.Lineage?.FindFork(history);
        return wal.LastCommit > fork
            ? new(wal.Instance, primary, wal.Timeline, fork)
            {
                Branch = new()
                {
                    System = wal.System,
                    Lineage = wal.Lineage,
                    Reached = wal.To,
                    Revert = wal.Comparison?.Fork is null ? null : new(wal.At, FormerStart: null),
                },
            }
            : null;
    }

    static Loss OfExport(SavedCopy export, InstanceId primary, Lineage history) =>
        new(export.Instance, primary, export.Timeline, export.From)
        {
            Branch = new()
            {
                System = export.System,
                Lineage = history
                    .Switches.Where(one => (one.Parent, one.At) == (export.Timeline, export.From))
                    .Select(history.Before)
                    .FirstOrDefault(),
                Reached = export.To,
            },
        };

    /// <summary>With three primaries, one branch is also exported for its fork with another lost one.</summary>
    static bool Overlaps(Loss loss, SavedCopy export) =>
        export.IsOf(loss)
        || (
            loss.IsOfSystem(export.System)
            && loss.Timeline == export.Timeline
            && loss.Fork.MayBeAtMost(export.To)
            && (loss.Branch.Reached ?? loss.Count.To).MayBeAtLeast(export.From)
        );

    /// <summary>
    /// Checks whether a history is on this timeline after a fork. If it switches at the fork, a later timeline counts,
    /// too: the kept side of a split may have had further failovers before the old primary returned.
    /// </summary>
    static bool Continues(Lineage history, TimelineId timeline, Lsn fork) =>
        ListTimelines(history).Last(one => one.Start <= fork).Timeline == timeline
        || (
            history.Switches.Any(one => one.At == fork)
            && ListTimelines(history).Any(one => one.Start > fork && one.Timeline == timeline)
        );

    static IEnumerable<(TimelineId Timeline, Lsn Start)> ListTimelines(Lineage history) =>
        history
            .Switches.Select(one => one.Parent)
            .Append(history.Timeline)
            .Zip(history.Switches.Select(one => one.At).Prepend(default));
}
