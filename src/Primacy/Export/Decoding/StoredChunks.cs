using Primacy.Export.Reading;
using Primacy.Export.Writing;
using Primacy.Postgres;

namespace Primacy.Export.Decoding;

/// <summary>
/// Reads large values of the fork from a server's TOAST tables. WAL lacks those that an update has left alone, and
/// they keep their IDs when their table is renamed, altered or compacted.
/// </summary>
internal static class StoredChunks
{
    const string TableSql = """
        SELECT relname::text FROM pg_class WHERE relkind = 't' AND has_schema_privilege(relnamespace, 'USAGE')
           AND has_table_privilege(oid, 'SELECT') AND oid =
        """;

    public static async Task ReadAsync(
        DatabaseSession session,
        IEnumerable<(uint Table, uint Value)> wanted,
        ForkValues values
    )
    {
        foreach (var ids in wanted.ToLookup(one => one.Table, one => one.Value))
        {
            var name = await session
                .ReadAsync($"{TableSql} {ids.Key}")
                .Select(row => row.GetString(0))
                .FirstOrDefaultAsync();
            if (name is null)
                continue;
            var sql =
                $"SELECT chunk_id::int8, chunk_seq, encode(chunk_data, 'hex') "
                + $"FROM {SqlText.QuoteName("pg_toast", name)} "
                + $"WHERE chunk_id = ANY ('{{{string.Join(',', ids)}}}'::oid[])";
            await DatabaseSession.TryReadTableAsync(session, null, () => AddAsync(ids.Key, sql));
        }

        async Task AddAsync(uint table, string sql)
        {
            await foreach (var row in session.ReadAsync(sql))
                values.SupplyChunk(
                    (table, (uint)row.GetInt64(0), row.GetInt32(1)),
                    Convert.FromHexString(row.GetString(2))
                );
        }
    }
}
