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
    const string DatabasesSql = "SELECT datname FROM pg_database WHERE datallowconn AND NOT datistemplate ORDER BY 1";

    static readonly string Revoked = SqlText.QuoteLiteral(SequenceCatalog.RevokedSql("holder").ReplaceLineEndings(" "));

    /// <summary>
    /// Returns a query for the statements of one database. Later sequences are expected from the owners of the database
    /// and of today's sequences. ON ALL SEQUENCES IN SCHEMA would read all of pg_class for each schema. A GRANT by
    /// name locks its sequences from PostgreSQL 18 on, so there is a commit after each thousand.
    /// A revoked USAGE is not granted again. The reader comes last, because its grant is the sign of a revocation.
    /// </summary>
    public static string QueryFor(string reader, string mover) =>
        $"""
            WITH owners AS (SELECT relowner FROM pg_class WHERE relkind = 'S' AND relpersistence = 'p'
                            UNION SELECT datdba FROM pg_database WHERE datname = current_database())
            SELECT statement || ';'
              FROM (VALUES ('USAGE', {SqlText.QuoteLiteral(mover)}), ('SELECT', {SqlText.QuoteLiteral(
                reader
            )})) AS roles (privilege, grantee),
                   unnest(ARRAY[
                       (SELECT 'GRANT CONNECT ON DATABASE ' || quote_ident(current_database()) || ' TO ' || grantee
                         WHERE NOT has_database_privilege('public', current_database(), 'CONNECT')),
                       'DO ' || quote_literal(format(
                           'DECLARE names text; part int8; holder oid := %2$L::regrole; BEGIN FOR part, names IN '
                           'SELECT n / 1000, string_agg(name, $$, $$) FROM (SELECT oid::regclass::text, '
                           'row_number() OVER () FROM pg_class WHERE relkind = $$S$$ AND relpersistence = $$p$$ '
                           'AND NOT EXISTS (SELECT FROM aclexplode(relacl) AS held '
                           'WHERE held.grantee = holder AND held.privilege_type = $$%1$s$$) AND (%3$s) IS NOT TRUE) '
                           'AS s (name, n) GROUP BY 1 ORDER BY 1 LOOP IF part > 0 THEN COMMIT; END IF; '
                           'EXECUTE $$GRANT %1$s ON SEQUENCE $$ || names || $$ TO $$ || %2$L; END LOOP; END',
                           privilege, grantee, {Revoked})),
                       (SELECT 'ALTER DEFAULT PRIVILEGES FOR ROLE ' || string_agg(relowner::regrole::text, ', ')
                               || ' GRANT ' || privilege || ' ON SEQUENCES TO ' || grantee FROM owners)]) AS statement
             WHERE statement IS NOT NULL
            """;

    /// <summary>Limits a statement to its first thousand sequences, so that it can run within a transaction.</summary>
    public static string WithoutCommit(string statement) =>
        statement.Replace("IF part > 0 THEN COMMIT;", "IF part > 0 THEN EXIT;", StringComparison.Ordinal);

    /// <param name="withoutGap">Gets a sentence for each sequence that gets no gap, so that its keys can clash.</param>
    public static async Task<List<(string Database, string Sql)>> ListAsync(
        ConnectionSettings superuser,
        ClusterOptions cluster,
        CancellationToken cancellation,
        List<string>? withoutGap = null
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
            var grants = await QueryAsync(database, QueryFor(reader, mover));
            if (grants.Count == 0)
                continue;
            statements.AddRange(grants.Select(grant => (database, grant[0]!)));
            if (cluster.RepairOptions.SequenceGap > 0)
            {
                statements.AddRange(SequenceJump.Create(mover).Select(sql => (database, sql)));
                withoutGap?.AddRange(await ListSkippedAsync(superuser with { Database = database }, cancellation));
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

    static async Task<IEnumerable<string>> ListSkippedAsync(ConnectionSettings login, CancellationToken cancellation)
    {
        await using var session = await PostgresConnection.OpenAsync(login, SetupScript.Timeout, cancellation);
        return from sequence in await SequenceCatalog.ReadAsync(session)
            let reason = SequenceMove.FindReasonAgainstGap(sequence)
            where reason is not null
            select $"{login.Database}.{sequence.Name}: {reason}.";
    }
}
