using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>Parts of statements on which probes and fences have to agree.</summary>
internal static class DatabaseQueries
{
    /// <summary>The OIDs of the databases that Primacy has marked when it closed them.</summary>
    public const string Marked = $"""
        SELECT setdatabase FROM pg_db_role_setting
        WHERE setrole = 0 AND 'application_name={FenceSettings.Mark}' = ANY (setconfig)
        """;

    /// <summary>The condition for a row of pg_database that no ordinary client can connect to.</summary>
    public const string IsClosed = "(NOT datistemplate AND (NOT datallowconn OR datconnlimit = 0))";

    /// <summary>The condition for a row of pg_stat_activity that belongs to an HA manager.</summary>
    public const string IsManagerSession =
        "(application_name IN ('repmgr', 'repmgrd') OR application_name LIKE 'Patroni%')";

    /// <summary>
    /// True if the current database has tables of an application. Spilo creates an empty postgres_log in every cluster.
    /// </summary>
    public const string HasTables = """
        EXISTS (SELECT FROM pg_class AS c
                WHERE c.oid >= 16384 AND c.relkind IN ('r', 'p', 'm') AND c.relpersistence = 'p'
                      AND (c.relname <> 'postgres_log' OR c.reltuples > 0)
                      AND c.relnamespace NOT IN (SELECT oid FROM pg_namespace WHERE nspname = 'repmgr')
                      AND NOT EXISTS (SELECT FROM pg_depend AS d
                                      WHERE d.classid = 'pg_class'::regclass AND d.objid = c.oid AND d.deptype = 'e'))
        """;
}
