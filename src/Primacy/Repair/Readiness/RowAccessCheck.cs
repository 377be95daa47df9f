using System.Net;
using Primacy.Export.Reading;
using Primacy.Postgres;

namespace Primacy.Repair.Readiness;

/// <summary>Checks that the role for monitoring could export the rows of a server.</summary>
internal static class RowAccessCheck
{
    const string Name = "rows";

    /// <summary>Each one costs a connection. The privilege to connect is checked for all.</summary>
    const int DatabasesMax = 20;

    static readonly string DatabasesSql = $"""
        SELECT datname, quote_ident(datname), has_database_privilege(oid, 'CONNECT')::text, (count(*) OVER ())::text
          FROM pg_database WHERE datallowconn AND NOT datistemplate
         ORDER BY 3, 1 LIMIT {DatabasesMax}
        """;

    /// <summary>Returns one table that cannot be read. Tables of extensions, such as repmgr's, are left out.</summary>
    const string TableSql = """
        SELECT format('%I.%I', n.nspname, c.relname), quote_ident(n.nspname), row_security_active(c.oid)::text,
               (to_regrole('pg_read_all_data') IS NOT NULL)::text
          FROM pg_class AS c JOIN pg_namespace AS n ON n.oid = c.relnamespace
         WHERE c.oid >= 16384 AND c.relkind = 'r' AND c.relpersistence = 'p'
           AND (NOT has_table_privilege(c.oid, 'SELECT') OR NOT has_schema_privilege(n.oid, 'USAGE')
                OR (c.relrowsecurity AND row_security_active(c.oid)))
           AND NOT EXISTS (SELECT FROM pg_depend AS d
                            WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e')
         LIMIT 1
        """;

    public static async Task<RepairRequirement[]> RunAsync(
        ConnectionSettings? settings,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (settings is null)
            return [];
        using var deadline = new Deadline(timeout, time, cancellation);
        var (role, current) = (settings.QuotedUser, settings.Database);
        try
        {
            await using var first = await PostgresConnection.OpenAsync(settings, timeout, deadline.Token);
            var databases = (await first.QueryAsync(DatabasesSql)).Rows;
            if (databases.Where(row => row[2] != "true").Select(row => row[1]).ToArray() is [_, ..] denied)
                return Missing($"Run on the primary: GRANT CONNECT ON DATABASE {string.Join(", ", denied)} TO {role};");
            foreach (var database in databases)
            {
                current = database[0]!;
                await using var session = await DatabaseSession.OpenAsync(
                    settings,
                    oid: 0,
                    current,
                    timeout,
                    time,
                    reserved: null,
                    deadline.Token
                );
                if (await FindObstacleAsync(session, role) is { } obstacle)
                    return Missing(obstacle);
            }
            var scope =
                databases is [[.., var all], ..] && all != $"{databases.Count}"
                    ? $"the first {databases.Count} of {all} databases"
                    : "all databases";
            return [new(Name, true, $"The tables of {scope} can be read.")];
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            var remedy = HbaLine.For(fault, settings, role) is { } line ? $" Add to its pg_hba.conf: {line}" : "";
            return deadline.HasExpired || ConnectionErrors.IsTimeout(fault)
                ?
                [
                    new(Name, false, $"The check of the database {current} did not finish in time.")
                    {
                        IsUnknown = true,
                    },
                ]
                : Missing($"The database {current} cannot be read: {ConnectionErrors.Describe(fault)}.{remedy}");
        }
    }

    /// <summary>Reads the catalog of a database as an export does, so that it fails where that would.</summary>
    static async Task<string?> FindObstacleAsync(DatabaseSession session, string role)
    {
        if (await session.ReadAsync(TableSql).Select(row => row.ToArray()).FirstOrDefaultAsync() is { } table)
            return $"{table[0]} in {session.Name} cannot be read. Run on the primary{Remedy(table, role)}";
        await session.ReadRelationsAsync();
        await session.ReadSequencesAsync(isTrial: true);
        return
            (await session.ListSequencesAsync()).FirstOrDefault(one =>
                one is { IsReadable: false, IsOfExtension: false }
            )
                is { } hidden
            ? $"The sequence {hidden.Schema}.{hidden.Name} in {session.Name} cannot be read. Run on the primary, "
                + $"in that database: GRANT USAGE ON SCHEMA {SqlText.QuoteIdentifier(hidden.Schema)} TO {role}; "
                + $"GRANT SELECT ON ALL SEQUENCES IN SCHEMA {SqlText.QuoteIdentifier(hidden.Schema)} TO {role};"
            : null;
    }

    static string Remedy(string?[] table, string role) =>
        table switch
        {
            [_, _, "true", _] => $", because of its row security: ALTER ROLE {role} BYPASSRLS;",
            [.., "true"] => $": GRANT pg_read_all_data TO {role};",
            _ => $", in that database: GRANT USAGE ON SCHEMA {table[1]} TO {role}; "
                + $"GRANT SELECT ON ALL TABLES IN SCHEMA {table[1]} TO {role};",
        };

    static RepairRequirement[] Missing(string detail) => [new(Name, false, detail)];
}

/// <summary>Derives the line of pg_hba.conf that a server lacks from its refusal.</summary>
internal static class HbaLine
{
    /// <summary>Returns null for other errors. Only the server knows Primacy's address behind a NAT.</summary>
    public static string? For(Exception? fault, ConnectionSettings settings, string roles)
    {
        if (fault is not ServerErrorException { SqlState: SqlStates.InvalidAuthorizationSpecification } refusal)
            return null;
        // The same code stands for a role that does not exist or may not log in.
        if (refusal.Routine is "InitializeSessionUserId")
            return null;
        var address = refusal
            .MessageText.Split(['"', ' ', '«', '»'])
            .FirstOrDefault(word => word.AsSpan().ContainsAny('.', ':') && IPAddress.TryParse(word, out _));
        var network = address is null ? "ADDRESS" : $"{address}/{(address.Contains(':') ? 128 : 32)}";
        return settings.IsSocket
            ? $"local all {roles} scram-sha-256"
            : $"{(settings.SslMode >= SslMode.Require ? "hostssl" : "host")} all {roles} {network} scram-sha-256";
    }
}
