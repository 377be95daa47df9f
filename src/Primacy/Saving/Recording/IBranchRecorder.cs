using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>Records what a primary has written since the fork, so that fencing it loses nothing.</summary>
internal interface IBranchRecorder
{
    /// <summary>
    /// Checks whether the WAL since the fork can be recorded: privileges, WAL that still exists, free disk space.
    /// </summary>
    ValueTask<ActionAvailability> CheckAvailabilityAsync(RepairTarget loser, Lsn fork, CancellationToken cancellation);

    /// <summary>Checks whether a future branch of a member of any role could be recorded.</summary>
    ValueTask<ActionAvailability> CheckReadinessAsync(RepairTarget member, CancellationToken cancellation) =>
        new(ActionAvailability.NotApplicable);

    /// <summary>
    /// Starts recording, and returns when the first bytes are durable. Recording continues in the background until it
    /// is complete or disposed of.
    /// </summary>
    Task<RecordingStart> StartAsync(RepairTarget loser, Lsn fork, CancellationToken cancellation);

    /// <summary>Marks recordings as ended that were in progress when the process ended.</summary>
    void CloseInterrupted();
}

/// <summary>The end of a recording.</summary>
/// <param name="Fault">Why it may be incomplete, as a sentence; null if it has all that the server wrote.</param>
internal sealed record RecordingResult(Lsn UpTo, string? Fault);

internal abstract record RecordingStart
{
    RecordingStart() { }

    public sealed record Started(IBranchRecording Recording) : RecordingStart;

    /// <summary>Nothing is recorded, for a reason that is given as a sentence.</summary>
    public sealed record Refused(string Reason) : RecordingStart;
}

/// <summary>A branch that is being saved. Its files stay when it is disposed of.</summary>
internal interface IBranchRecording : IAsyncDisposable
{
    /// <summary>The directory of the files.</summary>
    string Directory { get; }

    /// <summary>The position up to which WAL is durable.</summary>
    Lsn FlushedLsn { get; }

    /// <summary>
    /// The reason why recording has failed, as a sentence; null while it continues and after the stream has ended.
    /// </summary>
    string? Fault { get; }

    /// <summary>
    /// Waits until everything is durable that the server had written when recording started. Returns null then, and
    /// otherwise why that will not happen, as a sentence.
    /// </summary>
    Task<string?> CatchUpAsync(CancellationToken cancellation);

    /// <summary>
    /// Waits for the end of the branch: the server has ended its stream by shutting down or, if its writes were
    /// blocked, everything up to the position at which it has stopped is durable.
    /// </summary>
    /// <param name="stoppedAt">The position at which WAL has stopped; null if the server shuts down.</param>
    /// <param name="cancellation">Ends the wait; the files stay.</param>
    Task<RecordingResult> CompleteAsync(Lsn? stoppedAt, CancellationToken cancellation);
}
