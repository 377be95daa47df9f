namespace Primacy.Saving.CatchUp;

/// <summary>The request of a member that is about to be promoted.</summary>
/// <param name="System">Its system identifier.</param>
/// <param name="Marker">The name of a file that it has just created in pg_wal, by which the service finds it.</param>
/// <param name="WaitMilliseconds">The time for which the service may wait for the other members.</param>
internal sealed record CatchUpRequest(string? System, string? Marker, int WaitMilliseconds)
{
    /// <summary>The multiple of the wait that the calling member gets, because a catch-up needs its answer.</summary>
    public const int WaitsForCaller = 5;

    /// <summary>True to catch up a standby that has not streamed since its start.</summary>
    public bool? Restarted { get; init; }
}

/// <summary>The state of that member, and the sources of WAL that continues its history.</summary>
/// <param name="History">Its timeline after each ancestor: "1@0/5000 2".</param>
/// <param name="End">The end of the WAL that it has received or replayed.</param>
/// <param name="KnownEnd">The position that its timeline is known to have reached.</param>
/// <param name="ArchivedTo">The end of the segments that it need not archive.</param>
/// <param name="Obstacle">The reason why it is left alone; null if it may get WAL.</param>
/// <param name="Outdated">True if it lacks the history of the last primary.</param>
internal sealed record CatchUpOffer(
    string Id,
    string Member,
    string History,
    long SegmentBytes,
    string End,
    string KnownEnd,
    string ArchivedTo,
    string? Obstacle,
    bool Outdated,
    IReadOnlyList<CatchUpSource> Sources
)
{
    /// <summary>The position that its WAL must not reach; null if there is none.</summary>
    public string? Limit { get; init; }

    public string? LimitReason { get; init; }

    /// <summary>True if its archive_command may fail for a file that is already archived.</summary>
    public bool StrictArchive { get; init; }

    /// <summary>Always true. A member that still runs 0.8 waits for the replay only if this is set.</summary>
    public bool ReportsReplay { get; init; }
}

/// <summary>The request to wait until the standby has replayed the record that starts at a position.</summary>
internal sealed record CatchUpReplayRequest(string? Record, int WaitMilliseconds);

/// <summary>The state of that replay.</summary>
/// <param name="Sleeping">The startup process, if it sleeps until its next attempt to read pg_wal.</param>
/// <param name="Blockers">The processes for which the replay waits: the WAL receiver, or sessions.</param>
internal sealed record CatchUpReplay(bool Done, int? Sleeping, IReadOnlyList<int> Blockers);

/// <summary>A recording or a member that has WAL for a standby.</summary>
/// <param name="End">The end of its WAL; null for a recording, which may still grow.</param>
internal sealed record CatchUpSource(string Name, string? End);

/// <summary>The WAL that a standby has appended.</summary>
/// <param name="End">The end of its WAL afterwards.</param>
/// <param name="Refused">True if the hook refuses the promotion.</param>
internal sealed record CatchUpResult(string? End, long Transactions, bool Refused);

/// <summary>A catch-up cannot continue, for a reason that is given to the user.</summary>
internal sealed class CatchUpException(string message) : Exception(message);
