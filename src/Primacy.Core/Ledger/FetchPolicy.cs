using Primacy.Losses;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Ledger;

/// <summary>Decides which abandoned WAL is fetched from a rejoined member, and what it proves.</summary>
/// <remarks>
/// A copy is complete if it comes from the former primary, reaches every observed position, and its records end inside
/// a segment. In pg_wal itself, the last record must also be a shutdown, or the new primary's file must be beside it.
/// These proofs assume that the server did not run as a primary once more, unseen.
/// </remarks>
internal static class FetchPolicy
{
    /// <summary>A former primary may return long after its loss was merged or dismissed.</summary>
    public static readonly TimeSpan ClosedAgeMax = TimeSpan.FromDays(7);

    /// <summary>The time from a recovery to the start as a standby that is taken for one rewind.</summary>
    static readonly TimeSpan RewindTimeMax = TimeSpan.FromMinutes(1);

    /// <summary>Checks whether more WAL could add to the count of a loss, or to its rows.</summary>
    public static bool IsWanted(Loss loss)
    {
        var hasRows =
            loss.Count.Commits == 0
            || (loss.LocalExport is { HasAllRows: true } own && own.Commits >= loss.Count.Commits);
        return loss is { Fork: not null, Timeline: not null, Branch.Revert: null, Branch.Until: null }
            && loss.Outcome?.Kind is not LossEnding.Restored
            && !(loss.Count.ReachesEnd && (hasRows || loss.Outcome is not null));
    }

    /// <summary>Checks whether a member responds, and may have kept WAL of a branch.</summary>
    public static bool MayAsk(Loss loss, Member member) =>
        member.State is not null
        && loss.IsOfSystem(member.State.System)
        && (member.Id == loss.Instance || MayHaveAnotherCopy(loss, member.Id));

    /// <summary>Checks whether a member works again, so that no rewind is still to come.</summary>
    public static bool HasRejoined(Member member) =>
        member.State is { Upstream.IsStreaming: true } or { Role: ServerRole.Primary };

    /// <summary>A standby that was ahead has a part of the branch. An unknown writer may be the primary now.</summary>
    static bool MayHaveAnotherCopy(Loss loss, InstanceId member) =>
        (member != loss.Kept || loss.Origin is LossOrigin.History) && loss.Outcome?.Kind is not LossEnding.NothingLost;

    /// <summary>
    /// Checks the history that lies beside some segments. Two histories can have one number, and the primary's own WAL
    /// would double its rows.
    /// </summary>
    public static bool IsOfBranch(Lineage found, Loss loss, Lineage primary) =>
        loss.Branch.Lineage is null
            ? found.FindFork(primary) == loss.Fork
            : found == loss.Branch.Lineage && found.FindFork(primary) <= loss.Fork;

    /// <summary>Checks that the former primary has written nothing after the WAL that was found.</summary>
    public static bool IsComplete(FoundWal found, Loss loss)
    {
        if (found.Member != loss.Instance || found.From is not null || found.End < loss.Branch.Reached)
            return false;
        // A copy from before the rewind has the server's own files. With a later timeline, it is from after it.
        if (!found.IsLeftover)
            return found is { Ending: BranchEnding.EndOfWal, HasLaterTimeline: false };
        // A rewind or a clone may have brought the new primary's file of that name, which ends at the fork.
        return found.End > loss.Fork
            && found.Ending switch
            {
                BranchEnding.EndOfWal => found.EndsWithShutdown || found.HasPartialTwin,
                // The recovery before a rewind ends with a switch. The next segment had only its shutdown.
                BranchEnding.EndOfFile => found.EndsWithShutdown && found.AgeAtStart <= RewindTimeMax,
                _ => false,
            };
    }

    /// <summary>Checks that WAL has something which neither the ledger nor the saved copies have.</summary>
    public static bool Adds(FoundWal found, Loss loss, IEnumerable<SavedCopy> copies)
    {
        var (isComplete, counted) = (IsComplete(found, loss), loss.Count.To ?? loss.Fork);
        // A member's copy has the page images that the decoder of a recording has lacked.
        var offersImages = found is { IsLeftover: false, LastCommit: not null, From: null } && LacksRows(loss);
        if (copies.Any(Covers))
            return false;
        return loss.Outcome is null
            ? isComplete || found.LastCommit is not null || found.End > counted
            : found.LastCommit > counted && found.LastCommit.MayBeAbove(loss.Count.LastCommit);

        bool Covers(SavedCopy copy) =>
            copy.Kind is CopyKind.Wal
            && copy.IsOf(loss)
            && copy.From <= (found.From ?? loss.Fork)
            && copy.IntactFrom.MayBeAtMost(loss.Fork)
            && copy.To >= found.End
            && (copy.ReachesEnd || !isComplete)
            && (copy.HasEarlierWal || !offersImages);
    }

    /// <summary>Checks for an open loss whose best export has left out rows.</summary>
    public static bool LacksRows(Loss loss) => loss is { Outcome: null, LocalExport.HasAllRows: false };

    /// <summary>
    /// Notes that a branch goes on after the commits that were found, so that their merge does not close the entry.
    /// What a rewind has cut off fills its last segment, and lacks the shutdown that precedes every rewind. After a
    /// switch, the next segment may have had only that shutdown, so further commits are only a warning.
    /// </summary>
    public static LossLedger AddContinuation(LossLedger ledger, Loss loss, FoundWal found)
    {
        var isCutOff =
            found is
            { IsLeftover: true, Ending: BranchEnding.EndOfFile, EndsWithShutdown: false, EndsWithSwitch: false };
        var goesOn = isCutOff || found.HasLaterSegment;
        if (found.LastCommit is not { } commit || ledger.Find(loss) is not { } incident)
            return ledger;
        // Such WAL yields no export, which would count it.
        if (found.From is not null)
        {
            var estimate = LossReading.OfCommit(commit) with { Commits = found.Commits, Bound = CountBound.Upper };
            return ledger.Update(incident.Key, one => one.WithReadings(estimate));
        }
        // Another copy has shown more of the branch already.
        if (found.End < incident.Loss?.Count.To)
            return ledger;
        if (!goesOn)
            return found is { Ending: not BranchEnding.EndOfWal, EndsWithShutdown: false }
                ? ledger.Update(incident.Key, one => one with { Branch = one.Branch with { CutOffAt = found.End } })
                : ledger;
        var beyond = new Lsn(found.End.Value + 1);
        return ledger.Update(
            incident.Key,
            one => one with { Branch = one.Branch with { Reached = Lsn.Max(one.Branch.Reached ?? beyond, beyond) } }
        );
    }

    /// <summary>
    /// Adds a commit that was found on a member, but not saved. An entry that would stay closed does not get it,
    /// because a known commit of a closed entry is not fetched.
    /// </summary>
    public static LossLedger AddUnsaved(LossLedger ledger, Loss loss, Lsn commit)
    {
        if (ledger.Find(loss) is not { } incident)
            return ledger;
        var next = ledger.Update(incident.Key, one => one.WithReadings(LossReading.OfCommit(commit)));
        return next.Find(loss)?.Loss is { Outcome: null } ? next : ledger;
    }
}

/// <summary>The WAL of a branch in one directory of a member.</summary>
/// <param name="IsLeftover">True in the pg_wal of the running server; false in a copy of the stopped one.</param>
internal sealed record FoundWal(InstanceId Member, bool IsLeftover, Lsn End, BranchEnding Ending)
{
    /// <summary>Its first segment if the member no longer has the WAL between the fork and that.</summary>
    public Lsn? From { get; init; }

    /// <inheritdoc cref="BranchScan.Commits"/>
    public long Commits { get; init; }

    /// <inheritdoc cref="BranchScan.LastCommit"/>
    public Lsn? LastCommit { get; init; }

    /// <inheritdoc cref="BranchScan.EndsWithShutdown"/>
    public bool EndsWithShutdown { get; init; }

    /// <inheritdoc cref="BranchScan.EndsWithSwitch"/>
    public bool EndsWithSwitch { get; init; }

    public bool HasLaterTimeline { get; init; }

    /// <summary>True if the member has kept WAL of the same history after a gap.</summary>
    public bool HasLaterSegment { get; init; }

    /// <summary>True if the new primary's segment of the fork is there under its own name, NAME.partial.</summary>
    public bool HasPartialTwin { get; init; }

    /// <summary>The time from the last change of the last segment to the start of the running server.</summary>
    public TimeSpan? AgeAtStart { get; init; }
}
