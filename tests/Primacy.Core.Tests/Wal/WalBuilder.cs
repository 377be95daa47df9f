using System.Buffers.Binary;
using System.Numerics;
using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>Creates WAL in memory, as a server writes it.</summary>
sealed class WalBuilder(ulong start, ushort magic = WalBuilder.Magic18)
{
    public const ushort Magic18 = 0xD118;
    public const ushort Magic19 = 0xD122;
    public const int PageBytes = 8192;
    public const uint SegmentBytes = 1 << 20;

    readonly List<byte> _bytes = [];
    ulong _previous;

    public Lsn Start { get; } = new(start);

    public Lsn End => new(start + (ulong)_bytes.Count);

    public byte[] Bytes => [.. _bytes];

    /// <summary>Time of the next commits, in microseconds since 2000.</summary>
    public long CommittedAt { get; set; } = 1_000_000;

    public uint DeclaredPageBytes { get; init; } = PageBytes;

    public uint DeclaredSegmentBytes { get; init; } = SegmentBytes;

    /// <summary>Adds a record that has only main data.</summary>
    public Lsn Add(ResourceManager owner, byte operation, uint transaction, ReadOnlySpan<byte> main) =>
        AddRaw(owner, operation, transaction, WalRecordBuilder.MainData(main));

    /// <summary>Adds an inserted row.</summary>
    public Lsn Insert(uint transaction, uint relation) => Change(ResourceManager.Heap, 0, transaction, relation);

    /// <summary>Adds a record that references a block of a relation.</summary>
    public Lsn Change(ResourceManager owner, byte operation, uint transaction, uint relation) =>
        AddRaw(
            owner,
            operation,
            transaction,
            [.. WalRecordBuilder.Block(relation), .. WalRecordBuilder.MainData([1, 0, 0])]
        );

    public Lsn Commit(uint transaction, params uint[] subtransactions) =>
        Add(
            ResourceManager.Transaction,
            0x80,
            transaction,
            new TransactionEndBuilder { Microseconds = CommittedAt, Subtransactions = subtransactions }.ToBytes(18)
        );

    /// <summary>Adds a record that contains the next transaction ID.</summary>
    public Lsn Running(uint next) =>
        Add(ResourceManager.Standby, 0x10, 0, [.. new byte[12], .. BitConverter.GetBytes(next), .. new byte[8]]);

    public Lsn AddRaw(ResourceManager owner, byte operation, uint transaction, ReadOnlySpan<byte> content)
    {
        BeginPage(rest: 0, overwritten: false);
        var lsn = End;
        Put(Record(owner, operation, transaction, content));
        Align();
        _previous = lsn.Value;
        return lsn;
    }

    /// <summary>
    /// Adds a record that a crash cut off at the end of its page, followed by a page without its continuation.
    /// </summary>
    public void CutOff(int bytes)
    {
        BeginPage(rest: 0, overwritten: false);
        var record = Record(ResourceManager.Heap, 0, 1, new byte[bytes]);
        _bytes.AddRange(record[..(PageBytes - (int)(End.Value % PageBytes))]);
        BeginPage(rest: 0, overwritten: true);
    }

    /// <summary>Ends the segment and leaves the rest of it empty.</summary>
    public void Switch()
    {
        _ = AddRaw(ResourceManager.Xlog, 0x40, 0, []);
        _bytes.AddRange(new byte[(SegmentBytes - End.Value % SegmentBytes) % SegmentBytes]);
    }

    /// <summary>Makes the next record refer to a wrong previous record.</summary>
    public void BreakChain() => _previous = 24;

    byte[] Record(ResourceManager owner, byte operation, uint transaction, ReadOnlySpan<byte> content)
    {
        var record = new byte[24 + content.Length];
        BinaryPrimitives.WriteInt32LittleEndian(record, record.Length);
        BinaryPrimitives.WriteUInt32LittleEndian(record.AsSpan(4), transaction);
        BinaryPrimitives.WriteUInt64LittleEndian(record.AsSpan(8), _previous);
        (record[16], record[17]) = (operation, (byte)owner);
        content.CopyTo(record.AsSpan(24));
        BinaryPrimitives.WriteUInt32LittleEndian(
            record.AsSpan(20),
            ~Crc(Crc(uint.MaxValue, record.AsSpan(24)), record.AsSpan(0, 20))
        );
        return record;
    }

    /// <summary>A simple implementation that is independent of the tested one.</summary>
    static uint Crc(uint crc, ReadOnlySpan<byte> bytes)
    {
        foreach (var one in bytes)
            crc = BitOperations.Crc32C(crc, one);
        return crc;
    }

    void Put(ReadOnlySpan<byte> bytes)
    {
        while (!bytes.IsEmpty)
        {
            BeginPage((uint)bytes.Length, overwritten: false);
            var count = Math.Min(bytes.Length, PageBytes - (int)(End.Value % PageBytes));
            _bytes.AddRange(bytes[..count]);
            bytes = bytes[count..];
        }
    }

    void BeginPage(uint rest, bool overwritten)
    {
        if (End.Value % PageBytes != 0)
            return;
        var isLong = End.Value % SegmentBytes == 0;
        var header = new byte[isLong ? 40 : 24];
        BinaryPrimitives.WriteUInt16LittleEndian(header, magic);
        // Up to version 18, almost all pages have flag 4, which allows removing full-page images.
        var (overwrite, always) = magic > Magic18 ? (4, 0) : (8, 4);
        header[2] = (byte)((rest > 0 ? 1 : 0) | (isLong ? 2 : 0) | (overwritten ? overwrite : 0) | always);
        header[4] = 1;
        BinaryPrimitives.WriteUInt64LittleEndian(header.AsSpan(8), End.Value);
        BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(16), rest);
        if (isLong)
        {
            BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(32), DeclaredSegmentBytes);
            BinaryPrimitives.WriteUInt32LittleEndian(header.AsSpan(36), DeclaredPageBytes);
        }
        _bytes.AddRange(header);
    }

    void Align() => _bytes.AddRange(new byte[(8 - _bytes.Count % 8) % 8]);
}

/// <summary>The main data of a commit or abort record.</summary>
sealed record TransactionEndBuilder
{
    public long Microseconds { get; init; } = 1_000_000;

    public bool NamesDatabase { get; init; }

    public uint[] Subtransactions { get; init; } = [];

    /// <summary>Number of removed relation files.</summary>
    public int Files { get; init; }

    /// <summary>Number of relations with dropped statistics.</summary>
    public int Statistics { get; init; }

    public int Invalidations { get; init; }

    /// <summary>ID of a prepared transaction.</summary>
    public uint? Prepared { get; init; }

    public byte[] ToBytes(int major)
    {
        var parts =
            (NamesDatabase ? 1 : 0)
            | (Subtransactions.Length > 0 ? 2 : 0)
            | (Files > 0 ? 4 : 0)
            | (Invalidations > 0 ? 8 : 0)
            | (Prepared is { } ? 16 : 0)
            | (Statistics > 0 ? 256 : 0);
        return
        [
            .. BitConverter.GetBytes(Microseconds),
            .. BitConverter.GetBytes(parts),
            .. new byte[NamesDatabase ? 8 : 0],
            .. List(Subtransactions.Length, [.. Subtransactions.SelectMany(BitConverter.GetBytes)]),
            .. List(Files, new byte[12 * Files]),
            .. List(Statistics, new byte[(major >= 18 ? 16 : 12) * Statistics]),
            .. List(Invalidations, new byte[16 * Invalidations]),
            .. Prepared is { } transaction ? BitConverter.GetBytes(transaction) : [],
        ];
    }

    static byte[] List(int count, byte[] items) => count > 0 ? [.. BitConverter.GetBytes(count), .. items] : [];
}

/// <summary>Feeds WAL to readers in pieces.</summary>
static class WalReaderExtensions
{
    /// <summary>Returns the positions of all records up to the end or an error.</summary>
    public static List<(Lsn Lsn, Lsn End, uint Checksum)> All(WalReader reader, ReadOnlySpan<byte> bytes, int piece)
    {
        var found = new List<(Lsn, Lsn, uint)>();
        while (true)
        {
            while (reader.Read() == WalReadResult.Record)
                found.Add((reader.Current.Lsn, reader.Current.End, reader.Current.Checksum));
            if (bytes.IsEmpty || reader.Error is { })
                return found;
            Feed(reader, ref bytes, piece);
        }
    }

    public static void Feed(WalReader reader, ref ReadOnlySpan<byte> bytes, int piece)
    {
        var count = Math.Min(piece, bytes.Length);
        bytes[..count].CopyTo(reader.GetMemory(count).Span);
        reader.Advance(count);
        bytes = bytes[count..];
    }

    public static void Feed(WalReader reader, ReadOnlySpan<byte> bytes) => Feed(reader, ref bytes, bytes.Length);

    public static TransactionCounter Count(WalBuilder text, Lsn start, Bookkeeping? bookkeeping = null)
    {
        var (reader, counter) = (new WalReader(start), new TransactionCounter(start, bookkeeping));
        ReadOnlySpan<byte> bytes = text.Bytes;
        Feed(reader, ref bytes, bytes.Length);
        while (reader.Read() == WalReadResult.Record)
            counter.Add(reader.Current);
        return counter;
    }

    public static WalComparer Compare(WalBuilder one, WalBuilder other)
    {
        var comparer = new WalComparer(one.Start);
        ReadOnlySpan<byte> oneLeft = one.Bytes;
        ReadOnlySpan<byte> otherLeft = other.Bytes;
        Feed(comparer.One, ref oneLeft, oneLeft.Length);
        Feed(comparer.Other, ref otherLeft, otherLeft.Length);
        comparer.Advance();
        comparer.CountOne();
        comparer.CountOther();
        return comparer;
    }
}

/// <summary>The parts of a record after its header.</summary>
static class WalRecordBuilder
{
    /// <summary>The maximum size that the reader keeps of a record.</summary>
    public const int KeptBytesMax = 16 << 20;

    /// <summary>The reference to a block of a relation.</summary>
    /// <param name="relation">File number of the relation; null for that of the previous block.</param>
    /// <param name="id">The block's number in the record.</param>
    /// <param name="data">Size of the block's data.</param>
    /// <param name="image">The image header, if there is one.</param>
    public static byte[] Block(
        uint? relation,
        byte id = 0,
        ushort data = 0,
        byte[]? image = null,
        byte fork = 0,
        uint block = 7
    ) =>
        [
            id,
            (byte)(fork | (image is { } ? 0x10 : 0) | (relation is null ? 0x80 : 0)),
            .. BitConverter.GetBytes(data),
            .. image ?? [],
            .. relation is { } number
                ? (byte[])
                    [.. BitConverter.GetBytes(1663), .. BitConverter.GetBytes(5), .. BitConverter.GetBytes(number)]
                : [],
            .. BitConverter.GetBytes(block),
        ];

    /// <summary>The image header: length, hole and storage flags.</summary>
    public static byte[] Image(ushort length, byte flags, bool hasHoleLength) =>
        [.. BitConverter.GetBytes(length), 0, 1, flags, .. hasHoleLength ? (byte[])[0, 2] : []];

    /// <summary>The main data, which comes last.</summary>
    public static byte[] MainData(ReadOnlySpan<byte> main) => [.. MainDataHeader(main.Length), .. main];

    /// <summary>The length of the main data.</summary>
    public static byte[] MainDataHeader(int length) =>
        length <= byte.MaxValue ? [255, (byte)length] : [254, .. BitConverter.GetBytes(length)];

    /// <summary>The replication origin.</summary>
    public static byte[] Origin => [253, 1, 0];

    /// <summary>The parent of a subtransaction.</summary>
    public static byte[] TopTransaction => [252, 10, 0, 0, 0];
}
