using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>
/// Decides what becomes of a recording. An HA manager may have rewound its server without a warning, and then its last
/// commits are nowhere else.
/// </summary>
internal sealed class RecordingPolicy(SavingState state, SavingFacts facts)
{
    IReadOnlyList<Loss> Losses => field ??= facts.Ledger.Losses;

    ClusterView View => facts.View;

    /// <summary>Returns null if it stays as it is for now.</summary>
    public RecordingStep? Decide(StoredRecording recording)
    {
        if (View.Primaries.Count == 0 || recording.Wal.System != View.System)
            return null;
        if (recording.State is RecordingState.Streaming)
            return IsContinued(recording) && !state.Unclosed.Contains(recording.Wal.Path) ? null : RecordingStep.Close;
        if (recording.FindWriter(View, Losses) is { } writer)
            return DecideForWriter(recording, writer);
        if (recording.Wal.LastCommit is null)
            return IsContinued(recording) ? null : RecordingStep.Survey;
        // A fenced primary does not take over, so its fork is not that of the loss.
        if (View.Primaries.All(one => one.State is { IsFenced: true }) || facts.Branches.WaitingSince is not null)
            return null;
        return recording.Wal.Comparison is null && CopyPolicy.FindRevert(recording.Wal, Losses) is not null
            ? RecordingStep.Compare
            : DecideAbandoned(recording);
    }

    static RecordingStep? MarkSpare(StoredRecording recording) =>
        recording.State is RecordingState.Spare ? null : RecordingStep.MarkSpare;

    /// <summary>Checks whether WAL of its branch is still being streamed, into it or into a later recording.</summary>
    bool IsContinued(StoredRecording recording)
    {
        var revert = CopyPolicy.FindRevert(recording.Wal, Losses)?.Branch.Revert;
        return facts.TakenOver.Any(IsOwn)
            || state.IsAnyRunning(job => job is SavingJob.Record record && IsOwn(record.Target));

        bool IsOwn(RepairTarget target) =>
            (target.Instance, target.StartedAt) == (recording.Wal.Instance, recording.StartedAt)
            && (state.Streams.GetValueOrDefault(target)?.Since).MayBeBelow(revert?.At);
    }

    RecordingStep? DecideAbandoned(StoredRecording recording)
    {
        var wal = recording.Wal;
        var fork = CopyPolicy.FindFork(wal, Losses, View);
        var hasNoLostCommit = wal.Comparison is { Fork: null } unproven ? unproven.IsContained : wal.LastCommit <= fork;
        if (hasNoLostCommit)
        {
            // Until one primary is left, another one with an earlier fork may be kept.
            if (facts.Branches.Undisputed is null || Losses.Any(one => one.Outcome is null && wal.HasStartOf(one)))
                return null;
            return recording.IsPrecaution ? RecordingStep.Delete : MarkSpare(recording);
        }
        // Old WAL of a reverted timeline cannot be compared, and has nothing after the fork to decode.
        if (wal.To <= fork)
            return null;
        var hasOtherFork = fork is not null && recording.DecodedFor != fork && CopyPolicy.IsNeeded([wal], Losses);
        return facts.Policy.SavesRows && (recording.State is RecordingState.Surveyed || hasOtherFork)
            ? RecordingStep.Decode
            : null;
    }

    /// <summary>Gives up the recording of a server that is still a primary, unless its WAL may yet be lost.</summary>
    RecordingStep? DecideForWriter(StoredRecording recording, Member writer)
    {
        // The view may not show yet that the server has shut down.
        var isViewOutdated = recording.Wal.ReachesEnd && writer.KnownStart == recording.StartedAt;
        var isSettled =
            facts.Branches is { Undisputed: not null, WaitingSince: null }
            && !RevertJobs.AwaitsVerification(state, View, facts.Branches);
        if (isViewOutdated || !isSettled || CopyPolicy.IsNeeded([recording.Wal], Losses))
            return null;
        if (!recording.IsPrecaution || !facts.Policy.RecordsUnreplicatedWal || View.Members.Count == 1)
            return MarkSpare(recording);
        return state.FindWal(writer) switch
        {
            { IsReplicated: true } => RecordingStep.Delete,
            // While one member stays down, WAL that the others have must not keep newer WAL from being recorded.
            // A recording that was killed has more than it states, which only its survey shows.
            { SharedTo: var shared } when shared >= recording.Wal.To => recording.State is RecordingState.Ended
                ? RecordingStep.Survey
                : MarkSpare(recording),
            _ => null,
        };
    }
}
