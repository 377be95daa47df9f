namespace Primacy.CatchUp;

/// <summary>The request of a member that is about to be promoted.</summary>
/// <param name="System">Its system identifier.</param>
/// <param name="Marker">The name of a file that it has just created in pg_wal, by which the service finds it.</param>
/// <param name="WaitMilliseconds">The time for which the service may wait for the members.</param>
internal sealed record CatchUpRequest(string? System, string? Marker, int WaitMilliseconds);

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
);

/// <summary>A recording or a member that has WAL for a standby.</summary>
/// <param name="End">The end of its WAL; null for a recording, which may still grow.</param>
internal sealed record CatchUpSource(string Name, string? End);

/// <summary>The WAL that a standby has appended.</summary>
/// <param name="End">The end of its WAL afterwards.</param>
/// <param name="Refused">True if the hook refuses the promotion.</param>
internal sealed record CatchUpResult(string? End, long Transactions, bool Refused);

/// <summary>A catch-up cannot continue, for a reason that is given to the user.</summary>
internal sealed class CatchUpException(string message) : Exception(message);
