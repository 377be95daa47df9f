using Primacy.Analysis;
using Primacy.Export.RowComparison;
using Primacy.Wal;
using static System.Buffers.Binary.BinaryPrimitives;

namespace Primacy.Export.RowDecoding;

/// <summary>Turns stored rows into names and values, by the catalog of another server of the cluster.</summary>
/// <param name="tables">The relations whose layouts are known.</param>
internal sealed class RowPrinter(IReadOnlyDictionary<RelationFile, StoredTable> tables)
{
    const uint PgAttribute = 1249;
    const uint PgEnum = 3501;
    const int ChunkBytes = 1_996;

    /// <summary>The number of values of the largest size whose chunks are kept.</summary>
    const int PendingValuesMax = 4;

    /// <summary>The chunks of large values, which precede the row that points to them.</summary>
    readonly Dictionary<(uint Table, uint Value, int Number), byte[]> _chunks = [];

    readonly HashSet<(string Database, uint Oid)> _withNewColumns = [];

    /// <summary>The tables with changed or dropped columns; no OID if the table is unknown.</summary>
    readonly HashSet<(string Database, uint? Oid)> _withChangedColumns = [];
    readonly Dictionary<(string Subject, string Text), int> _skipped = [];
    readonly SortedSet<string> _notes = new(StringComparer.Ordinal);

    /// <summary>The changes of tables that cannot be decoded.</summary>
    public IEnumerable<Gap> Gaps =>
        _skipped.Select(one => new Gap(
            GapKind.UndecodedRows,
            one.Key.Subject,
            $"{HumanReadable.Count(one.Value, "change")} of {one.Key.Text}.",
            one.Value
        ));

    /// <summary>Further changes and values that were not printed. An export may have them nevertheless.</summary>
    public IEnumerable<string> Notes => _notes;

    /// <summary>Returns whether the changes so far may have added, altered or dropped a column of a table.</summary>
    public bool IsAltered(string database, uint table) =>
        _withNewColumns.Contains((database, table))
        || _withChangedColumns.Overlaps([(database, table), (database, null)]);

    /// <summary>Returns null for a change that is not one of a user's table, or cannot be printed.</summary>
    public PrintedChange? Print(StoredChange change)
    {
        if (!tables.TryGetValue(change.File, out var table))
            return Skip(null, "tables that were created, truncated, rewritten or dropped since the fork");
        var name = $"{table.Name} in database {table.Database}";
        try
        {
            return Print(table, name, change);
        }
        catch (Exception fault) when (MalformedData.HasCaused(fault))
        {
            if (table.Oid == PgAttribute)
                _withChangedColumns.Add((table.Database, null));
            return Skip(table, $"{name} whose rows have an unknown layout");
        }
    }

    PrintedChange? Print(StoredTable table, string name, StoredChange change)
    {
        if (table.Kind is not StoredTableKind.Table)
        {
            if (table.Oid == PgAttribute && ReadFirstOid(change.New) is { } relation)
                table.Values.ForgetFields(relation);
            if (change is { Operation: RowOperation.Insert, New: { } row })
                Note(table, row);
            else if (table.Oid == PgAttribute && change.Operation is RowOperation.Update)
                _withChangedColumns.Add((table.Database, ReadFirstOid(change.New)));
            return null;
        }
        if (!table.IsReadable)
            return Skip(table, $"{name}, which Primacy's role may not read");
        if (LacksColumns(table, change))
            return Skip(table, $"{name}, which got a column since the fork");
        if ((change.Operation is RowOperation.Delete ? change.Old : change.New) is null)
        {
            _notes.Add($"The JSON lacks changes of {name}, because the saved WAL has no image of their page.");
            return null;
        }
        return new(table, Print(table, change.Old), Print(table, change.New));
    }

    /// <summary>The columns from the WAL end where the export does, as at a hole.</summary>
    bool LacksColumns(StoredTable table, StoredChange change) =>
        table.HasLostColumns
            ? change.New is { } row && StoredRow.CountColumns(row) > table.Columns.Count
            : _withNewColumns.Contains((table.Database, table.Oid));

    static uint? ReadFirstOid(byte[]? row) =>
        row is null ? null : ReadUInt32LittleEndian(row.AsSpan(RowDecoder.FindData(row)));

    /// <summary>Remembers a new chunk, column or label.</summary>
    void Note(StoredTable table, byte[] row)
    {
        var values = row.AsSpan(RowDecoder.FindData(row));
        if (table.Kind is StoredTableKind.Toast)
            KeepChunk(table, row);
        else if (table.Oid == PgAttribute)
            _withNewColumns.Add((table.Database, ReadUInt32LittleEndian(values)));
        else if (table.Oid == PgEnum)
            table.Values.ForgetLabel(ReadUInt32LittleEndian(values));
    }

    void KeepChunk(StoredTable table, byte[] row)
    {
        var (value, number, content) = StoredRow.ReadChunk(row);
        var chunksMax = table.Values.BytesMax / ChunkBytes;
        if (_chunks.Count > PendingValuesMax * chunksMax)
        {
            _chunks.Clear();
            _notes.Add("The JSON may lack large values that did not fit into the memory.");
        }
        if (number <= chunksMax)
            _chunks[(table.Oid, value, number)] = content;
    }

    /// <summary>Leaves out dropped columns, and large values that the change has not written.</summary>
    List<(StoredColumn Column, string? Value)>? Print(StoredTable table, byte[]? row)
    {
        if (row is null)
            return null;
        var values = new List<(StoredColumn Column, string? Value)>();
        var stored = StoredRow.Split(row, table.Columns.Select(column => column.Type));
        var size = 0L;
        foreach (var (column, bytes) in table.Columns.Zip(stored).Where(pair => !pair.First.IsDropped))
        {
            var value = bytes.Span;
            var isPointer = !value.IsEmpty && column.Type.Length < 0 && StoredValue.IsPointer(value);
            size += isPointer ? StoredValue.Measure(value) : 0;
            if (value.IsEmpty)
                values.Add((column, null));
            else if (isPointer && size > table.Values.BytesMax)
                _notes.Add($"The JSON lacks values of {NameOf(table, column)} that are too large for the memory.");
            else if (Print(table, column, value) is { } text)
                values.Add((column, text));
            if (isPointer)
                ForgetChunks(value);
        }
        return values;
    }

    static string NameOf(StoredTable table, StoredColumn column) =>
        $"{table.Name}.{column.Name} in database {table.Database}";

    /// <summary>Returns null if a chunk is missing.</summary>
    string? Print(StoredTable table, StoredColumn column, ReadOnlySpan<byte> value)
    {
        if (table.Values.PrintStored(column.Type, value, FindChunk) is { } text)
            return text;
        var bytes = table.Values.PrintStored(column.Type with { Output = "byteaout" }, value, FindChunk);
        if (bytes is not null)
            _notes.Add($"Values of {NameOf(table, column)} are given as stored bytes.");
        return bytes;
    }

    byte[]? FindChunk(uint table, uint value, int number) => _chunks.GetValueOrDefault((table, value, number));

    void ForgetChunks(ReadOnlySpan<byte> pointer)
    {
        var ((table, value, _), number) = (StoredValue.ReadPointer(pointer), 0);
        while (_chunks.Remove((table, value, number)))
            number++;
    }

    PrintedChange? Skip(StoredTable? table, string what)
    {
        var key = (table is null ? "" : $"{table.Database}/{table.Name}", what);
        _skipped[key] = _skipped.GetValueOrDefault(key) + 1;
        return null;
    }
}

/// <summary>The purpose of a relation.</summary>
internal enum StoredTableKind
{
    Table,
    Toast,

    /// <summary>A catalog or a materialized view.</summary>
    Other,
}

/// <summary>A relation with the layout of its rows.</summary>
/// <param name="Name">Its schema and name.</param>
/// <param name="Values">Prints the values of its database.</param>
internal sealed record StoredTable(string Database, uint Oid, string Name, StoredTableKind Kind, ValuePrinter Values)
{
    /// <summary>True if Primacy's role may read the rows.</summary>
    public bool IsReadable { get; init; }

    /// <summary>True if the columns are those of the decoded side, and not those of another server.</summary>
    public bool HasLostColumns { get; init; }

    /// <summary>The end of the record that gave it the file. A rewrite has only copied the rows before that.</summary>
    public Topology.Lsn OwnedFrom { get; init; }

    public List<StoredColumn> Columns { get; } = [];
}

/// <summary>A column. A dropped one still has values in older rows.</summary>
internal sealed record StoredColumn(string Name, StoredType Type, bool IsDropped);

/// <summary>The values of a row before and after a change; null where there are none.</summary>
internal sealed record PrintedChange(
    StoredTable Table,
    List<(StoredColumn Column, string? Value)>? Old,
    List<(StoredColumn Column, string? Value)>? New
);
