using System.Globalization;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Postgres;
using Primacy.Wal;

namespace Primacy.Export.Reading;

/// <summary>Reads the names and layouts of the relations that WAL names by their files.</summary>
internal static class StoredTableReader
{
    const string DatabasesSql = "SELECT oid::int8, datname::text FROM pg_database WHERE datallowconn";

    /// <summary>
    /// A dropped column has no type, but keeps its length and alignment. The first file of a table has its OID as a
    /// number. So that file is known after a VACUUM FULL or a repack, and has the same layout if no column is newer.
    /// </summary>
    const string ColumnsSql = $"""
        SELECT a.attname::text, {TypeReader.OutputSql}, a.attlen::int4, a.attalign::text, a.attisdropped,
               c.oid::int8, n.nspname || '.' || c.relname, c.relkind::text, has_table_privilege(c.oid, 'SELECT'),
               coalesce(nullif(c.reltablespace, 0), d.dattablespace)::int8, file::int8
          FROM pg_class AS c
          CROSS JOIN given
          CROSS JOIN LATERAL (SELECT CASE
                WHEN c.oid = ANY (files) AND c.relkind IN ('r', 't') AND newest IS NOT NULL
                 AND c.oid NOT IN (SELECT relfilenode FROM pg_class) AND NOT EXISTS (
                     SELECT FROM pg_attribute WHERE attrelid = c.oid AND age(xmin) BETWEEN 0 AND age(newest) - 1)
                THEN c.oid ELSE coalesce(nullif(c.relfilenode, 0), pg_relation_filenode(c.oid)) END) AS f (file)
          JOIN pg_namespace AS n ON n.oid = c.relnamespace
          JOIN pg_database AS d ON d.datname = current_database()
          JOIN pg_attribute AS a ON a.attrelid = c.oid AND a.attnum > 0
          LEFT JOIN pg_type AS t ON t.oid = a.atttypid
         WHERE c.relpersistence = 'p' AND file = ANY (files) ORDER BY a.attnum
        """;

    const uint FirstOidOfUsers = 16384;

    /// <summary>Returns the relations of those files that a server has.</summary>
    /// <param name="newest">A transaction that wrote before the fork; null if none is known.</param>
    /// <param name="gaps">Gets one for each database that refuses the role.</param>
    public static async Task<Dictionary<RelationFile, StoredTable>> ReadAsync(
        ConnectionSettings server,
        IReadOnlySet<RelationFile> files,
        uint? newest,
        List<Gap> gaps,
        TimeSpan timeout,
        CancellationToken cancellation
    )
    {
        var tables = new Dictionary<RelationFile, StoredTable>();
        await using var first = await PostgresConnection.OpenAsync(server, timeout, cancellation);
        var databases = await new RowReader(first)
            .ReadAllAsync(DatabasesSql)
            .Select(row => (Oid: (uint)row.GetInt64(0), Name: row.GetString(1)))
            .ToListAsync(cancellation);
        foreach (var (oid, name) in databases.IntersectBy(files.Select(file => file.Database), one => one.Oid))
        {
            await using var connection = await TryOpenAsync(name);
            if (connection is null)
                continue;
            await connection.QueryAsync("BEGIN READ ONLY; SET LOCAL jit = off");
            var values = await TypeReader.ReadAsync(new RowReader(connection).ReadAllAsync, cancellation);
            var numbers = string.Join(',', files.Where(file => file.Database == oid).Select(file => file.Number));
            var given =
                $"'{{{numbers}}}'::oid[], {SqlText.QuoteLiteral(newest?.ToString(CultureInfo.InvariantCulture))}::xid";
            var sql = $"WITH given (files, newest) AS (SELECT {given}) {ColumnsSql}";
            await foreach (var row in new RowReader(connection).ReadAllAsync(sql).WithCancellation(cancellation))
            {
                var file = new RelationFile((uint)row.GetInt64(9), oid, (uint)row.GetInt64(10));
                if (!tables.TryGetValue(file, out var table))
                    table = tables[file] = ReadTable(row, name, values);
                table.Columns.Add(new(row.GetString(0), TypeReader.ReadType(row), row.GetBoolean(4)));
            }
        }
        return tables;

        async Task<PostgresConnection?> TryOpenAsync(string database)
        {
            try
            {
                return await PostgresConnection.OpenAsync(server with { Database = database }, timeout, cancellation);
            }
            catch (ServerErrorException fault)
                when (fault.SqlState is SqlStates.InsufficientPrivilege or SqlStates.InvalidAuthorizationSpecification)
            {
                gaps.Add(
                    new(
                        GapKind.UnreadDatabase,
                        database,
                        $"The rows of database {database} were not decoded: {ConnectionErrors.Describe(fault)}."
                    )
                );
                return null;
            }
        }
    }

    static StoredTable ReadTable(ResultRow row, string database, ValuePrinter values)
    {
        var oid = (uint)row.GetInt64(5);
        var kind = row.GetString(7) switch
        {
            "t" => StoredTableKind.Toast,
            "r" when oid >= FirstOidOfUsers => StoredTableKind.Table,
            "r" when row.GetString(6) == "pg_catalog.pg_largeobject" => StoredTableKind.Table,
            _ => StoredTableKind.Other,
        };
        return new(database, oid, row.GetString(6), kind, values) { IsReadable = row.GetBoolean(8) };
    }
}
