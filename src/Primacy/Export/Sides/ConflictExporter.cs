using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;

namespace Primacy.Export.Sides;

/// <summary>Writes the rows that both sides have changed, and rows with clashing keys, to files of their own.</summary>
internal sealed class ConflictExporter(DatabaseExport export, ExportedSide one, ExportedSide other)
{
    readonly Dictionary<uint, TableConflicts> _ones = [];
    readonly Dictionary<uint, TableConflicts> _others = [];
    readonly List<(ComparedTable Table, string Name, IReadOnlyList<KeyClash> Clashes)> _conflicting = [];

    public void Add(ComparedTable table, IReadOnlyList<KeyClash> clashes)
    {
        var name = export.Directory.ReserveName($"{table.Schema}.{table.Name}");
        var hasFile =
            export.IsCompared && (RowExporter.FindObstacle(table.One) ?? RowExporter.FindObstacle(table.Other)) is null;
        HashSet<RowPosition> rows = hasFile ? [.. table.Conflicts] : [];
        clashes = hasFile ? clashes : [];
        if (table.One.Relation is { } first)
            _ones[first.Oid] = new(name, rows, [.. clashes.Select(clash => clash.One)]);
        if (table.Other.Relation is { } second)
            _others[second.Oid] = new(name, rows, [.. clashes.Select(clash => clash.Other)]);
        if (rows.Count + clashes.Count > 0)
            _conflicting.Add((table, name, clashes));
    }

    /// <summary>Returns the rows that the files of a side leave out, by the OID of the table.</summary>
    public Dictionary<uint, TableConflicts> Of(ExportedSide side) => side.Wal == one.Wal ? _ones : _others;

    /// <summary>Follows the export of both sides, which finds the values at the fork.</summary>
    public async Task ExportAsync()
    {
        foreach (var (table, name, clashes) in _conflicting)
        {
            var error = await DatabaseSession.TryReadTableAsync(
                one.Session,
                other.Session,
                () => ExportConflictsAsync(table, name, clashes)
            );
            if (error is { })
                export.Gaps.Add(
                    new(
                        GapKind.UnreadConflicts,
                        $"{table.Database}/{name}",
                        $"Rows of {table.Schema}.{table.Name} were not exported completely: {error}."
                    )
                );
        }
    }

    async Task ExportConflictsAsync(ComparedTable table, string name, IReadOnlyList<KeyClash> clashes)
    {
        using var file = new ExportFile(export.Directory, $"{name}.conflicts", "jsonl");
        var (first, second) = (await one.OpenAsync(table.One), await other.OpenAsync(table.Other));
        var pairs = table
            .Conflicts.Select(row => new Conflict(row, first.FindPosition(row), second.FindPosition(row)))
            .Concat(clashes.Distinct().Select(clash => new Conflict(null, clash.One, clash.Other)));
        var reader = new RowPairReader<Conflict>(first.Rows, second.Rows, pair => (pair.One, pair.Other));
        await foreach (var ((origin, at, otherAt), values, otherValues) in reader.ReadAsync(pairs))
        {
            // The export of its side has named such a row as a gap.
            if (first.Rows?.IsTooLarge(at) is true || second.Rows?.IsTooLarge(otherAt) is true)
                continue;
            var fork = origin is { } row ? export.Fork.Find(row, (first, values), (second, otherValues)) ?? [] : null;
            file.WriteLine(RowJson.Conflict(fork, Describe(first, values, at), Describe(second, otherValues, otherAt)));

            ConflictingRow Describe(ExportedTable side, string?[]? own, RowPosition? position) =>
                new(
                    side,
                    own,
                    origin is { } former ? side.FindHistory(former) : side.History?.Find(position ?? default)
                );
        }
    }

    /// <summary>The positions of a row at the fork and on each side. Rows with clashing keys have no origin.</summary>
    readonly record struct Conflict(RowPosition? Origin, RowPosition? One, RowPosition? Other);
}
