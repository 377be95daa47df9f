using Primacy.Losses;

namespace Primacy.Saving;

/// <summary>Decides what fits into the budget, and what may be deleted for space, for age or on request.</summary>
internal sealed class BudgetPolicy(IReadOnlyList<Loss> losses, DateTimeOffset now)
{
    public static readonly TimeSpan Retention = TimeSpan.FromDays(7);

    public static bool Fits(long bytes, long budget, SpacePriority priority) =>
        bytes <= budget - (priority is SpacePriority.Precaution ? budget / 4 : 0);

    public EntryState StateOf(StoredEntry entry) =>
        entry.IsLinked ? EntryState.Linked
        : entry.IsExporting || entry.Recording is RecordingState.Streaming ? EntryState.InUse
        : CopyPolicy.IsNeeded(entry.Copies, losses) ? EntryState.OpenLoss
        : IsMerged(entry) ? EntryState.Merged
        : entry.IsSpare ? EntryState.Spare
        : EntryState.Unmerged;

    /// <summary>WAL that is not spare has rows that no export has.</summary>
    public bool IsMerged(StoredEntry entry) =>
        entry.Copies.Where(copy => copy.Kind is CopyKind.Export).ToList() is [_, ..] exports
        && exports.TrueForAll(copy => copy.IsMerged)
        && !CopyPolicy.IsNeeded(exports, losses)
        && !CopyPolicy.HasSkipped(exports, losses)
        && entry.Recording is null or RecordingState.Spare;

    public bool IsExpired(StoredEntry entry) =>
        now - entry.At > Retention && !CopyPolicy.IsNeeded(entry.Copies, losses);

    /// <summary>Returns what goes next: spare WAL, then merged rows, and for a split then old data.</summary>
    public (StoredEntry Entry, EntryState As)? FindDispensable(IEnumerable<StoredEntry> entries, SpacePriority priority)
    {
        var oldestFirst = entries.OrderBy(one => one.At).ToList();
        if (oldestFirst.Find(one => one.IsSpare && !CopyPolicy.IsOnlyCopy(one.Copies, losses)) is { } spare)
            return (spare, EntryState.Spare);
        if (oldestFirst.Find(IsMerged) is { } merged)
            return (merged, EntryState.Merged);
        return priority is SpacePriority.Split && oldestFirst.Find(one => one.MayExpire && IsExpired(one)) is { } old
            ? (old, EntryState.Unmerged)
            : null;
    }
}

/// <summary>A directory of the store: a recording with its rows, or an export.</summary>
/// <param name="Recording">The state of its WAL; null if it has none.</param>
internal sealed record StoredEntry(string Path, IReadOnlyList<SavedCopy> Copies, RecordingState? Recording)
{
    /// <summary>The name of the directory of its cluster.</summary>
    public string Cluster { get; init; } = "";

    public long Bytes { get; init; }

    /// <summary>The part of <see cref="Bytes"/> that its decoded rows take.</summary>
    public long DecodedBytes { get; init; }

    /// <summary>True for WAL that <see cref="StoredRecording.CanGiveWay"/>.</summary>
    public bool IsPrecaution { get; init; }

    /// <summary>True for a precaution that is only kept for the next lag, because all members have caught up.</summary>
    public bool IsReplicated { get; init; }

    /// <summary>The size of the segments of a precaution that can give way. Those being written cannot.</summary>
    public long YieldingBytes { get; init; }

    public bool IsExporting { get; init; }

    /// <summary>True if it is reached through a symbolic link, and so may not be Primacy's.</summary>
    public bool IsLinked { get; init; }

    /// <summary>False for what a repair or an earlier release has saved.</summary>
    public bool MayExpire { get; init; }

    public bool IsSpare => Recording is RecordingState.Spare;

    /// <summary>The time of its data; null if that is unknown, or it is still being recorded.</summary>
    public DateTimeOffset? At =>
        Recording is RecordingState.Streaming ? null : Copies.Max(copy => (DateTimeOffset?)copy.At);
}

/// <summary>The purpose of new data, which decides what space it may take.</summary>
internal enum SpacePriority
{
    /// <summary>WAL that may never be needed. It leaves a quarter of the budget free.</summary>
    Precaution,

    /// <summary>Rows, which may use the whole budget.</summary>
    Rows,

    /// <summary>The WAL of a split. It may also displace old data, of which its receivers are notified.</summary>
    Split,
}

/// <summary>The reasons to keep or delete a recording or an export.</summary>
internal enum EntryState
{
    InUse,
    Linked,
    OpenLoss,

    /// <summary>It may have rows that are nowhere else.</summary>
    Unmerged,

    /// <summary>Its WAL is not the only copy. The rows that were decoded from it may be.</summary>
    Spare,
    Merged,
}
