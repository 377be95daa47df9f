using Primacy.Export.Reading;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;

namespace Primacy.Export.Decoding;

/// <summary>The part of a server's catalog that is also valid for the lost side.</summary>
/// <param name="newest">
/// A transaction that wrote before the fork; those of the kept primary are newer. Null on the lost side itself.
/// </param>
internal sealed class ForkCatalog(ExportedSide side, uint? newest, KeptColumns? kept = null)
{
    const string ReadsAllSql = """
        SELECT FROM pg_roles
         WHERE rolsuper AND rolname = current_user OR rolname = 'pg_read_all_data' AND pg_has_role(oid, 'USAGE')
        """;

    const string RolesSql = "SELECT oid::int8 FROM pg_roles WHERE pg_has_role(oid, 'USAGE') UNION SELECT 0";

    /// <summary>Returns the definitions that the lost side has changed; null if its WAL lacks some.</summary>
    /// <param name="values">Gets the types and labels of that side.</param>
    public async Task<BranchCatalog?> FollowAsync(ValuePrinter values, CancellationToken cancellation)
    {
        if (await CatalogHistoryReader.ReadAsync(side, cancellation) is not { } history)
            return null;

        var types = history
            .Columns.SelectMany(rows => rows)
            .SelectMany(row => row.Versions, (_, version) => version.Row.GetNumber("atttypid"));
        var functions = history.Types.Select(type => type.Last.GetNumber("typoutput"));
        var server = new ServerCatalog(side.Database)
        {
            IsOwn = side.Wal.Recorded is null,
            Tables = await ReadTablesAsync(history),
            Schemas = await ReadTextsAsync("SELECT oid::int8, nspname::text FROM pg_namespace"),
            TypeOutputs = await ReadTextsAsync(
                $"SELECT oid::int8, {TypeReader.OutputSql} FROM pg_type AS t "
                    + $"WHERE oid = {AnyOf(types)} AND {IsOld("t")}"
            ),
            FunctionOutputs = await ReadTextsAsync(
                $"SELECT typoutput::int8, {TypeReader.OutputSql} FROM (SELECT oid FROM pg_proc AS p "
                    + $"WHERE oid = {AnyOf(functions)} AND {IsOld("p")}) AS t (typoutput)"
            ),
            Roles = await ReadRolesAsync(),
        };
        return new BranchCatalogBuilder(history, server, side.Wal.Changes, new(history, server, values)).Build();
    }

    /// <summary>
    /// Returns the number of columns that a table certainly had at the fork, including dropped ones. A new column
    /// changes the row in pg_class, and gets the highest number. Defaults and indexes depend on their columns.
    /// </summary>
    public async ValueTask<int> CountColumnsAsync(uint table)
    {
        var certain = await side
            .Session.ReadAsync(
                $"""
                SELECT greatest(0,
                    (SELECT relnatts FROM pg_class AS c WHERE oid = {table} AND {IsOld("c")}),
                    (SELECT max(attnum) FROM pg_attribute AS a WHERE attrelid = {table} AND {IsOld("a")}),
                    (SELECT max(refobjsubid) FROM pg_depend AS d
                      WHERE refclassid = 'pg_class'::regclass AND refobjid = {table} AND {IsOld("d")}))
                """
            )
            .Select(row => row.GetInt32(0))
            .SingleAsync();
        return kept is null ? certain : await kept.CountAsync(side, table, certain);
    }

    /// <summary>
    /// Returns the indexes of the columns that the kept primary has dropped, if it has also added or altered a later
    /// one. That one may have got their values.
    /// </summary>
    public ValueTask<ILookup<uint, int>> FindReplacedColumnsAsync(IEnumerable<uint> tables) =>
        side
            .Session.ReadAsync(
                $"""
                SELECT DISTINCT attrelid::int8, a.attnum - 1
                  FROM pg_attribute AS a JOIN pg_attribute AS b USING (attrelid)
                 WHERE attrelid = {AnyOf(tables)} AND a.attisdropped AND NOT ({IsOld("a")})
                   AND b.attnum > a.attnum AND NOT b.attisdropped AND NOT ({IsOld("b")})
                """
            )
            .ToLookupAsync(row => (uint)row.GetInt64(0), row => row.GetInt32(1));

    static string AnyOf(IEnumerable<uint> oids) => $"ANY ('{{{string.Join(',', oids.Distinct())}}}'::oid[])";

    ValueTask<Dictionary<uint, string>> ReadTextsAsync(string sql) =>
        side.Session.ReadAsync(sql).ToDictionaryAsync(row => (uint)row.GetInt64(0), row => row.Text(1) ?? "");

    async Task<HashSet<uint>?> ReadRolesAsync() =>
        side.Wal.Recorded is { IsLocal: true } || await side.Session.ReadAsync(ReadsAllSql).AnyAsync()
            ? null
            : await side.Session.ReadAsync(RolesSql).Select(row => (uint)row.GetInt64(0)).ToHashSetAsync();

    async Task<Dictionary<uint, ServerTable>> ReadTablesAsync(CatalogHistory history)
    {
        var oids = history.Relations.Concat(history.Columns).Select(rows => rows.Key);
        var sql = $"""
            SELECT attname::text, {TypeReader.OutputSql}, attlen::int4, attalign::text, {RowSource.MissingSql},
                   attisdropped, attgenerated <> '', {RowSource.IsKeySql}, {IsOld("a")},
                   c.oid::int8, relfilenode::int8, has_table_privilege(c.oid, 'SELECT')
              FROM pg_class AS c JOIN pg_attribute AS a ON attrelid = c.oid AND attnum > 0
              LEFT JOIN pg_type AS t ON t.oid = atttypid
             WHERE relkind = 'r' AND c.oid = {AnyOf(oids)} ORDER BY attnum
            """;
        var found = await side
            .Session.ReadAsync(sql)
            .ToLookupAsync(
                row => (Oid: (uint)row.GetInt64(9), File: (uint)row.GetInt64(10), IsReadable: row.GetBoolean(11)),
                row => new ServerColumn(
                    new(row.GetString(0), TypeReader.ReadType(row), row.Text(4), row.GetBoolean(5), row.GetBoolean(6)),
                    row.GetBoolean(7),
                    row.GetBoolean(8)
                )
            );
        var tables = new Dictionary<uint, ServerTable>();
        foreach (var columns in found)
        {
            var (oid, file, isReadable) = columns.Key;
            var certain =
                history.Relations[oid].FirstOrDefault()?.First.GetSmallNumber("relnatts")
                ?? await CountColumnsAsync(oid);
            tables[oid] = new(file, isReadable, certain, [.. columns]);
        }
        return tables;
    }

    string IsOld(string row) => newest is null ? "true" : $"age({row}.xmin) NOT BETWEEN 0 AND age('{newest}'::xid) - 1";
}
