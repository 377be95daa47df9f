using System.Runtime.CompilerServices;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Reads the records that follow another one on the same page, as almost all do. It stops before anything else: a
/// record that is invalid, is not all there, or may end its segment.
/// </summary>
/// <param name="bytes">The available rest of the page.</param>
/// <param name="start">Its position.</param>
/// <param name="previous">The position of the record before.</param>
internal ref struct PageRecords(ReadOnlySpan<byte> bytes, Lsn start, Lsn previous, WalFormat format)
{
    ReadOnlySpan<byte> _rest = bytes;

    /// <summary>The position of the last record that was read.</summary>
    public Lsn Previous { get; private set; } = previous;

    /// <summary>The position of the next record.</summary>
    public Lsn Next { get; private set; } = start;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out WalRecord record)
    {
        var rest = _rest;
        if (
            rest.Length < WalRecord.HeaderBytes
            || WalRecord.LengthOf(rest) is not (>= WalRecord.HeaderBytes and var length)
            || WalReader.Align(length) > (uint)rest.Length
            || WalRecord.ResourceManagerOf(rest) == ResourceManager.Xlog
            || WalRecord.PreviousOf(rest) != Previous
            || WalRecord.ChecksumOf(rest) != Crc32C.OfRecord(rest[..(int)length])
        )
        {
            record = default;
            return false;
        }
        (Previous, Next) = (Next, new Lsn(Next.Value + WalReader.Align(length)));
        _rest = rest[(int)WalReader.Align(length)..];
        record = new WalRecord(Previous, Next, format, rest[..(int)length]);
        return true;
    }
}
