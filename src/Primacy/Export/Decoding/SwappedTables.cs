using System.Globalization;
using Primacy.Export.Reading;
using Primacy.Postgres;

namespace Primacy.Export.Decoding;

/// <summary>
/// Finds the tables that a migration on the kept primary may have retired. WAL has no names, and that primary has only
/// today's. But the row of a table in pg_type changes with its name, and not with its columns or its file.
/// </summary>
internal static class SwappedTables
{
    /// <summary>A successor was created or renamed since the fork, too, and has most of the columns.</summary>
    const string Sql = """
        renamed AS MATERIALIZED (
            SELECT c.oid, nspname, relname,
                   ARRAY(SELECT attname FROM pg_attribute
                          WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns
              FROM pg_class AS c JOIN pg_type AS t ON t.oid = reltype JOIN pg_namespace AS n ON n.oid = relnamespace
             WHERE relkind IN ('r', 'p') AND relpersistence <> 't' AND NOT relispartition AND nspname <> 'primacy_merge'
               AND age(t.xmin) BETWEEN 0 AND (SELECT age(newest) - 1 FROM given))
        SELECT DISTINCT ON (former.oid) former.oid::int8, next.nspname::text, next.relname::text
          FROM renamed AS former JOIN renamed AS next ON next.oid <> former.oid,
               LATERAL (SELECT count(*) FROM unnest(former.columns) AS name WHERE name = ANY (next.columns)) AS same (n)
         WHERE former.oid = ANY ((SELECT changed FROM given)::oid[]) AND 2 * n > cardinality(former.columns)
         ORDER BY former.oid, n DESC, strpos(former.relname, next.relname) = 0, next.oid DESC
        """;

    /// <summary>Returns the quoted name of the likely successor, by the OID of a changed table.</summary>
    /// <param name="newest">A transaction that wrote before the fork. Those of the kept primary are newer.</param>
    public static ValueTask<Dictionary<uint, string>> ReadAsync(
        DatabaseSession session,
        IEnumerable<uint> changed,
        uint newest
    )
    {
        var given = string.Create(
            CultureInfo.InvariantCulture,
            $"WITH given (changed, newest) AS (SELECT '{{{string.Join(',', changed)}}}'::oid[], '{newest}'::xid),"
        );
        return session
            .ReadAsync($"{given} {Sql}")
            .ToDictionaryAsync(
                row => (uint)row.GetInt64(0),
                row => SqlText.QuoteName(row.GetString(1), row.GetString(2))
            );
    }
}
