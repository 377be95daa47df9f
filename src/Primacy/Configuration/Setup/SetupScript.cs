using System.Globalization;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using static Primacy.Postgres.SqlText;

namespace Primacy.Configuration.Setup;

/// <summary>The roles and grants that a cluster's configuration needs. It revokes none of their privileges.</summary>
/// <param name="setsPasswords">True to give existing roles the passwords of the configuration.</param>
internal sealed class SetupScript(SurveyedServer primary, bool setsPasswords)
{
    const string DatabasesSql = """
        SELECT datname, has_database_privilege('public', d.oid, 'CONNECT') FROM pg_database AS d WHERE datallowconn ORDER BY 1
        """;

    /// <summary>Returns an ordinary role that controls a role, as its creator does from PostgreSQL 16 on.</summary>
    const string RoleSql = """
        SELECT (SELECT min(quote_ident(m.rolname)) FROM pg_auth_members JOIN pg_roles AS m ON m.oid = member
                 WHERE roleid = r.oid AND admin_option AND NOT m.rolsuper AND NOT r.rolreplication),
               rolpassword
          FROM pg_authid AS r
        """;

    /// <summary>
    /// A database's owner can preset both for the superuser's session, and so replace the types that the script names.
    /// </summary>
    public const string SafeSession = "SET ROLE NONE; SET search_path = pg_catalog, pg_temp;";

    /// <summary>A session in template1 would keep it from being copied.</summary>
    const string CreateDatabase = $"CREATE DATABASE {SetupTemplate.OwnDatabase} TEMPLATE template0;";

    /// <summary>The limit of a statement, which may have to visit tens of thousands of sequences.</summary>
    public static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);

    readonly List<(string Database, string Sql)> _statements = [];

    /// <summary>The statements about sequences follow the others one by one, because they may commit.</summary>
    List<(string Database, string Sql)> _ofSequences = [];

    /// <summary>The names of the roles, and whether each exists.</summary>
    readonly Dictionary<string, bool> _roles = [];

    /// <summary>The databases in which the last trial has changed something.</summary>
    readonly HashSet<string> _outdated = [];

    /// <summary>True if the database of Primacy's sessions does not exist yet.</summary>
    bool _lacksDatabase;

    /// <summary>Sentences about privileges that the roles have, and that the mode does not need.</summary>
    public List<string> Unneeded { get; } = [];

    /// <summary>The sequences that get no gap, each with the reason.</summary>
    public List<string> WithoutGap { get; } = [];

    /// <summary>The script for psql, which would read the bare name of a database as a connection string.</summary>
    public IEnumerable<string> Lines => _lacksDatabase ? LinesOfDatabases.Prepend(CreateDatabase) : LinesOfDatabases;

    IEnumerable<string> LinesOfDatabases =>
        from one in _statements.Concat(_ofSequences).GroupBy(one => one.Database, one => one.Sql)
        let connect = $@"\connect -reuse-previous=on {QuoteIdentifier($"dbname={Conninfo.Quote(one.Key)}")}"
        from line in one.Prepend(SafeSession).Prepend(connect)
        select line;

    /// <summary>True if the role for monitoring did not exist before the script.</summary>
    public bool CreatesMonitoringRole { get; private set; }

    int Major => int.Parse(primary["version"]!, CultureInfo.InvariantCulture) / 10_000;

    /// <summary>Describes the roles in a few sentences. The script itself has the verifiers of passwords.</summary>
    public static IEnumerable<string> Summarize(ClusterOptions cluster, SavingPolicy saving)
    {
        var own = cluster.Instances[0].Connection;
        yield return saving.IsReadOnly
            ? $"The role {own.User} needs only statistics and settings, and gets no access to your tables or the WAL."
            : $"The role {own.User} may read statistics and WAL{(saving.ReadsRows ? ", and all tables" : "")}.";
        if (cluster.Repair is not RepairMode.Observe)
            yield return $"The role {cluster.RepairLogin?.ApplyTo(own).User ?? own.User} may stop the writes on a server, "
                + "end its sessions, and move the sequences that the configuration selects.";
    }

    /// <summary>
    /// Returns the change if the cluster is to use Primacy's own database, and that is missing; otherwise null. It
    /// precedes the other statements, because it cannot be tried in a transaction.
    /// </summary>
    public async Task<string?> AddDatabaseAsync(ClusterOptions cluster, bool applies, CancellationToken cancellation)
    {
        const string Name = SetupTemplate.OwnDatabase;
        if (cluster.Instances[0].Connection.Database is not Name)
            return null;
        await using var session = await OpenAsync(primary.Login.Database, cancellation);
        if ((await session.QueryAsync($"SELECT FROM pg_database WHERE datname = '{Name}'")).Rows is not [])
            return null;
        if (applies)
            await session.QueryAsync(CreateDatabase);
        _lacksDatabase = !applies;
        return $"Create the database {Name}.";
    }

    public async Task PrepareAsync(ClusterOptions cluster, SavingPolicy saving, CancellationToken cancellation)
    {
        await using var session = await OpenAsync(primary.Login.Database, cancellation);
        var databases = (await session.QueryAsync(DatabasesSql)).Rows;
        var (own, repmgr) = (cluster.Instances[0].Connection, cluster.Managers.Repmgr?.Database);
        var role = own.QuotedUser;
        var attributes = saving.IsReadOnly ? RolePrivileges.ReadOnlyAttributes : RolePrivileges.Attributes;
        await AddRoleAsync(own, name => saving.ReadsRows || name == own.Database || name == repmgr);
        CreatesMonitoringRole = !_roles[own.User];
        var grants = saving.IsReadOnly
            ? RolePrivileges.ForReadOnly(role)
            : RolePrivileges.ForMonitoring(role, Major, saving.ReadsRows);
        foreach (var statement in grants)
            Add(statement);
        if (repmgr is not null)
            _statements.AddRange(RolePrivileges.ForRepmgr(role).Select(sql => (repmgr, sql)));
        if (cluster.Repair is RepairMode.Observe)
        {
            await FindUnneededAsync(session, cluster, saving);
            return;
        }
        role = cluster.RepairLogin?.ApplyTo(own).QuotedUser ?? role;
        if (cluster.RepairLogin is { } repair)
            await AddRoleAsync(
                repair.ApplyTo(own),
                name => name == own.Database || cluster.RepairOptions.SequenceGap > 0
            );
        _ofSequences = await SequenceGrants.ListAsync(primary.Login, cluster, cancellation, WithoutGap);
        foreach (var statement in RolePrivileges.ForRepairs(role, Major))
            Add(statement);

        void Add(string sql) => _statements.Add((own.Database, sql));

        async Task AddRoleAsync(ConnectionSettings login, Func<string, bool> connectsTo)
        {
            var found = await session.QueryAsync($"{RoleSql} WHERE rolname = {QuoteLiteral(login.User)}");
            if (found.Rows is [[{ } administrator, _]])
                throw new SetupException(
                    $"{administrator} administers the existing role {login.QuotedUser}, and would get its privileges. "
                        + $"Drop that role, or accept this with: ALTER ROLE {login.QuotedUser} REPLICATION;"
                );
            var exists = found.Rows is not [];
            var isFirst = _roles.TryAdd(login.User, exists);
            var password = ReadPassword(login);
            if (setsPasswords && isFirst && password is null)
                throw new SetupException(
                    $"the configuration has no password for the role {login.QuotedUser}: "
                        + "add 'passwordFile' for it, or leave out --set-passwords"
                );
            var differs =
                isFirst
                && password is not null
                && !ScramExchange.IsVerifierOf(password, exists ? found.Rows[0][1] : null);
            var secret = password is null ? "" : $" PASSWORD '{ScramExchange.CreateVerifier(password)}'";
            var verb = exists || !isFirst ? "ALTER" : "CREATE";
            Add($"{verb} ROLE {login.QuotedUser} {attributes}{(differs && (setsPasswords || !exists) ? secret : "")};");
            if (exists && !setsPasswords && password is not null)
                Add(Comment($"It keeps its password. If its login fails: ALTER ROLE {login.QuotedUser}{secret};"));
            foreach (var closed in databases.Where(row => row[1] is "f" && connectsTo(row[0]!)))
                Add($"GRANT CONNECT ON DATABASE {QuoteIdentifier(closed[0]!)} TO {login.QuotedUser};");
        }
    }

    /// <summary>A dry run does not write a missing file, whose password would be new.</summary>
    static string? ReadPassword(ConnectionSettings login) =>
        login.PasswordFile is not { } file ? login.Password
        : File.Exists(file) ? CredentialFiles.ReadPassword(file)
        : SetupFiles.CreateSecret();

    /// <summary>Another service may still use these privileges, so they are named and not revoked.</summary>
    async Task FindUnneededAsync(PostgresConnection session, ClusterOptions cluster, SavingPolicy saving)
    {
        var own = cluster.Instances[0].Connection;
        var repair = cluster.RepairLogin?.User ?? own.User;
        var found = await session.QueryRowAsync(
            $"""
            SELECT bool_or(rolreplication) FILTER (WHERE is_own),
                   bool_or(pg_has_role(oid, to_regrole('pg_read_all_data'), 'USAGE')) FILTER (WHERE is_own),
                   bool_or(rolname = {QuoteLiteral(repair)} AND pg_has_role(oid, 'pg_signal_backend', 'USAGE'))
              FROM pg_roles, LATERAL (SELECT rolname = {QuoteLiteral(own.User)}) AS own (is_own)
            """
        );
        var keeps = $"The role {own.User} still may read";
        if (saving.IsReadOnly && found[0] is "t")
            Unneeded.Add($"{keeps} the WAL, which has rows. To end that: ALTER ROLE {own.QuotedUser} NOREPLICATION;");
        if (!saving.ReadsRows && found[1] is "t")
            Unneeded.Add($"{keeps} all tables. To end that: REVOKE pg_read_all_data FROM {own.QuotedUser};");
        if (found[2] is "t")
            Unneeded.Add(
                $"The role {repair} keeps its privileges for repairs, and the grants on sequences remain. "
                    + "The mode observe uses none of them."
            );
    }

    /// <summary>
    /// Returns a sentence for each change that the script makes. It runs the statements of each database in a
    /// transaction, compares the catalogs before and after them, and rolls back.
    /// </summary>
    public async Task<List<string>> TryAsync(CancellationToken cancellation)
    {
        List<string> changes = [];
        var all = _statements.Concat(
            _ofSequences.Select(one => one with { Sql = SequenceGrants.WithoutCommit(one.Sql) })
        );
        foreach (var (index, group) in all.GroupBy(one => one.Database, one => one.Sql).Index())
        {
            var isMissing = _lacksDatabase && group.Key is SetupTemplate.OwnDatabase;
            await using var session = await OpenAsync(isMissing ? primary.Login.Database : group.Key, cancellation);
            await session.QueryAsync("BEGIN ISOLATION LEVEL REPEATABLE READ; SET LOCAL lock_timeout = '5s'");
            // The statements of the first database create the roles, and have been rolled back.
            foreach (var (role, _) in _roles.Where(one => index > 0 && !one.Value))
                await session.QueryAsync($"CREATE ROLE {QuoteIdentifier(role)}");
            var before = await PrivilegeSnapshot.ReadAsync(session, _roles.Keys, Major);
            await session.QueryAsync(string.Join('\n', group));
            var after = await PrivilegeSnapshot.ReadAsync(session, _roles.Keys, Major);
            await session.QueryAsync("ROLLBACK");
            foreach (var (name, _) in after.Except(before))
            {
                changes.Add($"Set {name}.");
                _outdated.Add(group.Key);
            }
        }
        return [.. changes.Distinct()];
    }

    /// <summary>Makes the changes that <see cref="TryAsync"/> has found, and waits for their replay.</summary>
    public async Task ApplyAsync(TimeProvider time, CancellationToken cancellation)
    {
        if (_outdated.Count == 0)
            return;
        foreach (var group in SelectOutdated(_statements))
        {
            await using var own = await OpenAsync(group.Key, cancellation);
            await own.QueryAsync(string.Join('\n', group));
        }
        foreach (var group in SelectOutdated(_ofSequences))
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

    IEnumerable<IGrouping<string, string>> SelectOutdated(List<(string Database, string Sql)> statements) =>
        statements.Where(one => _outdated.Contains(one.Database)).GroupBy(one => one.Database, one => one.Sql);

    Task<PostgresConnection> OpenAsync(string database, CancellationToken cancellation) =>
        PostgresConnection.OpenAsync(primary.Login with { Database = database }, Timeout, cancellation);
}
