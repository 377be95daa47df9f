using Primacy.Monitoring;
using Primacy.Postgres;

namespace Primacy.Saving.Fetching;

/// <summary>
/// Functions of a superuser that read a member's WAL, the transactions exported from it and the label of its last
/// rewind or clone, and nothing else. A path follows the name of the data directory: "/pg_wal" or
/// ".rescue/rescue-1/pg_wal". A superuser runs their queries without them.
/// </summary>
internal static class WalFunctions
{
    public const string Schema = "primacy_wal";

    /// <summary>True if the role may call them all, and only superusers can have written them.</summary>
    public const string AreUsable = $"""
        (SELECT {MayReplicate} AND count(*) = 3
                AND bool_and(prosecdef AND has_schema_privilege(n.oid, 'USAGE')
                             AND has_function_privilege(p.oid, 'EXECUTE')
                             AND ARRAY[proowner, nspowner] <@ ARRAY(SELECT oid FROM pg_roles WHERE rolsuper))
           FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
          WHERE nspname = '{Schema}' AND proname IN ('list', 'read', 'hook'))
        """;

    /// <summary>Default privileges may grant a new function to applications. These roles can read WAL anyway.</summary>
    const string MayReplicate = "(SELECT rolreplication OR rolsuper FROM pg_roles WHERE rolname = session_user)";

    /// <summary>The name of a database's directory in an export. It never begins with a dot.</summary>
    public const string DatabaseName = "[A-Za-z0-9_%-][A-Za-z0-9_%.-]*";

    /// <summary>The hook links its copy here if it cannot write to the directory beside the data directory.</summary>
    public const string Fallback = "/base/pgsql_tmp.rescue";

    /// <summary>
    /// Fails if the server's user may not write to the hook's directory. SQL shows no permissions of files, and a
    /// server runs programs in its data directory.
    /// </summary>
    public const string WriteCheck = """
        COPY (SELECT WHERE false) TO PROGRAM 'test -w "$(pwd -P).rescue" || test ! -d "$(pwd -P).rescue"'
        """;

    public const string WriteCheckCall = $"SELECT {Schema}.check_writable()";

    /// <summary>True if the role may make that call. The functions of earlier releases lack it.</summary>
    public const string HasWriteCheck = $"""
        EXISTS (SELECT FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
                 WHERE nspname = '{Schema}' AND proname = 'check_writable' AND pronargs = 0
                   AND has_function_privilege(p.oid, 'EXECUTE') AND proowner IN (SELECT oid FROM pg_roles WHERE rolsuper))
        """;

    const string Data = "current_setting('data_directory')";
    const string Rescue = "rescue-[A-Za-z0-9-]+";
    const string Rejoin = "[.]rejoin-[0-9-]+";
    const string OfHook = "([.]rescue|/base/pgsql_tmp[.]rescue)";
    const string WalDirectory = $"({OfHook}/{Rescue}|{Rejoin}|/base/pgsql_tmp{Rejoin}/old)?/pg_wal";
    const string Export = $"{OfHook}/{Rescue}/rows";
    const string ExportFile = $"saved[.]json|not-(covered|applied)[.]txt|{DatabaseName}/merge[.]loser[.](data|sql)";
    const string Label = "backup_label[.]old";
    const string WalFile = "[0-9A-F]{24}|[0-9A-F]{24}[.]partial|[0-9A-F]{8}[.]history";

    /// <summary>Returns a line for each entry: its name, and its age in seconds when the server started.</summary>
    public static WalFunction List { get; } =
        new(
            "list",
            ["path text"],
            $"""
            SELECT string_agg(shown || ' ' || extract(epoch FROM pg_postmaster_start_time()
                       - (pg_stat_file({Data} || path || '/' || name, true)).modification)::int8, chr(10))
              FROM pg_ls_dir({Only($"{OfHook}|/base|/[.]|/[.][.]|{WalDirectory}|{Export}")}, true, false) AS name,
                   substring(name FROM CASE WHEN path ~ '/rows$' THEN '^({DatabaseName})$'
                                            WHEN path = '/.' THEN '^({Label})$'
                                            ELSE '(^(?:{WalFile}|{Rescue})|{Rejoin})$' END) AS shown
             WHERE shown IS NOT NULL
            """
        );

    /// <summary>Returns a part of a file in base64; NULL if the file does not exist.</summary>
    public static WalFunction Read { get; } =
        new(
            "read",
            ["path text", "start int8", "bytes int8"],
            $"""
            SELECT encode(pg_read_binary_file({Only($"{WalDirectory}/({WalFile})|{Export}/({ExportFile})|/{Label}")},
                                              start, bytes, true), 'base64')
            """
        );

    /// <summary>
    /// Returns the state of a hook. Its marker is empty, or names a file, a text in that, and any program that the
    /// hook cannot work without.
    /// </summary>
    public static WalFunction Hook { get; } =
        new(
            "hook",
            ["path text"],
            $"""
            SELECT CASE WHEN marker IS NULL THEN 'missing'
                        WHEN marker = '' THEN 'installed'
                        WHEN program IS NOT NULL AND (pg_stat_file(program, true)).size IS NULL THEN 'broken'
                        WHEN EXISTS (
                            SELECT FROM pg_read_binary_file(split_part(marker, chr(10), 1), 0, 1048576, true) AS file,
                                        unnest(string_to_array(encode(file, 'escape'), chr(10))) AS line,
                                        encode(textsend(split_part(marker, chr(10), 2)), 'escape') AS wanted
                             WHERE line !~ '^[[:space:]]*#' AND strpos(line, wanted) > 0)
                        THEN 'installed' ELSE 'broken' END
              FROM pg_read_file({Only("[.]rescue/hooks/(rewind|catch-up|watch)")}, 0, 8192, true) AS marker,
                   nullif(split_part(marker, chr(10), 3), '') AS program
            """
        );

    /// <summary>Returns the statements for a superuser, in the database that Primacy connects to.</summary>
    /// <param name="role">The role for monitoring as a quoted identifier.</param>
    public static IEnumerable<string> Create(string role)
    {
        WalFunction stopping = new(ShutdownFlag.FunctionName, [], ShutdownFlag.Query);
        WalFunction[] all = [List, Read, Hook, stopping];
        var signatures = string.Join(", ", all.Select(one => one.Signature).Append($"{Schema}.check_writable()"));
        yield return $"CREATE SCHEMA IF NOT EXISTS {Schema};";
        foreach (var one in all)
        {
            var query = string.Join(' ', one.Query.Split('\n', StringSplitOptions.TrimEntries));
            var select = $"SELECT ({query}) WHERE {MayReplicate}";
            // Probes call that function all the time, and only PL/pgSQL keeps its plan between calls.
            var (language, body) = one == stopping ? ("plpgsql", $"BEGIN RETURN ({select}); END") : ("sql", select);
            yield return $"CREATE OR REPLACE FUNCTION {one.Signature} RETURNS text LANGUAGE {language} SECURITY DEFINER "
                + $"SET search_path = pg_catalog, pg_temp AS $${body}$$;";
        }
        yield return $"CREATE OR REPLACE FUNCTION {Schema}.check_writable() RETURNS void LANGUAGE plpgsql SECURITY DEFINER "
            + $"SET search_path = pg_catalog, pg_temp AS $$BEGIN IF {MayReplicate} THEN {WriteCheck}; END IF; END$$;";
        yield return $"REVOKE ALL ON FUNCTION {signatures} FROM PUBLIC;";
        yield return $"GRANT USAGE ON SCHEMA {Schema} TO {role};";
        yield return $"GRANT EXECUTE ON FUNCTION {signatures} TO {role};";
    }

    /// <summary>Returns an expression for the full path, which is NULL unless all of the path matches.</summary>
    static string Only(string pattern) => $"CASE WHEN path ~ '^({pattern})$' THEN {Data} || path END";
}

/// <summary>A query for one text, which also exists as a function.</summary>
/// <param name="Parameters">The name and the type of each.</param>
internal sealed record WalFunction(string Name, string[] Parameters, string Query)
{
    public string Signature => $"{WalFunctions.Schema}.{Name}({string.Join(", ", Parameters)})";

    public string CallWith(string[] values, bool isSuperuser)
    {
        var parameters = Array.ConvertAll(Parameters, one => one.Split(' '));
        var arguments = string.Join(
            ", ",
            values.Zip(parameters, (value, one) => $"{SqlText.QuoteLiteral(value)}::{one[1]}")
        );
        var names = string.Join(", ", parameters.Select(one => one[0]));
        return isSuperuser
            ? $"SELECT ({Query}) FROM (VALUES ({arguments})) AS given ({names})"
            : $"SELECT {WalFunctions.Schema}.{Name}({arguments})";
    }
}
