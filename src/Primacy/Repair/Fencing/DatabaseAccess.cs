using System.Globalization;
using Primacy.Postgres;

namespace Primacy.Repair.Fencing;

/// <summary>
/// The databases of a server, and the ways in which the role may keep clients from writing to them. See
/// https://www.postgresql.org/docs/current/sql-alterdatabase.html.
/// </summary>
internal sealed record DatabaseAccess
{
    const string RoleSql = """
        SELECT quote_ident(current_user), rolsuper::text, pg_has_role('pg_signal_backend', 'USAGE')::text,
               (pg_has_role('pg_read_all_settings', 'USAGE') AND pg_has_role('pg_read_all_stats', 'USAGE'))::text,
               has_function_privilege('pg_reload_conf()', 'EXECUTE')::text, current_setting('server_version_num'),
               (current_setting('allow_alter_system', true) IS DISTINCT FROM 'off'
                AND (SELECT source FROM pg_settings WHERE name = 'synchronous_standby_names') <> 'command line')::text
        FROM pg_roles WHERE rolname = current_user
        """;

    const string ParametersSql = """
        SELECT (has_parameter_privilege('default_transaction_read_only', 'ALTER SYSTEM')
                AND has_parameter_privilege('synchronous_standby_names', 'ALTER SYSTEM'))::text
        """;

    /// <summary>
    /// A manager that cannot connect fails: repmgrd may promote a third primary, and Patroni no longer rewinds.
    /// </summary>
    const string DatabasesSql = """
        SELECT quote_ident(datname), datname, datallowconn::text, pg_has_role(datdba, 'USAGE')::text,
               quote_ident(pg_get_userbyid(datdba)), oid::text,
               (datname IN (current_database(), 'repmgr')
                OR EXISTS (SELECT FROM pg_stat_activity
                           WHERE datid = d.oid AND (application_name = 'repmgrd' OR application_name LIKE 'Patroni%')))::text,
               (SELECT string_agg(DISTINCT quote_ident(usename), ', ')
                FROM pg_stat_activity JOIN pg_roles AS r ON r.oid = usesysid
                WHERE datid = d.oid AND rolsuper AND application_name <> current_setting('application_name'))
        FROM pg_database AS d
        WHERE NOT datistemplate AND datconnlimit <> -2
        ORDER BY datname
        """;

    /// <summary>For further sessions, also if a reload removes the server in the middle of a fence.</summary>
    public required ConnectionSettings Login { get; init; }

    public required string Role { get; init; }

    public required bool IsSuperuser { get; init; }

    public required bool CanTerminateSessions { get; init; }

    /// <summary>The statements that allow the fence by settings; empty if it is allowed, null if none would.</summary>
    public required EquatableArray<string>? SettingsGrants { get; init; }

    /// <summary>The databases that a fence may close.</summary>
    public required EquatableArray<DatabaseInfo> Databases { get; init; }

    /// <summary>The databases that stay open, because Primacy or an HA manager connects to them.</summary>
    public required EquatableArray<DatabaseInfo> Spared { get; init; }

    public bool MaySet => SettingsGrants is { Count: 0 };

    public IEnumerable<DatabaseInfo> Open => Databases.Where(database => database.AllowsConnections);

    public string Names => string.Join(", ", Databases.Select(database => database.Quoted));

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
        var role = await session.QueryRowAsync(RoleSql);
        var databases = (await session.QueryAsync(DatabasesSql)).Rows.ToLookup(
            row => IsTrue(row[6]) || managed.Contains(row[1]),
            row => new DatabaseInfo(
                row[0]!,
                row[1]!,
                IsTrue(row[2]),
                IsTrue(row[3]),
                row[4]!,
                uint.Parse(row[5]!, CultureInfo.InvariantCulture),
                row[7]
            )
        );
        return new DatabaseAccess
        {
            Login = login,
            Role = role[0]!,
            IsSuperuser = IsTrue(role[1]),
            CanTerminateSessions = IsTrue(role[2]),
            SettingsGrants = await ReadSettingsGrantsAsync(session, role),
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
        if (!IsSuperuser && theirs is not null)
            return new(
                $"Superusers ({theirs}) have open sessions on {server}, which only a superuser can terminate.",
                RemedyBySettings(grantOn) ?? "Let Primacy connect as a superuser, or these clients as ordinary roles."
            );
        string[] missing =
        [
            .. Databases.Where(database => !database.IsOwned).Select(database => database.Owner).Distinct(),
            .. CanTerminateSessions ? [] : new[] { "pg_signal_backend" },
        ];
        if (missing.Length == 0)
            return null;
        var grants = SettingsGrants is { Count: > 0 } own
            ? own
            : [.. missing.Select(role => $"GRANT {role} TO {Role};")];
        return new($"The role {Role} may not fence {server}. Run on {grantOn}:", string.Join(" ", grants));
    }

    /// <summary>Returns how to allow the fence by settings; null if that is not possible.</summary>
    public string? RemedyBySettings(string grantOn) =>
        SettingsGrants is { Count: > 0 } grants ? $"Run on {grantOn}: {string.Join(" ", grants)}" : null;

    static async Task<EquatableArray<string>?> ReadSettingsGrantsAsync(PostgresConnection session, string?[] role)
    {
        var (name, isSuperuser) = (role[0], IsTrue(role[1]));
        if (!IsTrue(role[6]) || (!isSuperuser && int.Parse(role[5]!, CultureInfo.InvariantCulture) < 150000))
            return null;
        string?[] grants =
        [
            isSuperuser || IsTrue((await session.QueryRowAsync(ParametersSql))[0])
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
/// <param name="Owner">The owner as a quoted identifier.</param>
/// <param name="Superusers">Superusers with sessions in it, other than Primacy's; null if there are none.</param>
internal sealed record DatabaseInfo(
    string Quoted,
    string Name,
    bool AllowsConnections,
    bool IsOwned,
    string Owner,
    uint Oid,
    string? Superusers
);
