using Primacy.Analysis;
using Primacy.RowComparison;

namespace Primacy.Evidence.RowComparison;

/// <summary>
/// Writes the changed rows of a database to files. Rows that both sides have changed, and rows with clashing keys, get
/// a file of their own.
/// </summary>
internal sealed class RowExporter(ExportDirectory directory, ExportedSide one, ExportedSide other)
{
    /// <summary>Rows may be large, and are kept in memory until the query has ended.</summary>
    const int RowsPerQuery = 1_000;

    readonly List<string> _gaps = [];

    /// <summary>Everything that was not exported, one sentence each.</summary>
    public IReadOnlyList<string> Gaps => _gaps;

    public async Task ExportAsync(ComparedTable table, IReadOnlyList<KeyClash> clashes)
    {
        var name = $"{table.Schema}.{table.Name}";
        if (new[] { table.One, table.Other }.Any(side => side.Relation is { IsReadable: false }))
        {
            _gaps.Add(
                $"Rows of {name} were not exported, because Primacy's role may not read them. "
                    + "Connect as a role that may."
            );
            return;
        }
        if (!table.One.HasPositions || !table.Other.HasPositions)
        {
            _gaps.Add($"Rows of {name} were not exported, because the table was rewritten.");
            return;
        }
        var error = await DatabaseSession.TryReadTableAsync(
            one.Session,
            other.Session,
            () => ExportAsync(name, table, clashes)
        );
        if (error is { })
            _gaps.Add($"Rows of {name} were not exported completely: {error}.");
    }

    async Task ExportAsync(string name, ComparedTable table, IReadOnlyList<KeyClash> clashes)
    {
        var first = await OpenAsync(one, table.One);
        var second = await OpenAsync(other, table.Other);
        var conflicts = table.Conflicts.ToHashSet();
        var missing = await ExportSideAsync(name, first, second, conflicts, [.. clashes.Select(clash => clash.One)]);
        missing += await ExportSideAsync(name, second, first, conflicts, [.. clashes.Select(clash => clash.Other)]);
        await ExportConflictsAsync(table, first.Rows, second.Rows, conflicts, clashes);
        if (missing > 0)
            _gaps.Add($"{HumanReadable.Count(missing, "row")} of {name} could not be read any more.");
    }

    static async Task<ExportedTable> OpenAsync(ExportedSide side, TableChanges changes) =>
        new(side.Name, changes, changes.Relation is { } table ? await RowSource.OpenAsync(side.Session, table) : null);

    /// <summary>
    /// Exports the changes of a side without conflicts, and returns the number of unreadable rows. Deletions come first
    /// and insertions last, because a row may have got a key that another one had at the fork.
    /// </summary>
    /// <param name="from">The side that changed the rows.</param>
    /// <param name="to">The other side, which has the old values.</param>
    /// <param name="conflicts">The positions at the fork of rows that both sides have changed.</param>
    /// <param name="clashes">The present positions of this side's rows with a clashing key.</param>
    async Task<int> ExportSideAsync(
        string name,
        ExportedTable from,
        ExportedTable to,
        HashSet<RowPosition> conflicts,
        HashSet<RowPosition> clashes
    )
    {
        if (from.Rows is not { } source || from.Changes.Inserted + from.Changes.Updated + from.Changes.Deleted == 0)
            return 0;
        using var files = new ChangeFiles(directory, name, from, to, clashes.Count);
        if (from.Changes.Rows is not { } changes)
        {
            await foreach (var row in source.ReadAllAsync())
                files.Insert(row);
            return 0;
        }
        var missing = 0;
        foreach (var some in changes.DeletedRows.Where(row => !conflicts.Contains(row)).Chunk(RowsPerQuery))
        {
            var olds = await ReadAsync(to.Rows, some);
            foreach (var old in olds.Values)
                files.Delete(old);
            missing += some.Length - olds.Count;
        }
        var updated = changes.Present.Where(row =>
            row.Origin is { } origin && !conflicts.Contains(origin) && !clashes.Contains(row.At)
        );
        foreach (var some in updated.Concat(changes.Present.Where(row => row.Origin is null)).Chunk(RowsPerQuery))
        {
            var rows = await source.ReadAsync(some.Select(row => row.At));
            var olds = await ReadAsync(to.Rows, some.Select(row => row.Origin).OfType<RowPosition>());
            foreach (var (at, origin) in some)
            {
                if (!rows.TryGetValue(at, out var row))
                    missing++;
                else if (origin is not { } former)
                    files.Insert(row);
                else if (olds.TryGetValue(former, out var old))
                    files.Update(old, row);
                else
                    missing++;
            }
        }
        return missing;
    }

    async Task ExportConflictsAsync(
        ComparedTable table,
        RowSource? first,
        RowSource? second,
        HashSet<RowPosition> conflicts,
        IReadOnlyList<KeyClash> clashes
    )
    {
        if (conflicts.Count + clashes.Count == 0)
            return;
        using var file = new ExportFile(directory, $"{table.Schema}.{table.Name}.conflicts", "jsonl");
        var pairs = conflicts
            .Select(row => ("row", One: Find(table.One, row), Other: Find(table.Other, row)))
            .Concat(
                clashes
                    .Distinct()
                    .Select(clash => ("key", One: (RowPosition?)clash.One, Other: (RowPosition?)clash.Other))
            );
        foreach (var some in pairs.Chunk(RowsPerQuery))
        {
            var ones = await ReadAsync(first, some.Select(pair => pair.One).OfType<RowPosition>());
            var others = await ReadAsync(second, some.Select(pair => pair.Other).OfType<RowPosition>());
            foreach (var (same, at, otherAt) in some)
                file.WriteLine(
                    RowJson.Write(json =>
                    {
                        json.WriteString("same", same);
                        json.WriteStartObject("sides");
                        RowJson.WriteRow(json, one.Name, first?.Columns ?? [], Get(ones, at));
                        RowJson.WriteRow(json, other.Name, second?.Columns ?? [], Get(others, otherAt));
                        json.WriteEndObject();
                    })
                );
        }
    }

    /// <summary>Returns the present position of a row; null if it does not exist any more.</summary>
    static RowPosition? Find(TableChanges changes, RowPosition origin) =>
        changes.IsEmptied ? null : changes.RowsOfFork?.Find(origin);

    static string?[]? Get(IReadOnlyDictionary<RowPosition, string?[]> rows, RowPosition? at) =>
        at is { } position ? rows.GetValueOrDefault(position) : null;

    static async Task<IReadOnlyDictionary<RowPosition, string?[]>> ReadAsync(
        RowSource? source,
        IEnumerable<RowPosition> positions
    ) => source is null ? new Dictionary<RowPosition, string?[]>() : await source.ReadAsync(positions);
}

/// <summary>A side whose rows are exported.</summary>
/// <param name="Session">A session in the exported database.</param>
internal sealed record ExportedSide(string Name, DatabaseSession Session);
