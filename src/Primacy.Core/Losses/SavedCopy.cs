using Primacy.Export.RowComparison;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>A copy of a part of a branch, in the state directory or on a running member.</summary>
/// <param name="Instance">The member that it was read from.</param>
/// <param name="Path">Its directory, which the sides of a split may share; empty on a member.</param>
/// <param name="From">The start of saved WAL, and otherwise the fork.</param>
internal sealed record SavedCopy(CopyKind Kind, InstanceId Instance, string Path, Lsn From)
{
    /// <inheritdoc cref="LostBranch.System"/>
    public SystemIdentifier? System { get; init; }

    /// <summary>The timeline of the branch; null in exports before version 0.4.</summary>
    public TimelineId? Timeline { get; init; }

    /// <summary>The history of saved WAL, and of an export that was decoded from it; otherwise null.</summary>
    public Lineage? Lineage { get; init; }

    /// <summary>True if the member was a standby, so that another one may have written the branch.</summary>
    public bool IsOfStandby { get; init; }

    /// <summary>The position up to which it was read; null if unknown.</summary>
    public Lsn? To { get; init; }

    /// <summary>True if its server had stopped writing at <see cref="To"/>.</summary>
    public bool ReachesEnd { get; init; }

    /// <summary>In saved WAL, the position after which there is no commit; null until it was read.</summary>
    public Lsn? LastCommit { get; init; }

    /// <summary>In saved WAL, the end of the last part that is damaged or missing; null if none is known.</summary>
    public Lsn? IntactFrom { get; init; }

    /// <summary>True for saved WAL whose decoder can read the WAL before it on a member.</summary>
    public bool HasEarlierWal { get; init; }

    /// <summary>A time at which saved WAL was that of the primary, which tells the branches of reverts apart.</summary>
    public DateTimeOffset? CurrentAt { get; init; }

    /// <summary>The comparison of saved WAL with a reverted primary; null if there was none.</summary>
    public RevertComparison? Comparison { get; init; }

    /// <inheritdoc cref="LossRecording.HasNoScript"/>
    public bool HasNoScript { get; init; }

    /// <inheritdoc cref="LossCount.Bookkeeping"/>
    public long Bookkeeping { get; init; }

    /// <summary>True if it has a client's transaction without rows, which may have changed an option.</summary>
    public bool MayHaveOptions { get; init; }

    /// <summary>True if all its rows were merged from the other side of its fork, which has the originals.</summary>
    public bool HasOnlyMergesOfRival { get; init; }

    /// <summary>True if it was read completely up to <see cref="To"/>, and has nothing but bookkeeping.</summary>
    public bool RulesOutClients { get; init; }

    /// <summary>The transactions after the fork; 0 for saved WAL.</summary>
    public long Commits { get; init; }

    /// <summary>The transactions that it does not hold back itself; null if unknown.</summary>
    public long? Applicable { get; init; }

    /// <inheritdoc cref="LossCount.Period"/>
    public CommitPeriod? Period { get; init; }

    /// <summary>The changed tables, without bookkeeping.</summary>
    public EquatableArray<LostTable> Tables { get; init; }

    /// <inheritdoc cref="LossCount.Databases"/>
    public EquatableArray<string> Databases { get; init; }

    /// <inheritdoc cref="LossCount.Prepared"/>
    public EquatableArray<string> Prepared { get; init; }

    /// <summary>The parts that it lacks, or for saved WAL why it has no export.</summary>
    public EquatableArray<Gap> Gaps { get; init; }

    /// <summary>The time up to which it has the commits.</summary>
    public DateTimeOffset At { get; init; }

    /// <summary>True if its directory has the other side, too.</summary>
    public bool IsShared { get; init; }

    /// <summary>True if its directory is marked as merged, which outlasts the entry in the ledger.</summary>
    public bool IsMerged { get; init; }

    /// <summary>True if a download has advised against its directory.</summary>
    public bool IsStale { get; init; }

    /// <summary>True if only its commits show its branch, because the member or the fork is unknown.</summary>
    public bool IsUnidentified { get; init; }

    /// <summary>Checks for the WAL of another branch that shares lost commits with this one.</summary>
    public bool HasStartOf(Loss loss) =>
        Kind is CopyKind.Wal
        && loss.IsOfSystem(System)
        && From <= loss.Fork
        && LastCommit > loss.Fork
        && Lineage?.FindFork(loss.Branch.Lineage) > loss.Fork;

    public LossExport ToExport() =>
        new(null, Path, Commits, Gap.Describe(Gaps))
        {
            Side = Instance.Name,
            HasAllRows = Databases.Count > 0,
            Oversized = OversizedRows.Find(Gaps),
        };

    /// <summary>Returns what it shows about the branch of a loss; null for WAL that was not read yet.</summary>
    public LossReading? ToReading(Loss loss) =>
        this switch
        {
            { Kind: not CopyKind.Wal } => ToCount(loss),
            { LastCommit: null } => null,
            // It may begin after the fork.
            { Comparison: { Fork: null }, LastCommit: { } last } => LossReading.OfCommit(last),
            _ => new(ReadingSource.Wal, null)
            {
                From = From,
                To = To,
                LastCommit = LastCommit,
                ReachesEnd = ReachesEnd && To >= loss.Branch.Reached,
            },
        };

    /// <summary>
    /// Checks whether it has the branch of a loss. An export is only right for the fork it was made for.
    /// </summary>
    public bool IsOf(Loss loss)
    {
        if (!loss.IsOfSystem(System) || HasOtherHistoryThan(loss.Branch))
            return false;
        var isOfWriter = Timeline is null
            ? Instance == loss.Instance || loss.Copies.Holders.Contains(Instance)
            : Timeline == loss.Timeline && (Instance == loss.Instance || IsOfStandby || loss.Branch.Reached is null);
        if (!isOfWriter || !IsFromTimeOf(loss.Branch))
            return false;
        if (Kind is not CopyKind.Wal)
            return From == loss.Fork;
        // The fork of a revert may be earlier than its estimate.
        return loss.Branch.Revert is null ? To.MayBeAtLeast(loss.Fork) : Comparison is not { IsContained: true };
    }

    LossReading ToCount(Loss loss)
    {
        // The fork of a revert may yet move to before the start of an export.
        var isComplete = Commits > 0 ? Databases.Count > 0 : RulesOutClients && loss.Branch.Revert is null;
        return new(Kind is CopyKind.Count ? ReadingSource.Member : ReadingSource.Export, Commits)
        {
            Bound = isComplete ? CountBound.Exact : CountBound.Lower,
            To = To,
            // A count that was interrupted may have read all of the known WAL.
            LastCommit = Kind is CopyKind.Count && loss.Branch.Reached > To ? loss.Branch.Reached : To,
            ReachesEnd = ReachesEnd && Instance == loss.Instance && To >= loss.Branch.Reached,
            Content = FindContent(),
            Bookkeeping = Bookkeeping,
            Period = Period,
            Tables = Tables,
            Databases = Databases,
            Prepared = Prepared,
        };
    }

    ReadingContent FindContent() =>
        this switch
        {
            { Commits: 0 } or { MayHaveOptions: true } or { Prepared.Count: > 0 } => ReadingContent.Any,
            { Tables: [] } or { HasOnlyMergesOfRival: true } => ReadingContent.NoOwnRows,
            { Kind: CopyKind.Count } when Tables.Any(IsOfMerge) => ReadingContent.Merge,
            _ => ReadingContent.Any,
        };

    static bool IsOfMerge(LostTable table) => table.Name.StartsWith("primacy_merge.", StringComparison.Ordinal);

    /// <summary>
    /// Timeline numbers repeat. A server that was gone before its history was read has still shown a position, and its
    /// timeline cannot have begun after that.
    /// </summary>
    bool HasOtherHistoryThan(LostBranch branch) =>
        branch.Lineage is null
            ? Lineage is { Switches: [.., var start] } && start.At > branch.Reached
            : Lineage is not null && Lineage != branch.Lineage;

    /// <summary>The branches before and after a revert have the same member, timeline and positions.</summary>
    bool IsFromTimeOf(LostBranch branch) =>
        branch.Since.MayBeAtMost(CurrentAt ?? At) && CurrentAt.MayBeBelow(branch.Revert?.At ?? branch.Until);
}

/// <summary>The result of comparing saved WAL with that of a primary which has the same history.</summary>
/// <param name="Fork">The end of their common WAL; null if the copy does not show it.</param>
/// <param name="IsContained">True if the primary has all of the copy.</param>
internal sealed record RevertComparison(Lsn? Fork, bool IsContained = false);

/// <summary>What the files of an export have, for copies whose summaries cannot be compared.</summary>
/// <param name="Commits">The ID and the time of each commit, which are the same in every copy of a branch.</param>
/// <param name="Applicable">The commits that the export does not hold back itself.</param>
internal sealed record ExportContent(IReadOnlySet<string> Commits, long Applicable);

/// <summary>The forms of a copy.</summary>
internal enum CopyKind
{
    /// <summary>Recorded segments, from which exports can be derived at any time.</summary>
    Wal,

    /// <summary>Files with transactions.</summary>
    Export,

    /// <summary>Transactions that were only counted.</summary>
    Count,
}
