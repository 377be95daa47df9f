namespace Primacy.Repair.Fencing;

/// <summary>
/// Functions of a superuser, with which the role for repairs closes any database and ends any session in one.
/// Membership in the owners' roles would let it change all data, and miss later databases and those of superusers.
/// </summary>
internal static class FenceFunctions
{
    public const string AllowConnections = $"{Schema}.allow_connections";

    public const string Terminate = $"{Schema}.terminate";

    public const string LockOut = $"{Schema}.lock_out";

    /// <summary>True if the role may call them all, and only superusers can have written them.</summary>
    public const string AreUsable = $"""
        (SELECT count(*) = 3 AND bool_and(prosecdef AND has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE')
                                          AND ARRAY[proowner, nspowner] <@ ARRAY(SELECT oid FROM pg_roles WHERE rolsuper))
         FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
         WHERE nspname = '{Schema}' AND proname IN ('allow_connections', 'terminate', 'lock_out'))
        """;

    const string Schema = "primacy_fence";

    const string All = $"FUNCTION {AllowConnections}(name, bool), {Terminate}(int4), {LockOut}(name, name)";

    const string AsOwner = "SECURITY DEFINER SET search_path = pg_catalog, pg_temp";

    /// <summary>Returns the statements for a superuser, in the database that Primacy connects to.</summary>
    /// <param name="role">The role for repairs as a quoted identifier.</param>
    public static string[] Create(string role) =>
        [
            $"CREATE SCHEMA IF NOT EXISTS {Schema};",
            $"CREATE OR REPLACE FUNCTION {AllowConnections}(name, bool) RETURNS void LANGUAGE plpgsql {AsOwner} "
                + $"AS $$BEGIN {OnlyForFencers} EXECUTE format('ALTER DATABASE %I ALLOW_CONNECTIONS %s', $1, $2::text); END$$;",
            $"CREATE OR REPLACE FUNCTION {Terminate}(int4) RETURNS bool LANGUAGE plpgsql STRICT {AsOwner} "
                + $"AS $$BEGIN {OnlyForFencers} RETURN (SELECT pg_terminate_backend(pid) FROM pg_stat_get_activity($1) WHERE pid = $1 AND datid IS NOT NULL); END$$;",
            $"CREATE OR REPLACE FUNCTION {LockOut}(target name, monitor name) RETURNS void LANGUAGE plpgsql {AsOwner} "
                + $"AS $$BEGIN {OnlyForFencers} {ClientLockout.Block} END$$;",
            $"REVOKE ALL ON {All} FROM PUBLIC;",
            $"GRANT USAGE ON SCHEMA {Schema} TO {role};",
            $"GRANT EXECUTE ON {All} TO {role};",
        ];

    /// <summary>Default privileges may grant every new function to the roles of applications.</summary>
    const string OnlyForFencers =
        "IF NOT pg_has_role(session_user, 'pg_signal_backend', 'USAGE') THEN RAISE insufficient_privilege; END IF;";
}
