using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>A WAL record with a valid checksum. It is valid until the reader moves on.</summary>
[method: MethodImpl(MethodImplOptions.AggressiveInlining)]
internal readonly ref struct WalRecord(Lsn lsn, Lsn end, WalFormat format, ReadOnlySpan<byte> bytes)
{
    internal const int HeaderBytes = 24;
    internal const int ChecksumOffset = 20;

    /// <summary>Maximum length of a record, rounded up.</summary>
    internal const uint BytesMax = 1 << 30;

    public Lsn Lsn { get; } = lsn;

    /// <summary>Start of the next record.</summary>
    public Lsn End { get; } = end;

    public WalFormat Format { get; } = format;

    /// <summary>The record, or the part of a long one that the reader keeps.</summary>
    public ReadOnlySpan<byte> Bytes { get; } = bytes;

    /// <summary>The length according to the header.</summary>
    public uint Length => LengthOf(Bytes);

    public bool IsComplete => (uint)Bytes.Length == Length;

    /// <summary>ID of the transaction or subtransaction; 0 if there is none.</summary>
    public uint TransactionId => BinaryPrimitives.ReadUInt32LittleEndian(Bytes[4..]);

    public ResourceManager ResourceManager => ResourceManagerOf(Bytes);

    /// <summary>The operation code of the resource manager.</summary>
    public byte Operation => (byte)(Bytes[16] & 0xF0);

    public uint Checksum => ChecksumOf(Bytes);

    internal static uint ChecksumOf(ReadOnlySpan<byte> header) =>
        BinaryPrimitives.ReadUInt32LittleEndian(header[ChecksumOffset..]);

    internal static ResourceManager ResourceManagerOf(ReadOnlySpan<byte> header) => (ResourceManager)header[17];

    internal static uint LengthOf(ReadOnlySpan<byte> header) => BinaryPrimitives.ReadUInt32LittleEndian(header);

    internal static Lsn PreviousOf(ReadOnlySpan<byte> header) =>
        new(BinaryPrimitives.ReadUInt64LittleEndian(header[8..]));
}

/// <summary>The file of a relation, as WAL names it.</summary>
/// <param name="Database">OID of the database; 0 for relations that all databases share.</param>
/// <param name="Number">The file number, which changes when a table is truncated or rewritten.</param>
internal readonly record struct RelationFile(uint Tablespace, uint Database, uint Number);

/// <summary>The reference of a record to a block of a relation.</summary>
/// <param name="Fork">The fork of the file; 0 for the main one, which contains the rows.</param>
/// <param name="Bytes">Size of the data and image that the record contains for the block.</param>
internal readonly record struct BlockReference(RelationFile File, byte Fork, uint Block, uint Bytes)
{
    /// <summary>Size of a reference that has no image and names its file.</summary>
    public const int PlainBytes = 19;

    const byte ForkBits = 0x0F;
    const byte HasImage = 0x10;
    const byte HasSameRelation = 0x80;
    const byte ImageHasHole = 1;

    public static bool IsPlain(byte flags) => (flags & (HasImage | HasSameRelation)) == 0;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static BlockReference ReadPlain(ReadOnlySpan<byte> bytes) =>
        new(
            new RelationFile(
                BinaryPrimitives.ReadUInt32LittleEndian(bytes[3..]),
                BinaryPrimitives.ReadUInt32LittleEndian(bytes[7..]),
                BinaryPrimitives.ReadUInt32LittleEndian(bytes[11..])
            ),
            (byte)(bytes[0] & ForkBits),
            BinaryPrimitives.ReadUInt32LittleEndian(bytes[15..]),
            BinaryPrimitives.ReadUInt16LittleEndian(bytes[1..])
        );

    /// <param name="previous">The file of the record's previous block, which may not be repeated.</param>
    public static bool TryRead(ref ByteCursor cursor, WalFormat format, RelationFile previous, out BlockReference block)
    {
        block = default;
        if (!cursor.TryRead(out byte flags) || !cursor.TryRead(out ushort data))
            return false;
        ushort image = 0;
        if ((flags & HasImage) != 0 && !TryReadImage(ref cursor, format, out image))
            return false;
        var file = previous;
        if ((flags & HasSameRelation) == 0 && !TryReadFile(ref cursor, out file))
            return false;
        var isRead = cursor.TryRead(out uint number);
        block = new BlockReference(file, (byte)(flags & ForkBits), number, (uint)data + image);
        return isRead;
    }

    public static bool TryReadFile(ref ByteCursor cursor, out RelationFile file)
    {
        var isRead =
            cursor.TryRead(out uint tablespace) & cursor.TryRead(out uint database) & cursor.TryRead(out uint number);
        file = new RelationFile(tablespace, database, number);
        return isRead;
    }

    static bool TryReadImage(ref ByteCursor cursor, WalFormat format, out ushort length)
    {
        if (!cursor.TryRead(out length) || !cursor.Skip(sizeof(ushort)) || !cursor.TryRead(out byte flags))
            return false;
        var hasHoleLength = (flags & format.CompressionFlags) != 0 && (flags & ImageHasHole) != 0;
        return !hasHoleLength || cursor.Skip(sizeof(ushort));
    }
}

/// <summary>Reads fields sequentially and returns false at the end of the data.</summary>
internal ref struct ByteCursor(ReadOnlySpan<byte> bytes)
{
    ReadOnlySpan<byte> _left = bytes;

    public readonly int Left => _left.Length;

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out byte value)
    {
        value = _left.IsEmpty ? (byte)0 : _left[0];
        return Skip(sizeof(byte));
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out ushort value) =>
        BinaryPrimitives.TryReadUInt16LittleEndian(_left, out value) && Skip(sizeof(ushort));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out uint value) =>
        BinaryPrimitives.TryReadUInt32LittleEndian(_left, out value) && Skip(sizeof(uint));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryRead(out ulong value) =>
        BinaryPrimitives.TryReadUInt64LittleEndian(_left, out value) && Skip(sizeof(ulong));

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool Skip(ulong bytes)
    {
        if (bytes > (ulong)_left.Length)
            return false;
        _left = _left[(int)bytes..];
        return true;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public bool TryTake(ulong bytes, out ReadOnlySpan<byte> taken)
    {
        var before = _left;
        var isAvailable = Skip(bytes);
        taken = isAvailable ? before[..(int)bytes] : default;
        return isAvailable;
    }
}

/// <summary>The content of a record after its header: the first two blocks and the main data.</summary>
internal readonly ref struct WalRecordContent
{
    const byte ShortMain = 255;
    const byte LongMain = 254;
    const byte Origin = 253;
    const byte TopTransaction = 252;
    const byte BlocksMax = 32;

    /// <summary>The first block; the default value without blocks.</summary>
    public BlockReference First { get; private init; }

    /// <summary>The second block; the default value without one.</summary>
    public BlockReference Second { get; private init; }

    /// <summary>File number of the first block's relation; 0 without blocks.</summary>
    public uint Relation => First.File.Number;

    /// <summary>The main data of the resource manager; may be truncated if the record is not complete.</summary>
    public ReadOnlySpan<byte> Main { get; private init; }

    /// <summary>Parses the record; returns an empty value if its layout is invalid.</summary>
    /// <remarks>Most records have short main data and at most one block, whose fields are at fixed offsets.</remarks>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static WalRecordContent Of(in WalRecord record)
    {
        if (TryReadMainOnly(record, out var main))
            return new WalRecordContent { Main = main };
        return TryReadOneBlock(record, out var block, out main)
            ? new WalRecordContent { First = block, Main = main }
            : OfAnyLayout(record);
    }

    /// <summary>Parses a record with nothing but short main data; false for all others.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryReadMainOnly(in WalRecord record, out ReadOnlySpan<byte> main)
    {
        var content = record.Bytes[WalRecord.HeaderBytes..];
        var isMainOnly = content is [ShortMain, var length, ..] && content.Length == 2 + length;
        main = isMainOnly ? content[2..] : default;
        return isMainOnly;
    }

    /// <summary>Parses a record with one block, no image and short main data; false for all others.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryReadOneBlock(in WalRecord record, out BlockReference block, out ReadOnlySpan<byte> main)
    {
        const int BlockAt = WalRecord.HeaderBytes + 1;
        const int MainHeaderAt = BlockAt + BlockReference.PlainBytes;
        var bytes = record.Bytes;
        if (
            bytes.Length > MainHeaderAt + 1
            && bytes[WalRecord.HeaderBytes] == 0
            && BlockReference.IsPlain(bytes[BlockAt])
            && bytes[MainHeaderAt] == ShortMain
        )
        {
            block = BlockReference.ReadPlain(bytes.Slice(BlockAt, BlockReference.PlainBytes));
            var mainAt = MainHeaderAt + 2 + (int)block.Bytes;
            if (bytes.Length - mainAt == bytes[MainHeaderAt + 1])
            {
                main = bytes[mainAt..];
                return true;
            }
        }
        block = default;
        main = default;
        return false;
    }

    internal static WalRecordContent OfAnyLayout(in WalRecord record)
    {
        var cursor = new ByteCursor(record.Bytes[WalRecord.HeaderBytes..]);
        var (left, main) = ((long)record.Length - WalRecord.HeaderBytes, 0L);
        var beyond = left - cursor.Left;
        var (first, second) = (default(BlockReference), default(BlockReference));
        var (block, blocks) = (default(BlockReference), 0);
        long data = 0;
        while (cursor.Left + beyond > data)
        {
            if (!cursor.TryRead(out byte id))
                return default;
            if (id <= BlocksMax)
            {
                if (!BlockReference.TryRead(ref cursor, record.Format, block.File, out block))
                    return default;
                if (blocks == 0)
                    first = block;
                else if (blocks == 1)
                    second = block;
                blocks++;
                data += block.Bytes;
            }
            else if (TryReadPart(ref cursor, id, out var bytes))
            {
                data += bytes;
                main = id is ShortMain or LongMain ? bytes : main;
            }
            else
                return default;
        }
        var mainAt = record.Length - main;
        return data == cursor.Left + beyond && mainAt <= record.Bytes.Length
            ? new WalRecordContent
            {
                First = first,
                Second = second,
                Main = record.Bytes[(int)mainAt..],
            }
            : default;
    }

    /// <summary>Reads a part that is not a block, and the size of the main data that it announces.</summary>
    static bool TryReadPart(ref ByteCursor cursor, byte id, out uint bytes)
    {
        bytes = 0;
        switch (id)
        {
            case ShortMain:
                var isShortRead = cursor.TryRead(out byte count);
                bytes = count;
                return isShortRead;
            case LongMain:
                return cursor.TryRead(out bytes);
            case Origin:
                return cursor.Skip(sizeof(ushort));
            case TopTransaction:
                return cursor.Skip(sizeof(uint));
            default:
                return false;
        }
    }
}

/// <summary>
/// The resource managers of PostgreSQL. The numbers are the same in all supported versions; extensions use 128 and
/// above. See https://www.postgresql.org/docs/current/custom-rmgr.html.
/// </summary>
internal enum ResourceManager : byte
{
    Xlog = 0,
    Transaction = 1,
    Storage = 2,
    Clog = 3,
    Database = 4,
    Tablespace = 5,
    MultiXact = 6,
    RelationMap = 7,
    Standby = 8,
    Heap2 = 9,
    Heap = 10,
    BTree = 11,
    Hash = 12,
    Gin = 13,
    Gist = 14,
    Sequence = 15,
    SpGist = 16,
    Brin = 17,
    CommitTimestamp = 18,
    ReplicationOrigin = 19,
    Generic = 20,
    LogicalMessage = 21,
}
