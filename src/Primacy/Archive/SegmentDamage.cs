using System.Buffers.Binary;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Archive;

/// <summary>
/// Distinguishes damage within a segment from the end of its WAL. Invalid bytes alone prove nothing, because a standby
/// leaves half a record or the content of a recycled file there. But each record has the position of its predecessor,
/// so only damage is followed by positions beyond the last valid record.
/// </summary>
internal static class SegmentDamage
{
    /// <summary>The search ends after this many pages in a row that are empty or recycled.</summary>
    const int UnwrittenPagesMax = 128;

    /// <summary>Reads the valid records of a segment, which may be partial.</summary>
    public static BranchScan Scan(Stream segment, Lsn start, ulong segmentBytes)
    {
        var scan = new BranchScan(start, start, segmentBytes);
        var page = new byte[WalReader.PageBytes];
        while (scan.Next is { } next && TryRead(segment, next.BytesSince(start), page))
            scan.Add(next, page);
        return scan;
    }

    /// <param name="start">The position that the segment's name states.</param>
    public static bool HidesRecords(Stream segment, Lsn start)
    {
        var end = Scan(segment, start, (ulong)segment.Length).End;
        var page = new byte[WalReader.PageBytes];
        var at = end.SegmentStart(WalReader.PageBytes);
        for (
            var unwritten = 0;
            unwritten < UnwrittenPagesMax && TryRead(segment, at.BytesSince(start), page);
            at = new(at.Value + WalReader.PageBytes)
        )
        {
            unwritten = WalPageHeader.Read(page).Address == at ? 0 : unwritten + 1;
            if (unwritten == 0 && HasRecordAfter(end, page))
                return true;
        }
        return false;
    }

    /// <summary>The last page of a partial file is filled with zeros.</summary>
    static bool TryRead(Stream segment, ulong offset, byte[] page)
    {
        if ((long)offset >= segment.Length)
            return false;
        segment.Position = (long)offset;
        page.AsSpan(segment.ReadAtLeast(page, page.Length, throwOnEndOfStream: false)).Clear();
        return true;
    }

    static bool HasRecordAfter(Lsn end, ReadOnlySpan<byte> page)
    {
        var header = WalPageHeader.Read(page);
        for (var offset = header.Bytes; offset < page.Length; offset += sizeof(ulong))
        {
            var previous = BinaryPrimitives.ReadUInt64LittleEndian(page[offset..]);
            if (previous >= end.Value && previous < header.Address.Value + (ulong)offset)
                return true;
        }
        return false;
    }
}
