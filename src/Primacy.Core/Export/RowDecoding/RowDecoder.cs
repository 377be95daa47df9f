using Primacy.Export.RowComparison;
using Primacy.Topology;
using Primacy.Wal;
using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// Finds the stored form of the rows that WAL records change. See access/heapam_xlog.h of PostgreSQL.
/// </summary>
/// <remarks>
/// A record has the new row, but leaves out what it shares with the old one. So rows are remembered, from records and
/// from the page images that follow each checkpoint. They begin at t_infomask2, as in records.
/// </remarks>
/// <param name="isNeeded">Selects the pages whose rows are needed, by file and block.</param>
/// <param name="bytesMax">The memory for rows. When it is used up, all are forgotten.</param>
internal sealed class RowDecoder(Func<RelationFile, uint, bool> isNeeded, Decompressor zstd, long bytesMax)
{
    /// <summary>The size of t_infomask2, t_infomask and t_hoff.</summary>
    public const int RowHeaderBytes = 5;

    /// <summary>The size of the fields that precede them on a page.</summary>
    public const int SkippedBytes = 18;

    readonly Dictionary<(RelationFile, uint Block), RememberedPage> _pages = [];
    long _rememberedBytes;
    Lsn _previous;

    /// <summary>True if rows were forgotten for lack of memory.</summary>
    public bool HasOverflowed { get; private set; }

    /// <summary>Returns the offset of the first value in a row.</summary>
    public static int FindData(ReadOnlySpan<byte> row) => row[RowHeaderBytes - 1] - SkippedBytes;

    /// <summary>Returns the committed changes of a record.</summary>
    public List<StoredChange> Decode(in WalRecord record, BranchSurvey survey)
    {
        var changes = Decode(record);
        if (!survey.Commits.TryGetValue(record.TransactionId, out var commit))
            return [];
        var content = WalRecordContent.Of(record);
        foreach (var block in (ReadOnlySpan<BlockReference>)[content.First, content.Second])
        {
            if (survey.Pages.GetValueOrDefault((block.File, block.Block)) == record.End)
                Forget(block.File, block.Block);
        }
        return changes.ConvertAll(change => change with { Commit = commit });
    }

    /// <summary>Updates the remembered rows.</summary>
    public void Apply(in WalRecord record)
    {
        var content = WalRecordContent.Of(record);
        if (MayBeNeeded(record, content))
            _ = Decode(record);
        else
            MoveTo(record);
    }

    /// <summary>Returns the row at a position after the last record; null if it is not known.</summary>
    public StoredRow? Find(RelationFile file, RowPosition position) =>
        _pages.GetValueOrDefault((file, position.Block))?.Find(position.Offset);

    public void Forget(RelationFile file, uint block)
    {
        if (_pages.Remove((file, block), out var page))
            _rememberedBytes -= page.Bytes;
    }

    /// <summary>Returns the changes of a record.</summary>
    public List<StoredChange> Decode(in WalRecord record)
    {
        MoveTo(record);
        var content = WalRecordContent.Of(record);
        try
        {
            return record.IsComplete && content.Relation != 0 ? Decode(record, content) : [];
        }
        catch (Exception fault) when (MalformedData.HasCaused(fault))
        {
            Forget(content.First.File, content.First.Block);
            Forget(content.Second.File, content.Second.Block);
            return [new(content.First.File, RowOperation.Update, null, null)];
        }
    }

    List<StoredChange> Decode(in WalRecord record, in WalRecordContent content)
    {
        var changes = new List<StoredChange>();
        var blocks = MayBeNeeded(record, content) ? BlockContent.Of(record) : [];
        foreach (var block in blocks.Where(block => block.Header.Length > 0 && IsNeeded(block.Reference)))
            RememberImage(record, block);
        var operation = record.Operation & HeapRecord.Operations;
        if (record.ResourceManager is ResourceManager.Heap2 && operation == HeapRecord.MultiInsert)
            AddInserted(record, content, blocks.FirstOrDefault(), changes);
        else if (record.ResourceManager is ResourceManager.Heap)
            AddChanged(record, content, blocks.FirstOrDefault(), changes);
        return changes;
    }

    /// <summary>Forgets all rows if they take too much memory, or if others may have replaced them in a hole.</summary>
    void MoveTo(in WalRecord record)
    {
        var isFull = _rememberedBytes > bytesMax;
        if (isFull || WalRecord.PreviousOf(record.Bytes) != _previous)
        {
            _pages.Clear();
            _rememberedBytes = 0;
        }
        HasOverflowed |= isFull;
        _previous = record.Lsn;
    }

    /// <summary>A change of rows has at most two pages. From PostgreSQL 17 on, a rewrite logs 32 at once.</summary>
    bool MayBeNeeded(in WalRecord record, in WalRecordContent content) =>
        IsNeeded(content.First)
        || IsNeeded(content.Second)
        || (
            record is { ResourceManager: ResourceManager.Xlog, Operation: HeapRecord.FullPage }
            && content.Second.File.Number != 0
        );

    bool IsNeeded(BlockReference block) => block.Fork == 0 && isNeeded(block.File, block.Block);

    void AddChanged(in WalRecord record, in WalRecordContent content, BlockContent? block, List<StoredChange> changes)
    {
        var operation = record.Operation & HeapRecord.Operations;
        var (file, number) = (content.First.File, content.First.Block);
        var former = content.Second is { File.Number: not 0, Fork: 0 } ? content.Second.Block : number;
        if (!HeapRecord.TryRead(operation, content.Main, former, number, out var from, out var to))
            return;
        var old = Find(file, from)?.Bytes;
        if (operation == HeapRecord.Delete)
        {
            changes.Add(new(file, RowOperation.Delete, old, null));
            return;
        }
        var isInsert = operation == HeapRecord.Insert;
        if (block is { Data.Length: > 0 })
            Remember(
                file,
                to,
                isInsert ? block.Data : Assemble(block.Data, content.Main[HeapRecord.FlagsAt], old),
                record.TransactionId
            );
        var row = Find(file, to)?.Bytes;
        changes.Add(new(file, isInsert ? RowOperation.Insert : RowOperation.Update, old, row));
    }

    void AddInserted(in WalRecord record, in WalRecordContent content, BlockContent? block, List<StoredChange> changes)
    {
        var offsets = HeapRecord.ReadOffsets(record, content.Main, out var count);
        for (var (i, at) = (0, 0); i < count; i++)
        {
            var offset = HeapRecord.OffsetAt(offsets, i);
            var (file, position) = (content.First.File, new RowPosition(content.First.Block, offset));
            if (block is { Data: [_, ..] data })
            {
                var end = at + sizeof(ushort) + RowHeaderBytes + ReadUInt16LittleEndian(data.AsSpan(at));
                Remember(file, position, data[(at + sizeof(ushort))..end], record.TransactionId);
                at = StoredValue.Align(end, sizeof(ushort));
            }
            changes.Add(new(file, RowOperation.Insert, null, Find(file, position)?.Bytes));
        }
    }

    /// <summary>Adds the first and last bytes that an update has not changed; null if they are unknown.</summary>
    static byte[]? Assemble(ReadOnlySpan<byte> data, byte flags, byte[]? old)
    {
        var cursor = new ByteCursor(data);
        var prefix = (flags & 0x20) != 0 && cursor.TryRead(out ushort first) ? first : 0;
        var suffix = (flags & 0x40) != 0 && cursor.TryRead(out ushort last) ? last : 0;
        var row = data[^cursor.Left..];
        if (prefix + suffix == 0)
            return row.ToArray();
        if (old is null)
            return null;
        var values = FindData(row);
        return [.. row[..values], .. old.AsSpan(FindData(old), prefix), .. row[values..], .. old.AsSpan(^suffix)];
    }

    /// <summary>If an image cannot be read, what was known of its page may be outdated.</summary>
    void RememberImage(in WalRecord record, BlockContent block)
    {
        var (file, number) = (block.Reference.File, block.Reference.Block);
        var page = _pages.GetValueOrDefault((file, number)) ?? new();
        Forget(file, number);
        var image = page.Image ?? new byte[WalReader.PageBytes];
        if (!block.TryRestorePage(record, zstd, image))
            return;
        page.Replace(image);
        _pages[(file, number)] = page;
        _rememberedBytes += page.Bytes;
    }

    public void Remember(RelationFile file, RowPosition position, byte[]? row, uint writer)
    {
        StoredRow? known = row is not null && isNeeded(file, position.Block) ? new(row, writer) : null;
        if (_pages.TryGetValue((file, position.Block), out var page))
            _rememberedBytes -= page.Bytes;
        else if (known is null)
            return;
        else
            page = _pages[(file, position.Block)] = new();
        page.Write(position.Offset, known);
        _rememberedBytes += page.Bytes;
    }
}

/// <summary>The kind of a change.</summary>
internal enum RowOperation
{
    Insert,
    Update,
    Delete,
}

/// <summary>The change of a row, in its stored form.</summary>
/// <param name="Old">Null for an insert, and if the WAL does not have it.</param>
/// <param name="New">Null for a delete, and if the WAL does not have it.</param>
internal sealed record StoredChange(RelationFile File, RowOperation Operation, byte[]? Old, byte[]? New)
{
    public RecordedCommit Commit { get; init; }
}
