using Primacy.Repair.Fencing;
using Primacy.Saving.Fetching;

namespace Primacy.Configuration.Setup;

/// <summary>
/// The statements that give Primacy's roles their privileges, for <c>primacy init</c> and for
/// deploy/integrations/privileges.sql, which a test writes from them. Each role is a quoted identifier.
/// </summary>
internal static class RolePrivileges
{
    public const string Attributes = "LOGIN REPLICATION";

    /// <summary>A role that must read no rows lacks REPLICATION, because the WAL contains them.</summary>
    public const string ReadOnlyAttributes = "LOGIN";

    public static IEnumerable<string> ForReadOnly(string role) => [$"GRANT pg_monitor TO {role};"];

    public static IEnumerable<string> ForMonitoring(string role, int major, bool readsRows)
    {
        yield return $"GRANT pg_monitor TO {role};";
        // Version 13 needs grants on each schema, which the checklist names.
        if (readsRows && major >= 14)
            yield return $"GRANT pg_read_all_data TO {role};";
        foreach (var statement in WalFunctions.Create(role))
            yield return statement;
    }

    public static IEnumerable<string> ForRepairs(string role, int major)
    {
        yield return $"GRANT pg_monitor TO {role};";
        yield return $"GRANT pg_signal_backend TO {role};";
        if (major >= 15)
        {
            yield return $"GRANT ALTER SYSTEM ON PARAMETER default_transaction_read_only, synchronous_standby_names TO {role};";
            yield return $"GRANT EXECUTE ON FUNCTION pg_reload_conf() TO {role};";
        }
        foreach (var statement in FenceFunctions.Create(role))
            yield return statement;
    }

    /// <summary>Returns the statements for repmgr's database.</summary>
    public static IEnumerable<string> ForRepmgr(string role) =>
        [$"GRANT USAGE ON SCHEMA repmgr TO {role};", $"GRANT SELECT ON repmgr.nodes, repmgr.events TO {role};"];
}
