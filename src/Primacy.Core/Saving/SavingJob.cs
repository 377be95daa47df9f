using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>Work that the executor runs in the background. Equal jobs never run at the same time.</summary>
internal abstract record SavingJob
{
    SavingJob() { }

    /// <summary>Streams the WAL of a postmaster, as <see cref="SavingState.Streams"/> describes.</summary>
    public sealed record Record(RepairTarget Target) : SavingJob;

    /// <summary>Holds the temporary slot of <see cref="RetentionPolicy"/>.</summary>
    public sealed record Retain(InstanceId Member) : SavingJob;

    /// <summary>Holds a copy of the last segment of a standby, up to the end of its WAL.</summary>
    public sealed record KeepSegment(InstanceId Standby, DateTimeOffset StartedAt, Lsn End) : SavingJob;

    /// <summary>Checks that a postmaster has the WAL up to a position, and otherwise opens a loss.</summary>
    /// <param name="Witness">A standby that has that position, or the primary itself before its restart.</param>
    public sealed record Verify(InstanceId Primary, DateTimeOffset StartedAt, InstanceId Witness, Lsn Position)
        : SavingJob;

    /// <summary>Checks the files of a standby for an unobserved promotion, which opens a loss.</summary>
    /// <param name="StartedAt">Distinguishes its restarts.</param>
    public sealed record Inspect(RestartedStandby Standby, DateTimeOffset? StartedAt) : SavingJob;

    /// <summary>Checks the copies of a member's hook for commits without an entry, which open a loss.</summary>
    public sealed record Search(InstanceId Member) : SavingJob;

    /// <summary>Counts and exports the rows of diverged servers.</summary>
    public sealed record Export : SavingJob;

    /// <summary>Measures the disk and the budget, and fails if no export could begin.</summary>
    public sealed record CheckRoom : SavingJob;

    /// <summary>Asks the servers about the losses, and gives the ledger its copies.</summary>
    /// <param name="Newest">The key of the newest loss, so that a new one is read without a pause.</param>
    public sealed record ReadEvidence(string Newest) : SavingJob;

    /// <summary>Saves what a member has of a branch. Each postmaster is asked once for each purpose.</summary>
    public sealed record Fetch(BranchKey Branch, InstanceId Member, DateTimeOffset StartedAt, FetchKind Kind)
        : SavingJob
    {
        /// <summary>True if only the copies of its hook are read. It is asked again after its rejoin.</summary>
        public bool IsBeforeRejoin { get; init; }
    }

    /// <summary>Reads the recordings on disk, and gives the ledger its copies.</summary>
    public sealed record List : SavingJob;

    /// <summary>Takes a recording to its next state.</summary>
    public sealed record Advance(string Path, RecordingStep Step) : SavingJob;
}

/// <summary>The purposes of a fetch.</summary>
internal enum FetchKind
{
    /// <summary>The files that a rewind or a hook has left on a rejoined member.</summary>
    KeptFiles,

    /// <summary>The same files again, because the export has turned out to lack rows.</summary>
    PageImages,

    /// <summary>The WAL of a standby that is ahead of its reverted primary.</summary>
    StandbyWal,
}

/// <summary>Identifies an entry of the ledger across its incidents. The fork of a revert may still change.</summary>
internal sealed record BranchKey(string Label, Lsn? Fork, BranchRevert? Revert)
{
    public static BranchKey Of(Loss loss) =>
        new(loss.Label, loss.Branch.Revert is null ? loss.Fork : null, loss.Branch.Revert);
}

/// <summary>The end of a job.</summary>
/// <param name="Reason">The cause of a failure, as a sentence.</param>
internal sealed record JobResult(JobOutcome Outcome, string? Reason = null)
{
    public static JobResult Done { get; } = new(JobOutcome.Done);

    /// <summary>True if a fetch has added a copy.</summary>
    public bool HasSaved { get; init; }

    /// <summary>The result of <see cref="SavingJob.List"/>.</summary>
    public EquatableArray<StoredRecording> Recordings { get; init; }

    public bool IsFailure => Outcome is not (JobOutcome.Done or JobOutcome.Interrupted);
}

/// <summary>The ways in which a job ends.</summary>
internal enum JobOutcome
{
    Done,

    /// <summary>It was stopped, or its server has vanished. It may start again at once.</summary>
    Interrupted,
    Failed,

    /// <summary>Primacy's role may not read the files of the member.</summary>
    Refused,

    /// <summary>The member has commits that could not be saved.</summary>
    Unsaved,
}
