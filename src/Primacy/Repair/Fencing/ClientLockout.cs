using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Keeps ordinary roles out of a database that has to stay open for Primacy or an HA manager. Their logins there fail
/// on a library that does not exist. Only a superuser can change that setting, so it is its own mark.
/// </summary>
internal static class ClientLockout
{
    /// <summary>
    /// A block of PL/pgSQL that locks the database named in the variable target, except for the role in monitor.
    /// Without a target it unlocks all. It replaces no existing setting.
    /// </summary>
    public static readonly string Block = $"""
        DECLARE command text; BEGIN FOR command IN
        SELECT format('ALTER ROLE %I IN DATABASE %I SET session_preload_libraries = {FenceSettings.Mark}', rolname, datname)
        FROM pg_roles AS r, pg_database AS d WHERE datname = target AND rolname <> monitor AND rolcanlogin AND NOT rolreplication
        AND NOT pg_has_role(r.oid, 'pg_read_all_stats', 'USAGE') AND NOT pg_has_role(r.oid, 'pg_signal_backend', 'USAGE')
        AND NOT EXISTS (SELECT FROM pg_db_role_setting, unnest(setconfig) AS item
        WHERE setrole = r.oid AND setdatabase = d.oid AND starts_with(item, 'session_preload_libraries='))
        UNION ALL SELECT format('ALTER ROLE %s IN DATABASE %I RESET session_preload_libraries', setrole::regrole, datname)
        FROM pg_db_role_setting JOIN pg_database ON oid = setdatabase WHERE target IS NULL AND {DatabaseQueries.IsLockout}
        LOOP EXECUTE command; END LOOP; END;
        """.ReplaceLineEndings(" ");

    /// <summary>Returns the statement that locks a database.</summary>
    /// <param name="monitor">The role of the probes, which keeps its access even without any privilege.</param>
    public static string Lock(DatabaseAccess access, DatabaseInfo database, string monitor) =>
        Call(access, SqlText.QuoteLiteral(database.Name), SqlText.QuoteLiteral(monitor));

    public static string UnlockAll(DatabaseAccess access) => Call(access, "NULL", "NULL");

    public static async Task<bool> IsSetOnPrimaryAsync(PostgresConnection session) =>
        (await session.QueryAsync($"{DatabaseQueries.Locked} AND NOT pg_is_in_recovery() LIMIT 1")).Rows.Count > 0;

    static string Call(DatabaseAccess access, string target, string monitor) =>
        access.HasFunctions
            ? $"SELECT {FenceFunctions.LockOut}({target}::name, {monitor}::name)"
            : "DO "
                + SqlText.QuoteLiteral(
                    $"DECLARE target name := {target}; monitor name := {monitor}; BEGIN {Block} END"
                );
}
