using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>A directory of saved WAL.</summary>
/// <param name="StartedAt">The start of the postmaster that has written the WAL.</param>
internal sealed record StoredRecording(SavedCopy Wal, RecordingState State, DateTimeOffset StartedAt)
{
    /// <summary>True if it was recorded without a split, and so is deleted as soon as it is needless.</summary>
    public bool IsPrecaution { get; init; }

    /// <summary>The fork for which it was last decoded; null if unknown.</summary>
    public Lsn? DecodedFor { get; init; }

    /// <summary>The standby from which it was copied after a revert; otherwise null.</summary>
    public InstanceId? Standby { get; init; }

    /// <summary>
    /// Checks for a precaution whose postmaster still responds as the only primary, and so has all of its commits.
    /// </summary>
    public bool CanGiveWay(ClusterView view, IReadOnlyList<Loss> losses) =>
        IsPrecaution
        && !Wal.ReachesEnd
        && view.Primaries.Count == 1
        && FindWriter(view, losses)?.State?.StartedAt == StartedAt
        && !CopyPolicy.IsNeeded([Wal], losses);

    /// <summary>
    /// Returns the primary that still writes this WAL. A restart keeps its WAL, but a revert does not.
    /// </summary>
    public Member? FindWriter(ClusterView view, IReadOnlyList<Loss> losses)
    {
        if (Wal.Comparison is not null || CopyPolicy.FindRevert(Wal, losses) is not null)
            return null;
        if (
            view.Primaries.FirstOrDefault(one => one.Id == Wal.Instance) is not { State: { } server } primary
            || server.System != Wal.System
        )
            return null;
        var hasSameHistory =
            server.Timeline == Wal.Timeline && Wal.Lineage?.FindFork(Lineage.Of(view, primary)) is null;
        return server.StartedAt == StartedAt || (IsPrecaution && view.Primaries.Count == 1 && hasSameHistory)
            ? primary
            : null;
    }
}

/// <summary>The states of a recording, in their usual order.</summary>
internal enum RecordingState
{
    /// <summary>Its end is not written yet.</summary>
    Streaming,
    Ended,

    /// <summary>Its end, its last commit and its damage are known.</summary>
    Surveyed,

    /// <summary>It has an export, which may lack rows.</summary>
    Decoded,

    /// <summary>A server or a complete export has its commits, so the budget may take it.</summary>
    Spare,
}

/// <summary>The changes of a recording. Of several that are due, the first comes first.</summary>
internal enum RecordingStep
{
    /// <summary>Write the end that its stream could not write, as on a full disk.</summary>
    Close,

    /// <summary>Find its end and its last commit, which needs no server.</summary>
    Survey,

    /// <summary>Find its fork in the WAL of a reverted primary.</summary>
    Compare,

    /// <summary>Derive its export.</summary>
    Decode,
    MarkSpare,
    Delete,
}
