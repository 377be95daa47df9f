using System.Globalization;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using static Primacy.Postgres.SqlText;

namespace Primacy.Configuration.Setup;

/// <summary>The roles and grants that a cluster's configuration needs. It changes no existing password.</summary>
internal sealed class SetupScript(SurveyedServer primary)
{
    const string DatabasesSql = """
        SELECT datname, has_database_privilege('public', d.oid, 'CONNECT') FROM pg_database AS d WHERE datallowconn ORDER BY 1
        """;

    /// <summary>Returns an ordinary role that controls a role, as its creator does from PostgreSQL 16 on.</summary>
    const string RoleSql = """
        SELECT (SELECT min(quote_ident(m.rolname)) FROM pg_auth_members JOIN pg_roles AS m ON m.oid = member
                 WHERE roleid = r.oid AND admin_option AND NOT m.rolsuper AND NOT r.rolreplication)
          FROM pg_roles AS r
        """;

    /// <summary>
    /// A database's owner can preset both for the superuser's session, and so replace the types that the script names.
    /// </summary>
    public const string SafeSession = "SET ROLE NONE; SET search_path = pg_catalog, pg_temp;";

    /// <summary>The limit of a statement, which may have to visit tens of thousands of sequences.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    readonly List<(string Database, string Sql)> _statements = [];

    /// <summary>The statements about sequences follow the others one by one, because they may commit.</summary>
    List<(string Database, string Sql)> _ofSequences = [];

    /// <summary>The script for psql, which would read the bare name of a database as a connection string.</summary>
    public IEnumerable<string> Lines =>
        from one in _statements.Concat(_ofSequences).GroupBy(one => one.Database, one => one.Sql)
        let connect = $@"\connect -reuse-previous=on {QuoteIdentifier($"dbname={Conninfo.Quote(one.Key)}")}"
        from line in one.Prepend(SafeSession).Prepend(connect)
        select line;

    int Major => int.Parse(primary["version"]!, CultureInfo.InvariantCulture) / 10_000;

    /// <summary>Describes the script in a few sentences. The script itself has the verifiers of passwords.</summary>
    public static IEnumerable<string> Summarize(ClusterOptions cluster, bool readsRows)
    {
        var own = cluster.Instances[0].Connection;
        yield return $"The role {own.User} may read statistics and WAL{(readsRows ? ", and all tables" : "")}.";
        if (cluster.Repair is not RepairMode.Observe)
            yield return $"The role {cluster.RepairLogin?.ApplyTo(own).User ?? own.User} may stop the writes on a server, "
                + "end its sessions, and move the sequences that the configuration selects.";
        yield return $"The database {own.Database} gets the functions for that. A role that exists keeps its password.";
    }

    public async Task PrepareAsync(ClusterOptions cluster, bool readsRows, CancellationToken cancellation)
    {
        await using var session = await OpenAsync(primary.Login.Database, cancellation);
        var databases = (await session.QueryAsync(DatabasesSql)).Rows;
        var (own, repmgr) = (cluster.Instances[0].Connection, cluster.Managers.Repmgr?.Database);
        var role = own.QuotedUser;
        await AddRoleAsync(own, name => readsRows || name == own.Database || name == repmgr);
        foreach (var statement in RolePrivileges.ForMonitoring(role, Major, readsRows))
            Add(statement);
        if (repmgr is not null)
            _statements.AddRange(RolePrivileges.ForRepmgr(role).Select(sql => (repmgr, sql)));
        if (cluster.Repair is RepairMode.Observe)
            return;
        role = cluster.RepairLogin?.ApplyTo(own).QuotedUser ?? role;
        if (cluster.RepairLogin is { } repair)
            await AddRoleAsync(
                repair.ApplyTo(own),
                name => name == own.Database || cluster.RepairOptions.SequenceGap > 0
            );
        _ofSequences = await SequenceGrants.ListAsync(primary.Login, cluster, cancellation);
        foreach (var statement in RolePrivileges.ForRepairs(role, Major))
            Add(statement);

        void Add(string sql) => _statements.Add((own.Database, sql));

        async Task AddRoleAsync(ConnectionSettings login, Func<string, bool> connectsTo)
        {
            var found = await session.QueryAsync($"{RoleSql} WHERE rolname = {QuoteLiteral(login.User)}");
            if (found.Rows is [[{ } administrator]])
                throw new SetupException(
                    $"{administrator} administers the existing role {login.QuotedUser}, and would get its privileges. "
                        + $"Drop that role, or accept this with: ALTER ROLE {login.QuotedUser} REPLICATION;"
                );
            var password = login.PasswordFile is { } file ? CredentialFiles.ReadPassword(file) : login.Password;
            var secret =
                found.Rows is [] && password is not null ? $" PASSWORD '{ScramExchange.CreateVerifier(password)}'" : "";
            Add(
                $"{(found.Rows is [] ? "CREATE" : "ALTER")} ROLE {login.QuotedUser} {RolePrivileges.Attributes}{secret};"
            );
            if (found.Rows is not [] && password is not null)
                Add(
                    Comment(
                        $"It keeps its password. If its login fails: ALTER ROLE {login.QuotedUser} PASSWORD '{ScramExchange.CreateVerifier(password)}';"
                    )
                );
            foreach (var closed in databases.Where(row => row[1] is "f" && connectsTo(row[0]!)))
                Add($"GRANT CONNECT ON DATABASE {QuoteIdentifier(closed[0]!)} TO {login.QuotedUser};");
        }
    }

    /// <summary>Runs the statements of each database, and gives the standbys time to replay them.</summary>
    public async Task ApplyAsync(TimeProvider time, CancellationToken cancellation)
    {
        foreach (var group in _statements.GroupBy(one => one.Database, one => one.Sql))
        {
            await using var own = await OpenAsync(group.Key, cancellation);
            await own.QueryAsync(string.Join('\n', group));
        }
        foreach (var group in _ofSequences.GroupBy(one => one.Database, one => one.Sql))
        {
            await using var own = await OpenAsync(group.Key, cancellation);
            foreach (var statement in group)
                await own.QueryAsync(statement);
        }
        await using var session = await OpenAsync(primary.Login.Database, cancellation);
        var end = QuoteLiteral((await session.QueryRowAsync("SELECT pg_current_wal_lsn()"))[0]);
        var behind = $"SELECT FROM pg_stat_replication WHERE replay_lsn < {end}";
        for (var tries = 0; tries < 200 && (await session.QueryAsync(behind)).Rows.Count > 0; tries++)
            await Task.Delay(TimeSpan.FromMilliseconds(50), time, cancellation);
    }

    Task<PostgresConnection> OpenAsync(string database, CancellationToken cancellation) =>
        PostgresConnection.OpenAsync(primary.Login with { Database = database }, Timeout, cancellation);
}
