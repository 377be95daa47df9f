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

    const string Unguarded = "-- Left out: a row whose old values are not all known.";

    readonly ExportFile _json;
    readonly ExportedTable _from;
    readonly RowSource _source;
    readonly RowStatements _statements;

    /// <summary>Null for large objects, whose numbers the other side may have given to other ones.</summary>
    readonly ExportFile? _sql;

    /// <param name="directory">The directory of the database.</param>
    /// <param name="other">The name of the other side; null if it was not read.</param>
    /// <param name="target">The table there; null if it does not exist.</param>
    public ChangeFiles(
        ExportDirectory directory,
        TableConflicts table,
        ExportedTable from,
        string? other,
        RowSource? target
    )
    {
        var name = $"{table.Name}.{from.Side.Name}";
        (_from, _source) = (from, from.Rows!);
        _statements = new RowStatements(_source, target ?? _source);
        _json = new ExportFile(directory, name, "jsonl");
        if (from.Changes.Relation is { Schema: "pg_catalog" })
            return;
        _sql = new ExportFile(directory, name, "sql");
        foreach (
            var line in Explain(table, from, other ?? "the kept primary", isMissing: other is { } && target is null)
        )
            _sql.WriteLine(SqlText.Comment(line));
        _sql.WriteLine(Settings);
    }

    public void Insert(RowHistory? history, string?[] row)
    {
        WriteJson(history, "insert", null, row);
        _sql?.WriteLine(_statements.Insert(row));
    }

    public void Update(RowHistory? history, ForkRow? old, string?[] row)
    {
        WriteJson(history, "update", old, row);
        if ((old?.IsComplete(_source) is true ? _statements.Update(old.Values, row) : Unguarded) is { } statement)
            _sql?.WriteLine(statement);
    }

    public void Delete(RowHistory? history, ForkRow? old)
    {
        WriteJson(history, "delete", old, null);
        _sql?.WriteLine(old?.IsComplete(_source) is true ? _statements.Delete(old.Values) : Unguarded);
    }

    public void Dispose()
    {
        using var sql = _sql;
        _json.Dispose();
    }

    /// <summary>Returns what a person must know before running the statements.</summary>
    IEnumerable<string> Explain(TableConflicts table, ExportedTable from, string other, bool isMissing)
    {
        var (conflicts, clashes) = (table.Rows.Count, table.Clashes.Count);
        yield return $"Changes of {from.Side.Name} to {table.Name}, for {other}. Review them first.";
        yield return $"A statement changes nothing if the row on {other} has other values by now.";
        yield return "This file ignores transactions, foreign keys, cascades and sequences.";
        yield return "To apply the changes, run 'primacy recover --from DIR' with this export instead.";
        if (conflicts > 0)
            yield return $"Left out: {HumanReadable.Count(conflicts, "row")} that both sides changed; see the conflicts.";
        if (isMissing)
            yield return $"{other} does not have this table. Create it first.";
        if (from.Changes.Kind is TableChangeKind.Truncated)
            yield return $"{from.Side.Name} has truncated this table. These statements only insert its new rows.";
        foreach (var column in _statements.MissingColumns)
            yield return $"{other} does not have the column {column}. Add it, or use its former name in this file.";
        if (clashes == 0)
            yield break;
        yield return $"{HumanReadable.Count(clashes, "key")} {(clashes == 1 ? "belongs" : "belong")} to another row on "
            + $"{other}; see the conflicts.";
        yield return "Rows of other tables that refer to such a key would then refer to the wrong row.";
    }

    void WriteJson(RowHistory? history, string change, ForkRow? old, string?[]? row) =>
        _json.WriteLine(RowJson.Change(change, _source, old, row, _from.FindTransaction(history)));
}

/// <summary>The rows of one side that are in the file of a table's conflicts.</summary>
/// <param name="Name">The name of the table in the names of files.</param>
/// <param name="Rows">The positions at the fork of rows that both sides have changed.</param>
/// <param name="Clashes">The present positions of this side's rows with a clashing key.</param>
internal sealed record TableConflicts(string Name, HashSet<RowPosition> Rows, HashSet<RowPosition> Clashes);
