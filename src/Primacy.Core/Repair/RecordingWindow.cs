using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Decides which segments a recording fetches and keeps within its share of the store.</summary>
internal sealed class RecordingWindow(RecordingNeed need, ulong segmentBytes, long bytesMax)
{
    /// <summary>Transactions that commit after a fork may have changed rows before it.</summary>
    const ulong SegmentsBeforeFork = 2;

    /// <summary>The start of the stream. The backlog of one member must not delay the WAL that all lack.</summary>
    public Lsn Start => Lsn.Max(need.From, GoBack(need.UrgentFrom, SegmentsBeforeFork));

    /// <summary>WAL that all members have may take half of the share before its compression.</summary>
    public Lsn EarliestKept =>
        GoBack(
            need.From,
            Math.Min((ulong)bytesMax / segmentBytes / 2, need.IsRolling ? SegmentsBeforeFork : ulong.MaxValue)
        );

    /// <param name="images">The position since which the images of pages are wanted.</param>
    public Lsn FindEarliestNeeded(Lsn images) =>
        Lsn.Max(Lsn.Min(GoBack(need.From, SegmentsBeforeFork), images.SegmentStart(segmentBytes)), EarliestKept);

    /// <summary>
    /// Returns the segment to give up for newer WAL; null if no other member has any. While a member is down for long,
    /// that is one from the middle: the first ones can be merged into that member, and the last ones into the others.
    /// </summary>
    /// <param name="segments">The stored segments, oldest first.</param>
    public Lsn? FindDispensable(IReadOnlyList<StoredSegment> segments)
    {
        var (half, bytes, found) = (segments.Sum(one => one.Bytes) / 2, 0L, (Lsn?)null);
        foreach (var segment in segments.Where(one => one.Start < GoBack(need.UrgentFrom, 1)))
        {
            (found, bytes) = (segment.Start, bytes + segment.Bytes);
            if (segment.Start < GoBack(need.From, SegmentsBeforeFork) || bytes > half)
                break;
        }
        return found;
    }

    /// <summary>Returns the finished segments that may give way. Without a lag, the last ones stay.</summary>
    public List<StoredSegment> SelectYielding(IEnumerable<StoredSegment> finished) =>
        [.. finished.Where(one => !need.IsReplicated || one.Start < GoBack(need.From, 1))];

    /// <summary>
    /// Returns the segment to give up for another cluster; null if none may go. Of the WAL that no other member has,
    /// that is the last one, because a merge ends at the first hole.
    /// </summary>
    public Lsn? FindYielding(IEnumerable<StoredSegment> finished) =>
        SelectYielding(finished) is [.., var last] yielding ? FindDispensable(yielding) ?? last.Start : null;

    /// <summary>WAL begins with the second segment.</summary>
    Lsn GoBack(Lsn from, ulong segments)
    {
        var number = from.Value / segmentBytes;
        return new Lsn((number > segments ? number - segments : 1) * segmentBytes);
    }
}

/// <summary>A segment with the size of its file.</summary>
internal readonly record struct StoredSegment(Lsn Start, long Bytes);
