using Primacy.RowComparison;
using Primacy.RowDecoding;
using Primacy.Rows.Decoding;
using Primacy.Rows.Reading;
using Primacy.Wal;

namespace Primacy.Rows.Exporting;

/// <summary>
/// The values at the fork of a database's changed rows, from WAL. That has the rows as they were stored then and are
/// stored now: where a side still has the bytes of the fork, its present value is that of the fork. Others are decoded.
/// </summary>
internal sealed class ForkValues
{
    const int BytesPerEntry = 120;

    /// <summary>The rows of the fork, which either side's WAL may have.</summary>
    readonly Dictionary<(RelationFile, RowPosition), byte[]> _atFork = [];
    readonly Dictionary<(string Side, RowVersion), byte[]> _present = [];

    /// <summary>The parts of the large values that the rows of the fork point to.</summary>
    readonly Dictionary<(uint Table, uint Value, int Number), byte[]> _chunks = [];
    readonly Dictionary<string, ValuePrinter> _printers = [];

    /// <summary>When this memory is used up, further rows stay unknown.</summary>
    long _bytesLeft = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4;

    /// <summary>Reads the WAL of a side again, for rows that it has changed.</summary>
    public async Task ReadAsync(
        ExportedSide side,
        IReadOnlyList<(ExportedTable Table, RowPosition Origin)> rows,
        CancellationToken cancellation
    )
    {
        if (rows.Count == 0)
            return;
        if (!_printers.ContainsKey(side.Name))
            _printers[side.Name] = await StoredTableReader.ReadTypesAsync(side.Session.ReadAsync, cancellation);
        var (olds, wanted) = (new HashSet<RowVersion>(), new HashSet<RowVersion>());
        foreach (var (table, origin) in rows)
        {
            if (table.FindHistory(origin) is { } row && !_atFork.ContainsKey((table.File, origin)))
                olds.Add(new RowVersion(table.File, origin, row.First));
            if (FindPresent(table, origin) is { } version && !_present.ContainsKey((side.Name, version)))
                wanted.Add(version);
        }
        wanted.UnionWith(olds);
        await ReplayAsync(side, wanted, Add, cancellation);
        await ReadChunksAsync(
            side,
            [.. rows.SelectMany(row => FindReplacedValues(row.Table, row.Origin))],
            cancellation
        );

        void Add(RowVersion version, StoredRow row)
        {
            if (!olds.Contains(version))
                Keep(_present, (side.Name, version), row.Bytes);
            // A row that a transaction wrote before the oldest WAL, and committed after the fork, did not exist there.
            else if (side.Wal.Changes.CommitsWithUnknownStart == 0 || !side.Log.Contains(row.Writer))
                Keep(_atFork, (version.File, version.Position), row.Bytes);
        }
    }

    /// <summary>Returns the values that are known, by column; null if the row was not found.</summary>
    /// <param name="sides">The present row on each side; null where it is deleted.</param>
    public Dictionary<string, string?>? Find(
        RowPosition origin,
        params ReadOnlySpan<(ExportedTable? Table, string?[]? Row)> sides
    )
    {
        Dictionary<string, string?>? values = null;
        foreach (var (table, row) in sides)
        {
            if (table?.Rows is not { } source || Split(table, origin) is not { } stored)
                continue;
            values ??= [];
            foreach (var (index, column) in source.Columns.Index())
            {
                var (type, missing) = source.Storage[column.Stored];
                if (column.Stored >= stored.AtFork.Count)
                    values[column.Name] = missing;
                else if (row is { } && stored.IsUnchanged(column.Stored))
                    values[column.Name] = row[index];
                else if (stored.AtFork[column.Stored].IsEmpty)
                    values[column.Name] = null;
                else if (Print(table.Side, type, stored.AtFork[column.Stored].Span) is { } text)
                    values.TryAdd(column.Name, text);
            }
        }
        return values;
    }

    static RowVersion? FindPresent(ExportedTable table, RowPosition origin) =>
        table.FindPosition(origin) is { } at && table.History?.Find(at) is { } row
            ? new RowVersion(table.File, at, row.Last)
            : null;

    static Task ReplayAsync(
        ExportedSide side,
        HashSet<RowVersion> wanted,
        Action<RowVersion, StoredRow> add,
        CancellationToken cancellation
    )
    {
        return side.Wal.ReplayAsync(() => new RowReplay(wanted, Take, Zstd.Decompress), cancellation);

        void Take(RowVersion version, StoredRow row)
        {
            wanted.Remove(version);
            add(version, row);
        }
    }

    /// <summary>Replacing a large value deletes its chunks, so WAL has their pages, too.</summary>
    Task ReadChunksAsync(ExportedSide side, HashSet<(uint Table, uint Value)> values, CancellationToken cancellation)
    {
        var tables = side
            .Database.Relations.IntersectBy(values.Select(value => value.Table), relation => relation.Oid)
            .ToDictionary(relation => relation.File, relation => relation.Oid);
        var deleted =
            from file in tables.Keys
            from chunk in side.Log.Files.GetValueOrDefault(file)?.Deleted ?? []
            select new RowVersion(file, chunk.Key, chunk.Value.First);
        return ReplayAsync(side, [.. deleted], Add, cancellation);

        void Add(RowVersion version, StoredRow row)
        {
            var (value, number, content) = StoredRow.ReadChunk(row.Bytes);
            if (values.Contains((tables[version.File], value)))
                Keep(_chunks, (tables[version.File], value, number), content);
        }
    }

    /// <summary>Returns the large values that a row had at the fork and has no more, up to its limit.</summary>
    IEnumerable<(uint Table, uint Value)> FindReplacedValues(ExportedTable table, RowPosition origin)
    {
        if (table.Rows is not { } source || Split(table, origin) is not { } stored)
            yield break;
        var bytes = 0L;
        foreach (var (index, value) in stored.AtFork.Index())
        {
            var isLarge = source.Storage[index].Type.Length < 0 && !value.IsEmpty && StoredValue.IsPointer(value.Span);
            if (!isLarge || stored.IsUnchanged(index))
                continue;
            var pointer = StoredValue.ReadPointer(value.Span);
            bytes += pointer.Size;
            if (bytes <= RowSource.RowBytesMax)
                yield return (pointer.Table, pointer.Value);
        }
    }

    void Keep<TKey>(Dictionary<TKey, byte[]> store, TKey key, byte[] bytes)
        where TKey : notnull
    {
        if (_bytesLeft > 0 && store.TryAdd(key, bytes))
            _bytesLeft -= bytes.Length + BytesPerEntry;
    }

    StoredVersions? Split(ExportedTable table, RowPosition origin)
    {
        if (
            table is not { Changes.Kind: TableChangeKind.Kept, Rows: { } source }
            || !_atFork.TryGetValue((table.File, origin), out var fork)
        )
            return null;
        var types = source.Storage.Select(column => column.Type);
        var present = FindPresent(table, origin) is { } version
            ? _present.GetValueOrDefault((table.Side.Name, version))
            : null;
        return new(StoredRow.Split(fork, types), present is null ? [] : StoredRow.Split(present, types));
    }

    /// <summary>Returns null if the type is not supported, or a chunk is missing.</summary>
    string? Print(ExportedSide side, StoredType type, ReadOnlySpan<byte> value)
    {
        if (!_printers.TryGetValue(side.Name, out var printer))
            return null;
        if (type.Length >= 0)
            return printer.Print(type, value);
        if (!StoredValue.IsPointer(value))
            return printer.Print(type, StoredValue.Unpack(value));
        var content = StoredValue.Fetch(value, (table, id, number) => _chunks.GetValueOrDefault((table, id, number)));
        return content is null ? null : printer.Print(type, content);
    }

    /// <summary>The stored values of a row.</summary>
    /// <param name="Present">Empty if the row is deleted or was not found.</param>
    sealed record StoredVersions(List<ReadOnlyMemory<byte>> AtFork, List<ReadOnlyMemory<byte>> Present)
    {
        public bool IsUnchanged(int column) =>
            column < Present.Count && Present[column].Span.SequenceEqual(AtFork[column].Span);
    }
}
