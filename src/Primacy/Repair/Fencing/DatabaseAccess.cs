using System.Globalization;
using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>
/// The databases of a server, and the ways in which the role may keep clients from writing to them. See
/// https://www.postgresql.org/docs/current/sql-alterdatabase.html.
/// </summary>
internal sealed record DatabaseAccess
{
    const string RoleSql = $"""
        SELECT quote_ident(current_user), rolsuper::text, pg_has_role('pg_signal_backend', 'USAGE')::text,
               (pg_has_role('pg_read_all_settings', 'USAGE') AND pg_has_role('pg_read_all_stats', 'USAGE'))::text,
               has_function_privilege('pg_reload_conf()', 'EXECUTE')::text,
               EXISTS (SELECT FROM pg_db_role_setting WHERE {DatabaseQueries.IsChoiceMark})::text,
               (current_setting('allow_alter_system', true) IS DISTINCT FROM 'off'
                AND (SELECT source FROM pg_settings WHERE name = 'synchronous_standby_names') <> 'command line')::text,
               {FenceFunctions.AreUsable}::text, {BypassSql},
               (rolsuper OR rolreplication
                OR CASE WHEN current_setting('reserved_connections', true) <> '0'
                        THEN pg_has_role(to_regrole('pg_use_reserved_connections')::oid, 'USAGE') END)::text
        FROM pg_roles WHERE rolname = current_user
        """;

    /// <summary>The session has its own synchronous_commit, so the server's is the value for a reset.</summary>
    const string BypassSql = """
        CASE WHEN EXISTS (SELECT FROM pg_subscription WHERE subenabled) THEN 'a subscription is enabled'
             WHEN (SELECT reset_val IN ('off', 'local') FROM pg_settings WHERE name = 'synchronous_commit')
                  OR EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) AS item
                             WHERE item ~* '^synchronous_commit=(off|local|false|no|0)$')
             THEN 'synchronous_commit is off or local for some clients' END
        """;

    /// <summary>NULL without tables; false if any login could have created them, as before PostgreSQL 15.</summary>
    const string UseSql = $"""
        SELECT bool_or(has_database_privilege(relowner, current_database(), 'CREATE')
                       OR NOT has_schema_privilege('public', relnamespace, 'CREATE'))::text
        FROM ({DatabaseQueries.Tables}) AS tables
        """;

    static readonly TimeSpan LoginTimeout = TimeSpan.FromSeconds(5);

    const string ParametersSql = """
        SELECT (has_parameter_privilege('default_transaction_read_only', 'ALTER SYSTEM')
                AND has_parameter_privilege('synchronous_standby_names', 'ALTER SYSTEM'))::text
        """;

    /// <summary>
    /// A manager that cannot connect fails: repmgrd may promote a third primary, and Patroni no longer rewinds.
    /// </summary>
    const string DatabasesSql = $"""
        SELECT quote_ident(datname), datname, datallowconn::text, pg_has_role(datdba, 'USAGE')::text,
               oid::text,
               (datname = current_database() OR {DatabaseQueries.IsOfRepmgr}
                OR EXISTS (SELECT FROM pg_stat_activity WHERE datid = d.oid AND {SessionQueries.IsPatroni}))::text,
               (SELECT string_agg(DISTINCT quote_ident(usename), ', ')
                FROM pg_stat_activity JOIN pg_roles AS r ON r.oid = usesysid
                WHERE datid = d.oid AND rolsuper AND NOT {SessionQueries.IsPrimacy})
        FROM pg_database AS d
        WHERE NOT {DatabaseQueries.IsTemplate} AND datconnlimit <> -2
        ORDER BY datname
        """;

    /// <summary>For further sessions, also if a reload removes the server in the middle of a fence.</summary>
    public required ConnectionSettings Login { get; init; }

    public required string Role { get; init; }

    public required bool IsSuperuser { get; init; }

    public required bool CanTerminateSessions { get; init; }

    /// <summary>True if the role may use <see cref="FenceFunctions"/>.</summary>
    public required bool HasFunctions { get; init; }

    /// <summary>True if the role can log in when clients have taken all connections.</summary>
    public required bool CanEnterFullServer { get; init; }

    /// <summary>True if the server has the mark of a fence that a person has approved.</summary>
    public required bool HasChoiceMark { get; init; }

    /// <summary>The reason why the settings do not hold back all commits, as a clause; null if none is known.</summary>
    public required string? Bypass { get; init; }

    /// <summary>The statements that allow the fence by settings; empty if it is allowed, null if none would.</summary>
    public required EquatableArray<string>? SettingsGrants { get; init; }

    /// <summary>The databases that a fence may close.</summary>
    public required EquatableArray<DatabaseInfo> Databases { get; init; }

    /// <summary>The databases that stay open, because Primacy or an HA manager connects to them.</summary>
    public required EquatableArray<DatabaseInfo> Spared { get; init; }

    public bool MayLockOut => HasFunctions || IsSuperuser;

    public bool MaySet => SettingsGrants is { Count: 0 };

    /// <summary>The open databases that the role can close.</summary>
    public IEnumerable<DatabaseInfo> Open => Databases.Where(database => database.AllowsConnections).Except(Unclosable);

    public IEnumerable<DatabaseInfo> Unclosable => Databases.Where(database => !HasFunctions && !database.IsOwned);

    /// <summary>An expression that ends the session in a row of pg_stat_activity, if the role may.</summary>
    public string TerminateCall =>
        HasFunctions
            ? $"{FenceFunctions.Terminate}(pid)"
            : "CASE WHEN current_setting('is_superuser')::bool OR usesysid NOT IN (SELECT oid FROM pg_roles WHERE rolsuper) "
                + "THEN pg_terminate_backend(pid) END";

    public string Names => string.Join(", ", Databases.Except(Unclosable).Select(database => database.Quoted));

    /// <summary>The statements that open the databases again which are open now.</summary>
    public string ReopenScript =>
        string.Join(" ", Open.Select(database => $"ALTER DATABASE {database.Quoted} ALLOW_CONNECTIONS true;"));

    /// <param name="managed">The databases of configured HA managers.</param>
    public static async Task<DatabaseAccess> ReadAsync(
        PostgresConnection session,
        ConnectionSettings login,
        IReadOnlyList<string> managed
    )
    {
        var roleQuery = session.QueryRowAsync(RoleSql);
        var databasesQuery = session.QueryAsync(DatabasesSql);
        var maySetParameters = MaySetParametersAsync(session);
        await QueryQueue.WhenAllAsync(roleQuery, databasesQuery, maySetParameters);
        var role = await roleQuery;
        var databases = (await databasesQuery).Rows.ToLookup(
            row => IsTrue(row[5]) || managed.Contains(row[1]),
            row => new DatabaseInfo(
                row[0]!,
                row[1]!,
                IsTrue(row[2]),
                IsTrue(row[3]),
                uint.Parse(row[4]!, CultureInfo.InvariantCulture),
                row[6]
            )
        );
        return new DatabaseAccess
        {
            Login = login,
            Role = role[0]!,
            IsSuperuser = IsTrue(role[1]),
            CanTerminateSessions = IsTrue(role[2]),
            HasFunctions = IsTrue(role[7]),
            Bypass = role[8],
            CanEnterFullServer = IsTrue(role[9]),
            HasChoiceMark = IsTrue(role[5]),
            SettingsGrants = ListSettingsGrants(role, await maySetParameters),
            Databases = [.. databases[false]],
            Spared = [.. databases[true]],
        };
    }

    /// <summary>Returns why the role cannot close the databases and end their sessions; null if it can.</summary>
    /// <param name="grantOn">The server on which to grant missing privileges.</param>
    public ActionAvailability.Impossible? FindClosingObstacle(string server, string grantOn)
    {
        if (Databases.Count == 0)
            return new(
                $"{server} has no database that could be closed.",
                RemedyBySettings(grantOn) ?? "Stop the server by other means."
            );
        var theirs = Databases.Select(database => database.Superusers).OfType<string>().FirstOrDefault();
        if (!IsSuperuser && !HasFunctions && theirs is not null)
            return new(
                $"Superusers ({theirs}) have open sessions on {server}, which only a superuser can terminate.",
                RemedyBySettings(grantOn)
                    ?? $"Let these clients connect as ordinary roles, or run on {grantOn}, in the database {Login.Database}: "
                        + string.Join(' ', ClosingGrants)
            );
        if (CanTerminateSessions && !Unclosable.Any())
            return null;
        IEnumerable<string> grants = SettingsGrants is { Count: > 0 } own ? own : ClosingGrants;
        return new(
            $"The role {Role} may not fence {server}. Run on {grantOn}, in the database {Login.Database}:",
            string.Join(" ", grants)
        );
    }

    /// <summary>The statements that let the role close all databases, without the rights of their owners.</summary>
    public IEnumerable<string> ClosingGrants =>
        [
            .. CanTerminateSessions ? [] : new[] { $"GRANT pg_signal_backend TO {Role};" },
            .. HasFunctions ? [] : FenceFunctions.Create(Role),
        ];

    /// <summary>Returns a database that has to stay open although an application has tables in it.</summary>
    /// <param name="countsAll">False to leave out the tables that any login could create to prevent a fence.</param>
    public Task<DatabaseInfo?> FindUsedSparedAsync(
        PostgresConnection session,
        bool countsAll,
        CancellationToken cancellation
    ) => FindSparedAsync(session, UseSql, use => countsAll || IsTrue(use), cancellation);

    /// <summary>Returns a database that has to stay open, and whose application cannot be locked out.</summary>
    public Task<DatabaseInfo?> FindPassableAsync(PostgresConnection session, CancellationToken cancellation) =>
        MayLockOut
            ? FindSparedAsync(session, $"SELECT {DatabaseQueries.HasPrivilegedApplication}::text", IsTrue, cancellation)
            : FindUsedSparedAsync(session, countsAll: true, cancellation);

    async Task<DatabaseInfo?> FindSparedAsync(
        PostgresConnection session,
        string sql,
        Func<string, bool> isMatch,
        CancellationToken cancellation
    )
    {
        foreach (var database in Spared.Where(one => one is { AllowsConnections: true, Name: not "repmgr" }))
        {
            try
            {
                await using var other =
                    database.Name == Login.Database
                        ? null
                        : await PostgresConnection.OpenAsync(
                            Login with
                            {
                                Database = database.Name,
                            },
                            LoginTimeout,
                            cancellation
                        );
                if (await (other ?? session).QueryRowAsync(sql) is [{ } value] && isMatch(value))
                    return database;
            }
            catch (ServerErrorException)
            {
                // The role may not connect there. The check that writes have stopped covers that database, too.
            }
        }
        return null;
    }

    /// <summary>Returns how to allow the fence by settings; null if that is not possible.</summary>
    public string? RemedyBySettings(string grantOn) =>
        SettingsGrants is { Count: > 0 } grants ? $"Run on {grantOn}: {string.Join(" ", grants)}" : null;

    /// <summary>Returns null before PostgreSQL 15, which has no privileges on parameters.</summary>
    static async Task<bool?> MaySetParametersAsync(PostgresConnection session) =>
        session.ServerMajor < 15 ? null : IsTrue((await session.QueryRowAsync(ParametersSql))[0]);

    static EquatableArray<string>? ListSettingsGrants(string?[] role, bool? maySetParameters)
    {
        var (name, isSuperuser) = (role[0], IsTrue(role[1]));
        if (!IsTrue(role[6]) || (!isSuperuser && maySetParameters is null))
            return null;
        string?[] grants =
        [
            isSuperuser || maySetParameters is true
                ? null
                : $"GRANT ALTER SYSTEM ON PARAMETER default_transaction_read_only, synchronous_standby_names TO {name};",
            IsTrue(role[4]) ? null : $"GRANT EXECUTE ON FUNCTION pg_reload_conf() TO {name};",
            IsTrue(role[2]) ? null : $"GRANT pg_signal_backend TO {name};",
            IsTrue(role[3]) ? null : $"GRANT pg_monitor TO {name};",
        ];
        return grants.OfType<string>().ToEquatableArray();
    }

    static bool IsTrue(string? text) => text == "true";
}

/// <param name="Quoted">The name as a quoted identifier.</param>
/// <param name="IsOwned">Whether the role has the privileges of the owner.</param>
/// <param name="Superusers">Superusers with sessions in it, other than Primacy's; null if there are none.</param>
internal sealed record DatabaseInfo(
    string Quoted,
    string Name,
    bool AllowsConnections,
    bool IsOwned,
    uint Oid,
    string? Superusers
);
