using System.Globalization;
using Primacy.Losses;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Rows.Merging;

/// <summary>Reads the results that merge scripts have left on a primary (History.sql).</summary>
internal static class MergeHistory
{
    const string DatabasesSql = """
        SELECT datname FROM pg_database
         WHERE datallowconn AND datname <> 'template1' AND has_database_privilege(oid, 'CONNECT') ORDER BY 1
        """;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    /// <summary>Returns the databases that the role may read.</summary>
    public static async Task<IEnumerable<string>> ListDatabasesAsync(
        ConnectionSettings primary,
        CancellationToken cancellation
    ) => (await QueryAsync(primary, DatabasesSql, cancellation)).Select(row => row[0]).OfType<string>();

    /// <summary>Returns the merges and undos for a fork; null if the database is gone, or refuses the role.</summary>
    /// <param name="timeline">Distinguishes branches with the same fork; null if it is unknown.</param>
    /// <remarks>It throws the errors of <see cref="ConnectionErrors"/> if the server does not answer.</remarks>
    public static async Task<MergeLog?> ReadAsync(
        ConnectionSettings primary,
        string database,
        Lsn fork,
        TimelineId? timeline,
        CancellationToken cancellation
    )
    {
        try
        {
            var rows = await QueryAsync(primary with { Database = database }, ResultSql(fork, timeline), cancellation);
            return new(database, [.. rows.Select(row => ToLine(database, row))]);
        }
        catch (ServerErrorException)
        {
            return null;
        }
    }

    static async Task<IReadOnlyList<string?[]>> QueryAsync(
        ConnectionSettings login,
        string sql,
        CancellationToken cancellation
    )
    {
        await using var session = await PostgresConnection.OpenAsync(login, Timeout, cancellation);
        return (await session.QueryAsync(sql)).Rows;
    }

    static MergeLogLine ToLine(string database, string?[] row)
    {
        var at = DateTimeOffset.FromUnixTimeSeconds(Parse(row[0]));
        var result = new LossMerge(database, at, Parse(row[1]), Parse(row[2]), Parse(row[3]), row[4], Parse(row[6]))
        {
            CommittedBefore = Lsn.Parse(row[5] ?? ""),
            Listed = Parse(row[7]),
        };
        return new(result, Parse(row[8]), row[9]);
    }

    /// <summary>The owner of a database can create the schema, too. That must not close a loss.</summary>
    static string ResultSql(Lsn fork, TimelineId? timeline)
    {
        var branch = $"fork={fork} timeline={(timeline is { } known ? $"(?:{known.Value:X8})?" : "[0-9A-F]*")}";
        const string Position = "([0-9A-F]{1,8}/[0-9A-F]{1,8})";
        const string Number = "([0-9]{1,10})";
        const string Result =
            $"time={Number} carried=([0-9]+) held=([0-9]+) exported=([0-9]+)(?: end={Position})?"
            + $"(?: listed={Number})?(?: undone={Number})?(?: of={Position})?";
        return $"""
            SELECT field[1], field[2]::int8, field[3]::int8, field[4]::int8, field[5], pg_current_wal_insert_lsn(),
                   skipped, coalesce(field[6], '0'), coalesce(field[7], '0'), field[8]
              FROM pg_namespace AS n, pg_database AS d, obj_description(n.oid, 'pg_namespace') AS notes,
                   LATERAL (SELECT count(*)
                              FROM regexp_matches(notes, 'database=' || d.oid || ' {branch} skipped=', 'g'))
                   AS skips (skipped),
                   regexp_matches(notes, 'database=' || d.oid || ' {branch} {Result}', 'g')
                   WITH ORDINALITY AS run (field, number)
             WHERE nspname = 'primacy_merge' AND datname = current_database()
               AND nspowner IN (SELECT oid FROM pg_roles WHERE rolsuper)
             ORDER BY number
            """;
    }

    static long Parse(string? number) => long.Parse(number ?? "", CultureInfo.InvariantCulture);
}
