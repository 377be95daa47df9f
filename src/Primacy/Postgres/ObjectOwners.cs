namespace Primacy.Postgres;

/// <summary>
/// Decides whether objects outside of pg_catalog may be used. The owner of a table or function can make its users run
/// any code, and the owner of a schema can replace what is in it. All other statements only find pg_catalog
/// (<see cref="SessionParameters"/>).
/// </summary>
internal static class ObjectOwners
{
    /// <summary>
    /// Returns an expression for the name of an owner that lacks the rights of this session; NULL if there is none.
    /// Before PostgreSQL 16, CREATEROLE gives access to every role but superusers.
    /// </summary>
    /// <param name="schema">An expression for the OID of a schema.</param>
    /// <param name="names">The tables and functions in it that are used.</param>
    public static string FindUntrusted(string schema, IEnumerable<string> names)
    {
        var list = SqlText.ArrayOf(names, "name");
        return $"""
            (SELECT min(quote_ident(r.rolname))
               FROM (SELECT nspowner FROM pg_namespace WHERE oid = {schema}
                     UNION SELECT relowner FROM pg_class WHERE relnamespace = {schema} AND relname = ANY ({list})
                     UNION SELECT proowner FROM pg_proc WHERE pronamespace = {schema} AND proname = ANY ({list})
                    ) AS o (id)
               JOIN pg_roles AS r ON r.oid = CASE WHEN pg_get_userbyid(o.id) <> 'pg_database_owner' THEN o.id
                    ELSE (SELECT datdba FROM pg_database WHERE datname = current_database()) END
              WHERE NOT pg_has_role(r.oid, current_user, 'MEMBER')
                AND NOT (r.rolcreaterole AND current_setting('server_version_num')::int < 160000
                         AND current_setting('is_superuser') = 'off'))
            """;
    }

    /// <summary>Returns the error for objects that are not used.</summary>
    public static ConnectionFailureException Refusal(string schema, string owner, string remedy) =>
        new(
            Topology.ProbeFailure.Permission,
            $"{owner} owns the schema {schema} or objects in it, and could run code with Primacy's privileges: {remedy}"
        );
}
