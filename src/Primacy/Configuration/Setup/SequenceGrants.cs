using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair.Sequences;

namespace Primacy.Configuration.Setup;

/// <summary>
/// The grants for moving sequences. USAGE allows nextval but not setval, so the role cannot move one back. The role
/// for monitoring reads the sequences of a database that a fence has closed.
/// </summary>
internal static class SequenceGrants
{
    const string DatabasesSql = """
        SELECT datname, has_database_privilege('public', oid, 'CONNECT') FROM pg_database
         WHERE datallowconn AND NOT datistemplate ORDER BY 1
        """;

    /// <summary>Later sequences are expected from the owners of the database and of today's sequences.</summary>
    const string TargetsSql = """
        WITH sequences AS (SELECT relnamespace, relowner FROM pg_class WHERE relkind = 'S' AND relpersistence = 'p')
        SELECT 'schema', relnamespace::regnamespace::text FROM sequences
        UNION SELECT 'owner', relowner::regrole::text FROM sequences
        UNION SELECT 'owner', datdba::regrole::text FROM pg_database WHERE datname = current_database()
        ORDER BY 2
        """;

    public static async Task<List<(string Database, string Sql)>> ListAsync(
        ConnectionSettings superuser,
        ClusterOptions cluster,
        CancellationToken cancellation
    )
    {
        List<(string Database, string Sql)> statements = [];
        if (cluster.RepairOptions is { MovesSequences: false, SequenceGap: 0 })
            return statements;
        var own = cluster.Instances[0].Connection;
        var (reader, mover) = (own.QuotedUser, (cluster.RepairLogin?.ApplyTo(own) ?? own).QuotedUser);
        foreach (var row in await QueryAsync(superuser.Database, DatabasesSql))
        {
            var database = row[0] ?? "";
            var targets = (await QueryAsync(database, TargetsSql)).ToLookup(one => one[0], one => one[1]);
            if (targets.Count == 0)
                continue;
            if (row[1] is "f")
                statements.Add(
                    (database, $"GRANT CONNECT ON DATABASE {SqlText.QuoteIdentifier(database)} TO {reader}, {mover};")
                );
            var (schemas, owners) = (string.Join(", ", targets["schema"]), string.Join(", ", targets["owner"]));
            foreach (var (right, role) in new[] { ("SELECT", reader), ("USAGE", mover) })
            {
                if (schemas is not "")
                    statements.Add((database, $"GRANT {right} ON ALL SEQUENCES IN SCHEMA {schemas} TO {role};"));
                statements.Add(
                    (database, $"ALTER DEFAULT PRIVILEGES FOR ROLE {owners} GRANT {right} ON SEQUENCES TO {role};")
                );
            }
            if (cluster.RepairOptions.SequenceGap > 0)
            {
                statements.AddRange(SequenceJump.Create(mover).Select(sql => (database, sql)));
                var skipped = await ListSkippedAsync(superuser with { Database = database }, cancellation);
                statements.AddRange(skipped.Select(text => (database, SqlText.Comment(text))));
            }
        }
        return statements;

        async Task<IReadOnlyList<string?[]>> QueryAsync(string database, string sql)
        {
            var login = superuser with { Database = database };
            try
            {
                await using var session = await PostgresConnection.OpenAsync(
                    login,
                    SurveyedServer.Timeout,
                    cancellation
                );
                return (await session.QueryAsync(sql)).Rows;
            }
            catch (ServerErrorException refused)
            {
                // pg_hba.conf may admit this login to some databases only. The rest of the setup works without them.
                statements.Add(
                    (own.Database, SqlText.Comment($"No grants on the sequences of {database}: {refused.MessageText}"))
                );
                return [];
            }
        }
    }

    /// <summary>Names the sequences that get no gap, so that their keys can still clash.</summary>
    static async Task<IEnumerable<string>> ListSkippedAsync(ConnectionSettings login, CancellationToken cancellation)
    {
        await using var session = await PostgresConnection.OpenAsync(login, SurveyedServer.Timeout, cancellation);
        return from sequence in await SequenceCatalog.ReadAsync(session)
            let reason = SequenceMove.FindReasonAgainstGap(sequence)
            where reason is not null
            select $"The sequence {sequence.Name} gets no gap at a promotion: {reason}.";
    }
}
