using System.Text;
using Primacy.Postgres;
using Primacy.Rows.Reading;

namespace Primacy.Rows.Exporting;

/// <summary>Builds statements that repeat changes on another server, if the rows have their old values.</summary>
/// <param name="source">The table on the side that changed the rows.</param>
/// <param name="target">The table on the other side, which may have another name.</param>
internal sealed class RowStatements(RowSource source, RowSource target)
{
    /// <summary>Operators and functions are qualified, since another role may have put its own on the path.</summary>
    const string Equal = "OPERATOR(pg_catalog.=)";

    readonly StringBuilder _line = new();
    readonly bool _hasPrimaryKey = source.HasPrimaryKey && target.HasPrimaryKey;
    readonly (int Index, RowColumn Column)[] _assigned = [.. Stored(source)];

    readonly string _assignedNames = string.Join(
        ", ",
        Stored(source).Select(one => SqlText.QuoteIdentifier(one.Column.Name))
    );

    /// <summary>The columns that the statements assign and the other side lacks.</summary>
    public IEnumerable<string> MissingColumns =>
        _assigned.Select(one => one.Column.Name).Where(name => target.IndexOf(name) < 0);

    /// <summary>Returns a statement that is valid until the next call.</summary>
    public StringBuilder Insert(string?[] row)
    {
        _line.Clear().Append("INSERT INTO ").Append(target.Name);
        if (_assigned.Length == 0)
            _line.Append(" DEFAULT VALUES");
        else
            _line.Append(" (").Append(_assignedNames).Append(") OVERRIDING SYSTEM VALUE VALUES (");
        for (var i = 0; i < _assigned.Length; i++)
            _line.Append(SqlText.QuoteLiteral(row[_assigned[i].Index])).Append(i + 1 < _assigned.Length ? ", " : ")");
        return _line.Append(target.RejectsOnConflict ? ";" : " ON CONFLICT DO NOTHING;");
    }

    /// <summary>Returns null if no value has changed.</summary>
    public string? Update(string?[] old, string?[] row)
    {
        var changes = _assigned
            .Where(one => old[one.Index] != row[one.Index])
            .Select(one => $"{SqlText.QuoteIdentifier(one.Column.Name)} = {SqlText.QuoteLiteral(row[one.Index])}")
            .ToArray();
        return changes is [] ? null : $"UPDATE ONLY {target.Name} SET {string.Join(", ", changes)} WHERE {Guard(old)};";
    }

    public string Delete(string?[] old) => $"DELETE FROM ONLY {target.Name} WHERE {Guard(old)};";

    static IEnumerable<(int Index, RowColumn Column)> Stored(RowSource table) =>
        table.Columns.Index().Where(column => !column.Item.IsGenerated);

    /// <summary>Selects the row by all of its old values; without a primary key, one of several equal rows.</summary>
    string Guard(string?[] old)
    {
        var values = string.Join(
            " AND ",
            _assigned.Select(one => Compare(one.Column, old[one.Index])).DefaultIfEmpty("true")
        );
        return _hasPrimaryKey ? values : $"ctid {Equal} (SELECT ctid FROM ONLY {target.Name} WHERE {values} LIMIT 1)";
    }

    /// <summary>Other types are compared by their output, which concat also gives for NULL, as an empty text.</summary>
    static string Compare(RowColumn column, string? value)
    {
        var (name, literal) = (SqlText.QuoteIdentifier(column.Name), SqlText.QuoteLiteral(value));
        if (column.HasExactEquality)
            return value is null ? $"{name} IS NULL" : $"{name} {Equal} {literal}";
        var output =
            $"pg_catalog.concat({name}) COLLATE pg_catalog.\"C\" {Equal} pg_catalog.concat({literal}::{column.TypeName})";
        return value switch
        {
            null => $"pg_catalog.num_nulls({name}) {Equal} 1",
            "" => $"pg_catalog.num_nulls({name}) {Equal} 0 AND {output}",
            _ when column is { IsKey: true, OperatorSchema: { } schema } =>
                $"{name} OPERATOR({schema}.=) {literal} AND {output}",
            _ => output,
        };
    }
}
