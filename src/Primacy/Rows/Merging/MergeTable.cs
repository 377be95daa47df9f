using System.Text;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Exporting;

namespace Primacy.Rows.Merging;

/// <summary>Writes the changes of one side to a table into its merge script, in the format of Input.sql.</summary>
internal sealed class MergeTable : IDisposable
{
    /// <summary>Unchanged values up to this length are exported, to show what the other side has changed.</summary>
    const int ComparedLengthMax = 200;

    readonly MergeScript _script;
    readonly ExportedTable _from;
    readonly IncrementReader? _increments;
    readonly int _firstRow;
    readonly string _name;
    readonly string _staged;

    /// <summary>The indexes of all columns, and of those that identify a row.</summary>
    readonly int[] _columns;
    readonly int[] _matched;
    readonly StringBuilder _line = new();

    public MergeTable(MergeScript script, ExportedTable from, IncrementReader? increments)
    {
        if (from is not { Rows: { } source, Changes.Relation: { } table })
            throw new ArgumentException("The side does not have the table.", nameof(from));
        (_script, _from, _name) = (script, from, $"{table.Schema}.{table.Name}");
        _columns = [.. Enumerable.Range(0, source.Columns.Count)];
        _matched = source.HasPrimaryKey ? [.. _columns.Where(i => source.Columns[i].IsKey)] : _columns;
        (_firstRow, _increments) = (script.RowCount + 1, increments);
        var names = source.Columns.Select(column => column.Name).ToArray();
        _staged = script.Migrations.Staged.GetValueOrDefault(table.Oid) ?? Stage(table, names);
        string[] all = ["#row", "#group", "#transaction", "#change", "#columns", "#unknown", .. names];
        script.WriteLine($"COPY {_staged} ({string.Join(", ", all.Select(SqlText.QuoteIdentifier))}) FROM STDIN;");
    }

    public void Insert(RowHistory? history, string?[] row)
    {
        if (Require(history) is { } known)
            Write(_script.NumberRow(known), "i\t\\N\t\\N", row);
    }

    public void Delete(RowHistory? history, ForkRow old)
    {
        if (Require(history) is { } known && IsIdentified(known, old))
            Write(_script.NumberRow(known), $"{(known.IsMoved ? 'm' : 'd')}\t\\N\t{ListUnknown(old)}", old.Values);
    }

    public void Update(RowHistory? history, ForkRow old, string?[] row)
    {
        var changed = Array.FindAll(_columns, i => !old.IsKnown(i) || old.Values[i] != row[i]);
        if (Require(history) is not { } known || !IsIdentified(known, old) || changed.Length == 0)
            return;
        var (start, numbers) = (_script.NumberRow(known), List(changed));
        var compared = _columns.Where(i => old.Values[i]?.Length <= ComparedLengthMax);
        Write(start, $"o\t{numbers}\t{ListUnknown(old)}", old.Values, [.. _matched, .. changed, .. compared]);
        Write(start, $"u\t{numbers}\t\\N", row, changed);
        if (_increments?.Read(known) is [_, ..] increments)
            _script.Share(_from.File, known.Origin, new SharedRow(_staged, start.Number, increments));
    }

    public void Dispose()
    {
        _script.WriteLine(MergeScript.EndOfData);
        _script.Migrations.AddRows(_from.File, _firstRow, _script.RowCount);
    }

    /// <summary>Returns the numbers of columns as an array for COPY, which is null if there are none.</summary>
    static string List(int[] columns) =>
        columns.Length == 0 ? @"\N" : $"{{{string.Join(',', columns.Select(index => index + 1))}}}";

    /// <summary>Creates the table for the changes, which all files of a table share. Returns its name.</summary>
    string Stage(CatalogRelation table, string[] names)
    {
        var migrations = _script.Migrations;
        var staged = migrations.AddTable(table.Oid, _from.Rows!);
        // The other side may have given the OID of a new table to another one.
        var oid = _from.Changes.Kind is TableChangeKind.Kept && !migrations.IsNew(table) ? table.Oid : 0;
        var name = migrations.FindName(table) ?? _script.Successors.GetValueOrDefault(oid, SqlText.QuoteName(table));
        _script.WriteLine(
            $"CALL stage('{staged}', {SqlText.QuoteLiteral(name)}, {oid}, {SqlText.ArrayOf(names, "name")}, "
                + $"{SqlText.ArrayOf(_matched.Select(i => names[i]), "name")});"
        );
        return staged;
    }

    string ListUnknown(ForkRow old) => List(Array.FindAll(_columns, i => !old.IsKnown(i)));

    /// <summary>A row without a transaction may belong to any that changed the table.</summary>
    RowHistory? Require(RowHistory? history)
    {
        if (history is null)
            _script.Hold(_from.File, $"changed {_name}, which has rows of unknown transactions");
        return history;
    }

    bool IsIdentified(RowHistory history, ForkRow old)
    {
        var isKnown = _matched.All(old.IsKnown);
        if (!isKnown)
            _script.Hold(history, $"changed a row of {_name} whose values at the fork are unknown");
        return isKnown;
    }

    /// <param name="needed">The columns whose values are written; null for all.</param>
    void Write(NumberedChange start, string change, string?[] row, int[]? needed = null)
    {
        _line.Clear().Append(start.Number).Append('\t').Append(start.Group).Append('\t');
        _line.Append(start.Transaction).Append('\t').Append(change);
        foreach (var i in _columns)
            _line.Append('\t').Append(SqlText.CopyValue(needed is null || needed.Contains(i) ? row[i] : null));
        _script.WriteData(_line);
    }
}
