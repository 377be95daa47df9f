using System.Buffers.Binary;
using System.Runtime.CompilerServices;

namespace Primacy.Wal;

/// <summary>The commit or abort record of a transaction and its subtransactions.</summary>
internal readonly ref struct TransactionEnd
{
    const byte Operations = 0x70;
    const byte HasFlags = 0x80;
    const byte Commit = 0x00;
    const byte Abort = 0x20;
    const byte CommitPrepared = 0x30;
    const byte AbortPrepared = 0x40;
    const int FileBytes = 3 * sizeof(uint);

    [Flags]
    enum Parts : uint
    {
        Database = 1 << 0,
        Subtransactions = 1 << 1,
        Files = 1 << 2,
        Invalidations = 1 << 3,
        Prepared = 1 << 4,
        DroppedStatistics = 1 << 8,
    }

    public bool IsCommit { get; private init; }

    /// <summary>True for a prepared transaction, which can survive a restart.</summary>
    public bool WasPrepared { get; private init; }

    public uint TransactionId { get; private init; }

    /// <summary>Time by the server's clock, in microseconds since 2000.</summary>
    public long At { get; private init; }

    /// <summary>True if relation files are removed, as by TRUNCATE and DROP.</summary>
    public bool DropsFiles => !Files.IsEmpty;

    /// <summary>The removed relation files.</summary>
    ReadOnlySpan<byte> Files { get; init; }

    public int FileCount => Files.Length / FileBytes;

    public ReadOnlySpan<byte> Subtransactions { get; private init; }

    /// <summary>False if the record could not be parsed completely; then only its kind is valid.</summary>
    public bool IsValid { get; private init; }

    public int SubtransactionCount => Subtransactions.Length / sizeof(uint);

    public uint Subtransaction(int index) =>
        BinaryPrimitives.ReadUInt32LittleEndian(Subtransactions[(index * sizeof(uint))..]);

    public RelationFile File(int index)
    {
        var cursor = new ByteCursor(Files[(index * FileBytes)..]);
        _ = BlockReference.TryReadFile(ref cursor, out var file);
        return file;
    }

    /// <summary>Returns false if the record does not end a transaction.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public static bool TryRead(in WalRecord record, out TransactionEnd end)
    {
        // Most commits contain nothing but their time.
        if (
            record.Operation == Commit
            && WalRecordContent.TryReadMainOnly(record, out var time)
            && time.Length == sizeof(long)
        )
        {
            end = new TransactionEnd
            {
                IsCommit = true,
                TransactionId = record.TransactionId,
                At = BinaryPrimitives.ReadInt64LittleEndian(time),
                IsValid = true,
            };
            return true;
        }
        return TryReadAnyLayout(record, out end);
    }

    static bool TryReadAnyLayout(in WalRecord record, out TransactionEnd end)
    {
        end = default;
        var kind = record.Operation & Operations;
        if (kind is not (Commit or Abort or CommitPrepared or AbortPrepared))
            return false;
        end = (record.IsComplete ? Read(record) : default) with
        {
            IsCommit = kind is Commit or CommitPrepared,
            WasPrepared = kind is CommitPrepared or AbortPrepared,
        };
        return true;
    }

    /// <summary>Parses the details of the record.</summary>
    static TransactionEnd Read(in WalRecord record)
    {
        var cursor = new ByteCursor(WalRecordContent.Of(record).Main);
        uint flags = 0;
        if (!cursor.TryRead(out ulong at) || ((record.Operation & HasFlags) != 0 && !cursor.TryRead(out flags)))
            return default;
        var parts = (Parts)flags;
        if (parts.HasFlag(Parts.Database) && !cursor.Skip(2 * sizeof(uint)))
            return default;
        var isRead =
            TryReadList(ref cursor, parts.HasFlag(Parts.Subtransactions), sizeof(uint), out var subtransactions)
            & TryReadList(ref cursor, parts.HasFlag(Parts.Files), FileBytes, out var files)
            & TryReadList(
                ref cursor,
                parts.HasFlag(Parts.DroppedStatistics),
                record.Format.DroppedStatisticsBytes,
                out _
            )
            & TryReadList(ref cursor, parts.HasFlag(Parts.Invalidations), 16, out _);
        var id = record.TransactionId;
        if (!isRead || (parts.HasFlag(Parts.Prepared) && !cursor.TryRead(out id)))
            return default;
        return new TransactionEnd
        {
            TransactionId = id,
            At = (long)at,
            Files = files,
            Subtransactions = subtransactions,
            IsValid = true,
        };
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    static bool TryReadList(scoped ref ByteCursor cursor, bool isPresent, uint itemBytes, out ReadOnlySpan<byte> items)
    {
        items = default;
        return !isPresent || (cursor.TryRead(out uint count) && cursor.TryTake((ulong)count * itemBytes, out items));
    }
}
