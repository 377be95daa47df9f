using Primacy.Analysis;
using Primacy.RowComparison;
using Primacy.Rows.Merging;
using Primacy.Rows.Reading;

namespace Primacy.Rows.Exporting;

/// <summary>
/// Writes the changed rows of a database to files per table, and to a merge script per side. Rows that both sides have
/// changed, and rows with clashing keys, get a file of their own.
/// </summary>
internal sealed class RowExporter : IDisposable
{
    readonly ExportDirectory _directory;
    readonly ExportedSide[] _sides;

    /// <summary>False if WAL is missing. A position may then belong to different rows on the two sides.</summary>
    readonly bool _isProven;

    /// <summary>The script of each side; null if its transactions are not all known.</summary>
    readonly MergeScript?[] _scripts;
    readonly ForkValues _fork = new();
    readonly HashSet<string> _names = new(StringComparer.OrdinalIgnoreCase);
    readonly List<string> _gaps = [];
    int _missing;

    /// <param name="added">The columns that the scripts merge by their difference.</param>
    public RowExporter(ExportDirectory directory, ExportedSide[] sides, bool isProven, IReadOnlyList<string> added)
    {
        (_directory, _sides, _isProven) = (directory, sides, isProven);
        _scripts =
        [
            .. sides.Select(side => isProven && !side.Log.IsFull ? new MergeScript(directory, side, added) : null),
        ];
        if (!isProven)
            _gaps.Add(
                "The export has only new values, as JSON. Deleted rows, old values, conflicts and SQL need all WAL of "
                    + "both sides since the fork."
            );
        foreach (var side in sides.Where(side => isProven && side.Log.IsFull))
            _gaps.Add(
                $"{side.Name} gets no merge script, because it has committed more than "
                    + $"{side.Log.Transactions.Count} transactions. Use the files of the tables."
            );
    }

    /// <summary>Everything that was not exported, one sentence each.</summary>
    public IReadOnlyList<string> Gaps => _gaps;

    /// <summary>Reads the values at the fork of the conflicts of all tables, in one pass over the WAL.</summary>
    public async Task PrepareAsync(IEnumerable<ComparedTable> tables, CancellationToken cancellation)
    {
        var conflicting = new List<(ComparedTable, ExportedTable, ExportedTable)>();
        foreach (var table in tables.Where(table => _isProven && FindObstacle(table) is null && table.Conflicts.Any()))
            conflicting.Add((table, await OpenAsync(0, table.One), await OpenAsync(1, table.Other)));
        await _fork.ReadAsync(conflicting, cancellation);
    }

    public async Task ExportAsync(ComparedTable table, IReadOnlyList<KeyClash> clashes)
    {
        var name = $"{table.Schema}.{table.Name}";
        var problem = FindObstacle(table) is { } obstacle
            ? $"Rows of {name} were not exported, because {obstacle}."
            : await TryExportAsync(name, table, clashes);
        if (problem is { })
            _gaps.Add(problem);
        foreach (var (script, changes) in _scripts.Zip([table.One, table.Other]))
        {
            var reason =
                problem is { } ? "was not exported"
                : changes.Kind is TableChangeKind.Truncated ? "was truncated"
                : table.Schema == "pg_catalog" ? "has large objects"
                : null;
            if (reason is null || changes.Relation is not { } relation)
                continue;
            script?.Hold(relation.File, $"changed {name}, which {reason}");
            if (problem is { } && (changes.Inserted + changes.Updated > 0 || !changes.HasPositions))
                script?.HoldReferences(relation);
        }
    }

    /// <summary>Ends the script of a side.</summary>
    public Task FinishAsync(int side, CatalogDatabase database, bool hasDefinitions) =>
        _scripts[side]?.FinishAsync(database, hasDefinitions) ?? Task.CompletedTask;

    public void Dispose()
    {
        using var first = _scripts[0];
        _scripts[1]?.Dispose();
    }

    static string? FindObstacle(ComparedTable table) =>
        table.One.Relation is { IsReadable: false } || table.Other.Relation is { IsReadable: false }
            ? "Primacy's role may not read them. Connect as a role that may"
            : DatabaseSession.FindObstacle(table);

    /// <summary>Returns a sentence if rows are missing.</summary>
    async Task<string?> TryExportAsync(string name, ComparedTable table, IReadOnlyList<KeyClash> clashes)
    {
        _missing = 0;
        var error = await DatabaseSession.TryReadTableAsync(
            _sides[0].Session,
            _sides[1].Session,
            () => ExportAsync(ReserveName(name), table, clashes)
        );
        return error is { } ? $"Rows of {name} were not exported completely: {error}."
            : _missing > 0 ? $"{HumanReadable.Count(_missing, "row")} of {name} could not be read any more."
            : null;
    }

    /// <summary>Names of tables may differ only in case, or in the place of a dot.</summary>
    string ReserveName(string name) =>
        Enumerable.Range(1, int.MaxValue).Select(n => n == 1 ? name : $"{name}-{n}").First(_names.Add);

    async Task ExportAsync(string name, ComparedTable table, IReadOnlyList<KeyClash> clashes)
    {
        var (first, second) = (await OpenAsync(0, table.One), await OpenAsync(1, table.Other));
        if (!_isProven)
        {
            await ExportNewValuesAsync(name, first);
            await ExportNewValuesAsync(name, second);
            return;
        }
        var conflicts = table.Conflicts.ToHashSet();
        using var ones = Begin(0, first);
        using var others = Begin(1, second);
        await ExportSideAsync(name, (first, second), ones, conflicts, [.. clashes.Select(clash => clash.One)]);
        await ExportSideAsync(name, (second, first), others, conflicts, [.. clashes.Select(clash => clash.Other)]);
        using var file = new ExportFile(_directory, $"{name}.conflicts", "jsonl");
        await ExportConflictsAsync(file, (first, ones), (second, others), conflicts, clashes);
    }

    async Task<ExportedTable> OpenAsync(int side, TableChanges changes) =>
        new(
            _sides[side],
            changes,
            changes.Relation is { } table ? await RowSource.OpenAsync(_sides[side].Session, table) : null
        );

    /// <summary>repmgr's tables describe the cluster as one side saw it, and are not the work of a client.</summary>
    MergeTable? Begin(int side, ExportedTable from) =>
        _scripts[side] is { } script
        && from is { HasChangedRows: true, Changes.Relation.Schema: not ("pg_catalog" or "repmgr") }
            ? new MergeTable(script, from)
            : null;

    /// <summary>Exports the rows that a side has written. Its own WAL shows whether they are new.</summary>
    async Task ExportNewValuesAsync(string name, ExportedTable from)
    {
        if (!from.HasChangedRows)
            return;
        using var file = new ExportFile(_directory, $"{name}.{from.Side.Name}", "jsonl");
        var isComplete = from.Side.Wal.IsComplete;
        await foreach (var (changed, row, _) in ReadPresentAsync(from, null, from.Changes.Rows?.Present))
        {
            var change =
                !isComplete ? "write"
                : changed.Origin is null ? "insert"
                : "update";
            var history = isComplete ? from.History?.Find(changed.At) : null;
            file.WriteLine(RowJson.Change(change, default, (from.Rows!, row), from.FindTransaction(history)));
        }
    }

    /// <summary>
    /// Exports the changes of a side without conflicts. Deletions come first and insertions last, because a row may
    /// have got a key that another one had at the fork.
    /// </summary>
    /// <param name="tables">The side that changed the rows, and the other one, which has the old values.</param>
    /// <param name="conflicts">The positions at the fork of rows that both sides have changed.</param>
    /// <param name="clashes">The present positions of this side's rows with a clashing key.</param>
    async Task ExportSideAsync(
        string name,
        (ExportedTable From, ExportedTable To) tables,
        MergeTable? merge,
        HashSet<RowPosition> conflicts,
        HashSet<RowPosition> clashes
    )
    {
        var (from, to) = tables;
        if (!from.HasChangedRows)
            return;
        using var files = new ChangeFiles(_directory, name, from, to, conflicts.Count, clashes.Count);
        var changes = from.Changes.Rows;
        var deleted = (changes?.DeletedRows ?? []).Where(row => !conflicts.Contains(row));
        var olds = new RowPairReader<RowPosition>(null, to.Rows, origin => (null, origin));
        await foreach (var (origin, _, old) in olds.ReadAsync(deleted))
        {
            if (old is null)
            {
                _missing++;
                continue;
            }
            files.Delete(from.FindHistory(origin), old);
            merge?.Delete(from.FindHistory(origin), AtFork(old));
        }
        var present = changes
            ?.Present.Where(row => row.Origin is { } origin && !conflicts.Contains(origin))
            .Concat(changes.Present.Where(row => row.Origin is null));
        await foreach (var ((at, origin), row, old) in ReadPresentAsync(from, to, present))
        {
            var history = from.History?.Find(at);
            if (origin is null)
            {
                files.Insert(history, row);
                merge?.Insert(history, row);
            }
            else if (old is null)
                _missing++;
            else
            {
                merge?.Update(history, AtFork(old), row);
                if (!clashes.Contains(at))
                    files.Update(history, old, row);
            }
        }

        ForkRow AtFork(string?[] old) =>
            new([.. from.Rows!.Columns.Select(one => old.ElementAtOrDefault(to.Rows!.IndexOf(one.Name)))]);
    }

    /// <summary>Reads rows, and their old values from the other side if that is given.</summary>
    /// <param name="present">The rows; null for all rows of a new table.</param>
    async IAsyncEnumerable<(ChangedRow Changed, string?[] Row, string?[]? Old)> ReadPresentAsync(
        ExportedTable from,
        ExportedTable? to,
        IEnumerable<ChangedRow>? present
    )
    {
        if (present is null)
        {
            await foreach (var (at, row) in from.Rows!.ReadAllAsync())
                yield return (new ChangedRow(at, null), row, null);
            yield break;
        }
        var reader = new RowPairReader<ChangedRow>(from.Rows, to?.Rows, row => (row.At, row.Origin));
        await foreach (var (changed, row, old) in reader.ReadAsync(present))
        {
            if (row is null)
                _missing++;
            else
                yield return (changed, row, old);
        }
    }

    async Task ExportConflictsAsync(
        ExportFile file,
        (ExportedTable Table, MergeTable? Merge) one,
        (ExportedTable Table, MergeTable? Merge) other,
        HashSet<RowPosition> conflicts,
        IReadOnlyList<KeyClash> clashes
    )
    {
        var pairs = conflicts
            .Select(row => new Conflict(row, one.Table.FindPosition(row), other.Table.FindPosition(row)))
            .Concat(clashes.Distinct().Select(clash => new Conflict(null, clash.One, clash.Other)));
        var reader = new RowPairReader<Conflict>(one.Table.Rows, other.Table.Rows, pair => (pair.One, pair.Other));
        await foreach (var ((origin, at, otherAt), values, otherValues) in reader.ReadAsync(pairs))
        {
            var (first, second) = (Describe(one.Table, values, at), Describe(other.Table, otherValues, otherAt));
            var fork = origin is { } row ? _fork.Find(row, first, second) : null;
            file.WriteLine(RowJson.Conflict(fork, first, second));
            if (fork is null)
                continue;
            Merge(one.Merge, first, fork);
            Merge(other.Merge, second, fork);

            ConflictingRow Describe(ExportedTable table, string?[]? own, RowPosition? position)
            {
                _missing += position is { } && own is null ? 1 : 0;
                var history = origin is { } former ? table.FindHistory(former) : table.History?.Find(position!.Value);
                return new ConflictingRow(table, own, history);
            }
        }
    }

    static void Merge(MergeTable? merge, ConflictingRow row, Dictionary<string, string?> fork)
    {
        if (merge is null || row.Table is not { Changes.IsEmptied: false, Rows.Columns: var columns })
            return;
        var old = new ForkRow(
            [.. columns.Select(one => fork.GetValueOrDefault(one.Name))],
            [.. columns.Select(one => !fork.ContainsKey(one.Name))]
        );
        if (row.Values is { } values)
            merge.Update(row.History, old, values);
        else
            merge.Delete(row.History, old);
    }

    /// <summary>The positions of a row at the fork and on each side. Rows with clashing keys have no origin.</summary>
    readonly record struct Conflict(RowPosition? Origin, RowPosition? One, RowPosition? Other);
}
