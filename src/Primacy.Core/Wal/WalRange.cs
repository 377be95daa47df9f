using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>A range of WAL and the timeline under which a server stores it.</summary>
internal readonly record struct WalRange(TimelineId Timeline, Lsn From, Lsn To)
{
    /// <summary>
    /// Returns the first range to request when reading from a position. The segment in which a timeline was left is
    /// stored under the new timeline, earlier ones under the old one.
    /// </summary>
    /// <param name="current">The server's timeline.</param>
    /// <param name="switches">The ancestors of the timeline, oldest first.</param>
    public static WalRange First(
        TimelineId current,
        EquatableArray<TimelineSwitch> switches,
        ulong segmentBytes,
        Lsn from,
        Lsn to
    )
    {
        foreach (var one in switches)
        {
            var left = one.At.SegmentStart(segmentBytes);
            if (from < left)
                return new WalRange(one.Parent, from, left < to ? left : to);
        }
        return new WalRange(current, from, to);
    }
}
