using Primacy.Postgres;

namespace Primacy.Monitoring;

/// <summary>
/// Reads from postmaster.pid whether a server is shutting down. That costs the server far less than the new connection
/// of <see cref="ServerPing"/>, but needs a superuser or the function that <c>primacy init</c> creates.
/// </summary>
/// <param name="read">Executes a prepared statement and returns its only value; null without the privilege.</param>
internal sealed class ShutdownFlag(Func<string, Task<string?>> read)
{
    public const string FunctionName = "stopping";

    /// <summary>The eighth line is the status for pg_ctl; see LOCK_FILE_LINE_PM_STATUS in pidfile.h.</summary>
    public const string Query = """
        SELECT (split_part(encode(pg_read_binary_file('postmaster.pid', 0, 8192, true), 'escape'), chr(10), 8)
                LIKE 'stopping%')::text
        """;

    const string Call = $"SELECT primacy_wal.{FunctionName}()";

    /// <summary>The function is only called if no role but a superuser can have written it.</summary>
    const string AccessSql = $"""
        SELECT CASE WHEN current_setting('is_superuser')::bool THEN 'superuser'
                    WHEN EXISTS (SELECT FROM pg_proc AS p JOIN pg_namespace AS n ON n.oid = pronamespace
                                  WHERE nspname = 'primacy_wal' AND proname = '{FunctionName}' AND pronargs = 0
                                    AND has_schema_privilege(n.oid, 'USAGE') AND has_function_privilege(p.oid, 'EXECUTE')
                                    AND ARRAY[proowner, nspowner] <@ ARRAY(SELECT oid FROM pg_roles WHERE rolsuper))
                    THEN 'function' END
        """;

    bool _isAccessKnown;
    string? _statement;

    /// <summary>Returns null if this session cannot read the file.</summary>
    public async ValueTask<bool?> IsSetAsync()
    {
        if (!_isAccessKnown)
        {
            _isAccessKnown = true;
            _statement = await read(AccessSql) switch
            {
                "superuser" => Query,
                "function" => Call,
                _ => null,
            };
        }
        if (_statement is null)
            return null;
        try
        {
            if (await read(_statement) is { } isSet)
                return isSet == "true";
        }
        // A function or a schema that was dropped must not make the member unreachable.
        catch (ServerErrorException error) when (error.SqlState is ['4', '2', ..] or ['3', 'F', ..] or ['5', '8', ..])
        { }
        _statement = null;
        return null;
    }
}
