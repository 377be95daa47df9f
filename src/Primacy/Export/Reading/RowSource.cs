using System.Collections.Concurrent;
using System.Text.Encodings.Web;
using System.Text.Json;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Postgres;

namespace Primacy.Export.Reading;

/// <summary>Reads complete rows of a table by their positions, with all values in PostgreSQL's text format.</summary>
internal sealed class RowSource
{
    /// <summary>The <see cref="ColumnStorage.Missing"/> of a row of pg_attribute.</summary>
    public const string MissingSql =
        "CASE WHEN atthasmissing AND NOT attisdropped THEN array_to_string(attmissingval, '') END";

    public const string IsKeySql = """
        EXISTS (SELECT FROM pg_index
                 WHERE indrelid = attrelid AND indisprimary AND attnum = ANY (indkey[:indnkeyatts - 1]))
        """;

    /// <summary>The fields of <see cref="RowColumn"/>.</summary>
    const string ColumnsSql = $"""
        SELECT attname::text, coalesce(nullif(typbasetype, 0), t.oid)::int8, attgenerated <> '',
               {IsKeySql}, attnum::int8
          FROM pg_attribute JOIN pg_type AS t ON t.oid = atttypid WHERE attnum > 0 AND NOT attisdropped AND attrelid =
        """;

    const string StorageSql = $"""
        SELECT {MissingSql}, {TypeReader.OutputSql}, attlen::int4, attalign::text
          FROM pg_attribute LEFT JOIN pg_type AS t ON t.oid = atttypid WHERE attnum > 0 AND attrelid =
        """;

    const string ToastSql = "SELECT reltoastrelid::int8 FROM pg_class WHERE oid =";

    /// <summary>Values that take less space than this are not measured, since that needs their output.</summary>
    const int SmallBytes = 2_000;

    readonly DatabaseSession _session;
    readonly string _sql;

    /// <summary>A table that was rewritten after the snapshot has other rows at the same positions.</summary>
    readonly string _hasSameFile;
    readonly ConcurrentDictionary<RowPosition, bool> _tooLarge = [];

    RowSource(
        DatabaseSession session,
        CatalogRelation table,
        IReadOnlyList<RowColumn> columns,
        IReadOnlyList<ColumnStorage> storage,
        bool hasLargeValues
    )
    {
        (_session, Name, Columns, Storage) = (session, SqlText.QuoteName(table), columns, storage);
        _hasSameFile = $"pg_relation_filenode({table.Oid}::oid) = {table.File.Number}::oid";
        _sql = hasLargeValues
            ? SelectLimited()
            : $"SELECT ctid, false{string.Concat(columns.Select(column => $", {Quote(column)}"))} FROM ONLY {Name} AS t";
    }

    /// <summary>
    /// The size of the largest row that is read completely. Its old and new values, and those of the next row, are in
    /// memory as text, as JSON and for COPY at the same time.
    /// </summary>
    public static int RowBytesMax { get; } =
        (int)Math.Clamp(GC.GetGCMemoryInfo().TotalAvailableMemoryBytes / 48, 1 << 20, OversizedRows.LimitMax);

    /// <summary>The quoted name of the table.</summary>
    public string Name { get; }

    public IReadOnlyList<RowColumn> Columns { get; }

    /// <summary>The columns as rows store them, including dropped ones.</summary>
    public IReadOnlyList<ColumnStorage> Storage { get; }

    /// <summary>A row that stores more columns than this has values that <see cref="Columns"/> lacks.</summary>
    public int StoredMax { get; private init; } = int.MaxValue;

    /// <summary>False if the session's server may have other columns, or another table in the file.</summary>
    public bool IsOnServer { get; private init; } = true;

    public bool HasPrimaryKey => Columns.Any(column => column.IsKey);

    /// <param name="mayLock">False to read only the catalogs, at the price of slower queries for rows.</param>
    public static async Task<RowSource> OpenAsync(DatabaseSession session, CatalogRelation table, bool mayLock = true)
    {
        var columns = await session
            .ReadAsync($"{ColumnsSql} {table.Oid} ORDER BY attnum")
            .Select(row => new RowColumn(
                row.GetString(0),
                (uint)row.GetInt64(1),
                row.GetBoolean(2),
                row.GetBoolean(3),
                (int)row.GetInt64(4) - 1
            ))
            .ToListAsync();
        var toast = await session.ReadAsync($"{ToastSql} {table.Oid}").Select(row => row.GetInt64(0)).SingleAsync();
        var hasLargeValues =
            toast != 0
            && (!mayLock || await session.ReadAsync($"SELECT WHERE pg_relation_size({toast}::oid) > 0").AnyAsync());
        var storage = await session
            .ReadAsync($"{StorageSql} {table.Oid} ORDER BY attnum")
            .Select(row => new ColumnStorage(TypeReader.ReadType(row), row.Text(0)))
            .ToListAsync();
        return new RowSource(session, table, columns, storage, hasLargeValues);
    }

    /// <summary>Returns the columns that a file had according to the WAL. No server is queried for its rows.</summary>
    public static RowSource Describe(DatabaseSession session, TableHistory table, TableFile file)
    {
        var columns = table.Exported.Select(column => new RowColumn(
            table.NameOf(column),
            Type: 0,
            column.Versions[^1].IsGenerated,
            column.IsKey && table.HasKey,
            column.Stored
        ));
        var storage = table
            .Columns.Select(column => table.FindVersion(column, file))
            .Select(version => new ColumnStorage(version.Type, version.Missing));
        return new(session, table.Relation, [.. columns], [.. storage], hasLargeValues: false) { IsOnServer = false };
    }

    /// <summary>Returns whether a row that was read exceeds the limit, and has null for its large values.</summary>
    public bool IsTooLarge(RowPosition? at) => at is { } position && _tooLarge.ContainsKey(position);

    /// <summary>Reads which transactions have written the rows at some positions.</summary>
    public ValueTask<Dictionary<RowPosition, uint>> ReadWritersAsync(RowPosition[] positions) =>
        _session
            .ReadAsync($"SELECT ctid, xmin FROM ONLY {Name} {Where(positions)}")
            .ToDictionaryAsync(row => RowPosition.Parse(row.Bytes(0)), row => (uint)row.GetInt64(1));

    /// <summary>Returns the ctid and further expressions for the rows at some positions.</summary>
    public IAsyncEnumerable<ResultRow> QueryAsync(IEnumerable<string> expressions, RowPosition[] positions) =>
        _session.ReadAsync(
            $"SELECT {string.Join(", ", expressions.Prepend("ctid"))} FROM ONLY {Name} {Where(positions)}"
        );

    /// <summary>Returns the table as it was when its rows had a number of stored columns.</summary>
    public RowSource Narrow(CatalogRelation table, int stored) =>
        new(_session, table, [.. Columns.Where(column => column.Stored < stored)], Storage, hasLargeValues: false)
        {
            StoredMax = stored,
        };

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
        await foreach (var row in _session.ReadAsync($"{_sql} {Where(positions)}"))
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

    /// <summary>
    /// Returns the expression that reads a column. The output function of xml drops a declaration such as that of the
    /// version 1.0. A cast keeps it, as the decoder does, and the merge compares rows by casts.
    /// </summary>
    static string Quote(RowColumn column) =>
        $"t.{SqlText.QuoteIdentifier(column.Name)}{(column.IsXml ? "::pg_catalog.text" : "")}";

    string Where(RowPosition[] positions) => $"WHERE ctid = ANY ({SqlText.TidArray(positions)}) AND {_hasSameFile}";

    /// <summary>Lets the server leave out the large values of a row that exceeds the limit.</summary>
    string SelectLimited()
    {
        var sizes = Columns
            .Where(HasVariableSize)
            .Select(Quote)
            .Select(value =>
                $" + CASE WHEN pg_column_size({value}) >= {SmallBytes} THEN octet_length(concat({value})) ELSE 0 END"
            );
        var values = Columns.Select(column =>
            HasVariableSize(column)
                ? $", CASE WHEN NOT s.large OR pg_column_size({Quote(column)}) < {SmallBytes} THEN {Quote(column)} END"
                : $", {Quote(column)}"
        );
        return $"SELECT ctid, s.large{string.Concat(values)} FROM ONLY {Name} AS t, "
            + $"LATERAL (SELECT 0::int8{string.Concat(sizes)} > {RowBytesMax} OFFSET 0) AS s (large)";

        bool HasVariableSize(RowColumn column) => Storage[column.Stored].Type.Length < 0;
    }

    string?[] Values(ResultRow row)
    {
        if (row.GetBoolean(1))
            _tooLarge[RowPosition.Parse(row.Bytes(0))] = true;
        var values = new string?[Columns.Count];
        for (var i = 0; i < values.Length; i++)
            values[i] = row.Text(i + 2);
        return values;
    }
}

/// <summary>The storage of a column, which may be dropped.</summary>
/// <param name="Missing">Its value in rows that are older than the column.</param>
internal sealed record ColumnStorage(StoredType Type, string? Missing);

/// <summary>A column of a table.</summary>
/// <param name="Type">OID of its type; for a domain, of the underlying type.</param>
/// <param name="IsGenerated">True if its value is computed and cannot be assigned.</param>
/// <param name="IsKey">True if it is part of the primary key.</param>
/// <param name="Stored">Its index in <see cref="RowSource.Storage"/>.</param>
internal sealed record RowColumn(string Name, uint Type, bool IsGenerated, bool IsKey, int Stored)
{
    public JsonEncodedText JsonName { get; } =
        JsonEncodedText.Encode(Name, JavaScriptEncoder.UnsafeRelaxedJsonEscaping);

    /// <summary>int8, int2, int4, float4, float8 and numeric.</summary>
    public bool IsNumber => Type is 20 or 21 or 23 or 700 or 701 or 1700;

    public bool IsXml => Type is 142;

    /// <summary>Also bool and oid.</summary>
    public bool IsNumberOrBoolean => IsNumber || Type is 16 or 26;
}
