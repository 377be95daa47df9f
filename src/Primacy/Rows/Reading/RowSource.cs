using System.Text.Json;
using Primacy.Postgres;
using Primacy.RowComparison;
using Primacy.RowDecoding;
using Primacy.Rows.Exporting;

namespace Primacy.Rows.Reading;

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
               CASE WHEN typcategory IN ('N', 'S', 'D', 'T', 'I', 'V') AND typoutput::text NOT LIKE 'reg%'
                    THEN CASE WHEN base < 16384 THEN 'pg_catalog'
                              WHEN typtype = 'b' THEN typnamespace::regnamespace::text END END,
               EXISTS (SELECT FROM pg_index WHERE indrelid = attrelid AND indisprimary
                          AND attnum = ANY (indkey[:indnkeyatts - 1])), attnum::int8
          FROM pg_attribute JOIN pg_type AS t ON t.oid = atttypid, coalesce(nullif(typbasetype, 0), t.oid) AS base
         WHERE attnum > 0 AND NOT attisdropped AND attrelid =
        """;

    const string StorageSql = """
        SELECT (SELECT prosrc FROM pg_type AS t JOIN pg_proc AS p ON p.oid = typoutput WHERE t.oid = atttypid),
               attlen::int4, CASE attalign WHEN 'd' THEN 8 WHEN 'i' THEN 4 WHEN 's' THEN 2 ELSE 1 END,
               CASE WHEN atthasmissing AND NOT attisdropped THEN array_to_string(attmissingval, '') END
          FROM pg_attribute WHERE attnum > 0 AND attrelid =
        """;

    const string TableSql = """
        SELECT relhasrules OR EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND NOT indimmediate),
               getdatabaseencoding() = 'UTF8'
          FROM pg_class AS c WHERE oid =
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

    /// <summary>The columns as rows store them, including dropped ones.</summary>
    public IReadOnlyList<ColumnStorage> Storage { get; private init; } = [];

    /// <summary>Prints stored values, except for enums and arrays.</summary>
    public ValuePrinter Printer { get; private init; } = null!;

    public bool HasPrimaryKey => Columns.Any(column => column.IsKey);

    /// <summary>PostgreSQL rejects ON CONFLICT for a table with a rule or a deferrable key.</summary>
    public bool RejectsOnConflict { get; private init; }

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
                row.Text(5),
                row.GetBoolean(6),
                (int)row.GetInt64(7) - 1
            ))
            .ToListAsync();
        var (rejectsOnConflict, isUtf8) = await session
            .ReadAsync($"{TableSql} {table.Oid}")
            .Select(row => (row.GetBoolean(0), row.GetBoolean(1)))
            .SingleAsync();
        return new RowSource(session, table, columns)
        {
            Storage = await session
                .ReadAsync($"{StorageSql} {table.Oid} ORDER BY attnum")
                .Select(row => new ColumnStorage(new(row.Text(0) ?? "", row.GetInt32(1), row.GetInt32(2)), row.Text(3)))
                .ToListAsync(),
            RejectsOnConflict = rejectsOnConflict,
            Printer = new ValuePrinter([], [], isUtf8),
        };
    }

    /// <summary>Returns the index of a column; -1 if there is none.</summary>
    public int IndexOf(string column) =>
        Columns.Index().FirstOrDefault(one => one.Item.Name == column, (-1, null!)).Index;

    /// <summary>Reads rows by position; those that do not exist are left out.</summary>
    /// <param name="lengthMax">The number of characters after which further rows are left out.</param>
    public async Task<(Dictionary<RowPosition, string?[]> Rows, bool IsComplete)> ReadAsync(
        RowPosition[] positions,
        long lengthMax
    )
    {
        var (rows, length) = (new Dictionary<RowPosition, string?[]>(positions.Length), 0L);
        if (positions.Length == 0)
            return (rows, true);
        await foreach (var row in _session.ReadAsync($"{_sql} WHERE ctid = ANY ({SqlText.TidArray(positions)})"))
        {
            if (length > lengthMax)
                return (rows, false);
            foreach (var value in rows[RowPosition.Parse(row.Bytes(0))] = Values(row))
                length += value?.Length ?? 0;
        }
        return (rows, true);
    }

    /// <summary>Reads all rows of a new table.</summary>
    public async IAsyncEnumerable<(RowPosition At, string?[] Row)> ReadAllAsync()
    {
        await foreach (var row in _session.ReadAsync(_sql))
            yield return (RowPosition.Parse(row.Bytes(0)), Values(row));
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
/// <param name="OperatorSchema">The schema of an operator = by which an index finds a literal; null if none.</param>
/// <param name="IsKey">True if it is part of the primary key.</param>
/// <param name="Stored">Its index in <see cref="RowSource.Storage"/>.</param>
internal sealed record RowColumn(
    string Name,
    uint Type,
    string TypeName,
    bool IsGenerated,
    bool HasExactEquality,
    string? OperatorSchema,
    bool IsKey,
    int Stored
)
{
    public JsonEncodedText JsonName { get; } = RowJson.Encode(Name);

    /// <summary>int8, int2, int4, float4, float8 and numeric.</summary>
    public bool IsNumber => Type is 20 or 21 or 23 or 700 or 701 or 1700;

    public bool IsTimestamp => Type is 1114 or 1184;

    /// <summary>Also bool and oid.</summary>
    public bool IsNumberOrBoolean => IsNumber || Type is 16 or 26;
}
