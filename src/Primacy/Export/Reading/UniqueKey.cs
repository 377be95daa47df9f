using Primacy.Export.RowComparison;
using Primacy.Postgres;

namespace Primacy.Export.Reading;

/// <summary>The key of a unique index, as SQL.</summary>
/// <param name="Text">An expression whose text is equal for rows that the index takes as equal.</param>
/// <param name="Filter">Selects the rows that can clash.</param>
/// <param name="UsesOwnFunctions">
/// True if the index uses functions or operators that are not part of PostgreSQL, or a type that may contain a domain
/// with a check, or if its text could call a cast of another role. Such a key is not read, because they would run
/// with the rights of Primacy's role.
/// </param>
internal sealed record UniqueKey(string Index, string Text, string Filter, bool UsesOwnFunctions)
{
    /// <summary>One row per column of a valid unique index, with the fields of <see cref="KeyColumn"/>.</summary>
    const string ColumnsSql = """
        SELECT i.indexrelid::regclass::text, pg_get_indexdef(i.indexrelid, k, true),
               (SELECT opcname::text FROM pg_opclass WHERE oid = i.indclass[k - 1]),
               (SELECT oid::regcollation::text FROM pg_collation
                 WHERE oid = i.indcollation[k - 1] AND NOT collisdeterministic),
               pg_get_expr(i.indpred, i.indrelid), coalesce(to_jsonb(i) ->> 'indnullsnotdistinct' = 'true', false),
               EXISTS (SELECT FROM pg_depend AS d
                        WHERE d.classid = 'pg_class'::regclass AND d.objid = i.indexrelid
                          AND (d.refclassid IN ('pg_proc'::regclass, 'pg_operator'::regclass)
                               OR d.refclassid = 'pg_type'::regclass
                                  AND EXISTS (SELECT FROM pg_type AS t
                                                JOIN pg_type AS e ON e.oid IN (t.oid, t.typelem)
                                               WHERE t.oid = d.refobjid AND e.typtype NOT IN ('b', 'e'))))
               OR num_nonnulls(i.indexprs, i.indpred) > 0
                  AND EXISTS (SELECT FROM pg_cast JOIN pg_proc AS p ON p.oid = castfunc
                               WHERE castfunc >= 16384 AND NOT pg_has_role(proowner, current_user, 'USAGE'))
          FROM pg_index AS i, generate_series(1, i.indnkeyatts) AS k
         WHERE i.indisunique AND i.indisvalid AND i.indrelid =
        """;

    /// <summary>Reads the keys of a table.</summary>
    public static async Task<IReadOnlyList<UniqueKey>> ReadAsync(DatabaseSession session, CatalogRelation table)
    {
        var columns = await session.ReadAsync($"{ColumnsSql} {table.Oid} ORDER BY 1, k").Select(Parse).ToListAsync();
        return [.. columns.GroupBy(column => column.Index, (_, ofIndex) => Of([.. ofIndex]))];
    }

    static KeyColumn Parse(ResultRow row) =>
        new(
            row.GetString(0),
            row.GetString(1),
            row.GetString(2),
            row.Text(3),
            row.Text(4),
            row.GetBoolean(5),
            row.GetBoolean(6)
        );

    /// <summary>Rows with a NULL in their key never clash by default.</summary>
    static UniqueKey Of(KeyColumn[] columns)
    {
        var index = columns[0];
        var conditions = columns
            .Where(_ => !index.HasEqualNulls)
            .Select(column => $"({column.Expression}) IS NOT NULL")
            .Append($"({index.Condition ?? "true"})");
        return new UniqueKey(
            index.Index,
            $"ROW({string.Join(", ", columns.Select(Normalize))})::text",
            string.Join(" AND ", conditions),
            index.UsesOwnFunctions
        );
    }

    /// <summary>Gives equal values the same text. Unlike a cast, concat runs no function of a user.</summary>
    static string Normalize(KeyColumn column)
    {
        var value = column.Expression;
        return column switch
        {
            { OperatorClass: "citext_ops" } => UnlessNull($"lower(concat({value}) COLLATE \"default\")"),
            { NondeterministicCollation: { } name } => UnlessNull(
                $"hashtextextended(concat({value}) COLLATE {name}, 0)"
            ),
            { OperatorClass: "numeric_ops" } => $"trim_scale({value})",
            { OperatorClass: "float4_ops" or "float8_ops" } => $"({value}) + 0",
            { OperatorClass: "interval_ops" } => $"justify_interval({value})",
            { OperatorClass: "bpchar_ops" } => $"rtrim({value})",
            _ => value,
        };

        string UnlessNull(string expression) => $"CASE WHEN ({value}) IS NOT NULL THEN {expression} END";
    }

    /// <param name="Condition">The condition of a partial index.</param>
    sealed record KeyColumn(
        string Index,
        string Expression,
        string OperatorClass,
        string? NondeterministicCollation,
        string? Condition,
        bool HasEqualNulls,
        bool UsesOwnFunctions
    );
}
