using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Finds out whether the databases of a server refuse clients.</summary>
/// <param name="read">Executes a prepared statement and returns its only row, converted.</param>
internal sealed class ClosedDatabaseCheck(Func<string, Func<ResultRow, DatabaseState>, ValueTask<DatabaseState>> read)
{
    const string AnySql = $"""
        SELECT (SELECT min(datname::text) FROM pg_database WHERE {DatabaseQueries.IsClosed}),
               EXISTS ({DatabaseQueries.Marked})
        """;

    /// <summary>
    /// A database that was retired beside open ones is not an outage. That of the probes only counts as open if it has
    /// tables, and that of repmgr never does.
    /// </summary>
    const string ClosedSql = $"""
        SELECT left(string_agg(quote_ident(datname), ', ' ORDER BY datname), 1000), EXISTS ({DatabaseQueries.Marked})
        FROM pg_database
        WHERE {DatabaseQueries.IsClosed}
              AND (oid IN ({DatabaseQueries.Marked})
                   OR NOT EXISTS (SELECT FROM pg_database
                                  WHERE NOT datistemplate AND NOT {DatabaseQueries.IsClosed} AND datconnlimit <> -2
                                        AND CASE WHEN datname = current_database() THEN {DatabaseQueries.HasTables}
                                                 ELSE datname <> 'repmgr' AND oid NOT IN (
                                                     SELECT datid FROM pg_stat_activity
                                                     WHERE application_name = 'repmgrd' AND datid IS NOT NULL) END))
        """;

    bool _isForbidden;

    public async ValueTask<DatabaseState> ReadAsync()
    {
        if (_isForbidden)
            return default;
        try
        {
            var state = await read(AnySql, Convert);
            return state.Closed is null ? state : await read(ClosedSql, Convert);
        }
        // Some sites revoke the access to catalogs. The server can be monitored nevertheless.
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InsufficientPrivilege)
        {
            _isForbidden = true;
            return default;
        }
    }

    static DatabaseState Convert(ResultRow row) => new(row.Text(0), row.GetBoolean(1));
}

/// <summary>The values of <see cref="ServerState.ClosedDatabases"/> and its mark.</summary>
internal readonly record struct DatabaseState(string? Closed, bool IsMarked);
