using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>Decides what becomes of the recording of a server that is no longer that primary.</summary>
internal static class RecordingPolicy
{
    /// <param name="decoding">The state of its scripts.</param>
    public static RecordingStep Decide(
        SavedCopy wal,
        DecodingState decoding,
        IReadOnlyList<Loss> losses,
        ClusterView view,
        BranchTracker branches
    )
    {
        if (wal.LastCommit is null)
            return RecordingStep.Survey;
        // A fenced primary does not take over, so its fork is not that of the loss.
        if (view.Primaries.All(one => one.State is { IsFenced: true }) || branches.WaitingSince is not null)
            return RecordingStep.Wait;
        var fork = CopyPolicy.FindFork(wal, losses, view);
        // Until one primary is left, another one with an earlier fork may be kept.
        if (wal.LastCommit <= fork)
            return branches.Undisputed is null || losses.Any(one => one.Outcome is null && wal.HasStartOf(one))
                ? RecordingStep.Wait
                : RecordingStep.Release;
        var hasOtherFork = fork is not null && decoding.Fork != fork && CopyPolicy.IsNeeded([wal], losses);
        return decoding.IsAllowed && (!decoding.IsDone || hasOtherFork) ? RecordingStep.Decode : RecordingStep.Keep;
    }
}

/// <summary>The state of the scripts of a recording.</summary>
/// <param name="IsAllowed">True if the rows of the cluster may be written to the state directory.</param>
/// <param name="IsDone">True if the recording was decoded, or is known not to be the only copy.</param>
/// <param name="Fork">The fork for which it was decoded; null if unknown.</param>
internal sealed record DecodingState(bool IsAllowed, bool IsDone, Lsn? Fork);

/// <summary>The next step for a recording.</summary>
internal enum RecordingStep
{
    Keep,
    Wait,

    /// <summary>Find its end and its last commit, which needs no server.</summary>
    Survey,

    /// <summary>Derive its merge scripts.</summary>
    Decode,

    /// <summary>Give it up, because it has no commit that the primary lacks.</summary>
    Release,
}
