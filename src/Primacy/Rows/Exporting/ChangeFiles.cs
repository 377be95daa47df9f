using Primacy.Analysis;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.Rows.Reading;

namespace Primacy.Rows.Exporting;

/// <summary>
/// Writes the changes of one side to a table: as JSON lines, and as SQL that repeats them on the other side where the
/// rows still have their old values.
/// </summary>
internal sealed class ChangeFiles : IDisposable
{
    /// <summary>The settings with which values were read.</summary>
    const string Settings = """
        \set ON_ERROR_STOP on
        SET client_encoding = 'UTF8';
        SET standard_conforming_strings = on;
        SET datestyle = 'ISO, YMD';
        SET intervalstyle = 'postgres';
        SET timezone = 'UTC';
        """;

    readonly ExportFile _json;
    readonly ExportedTable _from;
    readonly RowSource _source;
    readonly RowSource _target;
    readonly RowStatements _statements;

    /// <summary>Null for large objects, whose numbers the other side may have given to other ones.</summary>
    readonly ExportFile? _sql;

    /// <param name="directory">The directory of the database.</param>
    /// <param name="from">The side that changed the rows.</param>
    /// <param name="conflicts">The number of rows that both sides have changed.</param>
    /// <param name="clashes">The number of clashing keys.</param>
    public ChangeFiles(
        ExportDirectory directory,
        string table,
        ExportedTable from,
        ExportedTable to,
        int conflicts,
        int clashes
    )
    {
        var name = $"{table}.{from.Side.Name}";
        (_from, _source, _target) = (from, from.Rows!, to.Rows ?? from.Rows!);
        _statements = new RowStatements(_source, _target);
        _json = new ExportFile(directory, name, "jsonl");
        if (from.Changes.Relation is { Schema: "pg_catalog" })
            return;
        _sql = new ExportFile(directory, name, "sql");
        foreach (var line in Explain(table, from, to, conflicts, clashes))
            _sql.WriteLine(SqlText.Comment(line));
        _sql.WriteLine(Settings);
    }

    public void Insert(RowHistory? history, string?[] row)
    {
        WriteJson(history, "insert", null, row);
        _sql?.WriteLine(_statements.Insert(row));
    }

    public void Update(RowHistory? history, string?[] old, string?[] row)
    {
        WriteJson(history, "update", old, row);
        if (_statements.Update(old, row) is { } statement)
            _sql?.WriteLine(statement);
    }

    public void Delete(RowHistory? history, string?[] old)
    {
        WriteJson(history, "delete", old, null);
        _sql?.WriteLine(_statements.Delete(old));
    }

    public void Dispose()
    {
        using var sql = _sql;
        _json.Dispose();
    }

    /// <summary>Returns what a person must know before running the statements.</summary>
    IEnumerable<string> Explain(string table, ExportedTable from, ExportedTable to, int conflicts, int clashes)
    {
        yield return $"Changes of {from.Side.Name} to {table}, for {to.Side.Name}. Review them first.";
        yield return $"A statement changes nothing if the row on {to.Side.Name} has other values by now.";
        yield return "This file ignores transactions, foreign keys, cascades and sequences.";
        yield return $"To carry the changes over, use {ExportDirectory.Escape($"merge.{from.Side.Name}")}.sql instead.";
        if (conflicts > 0)
            yield return $"Left out: {HumanReadable.Count(conflicts, "row")} that both sides changed; see the conflicts.";
        if (to.Rows is null)
            yield return $"{to.Side.Name} does not have this table. Create it first.";
        if (from.Changes.Kind is TableChangeKind.Truncated)
            yield return $"{from.Side.Name} has truncated this table. These statements only insert its new rows.";
        foreach (var column in _statements.MissingColumns)
            yield return $"{to.Side.Name} does not have the column {column}. Add it, or use its former name in this file.";
        if (clashes == 0)
            yield break;
        yield return $"{HumanReadable.Count(clashes, "key")} {(clashes == 1 ? "belongs" : "belong")} to another row on "
            + $"{to.Side.Name}; see the conflicts.";
        yield return "Rows of other tables that refer to such a key would then refer to the wrong row.";
    }

    void WriteJson(RowHistory? history, string change, string?[]? old, string?[]? row) =>
        _json.WriteLine(RowJson.Change(change, (_target, old), (_source, row), _from.FindTransaction(history)));
}
