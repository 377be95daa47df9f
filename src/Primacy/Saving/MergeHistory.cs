using Primacy.Losses;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>Reads the results that merges have left on a primary (History.sql).</summary>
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
    ) => (await QueryAsync(primary, DatabasesSql, cancellation)).Select(row => row.Only());

    /// <summary>Returns the merges and undos for a fork; null if the database is gone, or refuses the role.</summary>
    /// <param name="timeline">Distinguishes branches with the same fork; null if it is unknown.</param>
    /// <remarks>It throws the errors of <see cref="ConnectionErrors"/> if the server does not respond.</remarks>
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

    static async Task<NamedRow[]> QueryAsync(ConnectionSettings login, string sql, CancellationToken cancellation)
    {
        await using var session = await PostgresConnection.OpenAsync(login, Timeout, cancellation);
        var result = await session.QueryAsync(sql);
        var positions = NamedRow.IndexNames(result.Columns);
        return [.. result.Rows.Select(values => new NamedRow(positions, values))];
    }

    static MergeLogLine ToLine(string database, NamedRow row)
    {
        var at = DateTimeOffset.FromUnixTimeSeconds(row.Number("seconds"));
        var result = new LossMerge(
            database,
            at,
            row.Number("carried"),
            row.Number("held"),
            row.Number("exported"),
            row.TextOrNull("branch_end"),
            row.Number("skipped")
        )
        {
            CommittedBefore = Lsn.Parse(row.Text("position")),
            Listed = row.Number("listed"),
        };
        return new(result, row.Number("undone"), row.TextOrNull("undone_end"));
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
            SELECT field[1] AS seconds, field[2]::int8 AS carried, field[3]::int8 AS held, field[4]::int8 AS exported,
                   field[5] AS branch_end, field[6] AS listed, field[7] AS undone, field[8] AS undone_end, skipped,
                   pg_current_wal_insert_lsn() AS position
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
}
