namespace Primacy.Topology;

/// <summary>
/// A member with WAL that another primary's branch lacks. This has to be remembered, because it is not visible later: a
/// server that is attached to the other branch without pg_rewind streams without lag although its data differs
/// permanently.
/// </summary>
internal sealed record DivergedMember
{
    public required InstanceId Instance { get; init; }

    /// <summary>The primary of its branch: the member itself, or the one it followed.</summary>
    public required InstanceId BranchPrimary { get; init; }

    /// <summary>The primary whose branch lacks the data.</summary>
    public required InstanceId OtherPrimary { get; init; }

    /// <summary>The timeline of its branch.</summary>
    public TimelineId? Timeline { get; init; }

    /// <summary>
    /// The timeline of the other branch. PostgreSQL cannot distinguish two branches with the same number.
    /// </summary>
    public TimelineId? OtherTimeline { get; init; }

    /// <summary>The fork point, or an upper bound; null if unknown.</summary>
    public Lsn? Fork { get; init; }

    /// <summary>The last observed position on its branch.</summary>
    public required Lsn ReachedLsn { get; init; }

    /// <summary>Time of that observation.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>Start time of its postmaster at that time.</summary>
    public DateTimeOffset? StartedAt { get; init; }

    /// <summary>
    /// Modification time of the timeline's history file. A different time proves that the server has been rewound or
    /// rebuilt.
    /// </summary>
    public DateTimeOffset? HistoryWrittenAt { get; init; }

    /// <summary>The postmasters observed since then; null if there were none.</summary>
    public PostmasterHistory? Postmasters { get; init; }

    /// <summary>
    /// The process ID of the WAL receiver that streamed when it was found, as long as no member lists it. Null once
    /// that stream has ended. It is not stored.
    /// </summary>
    public int? UnlistedReceiver { get; init; }

    /// <summary>True for a former primary without a known divergence.</summary>
    internal bool IsFormerPrimary => OtherPrimary == Instance;

    /// <summary>Minimum amount of WAL after the fork.</summary>
    public ulong Bytes => Fork is { } fork ? ReachedLsn.BytesSince(fork) : 0;
}

/// <summary>
/// The last two postmasters of a server, by the server's clock. If all its WAL files are newer than the previous
/// postmaster, the data directory was replaced.
/// </summary>
/// <param name="SeenAt">
/// Time at which the current postmaster was last reachable; null if the server's clock is unknown.
/// </param>
/// <param name="PreviousSeenAt">Time at which the previous postmaster was last reachable; null if unknown.</param>
internal sealed record PostmasterHistory(
    DateTimeOffset StartedAt,
    DateTimeOffset? SeenAt,
    DateTimeOffset? PreviousSeenAt
);
