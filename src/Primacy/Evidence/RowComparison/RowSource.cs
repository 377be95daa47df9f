using Primacy.Postgres;
using Primacy.RowComparison;

namespace Primacy.Evidence.RowComparison;

/// <summary>Reads complete rows of a table by their positions, with all values in PostgreSQL's text format.</summary>
internal sealed class RowSource
{
    /// <summary>
    /// The fields of <see cref="RowColumn"/>. The categories are those whose operator = takes a literal: numbers,
    /// strings, times, intervals, addresses and bits.
    /// </summary>
    const string ColumnsSql = """
        SELECT attname::text, base::int8, format_type(atttypid, atttypmod), attgenerated <> '',
               (base = ANY ('{bool,int2,int4,int8,text,varchar,bytea,uuid,date,time,timestamp,timestamptz}'::regtype[])
                   OR base = ANY ('{numeric,bpchar}'::regtype[]) AND atttypmod >= 0 OR typtype = 'e')
                   AND NOT EXISTS (SELECT FROM pg_collation WHERE oid = attcollation AND NOT collisdeterministic),
               typcategory IN ('N', 'S', 'D', 'T', 'I', 'V') AND typoutput::text NOT LIKE 'reg%'
                   AND EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisprimary AND attnum = ANY (indkey))
          FROM pg_attribute JOIN pg_type AS t ON t.oid = atttypid, coalesce(nullif(typbasetype, 0), t.oid) AS base
         WHERE attnum > 0 AND NOT attisdropped AND attrelid =
        """;

    const string KeysSql = """
        SELECT coalesce(bool_or(indisprimary), false), coalesce(bool_or(NOT indimmediate), false)
          FROM pg_index WHERE indrelid =
        """;

    readonly DatabaseSession _session;
    readonly string _sql;

    RowSource(DatabaseSession session, CatalogRelation table, IReadOnlyList<RowColumn> columns)
    {
        (_session, Name, Columns) = (session, SqlText.QuoteName(table), columns);
        _sql =
            $"SELECT ctid{string.Concat(columns.Select(column => $", {SqlText.QuoteIdentifier(column.Name)}"))} "
            + $"FROM ONLY {Name}";
    }

    /// <summary>The quoted name of the table.</summary>
    public string Name { get; }

    public IReadOnlyList<RowColumn> Columns { get; }

    public bool HasPrimaryKey { get; private init; }

    public bool HasDeferrableKey { get; private init; }

    public static async Task<RowSource> OpenAsync(DatabaseSession session, CatalogRelation table)
    {
        var columns = await session
            .ReadAsync($"{ColumnsSql} {table.Oid} ORDER BY attnum")
            .Select(row => new RowColumn(
                row.GetString(0),
                (uint)row.GetInt64(1),
                row.GetString(2),
                row.GetBoolean(3),
                row.GetBoolean(4),
                row.GetBoolean(5)
            ))
            .ToListAsync();
        var keys = await session
            .ReadAsync($"{KeysSql} {table.Oid}")
            .Select(row => (IsPrimary: row.GetBoolean(0), IsDeferrable: row.GetBoolean(1)))
            .SingleAsync();
        return new RowSource(session, table, columns)
        {
            HasPrimaryKey = keys.IsPrimary,
            HasDeferrableKey = keys.IsDeferrable,
        };
    }

    /// <summary>Reads rows by position; those that do not exist are left out.</summary>
    public async Task<IReadOnlyDictionary<RowPosition, string?[]>> ReadAsync(IEnumerable<RowPosition> positions)
    {
        var rows = new Dictionary<RowPosition, string?[]>();
        var wanted = positions.Select(position => position.ToString()).ToArray();
        if (wanted.Length == 0)
            return rows;
        await foreach (var row in _session.ReadAsync($"{_sql} WHERE ctid = ANY ({SqlText.TidArray(wanted)})"))
            rows[RowPosition.Parse(row.GetString(0))] = Values(row);
        return rows;
    }

    /// <summary>Reads all rows of a new table.</summary>
    public async IAsyncEnumerable<string?[]> ReadAllAsync()
    {
        await foreach (var row in _session.ReadAsync(_sql))
            yield return Values(row);
    }

    string?[] Values(ResultRow row)
    {
        var values = new string?[Columns.Count];
        for (var i = 0; i < values.Length; i++)
            values[i] = row.Text(i + 1);
        return values;
    }
}

/// <summary>A column of a table.</summary>
/// <param name="Type">OID of its type; for a domain, of the underlying type.</param>
/// <param name="TypeName">The name of its type, as SQL.</param>
/// <param name="IsGenerated">True if its value is computed and cannot be assigned.</param>
/// <param name="HasExactEquality">True if = takes a literal and is exact, unlike 1.0 = 1.00.</param>
/// <param name="IsIndexed">True if it is part of the primary key, whose index finds a literal by =.</param>
internal sealed record RowColumn(
    string Name,
    uint Type,
    string TypeName,
    bool IsGenerated,
    bool HasExactEquality,
    bool IsIndexed
)
{
    /// <summary>bool, int8, int2, int4, oid, float4, float8 and numeric.</summary>
    public bool IsNumberOrBoolean => Type is 16 or 20 or 21 or 23 or 26 or 700 or 701 or 1700;
}
