using System.Buffers.Binary;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// The header of a WAL page. Its layout is the same in all supported versions, except for the magic number and one
/// flag.
/// </summary>
internal readonly record struct WalPageHeader(ushort Magic, ushort Flags, Lsn Address, uint RestBytes)
{
    public const int ShortBytes = 24;
    public const int LongBytes = 40;

    const ushort RestFlag = 1;
    const ushort LongFlag = 2;

    /// <summary>The first page of a segment has a long header.</summary>
    public int Bytes => (Flags & LongFlag) != 0 ? LongBytes : ShortBytes;

    /// <summary>True if the page starts with the continuation of a record.</summary>
    public bool BeginsWithRest => (Flags & RestFlag) != 0;

    /// <summary>Checks whether the previous record was cut off by a crash and has no continuation.</summary>
    public bool IsRestOverwritten(WalFormat format) => (Flags & format.OverwriteFlag) != 0;

    public static ushort ReadMagic(ReadOnlySpan<byte> page) => BinaryPrimitives.ReadUInt16LittleEndian(page);

    /// <summary>Requires at least <see cref="ShortBytes"/> bytes.</summary>
    public static WalPageHeader Read(ReadOnlySpan<byte> page) =>
        new(
            ReadMagic(page),
            BinaryPrimitives.ReadUInt16LittleEndian(page[2..]),
            new Lsn(BinaryPrimitives.ReadUInt64LittleEndian(page[8..])),
            BinaryPrimitives.ReadUInt32LittleEndian(page[16..])
        );

    public static TimelineId Timeline(ReadOnlySpan<byte> page) =>
        new(BinaryPrimitives.ReadUInt32LittleEndian(page[4..]));

    public static SystemIdentifier System(ReadOnlySpan<byte> longHeader) =>
        new(BinaryPrimitives.ReadUInt64LittleEndian(longHeader[24..]));

    public static uint SegmentBytes(ReadOnlySpan<byte> longHeader) =>
        BinaryPrimitives.ReadUInt32LittleEndian(longHeader[32..]);

    public static uint PageBytes(ReadOnlySpan<byte> longHeader) =>
        BinaryPrimitives.ReadUInt32LittleEndian(longHeader[36..]);
}
