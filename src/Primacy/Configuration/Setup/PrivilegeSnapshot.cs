using Primacy.Postgres;

namespace Primacy.Configuration.Setup;

/// <summary>The state of Primacy's roles, and of all objects on which they have a privilege.</summary>
internal static class PrivilegeSnapshot
{
    /// <summary>Returns the name of each part of the state, and a hash of it.</summary>
    public static async Task<(string Name, string Hash)[]> ReadAsync(
        PostgresConnection session,
        IEnumerable<string> roles,
        int major
    )
    {
        const string Parameters =
            "UNION ALL SELECT 'the privileges on settings', paracl, parname FROM pg_parameter_acl";
        var names = string.Join(", ", roles.Select(SqlText.QuoteLiteral));
        var sql = $"""
            WITH own AS (SELECT * FROM pg_authid WHERE rolname IN ({names})),
            here (place) AS (SELECT ' in the database ' || current_database()),
            objects (name, acl, definition) AS (
                SELECT 'the access to the database ' || datname, datacl, '' FROM pg_database
                UNION ALL SELECT 'the privileges on schemas' || place, nspacl, nspname::text FROM here, pg_namespace
                UNION ALL SELECT 'the functions of ' || pronamespace::regnamespace || place, proacl, p::text
                            FROM here, pg_proc AS p WHERE proacl IS NOT NULL
                UNION ALL SELECT 'the privileges on ' || CASE relkind WHEN 'S' THEN 'sequences' ELSE 'tables' END
                                 || place, relacl, oid::text
                            FROM here, pg_class WHERE relacl IS NOT NULL
                UNION ALL SELECT 'the default privileges' || place, defaclacl, defaclrole::text
                            FROM here, pg_default_acl
                {(major >= 15 ? Parameters : "")}),
            parts (name, state) AS (
                SELECT 'the role ' || rolname, (rolcanlogin, rolreplication)::text FROM own
                UNION ALL SELECT 'the password of ' || rolname, rolpassword FROM own WHERE rolpassword IS NOT NULL
                UNION ALL SELECT 'the membership of ' || rolname || ' in ' || roleid::regrole, ''
                            FROM own JOIN pg_auth_members ON member = own.oid
                UNION ALL SELECT name, acl::text || definition FROM objects
                           WHERE EXISTS (SELECT FROM aclexplode(acl) WHERE grantee IN (SELECT oid FROM own)))
            SELECT name, sum(hashtextextended(state COLLATE "C", 0)) FROM parts GROUP BY 1 ORDER BY 1
            """;
        return [.. (await session.QueryAsync(sql)).Rows.Select(row => (row[0]!, row[1]!))];
    }
}
