using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>Parts of statements on which probes and fences have to agree.</summary>
internal static class DatabaseQueries
{
    /// <summary>The application_name that records that a person has approved a fence.</summary>
    public const string ChoiceMark = FenceSettings.ChoiceMark;

    /// <summary>The condition for a row of pg_db_role_setting that marks a database as closed by Primacy.</summary>
    public const string IsClosingMark =
        $"('application_name={FenceSettings.Mark}' = ANY (setconfig) AND {IsOfFencingRole})";

    public const string IsChoiceMark = $"('application_name={ChoiceMark}' = ANY (setconfig) AND {IsOfFencingRole})";

    /// <summary>The condition for a row of pg_db_role_setting that keeps a role out of an open database.</summary>
    public const string IsLockout = $"'session_preload_libraries={FenceSettings.Mark}' = ANY (setconfig)";

    public const string Locked = $"SELECT setdatabase FROM pg_db_role_setting WHERE {IsLockout}";

    /// <summary>The OIDs of the databases with the mark of earlier releases, which their owners can set, too.</summary>
    public const string FormerlyMarked = $"""
        SELECT setdatabase FROM pg_db_role_setting
        WHERE setrole = 0 AND 'application_name={FenceSettings.Mark}' = ANY (setconfig)
        """;

    /// <summary>The OIDs of the databases that Primacy has closed. A former mark only counts with its effect.</summary>
    public const string Marked = $"""
        SELECT setdatabase FROM pg_db_role_setting WHERE {IsClosingMark}
        UNION SELECT oid FROM pg_database WHERE NOT datallowconn AND oid IN ({FormerlyMarked}) AND {AreAllClosed}
        """;

    /// <summary>The condition for a row of pg_database that no ordinary client can connect to.</summary>
    public const string RefusesClients = "(NOT datallowconn OR datconnlimit = 0)";

    public const string IsClosed = $"(NOT datistemplate AND {RefusesClients})";

    /// <summary>An ordinary owner can declare any database a template, and go on using it.</summary>
    public const string IsTemplate = $"(datistemplate AND (oid < 16384 OR {HasPrivilegedOwner}))";

    public const string IsOfRepmgr = $"""
        (datname = 'repmgr' AND {HasPrivilegedOwner}
         OR oid IN (SELECT datid FROM pg_stat_activity WHERE {SessionQueries.IsRepmgr}) IS TRUE)
        """;

    /// <summary>
    /// True if no database of an application is open. The current one only counts if it has tables. Fences of earlier
    /// releases left postgres open for HA managers, but any owner can set their mark.
    /// </summary>
    public const string AreAllClosed = $"""
        NOT EXISTS (SELECT FROM pg_database
                    WHERE NOT {IsTemplate} AND NOT {RefusesClients} AND datconnlimit <> -2
                          AND CASE datname WHEN current_database() THEN EXISTS ({Tables})
                                           WHEN 'postgres' THEN NOT EXISTS ({FormerlyMarked}) OR {HasApplication}
                                           ELSE NOT {IsOfRepmgr} END)
        """;

    /// <summary>
    /// The tables of applications in the current database. Spilo creates an empty postgres_log in every cluster.
    /// </summary>
    public const string Tables = """
        SELECT c.oid, c.relowner, c.relnamespace FROM pg_class AS c
        WHERE c.oid >= 16384 AND c.relkind IN ('r', 'p', 'm') AND c.relpersistence = 'p'
              AND (c.relname <> 'postgres_log' OR c.reltuples > 0)
              AND c.relnamespace NOT IN (SELECT extnamespace FROM pg_extension WHERE extname = 'repmgr')
              AND NOT EXISTS (SELECT FROM pg_depend AS d
                              WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e')
        """;

    public const string HasTables = $"EXISTS ({Tables})";

    /// <summary>
    /// True if the current database has tables that are written to, and whose owner no fence can lock out of it.
    /// </summary>
    public const string HasPrivilegedApplication = $"""
        EXISTS (SELECT FROM ({Tables}) AS tables
                 WHERE pg_stat_get_tuples_inserted(oid) + pg_stat_get_tuples_updated(oid) > 0
                   AND (pg_has_role(relowner, 'pg_read_all_stats', 'USAGE')
                        OR pg_has_role(relowner, 'pg_signal_backend', 'USAGE')))
        """;

    /// <summary>Marks are settings of the role for repairs, which no ordinary role can add or remove.</summary>
    const string IsOfFencingRole = "setrole <> 0 AND pg_has_role(setrole, 'pg_signal_backend', 'USAGE')";

    /// <summary>Administrators and exporters stay in postgres during a fence.</summary>
    const string HasApplication = $"""
        oid IN (SELECT datid FROM pg_stat_activity
                WHERE {SessionQueries.IsApplication} AND NOT {SessionQueries.IsPrivileged}) IS TRUE
        """;

    const string HasPrivilegedOwner = "pg_has_role(datdba, 'pg_read_all_stats', 'USAGE')";
}
