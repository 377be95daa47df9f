using Primacy.Analysis;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;

namespace Primacy.Export.Sides;

/// <summary>Exports the changes of one side to a table. An incomplete row holds back its own transactions.</summary>
/// <param name="name">The schema and name of the table.</param>
/// <param name="writer">Null if the rows are not merged.</param>
internal sealed class TableExporter(
    ExportDirectory directory,
    string name,
    ForkTable table,
    TableConflicts conflicts,
    TransactionFileWriter? writer,
    RowVersions? versions
)
{
    const int NamedRowsMax = 10;

    readonly ExportedTable _own = table.Own;
    readonly List<RowPosition> _tooLarge = [];
    int _missing;
    int _unknown;

    /// <summary>The rows that queries did not return; null if there are none.</summary>
    public Gap? Missing =>
        _missing > 0
            ? new(
                GapKind.MissingRows,
                _own.Side.SubjectOf(name),
                $"{HumanReadable.Count(_missing, "row")} of {name} could not be read any more.",
                _missing
            )
            : null;

    string FileName => $"{conflicts.Name}.{_own.Side.Name}";

    /// <summary>Describes the rows that are incomplete.</summary>
    public IEnumerable<Gap> FindGaps()
    {
        if (_tooLarge.Count > 0)
            yield return new(
                GapKind.LargeRows,
                _own.Side.SubjectOf(name),
                $"The export lacks {HumanReadable.Count(_tooLarge.Count, "row")} of {name} with more than "
                    + $"{RowSource.RowBytesMax >> 20} MiB. Copy from {_own.Side.Name} by ctid: "
                    + $"{string.Join(", ", _tooLarge.Take(NamedRowsMax))}{(_tooLarge.Count > NamedRowsMax ? " and more" : "")}.",
                _tooLarge.Count
            )
            {
                Limit = RowSource.RowBytesMax,
            };
        if (_unknown > 0)
            yield return new(
                GapKind.UnknownOldValues,
                _own.Side.SubjectOf(name),
                $"The old values of {HumanReadable.Count(_unknown, "row")} of {name} are unknown: "
                    + $"the remaining WAL of {_own.Side.Name} does not have them, or they do not fit into memory.",
                _unknown
            );
    }

    /// <summary>Deletions come first and insertions last: a row may have got a key that another one had.</summary>
    /// <param name="withCsv">True if the side has too many transactions for a merge.</param>
    public async Task ExportAsync(bool withCsv)
    {
        using var merge = writer is null ? null : new TableRowWriter(writer, _own, versions);
        using var files = new ChangeFiles(directory, FileName, _own, withCsv);
        var changes = _own.Changes.Rows;
        var olds = new RowPairReader<RowPosition>(null, table.Counterpart, origin => (null, table.Locate(origin)));
        await foreach (var (origin, _, others) in olds.ReadAsync(changes?.DeletedRows ?? []))
        {
            var history = _own.FindHistory(origin);
            var old = FindOld(history, origin, null, others);
            if (old is { })
                merge?.Delete(history, old);
            if (!conflicts.Rows.Contains(origin))
                files.Write(history, "delete", old, null);
        }
        var present = changes
            ?.Present.Where(row => row.Origin is { })
            .Concat(changes.Present.Where(row => row.Origin is null));
        await foreach (var (changed, row, others) in ReadPresentAsync(present))
        {
            if (table.Rows.IsTooLarge(changed.At))
                HoldOversizedRow(merge, changed, row, others);
            else
                Write(files, merge, changed, row, others);
        }
        foreach (var row in _own.TransientRows)
            merge?.InsertAndDelete(row);
    }

    /// <summary>Exports only the rows that the side has written. Its WAL may not show whether they are new.</summary>
    public async Task ExportNewValuesAsync()
    {
        using var files = new ChangeFiles(directory, FileName, _own, withCsv: true);
        var isComplete = _own.Side.Wal.IsComplete;
        await foreach (var (changed, row, _) in ReadPresentAsync(_own.Changes.Rows?.Present))
        {
            var change =
                !isComplete ? "write"
                : changed.Origin is null ? "insert"
                : "update";
            var history = isComplete ? _own.History?.Find(changed.At) : null;
            if (table.Rows.IsTooLarge(changed.At))
                _tooLarge.Add(changed.At);
            else
                files.Write(history, change, null, row);
        }
    }

    /// <summary>Writes a new or changed row for the merge and, unless it conflicts, to the table's files.</summary>
    void Write(ChangeFiles files, TableRowWriter? merge, ChangedRow changed, string?[] row, string?[]? others)
    {
        var history = _own.History?.Find(changed.At);
        var old = AddToMerge(merge, history, changed, row, others);
        if (changed.Origin is not { } origin)
            files.Write(history, "insert", null, row);
        else if (!conflicts.Rows.Contains(origin) && !conflicts.Clashes.Contains(changed.At))
            files.Write(history, "update", old, row);
    }

    /// <summary>Holds back a row's transaction. The merge still gets the row, to find references to it.</summary>
    void HoldOversizedRow(TableRowWriter? merge, ChangedRow changed, string?[] row, string?[]? others)
    {
        var history = _own.History?.Find(changed.At);
        _tooLarge.Add(changed.At);
        Hold(history, $"wrote a row of {name} that is too large for the export");
        AddToMerge(merge, history, changed, row, others);
    }

    /// <summary>Adds an insert or an update, and returns the row at the fork; null if it is new or unknown.</summary>
    ForkRow? AddToMerge(
        TableRowWriter? merge,
        RowHistory? history,
        ChangedRow changed,
        string?[] row,
        string?[]? others
    )
    {
        if (changed.Origin is not { } origin)
        {
            merge?.Insert(history, row);
            return null;
        }
        var old = FindOld(history, origin, row, others);
        merge?.Update(history, old ?? UnknownRow(), row);
        return old;

        ForkRow UnknownRow() => new(new string?[row.Length], [.. row.Select(_ => true)]);
    }

    /// <summary>An unknown row is a gap, unless the file of conflicts shows it.</summary>
    ForkRow? FindOld(RowHistory? history, RowPosition origin, string?[]? row, string?[]? others)
    {
        if (table.Find(origin, row, others) is { } old)
            return old;
        _unknown += conflicts.Rows.Contains(origin) ? 0 : 1;
        Hold(history, $"changed a row of {name} whose values at the fork are unknown");
        return null;
    }

    void Hold(RowHistory? history, string reason)
    {
        if (history is { } known)
        {
            writer?.Hold(known, reason);
            versions?.Forget(_own.File, known);
        }
        else
            writer?.Hold(_own.File, reason);
    }

    /// <summary>Reads rows, with those of the other side that show their values at the fork.</summary>
    /// <param name="present">The rows; null for all rows of a new table.</param>
    async IAsyncEnumerable<(ChangedRow Changed, string?[] Row, string?[]? Others)> ReadPresentAsync(
        IEnumerable<ChangedRow>? present
    )
    {
        if (present is null)
        {
            await foreach (var (at, row) in table.Rows.ReadAllAsync())
                yield return (new ChangedRow(at, null), row, null);
            yield break;
        }
        var reader = new RowPairReader<ChangedRow>(
            table.Rows,
            table.Counterpart,
            row => (row.At, table.Locate(row.Origin))
        );
        await foreach (var (changed, row, others) in reader.ReadAsync(present))
        {
            if (row is null)
                _missing++;
            else
                yield return (changed, row, others);
        }
    }
}
