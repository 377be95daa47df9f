namespace Primacy.Topology;

/// <summary>
/// The timeline history of an instance. It is valid until the instance's role, timeline or postmaster changes.
/// </summary>
internal sealed record TimelineHistory
{
    public required InstanceId Instance { get; init; }

    public required DateTimeOffset At { get; init; }

    /// <summary>Start time of the postmaster it was read from; a later one may use another data directory.</summary>
    public required DateTimeOffset StartedAt { get; init; }

    /// <summary>The timeline that the instance writes or follows; null if the role may not see it.</summary>
    public TimelineId? Timeline { get; init; }

    /// <summary>
    /// The ancestors of the timeline, oldest first; empty on timeline 1, null if the role may not read them.
    /// </summary>
    public EquatableArray<TimelineSwitch>? Switches { get; init; }

    /// <summary>
    /// Modification time of the history file in pg_wal, by the server's clock. It changes when a server is rewound or
    /// rebuilt, but not when it is merely reattached. Null if there is no such file or the role may not see it.
    /// </summary>
    public DateTimeOffset? HistoryWrittenAt { get; init; }

    /// <summary>The state of its pg_wal directory; null if the role may not see it.</summary>
    public WalDirectoryState? WalFiles { get; init; }

    public EquatableArray<MissingPrivilege> MissingPrivileges { get; init; }
}

/// <summary>The last position that two timeline histories have in common.</summary>
/// <param name="IsNested">
/// True if one history contains all timelines of the other; otherwise both branched off a third one.
/// </param>
internal readonly record struct HistoryFork(Lsn At, bool IsNested);

/// <summary>Compares timeline histories.</summary>
internal static class TimelineHistories
{
    /// <summary>
    /// Returns the last common position of two histories. If one contains the other, that is where the longer one left
    /// the other's timeline. Siblings diverged at the earlier of the positions where they left their parent. Null if a
    /// history is unknown, if they have nothing in common, or if they are equal: then only the WAL can show a
    /// difference.
    /// </summary>
    public static HistoryFork? FindFork(TimelineHistory a, TimelineHistory b)
    {
        if (Segments(a) is not { } one || Segments(b) is not { } other)
            return null;
        for (var i = 0; i < Math.Min(one.Length, other.Length); i++)
        {
            if (one[i].Timeline != other[i].Timeline)
                return i > 0 ? new(one[i - 1].End!.Value, IsNested: false) : null;
            if (one[i].End == other[i].End)
                continue;
            if (one[i].End is { } left && other[i].End is { } right)
                return new(Lsn.Min(left, right), IsNested: false);
            return new(one[i].End ?? other[i].End!.Value, IsNested: true);
        }
        return null;
    }

    /// <summary>Returns the position at which a history left one of its ancestors.</summary>
    public static Lsn? SwitchPointOf(this TimelineHistory history, TimelineId ancestor)
    {
        foreach (var point in history.Switches ?? [])
        {
            if (point.Parent == ancestor)
                return point.At;
        }
        return null;
    }

    /// <summary>Returns the timelines of a history with their ends; the last one has none.</summary>
    static (TimelineId Timeline, Lsn? End)[]? Segments(TimelineHistory history) =>
        history is { Switches: { } switches, Timeline: { } timeline }
            ? [.. switches.Select(s => (s.Parent, (Lsn?)s.At)), (timeline, null)]
            : null;
}

/// <summary>
/// The state of a pg_wal directory. All times are from the server's clock, so it does not need to be correct. A rebuilt
/// directory has only new files; a reattached one keeps old ones, even if they are recycled.
/// </summary>
/// <remarks>See https://www.postgresql.org/docs/current/functions-admin.html#FUNCTIONS-ADMIN-GENFILE.</remarks>
/// <param name="SegmentBytes">The size of its files; null in a view of version 0.5 or earlier.</param>
internal sealed record WalDirectoryState(
    DateTimeOffset ReadAt,
    DateTimeOffset OldestFileAt,
    Lsn FirstLsn,
    ulong? SegmentBytes = null
);
