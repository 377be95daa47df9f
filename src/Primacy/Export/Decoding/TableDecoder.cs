using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;

namespace Primacy.Export.Decoding;

/// <summary>Writes the changed rows of tables from WAL to an export, in batches that fit into the memory.</summary>
/// <param name="gaps">Gets what the export lacks.</param>
internal sealed class TableDecoder(DecodingLimits limits, List<Gap> gaps)
{
    readonly ForkValues _values = new() { BytesMax = limits.BatchBytes };
    readonly SpaceShare _space = new(limits.TransactionFileBytes);

    /// <summary>The memory of this process, and any space.</summary>
    public static DecodingLimits DefaultLimits { get; } =
        new(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes, long.MaxValue);

    /// <summary>Set if the sessions are on the kept primary, and <see cref="KeptRows"/> may be read there.</summary>
    public uint? NewestBeforeFork { get; init; }

    /// <summary>True if rows were held back for lack of memory or space.</summary>
    public bool LacksRoom { get; private set; }

    /// <summary>The memory for the rows of one batch.</summary>
    public long BytesMax => limits.BatchBytes;

    /// <summary>The intermediate versions of the rows that are being written. Set by <see cref="Use"/>.</summary>
    public RowVersions Versions { get; private set; } = null!;

    /// <summary>Sets the types of the database whose tables follow.</summary>
    public void Use(ExportedSide side, ValuePrinter printer)
    {
        _values.Use(side, printer);
        Versions = new(printer);
    }

    /// <summary>Returns the changes of a file whose columns are certain, for <see cref="RewrittenRows"/>.</summary>
    public async IAsyncEnumerable<DecodedChange> ReadAsync(
        ExportedTable table,
        [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken cancellation
    )
    {
        var decoder = new ChangeDecoder(new(table, table.Rows!, _values), _values, null)
        {
            Undecoded = RewrittenRows.Undecoded,
        };
        await foreach (var batch in ReadBatchesAsync(table.Side, ListRows(table), null, cancellation))
        foreach (var row in batch)
            yield return decoder.Decode(row.At, row.Origin);
    }

    public async Task WriteAsync(
        ExportedSide side,
        TransactionFileWriter writer,
        IEnumerable<ExportedTable> tables,
        CancellationToken cancellation
    )
    {
        var kept = NewestBeforeFork is { } newest ? new KeptRows(newest, _values) : null;
        DecodedTable? open = null;
        try
        {
            await foreach (
                var batch in ReadBatchesAsync(side, tables.SelectMany(ListRowsWithVersions), kept, cancellation)
            )
            foreach (var row in batch)
            {
                cancellation.ThrowIfCancellationRequested();
                if (open is null || open.File != row.Table.File)
                {
                    Close(ref open);
                    open = new(Narrow(row.Table, batch), writer, _values, Versions, kept, _space);
                }
                if (row is { At: null, Origin: null })
                    open.WriteTransient(row.History);
                else
                    open.Write(row.At, row.Origin);
            }
        }
        finally
        {
            Close(ref open);
            _values.Clear();
            Versions.Clear();
        }
    }

    /// <summary>Written rows come first, because they can prove further columns.</summary>
    static IEnumerable<Row> ListRows(ExportedTable table) =>
        table.Changes.Rows is { } rows
            ? rows
                .Present.Select(row => new Row(table, row.At, row.Origin))
                .Concat(rows.DeletedRows.Select(origin => new Row(table, null, origin)))
            : [];

    static IEnumerable<Row> ListRowsWithVersions(ExportedTable table)
    {
        if (table.History is not { Replaced: not [] } file)
            return ListRows(table);
        return ListRows(table)
            .Select(row => row with { History = FindHistory(row) ?? default })
            .Concat(file.Transient.Select(row => new Row(table, null, null, row)))
            .Select(row => row with { Weight = 1 + file.ListVersions(row.History).Count });

        RowHistory? FindHistory(Row row) => row.At is { } at ? file.Find(at) : table.FindHistory(row.Origin!.Value);
    }

    /// <summary>Returns the first row, and further ones up to a weight.</summary>
    static ArraySegment<Row> Take(ArraySegment<Row> rows, int weightMax)
    {
        var count = 1;
        for (var weight = rows[0].Weight; count < rows.Count && weight + rows[count].Weight <= weightMax; count++)
            weight += rows[count].Weight;
        return rows[..count];
    }

    /// <summary>
    /// Leaves out the columns that the kept primary has added. A row proves the columns that it stores, but not the
    /// absence of others: INSERT ... SELECT * copies an old row without the columns that are newer than it.
    /// </summary>
    ForkTable Narrow(ExportedTable table, IEnumerable<Row> batch)
    {
        var stored = batch
            .Where(row => row.Table.File == table.File)
            .Max(row => _values.SplitPresent(table, row.At).Count);
        var rows =
            stored > 0
                ? table.Rows!.Narrow(table.Changes.Relation!, Math.Max(stored, table.CertainColumns))
                : table.Rows!;
        return new(table with { Rows = rows }, rows, _values);
    }

    void Close(ref DecodedTable? open)
    {
        using var table = open;
        open = null;
        gaps.AddRange(table?.FindGaps() ?? []);
        LacksRoom |= table is { LacksRoom: true };
    }

    /// <summary>
    /// Only reading shows how large rows are. So a batch that does not fit is repeated with fewer rows, and the memory
    /// that one has needed determines the size of the next.
    /// </summary>
    async IAsyncEnumerable<ArraySegment<Row>> ReadBatchesAsync(
        ExportedSide side,
        IEnumerable<Row> all,
        KeptRows? kept,
        [System.Runtime.CompilerServices.EnumeratorCancellation] CancellationToken cancellation
    )
    {
        const double Margin = 0.9;
        var weight = limits.BatchRows;
        foreach (var rows in all.Chunk(limits.BatchRows))
        {
            for (var rest = new ArraySegment<Row>(rows); rest.Count > 0; )
            {
                var batch = Take(rest, weight);
                await ReadAsync(side, batch, kept, cancellation);
                var load = (double)Math.Max(_values.NeededBytes + Versions.NeededBytes, 1) / _values.BytesMax;
                weight = (int)Math.Clamp(Margin * batch.Sum(row => row.Weight) / load, 1, limits.BatchRows);
                if (load > 1 && batch.Count > 1)
                    continue;
                yield return batch;
                rest = rest[batch.Count..];
            }
        }
    }

    async Task ReadAsync(ExportedSide side, ArraySegment<Row> batch, KeptRows? kept, CancellationToken cancellation)
    {
        _values.Clear();
        Versions.Clear();
        var olds = batch
            .Where(row => row.Origin is not null)
            .Select(row => (row.Table, Origin: row.Origin!.Value))
            .ToList();
        var written = batch.Where(row => row.At is not null).Select(row => (row.Table, row.At!.Value)).ToList();
        await _values.ReadAsync(side, olds, written, cancellation);
        var identifying = olds.Where(row => row.Table.Rows is { HasPrimaryKey: false })
            .SelectMany(row => _values.FindUnchangedValues(row.Table, row.Origin));
        await StoredChunks.ReadAsync(side.Session, identifying, _values);
        if (kept is not null)
        {
            var supplied = await kept.ReadAsync(olds.Where(row => NeedsKeptRow(row.Table, row.Origin)));
            await _values.ReadAsync(side, supplied, cancellation);
        }
        await _values.ReadPresentAsync(side, written, cancellation);
        var versioned = batch
            .Where(row => row.Weight > 1)
            .Select(row => new VersionedRow(row.Table, row.At, row.History));
        await Versions.ReadAsync(side, versioned, BytesMax - _values.NeededBytes, _values.Supplied, cancellation);
    }

    /// <summary>Without a primary key, all values identify a row.</summary>
    bool NeedsKeptRow(ExportedTable table, RowPosition origin) =>
        !_values.HasFound(table, origin)
        || (table.Rows is { HasPrimaryKey: false } && _values.LacksUnchangedValue(table, origin));

    /// <summary>A changed row, with its positions now and at the fork.</summary>
    /// <param name="History">Set if its versions are needed.</param>
    /// <param name="Weight">The number of its changes.</param>
    readonly record struct Row(
        ExportedTable Table,
        RowPosition? At,
        RowPosition? Origin,
        RowHistory History = default,
        int Weight = 1
    );
}
