using System.Collections.Immutable;
using Primacy.Losses;
using Primacy.Repair;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving;

/// <summary>What the saving of one cluster remembers. None of it is stored: the ledger and the files suffice.</summary>
internal sealed record SavingState
{
    /// <summary>An interrupted decoding is repeated for about four minutes. Then its result stays.</summary>
    const int InterruptionsMax = 8;

    public static SavingState Initial { get; } = new();

    /// <summary>The running or last attempt of each job.</summary>
    public ImmutableDictionary<SavingJob, Attempt> Attempts { get; init; } =
        ImmutableDictionary<SavingJob, Attempt>.Empty;

    /// <summary>The servers to record. One whose recording has ended stays, so that none is started twice.</summary>
    public ImmutableDictionary<RepairTarget, WantedStream> Streams { get; init; } =
        ImmutableDictionary<RepairTarget, WantedStream>.Empty;

    public ImmutableDictionary<InstanceId, FollowedWal> Primaries { get; init; } =
        ImmutableDictionary<InstanceId, FollowedWal>.Empty;

    public ImmutableDictionary<InstanceId, Retention> Retentions { get; init; } =
        ImmutableDictionary<InstanceId, Retention>.Empty;

    /// <summary>The fetches that were refused, or have left commits. That outlasts a restart of the member.</summary>
    public EquatableArray<(SavingJob.Fetch Job, JobResult Result)> Obstacles { get; init; }

    /// <summary>The recordings at the last listing.</summary>
    public EquatableArray<StoredRecording> Recordings { get; init; }

    public Listing Listing { get; init; }

    /// <summary>The primary's history when the last listing was requested; null if none was known.</summary>
    public Lineage? ListedFor { get; init; }

    /// <summary>The recordings whose stream has ended without closing them. A later stream has another.</summary>
    public EquatableArray<string> Unclosed { get; init; }

    /// <summary>The last decision about copies, and the incidents of the ledger then; null if one is due.</summary>
    public (TimeSpan At, int Incidents)? Review { get; init; }

    /// <summary>True if nothing is followed, so that only an incident or another policy needs a step.</summary>
    public bool IsIdle =>
        Listing is Listing.Current
        && Recordings is []
        && Streams.IsEmpty
        && Retentions.IsEmpty
        && !IsAnyRunning(job => job is SavingJob.KeepSegment);

    public bool IsRunning(SavingJob job) => Attempts.GetValueOrDefault(job) is { IsRunning: true };

    public bool IsAnyRunning(Func<SavingJob, bool> matches) =>
        Attempts.Any(one => one.Value.IsRunning && matches(one.Key));

    public bool HasEnded(SavingJob job) => Attempts.GetValueOrDefault(job)?.Outcome is not null;

    public int CountFailures(SavingJob job) => Attempts.GetValueOrDefault(job)?.Failures ?? 0;

    public bool IsLastAttempt(SavingJob job) => CountFailures(job) >= InterruptionsMax;

    /// <summary>Returns null unless the member responds, and was a primary with standbys at the last step.</summary>
    public UnreplicatedWal? FindWal(Member member) =>
        Primaries.GetValueOrDefault(member.Id) is { } known && known.StartedAt == member.State?.StartedAt
            ? known.Wal
            : null;
}

/// <summary>The runs of one job.</summary>
/// <param name="At">The start of the running one, or else the end of the last one.</param>
internal sealed record Attempt(TimeSpan At)
{
    public bool IsRunning { get; init; }

    public bool IsStopping { get; init; }

    /// <summary>True if a person has asked for another run, and may have removed the cause of a failure.</summary>
    public bool IsRequested { get; init; }

    /// <summary>The end of the last run; null until the first one has ended.</summary>
    public JobOutcome? Outcome { get; init; }

    public TimeSpan Took { get; init; }

    /// <summary>The failed runs since the last other one.</summary>
    public int Failures { get; init; }

    /// <summary>Returns a pause that doubles with each failure.</summary>
    public TimeSpan BackOff(TimeSpan first, TimeSpan longest) =>
        TimeSpan.FromSeconds(
            Math.Min(first.TotalSeconds * Math.Pow(2, Math.Max(0, Failures - 1)), longest.TotalSeconds)
        );
}

/// <summary>The decision to record a server, and the time of the view in which it was first taken.</summary>
internal sealed record WantedStream(RecordingNeed Need, DateTimeOffset Since);

/// <summary>The WAL of a postmaster that other members lack.</summary>
internal sealed record FollowedWal(DateTimeOffset StartedAt, UnreplicatedWal? Wal);

/// <summary>Whether <see cref="SavingState.Recordings"/> are those on disk. Only then is one changed.</summary>
internal enum Listing
{
    Outdated,
    Requested,
    Current,
}
