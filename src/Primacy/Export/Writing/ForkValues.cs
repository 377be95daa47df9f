using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.Writing;

/// <summary>
/// The values at the fork of a database's changed rows, from WAL. That has the rows as they were stored then and are
/// stored now: where a side still has the bytes of the fork, its present value is that of the fork. Others are decoded.
/// For a side that is gone, it also has the present values.
/// </summary>
internal sealed class ForkValues
{
    const int BytesPerEntry = 120;

    /// <summary>The most memory that the rows of one page take in a <see cref="RowDecoder"/>.</summary>
    const int BytesPerPage = 36 << 10;

    /// <summary>The rows of the fork, which either side's WAL may have.</summary>
    readonly Dictionary<(RelationFile, RowPosition), byte[]> _atFork = [];
    readonly Dictionary<(string Side, RowVersion), byte[]> _present = [];

    /// <summary>The parts of the large values that the rows of the fork point to.</summary>
    readonly Dictionary<(uint Table, uint Value, int Number), byte[]> _chunks = [];
    readonly Dictionary<string, ValuePrinter> _printers = [];

    /// <inheritdoc cref="RowReplay.Supplied"/>
    public Dictionary<Lsn, SuppliedRow> Supplied { get; } = [];

    /// <summary>When this memory is used up, further rows stay unknown.</summary>
    public long BytesMax { get; init; } = GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 4;

    /// <summary>The memory that all rows so far would take.</summary>
    public long NeededBytes { get; private set; }

    /// <summary>The memory for the pages that a replay keeps between their image and their last change.</summary>
    public static long PageBytesMax { get; } = Math.Max(64 << 20, GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 16);

    public void Use(ExportedSide side, ValuePrinter printer) => _printers[side.Name] = printer;

    /// <summary>Forgets all rows.</summary>
    public void Clear()
    {
        _atFork.Clear();
        _present.Clear();
        _chunks.Clear();
        Supplied.Clear();
        NeededBytes = 0;
    }

    public bool HasFound(ExportedTable table, RowPosition origin) => _atFork.ContainsKey((table.File, origin));

    /// <summary>Supplies a row of the fork to the next reading.</summary>
    public void Supply(ExportedTable table, RowPosition origin, byte[] row)
    {
        if (table.FindHistory(origin) is { } history && TryReserve(row.Length))
            Supplied[history.First] = new(table.File, origin, row);
    }

    /// <summary>Counts the memory of a row. Returns false if it does not fit.</summary>
    public bool TryReserve(long bytes) => (NeededBytes += bytes + BytesPerEntry) <= BytesMax;

    /// <summary>Reads the WAL of a side again, for rows that it has changed.</summary>
    public Task ReadAsync(
        ExportedSide side,
        IReadOnlyList<(ExportedTable Table, RowPosition Origin)> rows,
        CancellationToken cancellation
    ) => ReadAsync(side, rows, [], cancellation);

    /// <param name="written">Further rows, for which <see cref="ReadPresentAsync"/> then needs no reading.</param>
    public async Task ReadAsync(
        ExportedSide side,
        IReadOnlyList<(ExportedTable Table, RowPosition Origin)> rows,
        IReadOnlyList<(ExportedTable Table, RowPosition At)> written,
        CancellationToken cancellation
    )
    {
        if (rows.Count == 0)
            return;
        if (!_printers.ContainsKey(side.Name))
            _printers[side.Name] = await TypeReader.ReadAsync(side.Session.ReadAsync, cancellation);
        var (olds, wanted) = (new HashSet<RowVersion>(), new HashSet<RowVersion>());
        foreach (var (table, origin) in rows)
        {
            if (table.FindHistory(origin) is { } row && !_atFork.ContainsKey((table.File, origin)))
                olds.Add(new RowVersion(table.File, origin, row.First));
            if (
                FindVersion(table, table.FindPosition(origin)) is { } version
                && !_present.ContainsKey((side.Name, version))
            )
                wanted.Add(version);
        }
        wanted.UnionWith(olds);
        wanted.UnionWith(written.Select(row => FindVersion(row.Table, row.At)).OfType<RowVersion>());
        await ReplayAsync(side, wanted, Add, Supplied, cancellation);
        // Replacing a large value deletes its chunks, so WAL has their pages, too.
        await ReadChunksAsync(
            side,
            [.. rows.SelectMany(row => FindReplacedValues(row.Table, row.Origin))],
            file => ListDeleted(side, file).Concat(ListReplacedCopies(side, file)),
            (chunk, content) => Keep(_chunks, chunk, content),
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

    /// <summary>Reads the WAL of a side again, for rows that it has written.</summary>
    public async Task ReadPresentAsync(
        ExportedSide side,
        IReadOnlyList<(ExportedTable Table, RowPosition At)> rows,
        CancellationToken cancellation
    )
    {
        var versions = rows.Select(row => FindVersion(row.Table, row.At)).OfType<RowVersion>();
        await ReplayAsync(
            side,
            [.. versions.Where(version => !_present.ContainsKey((side.Name, version)))],
            (version, row) => Keep(_present, (side.Name, version), row.Bytes),
            cancellation
        );
        var values = rows.SelectMany(row => FindPointers(row.Table, SplitPresent(row.Table, row.At).Index()));
        await ReadChunksAsync(
            side,
            [.. values],
            file => ListPresent(side, file).Concat(ListReplacedCopies(side, file)),
            (chunk, content) => Keep(_chunks, chunk, content),
            cancellation
        );
    }

    /// <summary>Returns the stored values of a present row; none if it was not found.</summary>
    public List<ReadOnlyMemory<byte>> SplitPresent(ExportedTable table, RowPosition? at) =>
        table.Rows is { } source
        && FindVersion(table, at) is { } version
        && _present.TryGetValue((table.Side.Name, version), out var row)
            ? StoredRow.TrySplit(row, source.Storage.Select(column => column.Type)) ?? []
            : [];

    /// <summary>Returns whether a row of the fork still has the same bytes in a column.</summary>
    public bool IsUnchanged(ExportedTable table, RowPosition origin, RowColumn column) =>
        Split(table, origin)?.IsUnchanged(column.Stored) is true;

    /// <summary>Checks for a value that an update has left alone, and that WAL does not show, as a large one.</summary>
    public bool LacksUnchangedValue(ExportedTable table, RowPosition origin) =>
        table.Rows is { } source
        && Split(table, origin) is { } stored
        && source
            .Columns.Select(column => column.Stored)
            .Where(i => stored.IsUnchanged(i) && !stored.AtFork[i].IsEmpty)
            .Any(i => Print(table.Side, source.Storage[i].Type, stored.AtFork[i].Span) is null);

    /// <summary>Returns the large values that a row has kept since the fork.</summary>
    public IEnumerable<(uint Table, uint Value)> FindUnchangedValues(ExportedTable table, RowPosition origin) =>
        table.Side.Wal.Changes.Files.GetValueOrDefault(table.File) is { IsCreated: false }
        && Split(table, origin) is { } stored
            ? FindPointers(table, stored.AtFork.Index().Where(value => stored.IsUnchanged(value.Index)))
            : [];

    public void SupplyChunk((uint Table, uint Value, int Number) chunk, byte[] content) =>
        Keep(_chunks, chunk, content);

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

    static RowVersion? FindVersion(ExportedTable table, RowPosition? position) =>
        position is { } at && table.History?.Find(at) is { } row ? new RowVersion(table.File, at, row.Last) : null;

    /// <summary>If the pages do not fit into memory together, the missing versions are read in parts.</summary>
    public static Task ReplayAsync(
        ExportedSide side,
        HashSet<RowVersion> wanted,
        Action<RowVersion, StoredRow> add,
        CancellationToken cancellation
    ) => ReplayAsync(side, wanted, add, [], cancellation);

    public static async Task ReplayAsync(
        ExportedSide side,
        HashSet<RowVersion> wanted,
        Action<RowVersion, StoredRow> add,
        Dictionary<Lsn, SuppliedRow> supplied,
        CancellationToken cancellation
    )
    {
        var (last, hasOverflowed) = (default(RowReplay), false);
        await side.Wal.ReplayAsync(() => Begin(wanted), cancellation);
        if (!hasOverflowed && last is not { HasOverflowed: true })
            return;
        var pages = wanted.ToLookup(version => (version.File, version.Position.Block));
        foreach (var part in pages.Chunk((int)(PageBytesMax / BytesPerPage)))
            await side.Wal.ReplayAsync(() => Begin(part.SelectMany(page => page).Where(wanted.Contains)), cancellation);

        RowReplay Begin(IEnumerable<RowVersion> versions)
        {
            hasOverflowed |= last is { HasOverflowed: true };
            return last = new RowReplay(versions, Take, Zstd.Decompress, PageBytesMax) { Supplied = supplied };
        }

        void Take(RowVersion version, StoredRow row)
        {
            wanted.Remove(version);
            add(version, row);
        }
    }

    static IEnumerable<RowVersion> ListDeleted(ExportedSide side, RelationFile file) =>
        (side.Log.Files.GetValueOrDefault(file)?.Deleted ?? []).Select(row => new RowVersion(
            file,
            row.Key,
            row.Value.First
        ));

    /// <summary>The chunks that a rewrite has copied to a new file, and that were deleted there.</summary>
    static IEnumerable<RowVersion> ListReplacedCopies(ExportedSide side, RelationFile file) =>
        (side.Log.Files.GetValueOrDefault(file)?.ReplacedInitialRows ?? []).Select(row => new RowVersion(
            file,
            row.Value,
            row.Key
        ));

    static IEnumerable<RowVersion> ListPresent(ExportedSide side, RelationFile file) =>
        (side.Log.Files.GetValueOrDefault(file)?.Present ?? []).Select(row => new RowVersion(
            file,
            row.Key,
            row.Value.Last
        ));

    /// <param name="listChunks">Returns the rows of a TOAST table that may belong to the values.</param>
    public static Task ReadChunksAsync(
        ExportedSide side,
        HashSet<(uint Table, uint Value)> values,
        Func<RelationFile, IEnumerable<RowVersion>> listChunks,
        Action<(uint Table, uint Value, int Number), byte[]> keep,
        CancellationToken cancellation
    )
    {
        var oids = values.Select(value => value.Table).ToHashSet();
        var tables = side
            .Database.Relations.Where(relation => oids.Contains(relation.Oid))
            .ToDictionary(relation => relation.File, relation => relation.Oid);
        return ReplayAsync(side, [.. tables.Keys.SelectMany(listChunks)], Add, cancellation);

        void Add(RowVersion version, StoredRow row)
        {
            var (value, number, content) = StoredRow.ReadChunk(row.Bytes);
            if (values.Contains((tables[version.File], value)))
                keep((tables[version.File], value, number), content);
        }
    }

    /// <summary>Returns the large values that a row had at the fork and has no more.</summary>
    IEnumerable<(uint Table, uint Value)> FindReplacedValues(ExportedTable table, RowPosition origin) =>
        Split(table, origin) is { } stored
            ? FindPointers(table, stored.AtFork.Index().Where(value => !stored.IsUnchanged(value.Index)))
            : [];

    /// <summary>Returns the large ones of a row's stored values, up to the limit of a row.</summary>
    public static IEnumerable<(uint Table, uint Value)> FindPointers(
        ExportedTable table,
        IEnumerable<(int Index, ReadOnlyMemory<byte> Value)> values
    )
    {
        var bytes = 0L;
        foreach (var (index, value) in values)
        {
            if (table.Rows?.Storage[index].Type.Length >= 0 || value.IsEmpty || !StoredValue.IsPointer(value.Span))
                continue;
            var pointer = StoredValue.ReadPointer(value.Span);
            // A huge value that is not needed leaves room for the others.
            if (bytes + pointer.Size > RowSource.RowBytesMax)
                continue;
            bytes += pointer.Size;
            yield return (pointer.Table, pointer.Value);
        }
    }

    void Keep<TKey>(Dictionary<TKey, byte[]> store, TKey key, byte[] bytes)
        where TKey : notnull
    {
        if (!store.ContainsKey(key) && TryReserve(bytes.Length))
            store[key] = bytes;
    }

    StoredVersions? Split(ExportedTable table, RowPosition origin)
    {
        if (
            table is not { Changes.Kind: TableChangeKind.Kept, Rows: { } source }
            || !_atFork.TryGetValue((table.File, origin), out var fork)
        )
            return null;
        var types = source.Storage.Select(column => column.Type);
        return StoredRow.TrySplit(fork, types) is { } values
            ? new(values, SplitPresent(table, table.FindPosition(origin)))
            : null;
    }

    /// <summary>Returns null if the type is not supported, or a chunk is missing.</summary>
    public string? Print(ExportedSide side, StoredType type, ReadOnlySpan<byte> value) =>
        _printers
            .GetValueOrDefault(side.Name)
            ?.PrintStored(type, value, (table, id, number) => _chunks.GetValueOrDefault((table, id, number)));

    /// <summary>The stored values of a row.</summary>
    /// <param name="Present">Empty if the row is deleted or was not found.</param>
    sealed record StoredVersions(List<ReadOnlyMemory<byte>> AtFork, List<ReadOnlyMemory<byte>> Present)
    {
        public bool IsUnchanged(int column) =>
            column < Math.Min(Present.Count, AtFork.Count) && Present[column].Span.SequenceEqual(AtFork[column].Span);
    }
}
