using System.Text;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Postgres;

namespace Primacy.Export.Writing;

/// <summary>
/// Writes the changes of one side to a table into its file of transactions, with the fields that Input.sql explains.
/// </summary>
internal sealed class TableRowWriter : IDisposable
{
    /// <summary>Unchanged values up to this length are exported, to show what the other side has changed.</summary>
    const int ComparedLengthMax = 200;

    /// <summary>A step repeats unchanged values up to this length, which may be parts of its references.</summary>
    const int ContextLengthMax = 64;

    const int BytesPerStep = 96;

    readonly TransactionFileWriter _writer;
    readonly ExportedTable _from;
    readonly RowVersions? _versions;
    readonly int _firstRow;
    readonly string _name;
    readonly string _staged;

    /// <summary>The indexes of all columns, and of those that identify a row.</summary>
    readonly int[] _columns;
    readonly int[] _matched;
    readonly StringBuilder _line = new();

    /// <param name="versions">Supplies each transaction's own changes; null to write only net changes.</param>
    public TableRowWriter(TransactionFileWriter writer, ExportedTable from, RowVersions? versions)
    {
        if (from is not { Rows: { } source, Changes.Relation: { } table })
            throw new ArgumentException("The side does not have the table.", nameof(from));
        (_writer, _from, _name) = (writer, from, $"{table.Schema}.{table.Name}");
        _columns = [.. Enumerable.Range(0, source.Columns.Count)];
        _matched = source.HasPrimaryKey ? [.. _columns.Where(i => source.Columns[i].IsKey)] : _columns;
        (_firstRow, _versions) = (writer.RowCount + 1, versions);
        var names = source.Columns.Select(column => column.Name).ToArray();
        _staged = writer.Migrations.Staged.GetValueOrDefault(table.Oid) ?? Stage(table, names);
        string[] all = ["#row", "#net", "#group", "#transaction", "#change", "#columns", "#unknown", .. names];
        writer.Write(new RowsPart(_staged, all));
    }

    /// <summary>Limits the steps; null for any space.</summary>
    public SpaceShare? Space { get; init; }

    public void Insert(RowHistory? history, string?[] row)
    {
        if (Require(history) is { } known && !TryWriteSteps(known, null, row))
            Write(_writer.NumberRow(known.Transaction), Kind('i'), row);
    }

    public void Delete(RowHistory? history, ForkRow old)
    {
        if (Require(history) is { } known && IsIdentified(known, old) && !TryWriteSteps(known, old, null))
            Write(_writer.NumberRow(known.Transaction), Kind(RemovalOf(known), null, ListUnknown(old)), old.Values);
    }

    public void Update(RowHistory? history, ForkRow old, string?[] row)
    {
        if (Require(history) is not { } known || !IsIdentified(known, old) || TryWriteSteps(known, old, row))
            return;
        var changed = Array.FindAll(_columns, i => !old.IsKnown(i) || old.Values[i] != row[i]);
        if (changed.Length == 0)
            return;
        var start = _writer.NumberRow(known.Transaction);
        Write(start, Kind('o', changed, ListUnknown(old)), old.Values, Widen(changed, old.Values, ComparedLengthMax));
        Write(start, Kind('u', changed), row, changed);
    }

    /// <summary>Writes a row that was inserted and deleted again. Without its versions, it is no change.</summary>
    public void InsertAndDelete(RowHistory history) => _ = TryWriteSteps(history, null, null);

    public void Dispose()
    {
        _writer.EndLines();
        _writer.Migrations.AddRows(_from.File, _firstRow, _writer.RowCount);
    }

    static char RemovalOf(RowHistory row) => row.IsMoved ? 'm' : 'd';

    /// <summary>Returns the fields #change, #columns and #unknown.</summary>
    static string Kind(char change, int[]? columns = null, int[]? unknown = null) =>
        $"{change}\t{List(columns)}\t{List(unknown)}";

    /// <summary>Returns the numbers of columns as an array for COPY.</summary>
    static string List(int[]? columns) =>
        columns is null ? @"\N" : $"{{{string.Join(',', columns.Select(index => index + 1))}}}";

    /// <summary>Creates the table for the changes, which all files of a table share. Returns its name.</summary>
    string Stage(CatalogRelation table, string[] names)
    {
        var migrations = _writer.Migrations;
        // The other side may have given the OID of a new table to another one.
        var oid = _from.Changes.Kind is TableChangeKind.Kept && !migrations.IsNew(table) ? table.Oid : 0;
        var staged = migrations.AddTable(table, oid, _from.Rows!);
        var name = migrations.FindName(table) ?? _writer.Successors.GetValueOrDefault(oid, SqlText.QuoteName(table));
        _writer.Write(new TablePart(staged, name, oid, names, Array.ConvertAll(_matched, i => names[i])));
        return staged;
    }

    int[]? ListUnknown(ForkRow old) =>
        Array.FindAll(_columns, i => !old.IsKnown(i)) is [_, ..] unknown ? unknown : null;

    int[] ListChanged(string?[] old, string?[] row) => Array.FindAll(_columns, i => old[i] != row[i]);

    /// <summary>Adds the columns that identify a row, and those with short values.</summary>
    int[] Widen(int[] changed, string?[] row, int lengthMax) =>
        [.. _matched, .. changed, .. _columns.Where(i => row[i]?.Length <= lengthMax)];

    /// <summary>Writes each transaction's own change of a row. Returns false if a version is unknown.</summary>
    bool TryWriteSteps(RowHistory history, ForkRow? old, string?[]? row)
    {
        if (history.Previous == 0 || _versions is null || old is { Unknown: not null })
            return false;
        // The versions are printed twice, because their texts may not fit into memory together.
        var versions = _versions.Print(_from, history, old?.Values, row);
        if (!versions.Any())
            return false;
        if (row is not null)
            versions = versions.Append(new(history.Transaction, row));
        if (Survey(old?.Values, versions) is not var (changed, bytes) || Space?.TryTakeForVersions(bytes) is false)
            return false;
        var net = _writer.NumberNet(_from.File, history);
        if (old is not null && row is null)
            Write(net, Kind('b'), old.Values);
        else if (old is not null && changed is [])
            return true;
        else if (old is not null)
            Write(net, Kind('b', changed), old.Values, Widen(changed, old.Values, ComparedLengthMax));
        var before = old?.Values;
        foreach (var (transaction, after) in versions)
        {
            WriteStep(_writer.NumberRow(transaction, net.Number), before, after!);
            before = after;
        }
        if (row is null)
            Write(_writer.NumberRow(history.Transaction, net.Number), Kind(RemovalOf(history)), before!);
        return true;
    }

    /// <summary>Returns the columns that any step changes, and their space; null for an unknown version.</summary>
    (int[] Changed, long Bytes)? Survey(string?[]? before, IEnumerable<PrintedVersion> versions)
    {
        var (isChanged, bytes) = (new bool[_columns.Length], 0L);
        foreach (var (_, after) in versions)
        {
            if (after is null)
                return null;
            var changed = before is null ? _columns : ListChanged(before, after);
            foreach (var i in changed)
                isChanged[i] = true;
            // A value is written again by the step that replaces it.
            bytes += BytesPerStep + 2 * Widen(changed, after, ContextLengthMax).Sum(i => 3L + (after[i]?.Length ?? 0));
            before = after;
        }
        return (Array.FindAll(_columns, i => isChanged[i]), bytes);
    }

    void WriteStep(NumberedChange start, string?[]? before, string?[] after)
    {
        if (before is null)
        {
            Write(start, Kind('i'), after);
            return;
        }
        var changed = ListChanged(before, after);
        Write(start, Kind('o', changed), before, [.. _matched, .. changed]);
        Write(start, Kind('u', changed), after, Widen(changed, after, ContextLengthMax));
    }

    /// <summary>A row without a transaction may belong to any that changed the table.</summary>
    RowHistory? Require(RowHistory? history)
    {
        if (history is null)
            _writer.Hold(_from.File, $"changed {_name}, which has rows of unknown transactions");
        return history;
    }

    bool IsIdentified(RowHistory history, ForkRow old)
    {
        var isKnown = _matched.All(old.IsKnown);
        if (!isKnown)
            _writer.Hold(history, $"changed a row of {_name} whose values at the fork are unknown");
        return isKnown;
    }

    /// <param name="needed">The columns whose values are written; null for all.</param>
    void Write(NumberedChange start, string change, string?[] row, int[]? needed = null)
    {
        _line.Clear();
        foreach (var field in (ReadOnlySpan<long?>)[start.Number, start.Net, start.Group, start.Transaction])
            (field is { } number ? _line.Append(number) : _line.Append(@"\N")).Append('\t');
        _line.Append(change);
        foreach (var i in _columns)
            _line.Append('\t').Append(SqlText.CopyValue(needed is null || needed.Contains(i) ? row[i] : null));
        _writer.WriteLine(_line);
    }
}
