using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>
/// Parses the records of row changes. Their layout is the same in all supported versions. See heapam_xlog.h of
/// PostgreSQL.
/// </summary>
internal static class HeapRecord
{
    /// <summary>The bits of an operation code that contain the operation.</summary>
    public const byte Operations = 0x70;
    public const byte Insert = 0x00;
    public const byte Delete = 0x10;
    public const byte Update = 0x20;
    public const byte HotUpdate = 0x40;
    public const byte MultiInsert = 0x50;

    /// <summary>The operation of the storage manager that creates a file.</summary>
    public const byte CreateFile = 0x10;

    /// <summary>The operation that logs a whole page, as when pages are copied to another file.</summary>
    public const byte FullPage = 0xB0;

    /// <summary>The offset of the flags in the main data of updates and deletes.</summary>
    public const int FlagsAt = 7;

    /// <summary>The page was empty before the operation.</summary>
    const byte InitializesPage = 0x80;
    const byte MovesToPartition = 0x10;
    const int OffsetsAt = 4;
    const int OldOffsetAt = 4;
    const int NewOffsetAt = 12;

    /// <summary>Reads the former and the new position of a row; false if the record has an invalid layout.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(
        int operation,
        ReadOnlySpan<byte> main,
        uint oldBlock,
        uint block,
        out RowPosition from,
        out RowPosition to
    )
    {
        (from, to) = (default, default);
        if (operation is Update or HotUpdate && main.Length >= NewOffsetAt + sizeof(ushort))
            (from, to) = (ReadPosition(oldBlock, main, OldOffsetAt), ReadPosition(block, main, NewOffsetAt));
        else if (operation == Insert && main.Length >= sizeof(ushort))
            to = ReadPosition(block, main, 0);
        else if (operation == Delete && main.Length >= OldOffsetAt + sizeof(ushort))
            from = ReadPosition(block, main, OldOffsetAt);
        else
            return false;
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    static RowPosition ReadPosition(uint block, ReadOnlySpan<byte> main, int at) =>
        new(block, BinaryPrimitives.ReadUInt16LittleEndian(main.Slice(at, sizeof(ushort))));

    /// <summary>Returns whether a delete is half of an update that moves the row to another partition.</summary>
    public static bool IsMove(ReadOnlySpan<byte> main) =>
        main.Length > FlagsAt && (main[FlagsAt] & MovesToPartition) != 0;

    /// <summary>Returns an item of the result of <see cref="ReadOffsets"/>.</summary>
    public static ushort OffsetAt(ReadOnlySpan<byte> offsets, int index) =>
        offsets.IsEmpty
            ? (ushort)(index + 1)
            : BinaryPrimitives.ReadUInt16LittleEndian(offsets[(index * sizeof(ushort))..]);

    /// <summary>
    /// Returns the numbers of rows that were inserted into one page; none if the page was empty before, where they
    /// count from 1.
    /// </summary>
    /// <param name="count">The number of rows; negative if the record has an invalid layout.</param>
    public static ReadOnlySpan<byte> ReadOffsets(in WalRecord record, ReadOnlySpan<byte> main, out int count)
    {
        count = -1;
        if (main.Length < OffsetsAt)
            return default;
        var rows = BinaryPrimitives.ReadUInt16LittleEndian(main[2..]);
        if ((record.Operation & InitializesPage) != 0)
        {
            count = rows;
            return default;
        }
        if (main.Length < OffsetsAt + rows * sizeof(ushort))
            return default;
        count = rows;
        return main[OffsetsAt..];
    }
}
