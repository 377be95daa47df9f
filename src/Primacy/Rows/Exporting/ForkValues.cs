using System.Collections.Concurrent;
using Primacy.RowComparison;
using Primacy.RowDecoding;
using Primacy.Rows.Reading;
using Primacy.Wal;

namespace Primacy.Rows.Exporting;

/// <summary>
/// The values at the fork of rows that both sides have changed. WAL has these rows as they were stored then and are
/// stored now: where a side still has the bytes of the fork, its present value is that of the fork.
/// </summary>
internal sealed class ForkValues
{
    /// <summary>The rows of the fork, which either side's WAL may have.</summary>
    readonly ConcurrentDictionary<(RelationFile, RowPosition), StoredRow> _atFork = [];
    readonly ConcurrentDictionary<(string Side, RowVersion), StoredRow> _present = [];

    /// <summary>Reads the WAL of both sides again, if the tables have conflicts.</summary>
    public async Task ReadAsync(
        IReadOnlyList<(ComparedTable Table, ExportedTable One, ExportedTable Other)> tables,
        CancellationToken cancellation
    )
    {
        if (tables is [var first, ..])
            await Task.WhenAll(
                ReadAsync(first.One.Side, [.. tables.Select(pair => (pair.Table, pair.One))], cancellation),
                ReadAsync(first.Other.Side, [.. tables.Select(pair => (pair.Table, pair.Other))], cancellation)
            );
    }

    /// <summary>Returns the values that are known, by column.</summary>
    public Dictionary<string, string?> Find(RowPosition origin, params ConflictingRow[] sides)
    {
        var values = new Dictionary<string, string?>();
        foreach (var (table, row, _) in sides.Where(side => side.Table.Changes.Kind is TableChangeKind.Kept))
        {
            if (!_atFork.TryGetValue((table.File, origin), out var fork))
                continue;
            var present = FindPresent(table, origin) is { } version
                ? _present.GetValueOrDefault((table.Side.Name, version))
                : null;
            foreach (var (index, column) in table.Rows!.Columns.Index())
            {
                if (row is { } && present is { } && fork.HasSame(column.Stored, present))
                    values[column.Name] = row[index];
                else if (fork.TryRead(column.Stored, table.Rows, out var text))
                    values.TryAdd(column.Name, text);
            }
        }
        return values;
    }

    static RowVersion? FindPresent(ExportedTable table, RowPosition origin) =>
        table.FindPosition(origin) is { } at && table.History?.Find(at) is { } row
            ? new RowVersion(table.File, at, row.Last)
            : null;

    Task ReadAsync(ExportedSide side, (ComparedTable Table, ExportedTable Own)[] tables, CancellationToken cancellation)
    {
        var storage = new Dictionary<RelationFile, IReadOnlyList<ColumnStorage>>();
        var (olds, news) = (new HashSet<RowVersion>(), new HashSet<RowVersion>());
        foreach (var (table, own) in tables.Where(pair => pair.Own.Changes.Kind is TableChangeKind.Kept))
        foreach (var origin in table.Conflicts)
        {
            storage[own.File] = own.Rows!.Storage;
            if (own.FindHistory(origin) is { } row)
                olds.Add(new RowVersion(own.File, origin, row.First));
            if (FindPresent(own, origin) is { } version)
                news.Add(version);
        }
        return side.Wal.ReplayAsync(() => new RowReplay(FindMissing(), Add), cancellation);

        IEnumerable<RowVersion> FindMissing() =>
            olds.Where(version => !_atFork.ContainsKey((version.File, version.Position)))
                .Concat(news.Where(version => !_present.ContainsKey((side.Name, version))));

        void Add(RowVersion version, byte[] bytes)
        {
            var row = StoredRow.Parse(bytes, storage[version.File]);
            if (olds.Contains(version))
                _atFork[(version.File, version.Position)] = row;
            else
                _present[(side.Name, version)] = row;
        }
    }
}
