using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Finds out whether the databases of a server refuse clients.</summary>
/// <param name="read">Executes a prepared statement and returns its only row, converted.</param>
internal sealed class ClosedDatabaseCheck(Func<string, Func<ResultRow, DatabaseState>, Task<DatabaseState>> read)
{
    const string AnySql = $"""
        SELECT (SELECT min(datname::text) FROM pg_database WHERE {DatabaseQueries.IsClosed}),
               EXISTS (SELECT FROM pg_db_role_setting WHERE {DatabaseQueries.IsClosingMark} OR {DatabaseQueries.IsLockout}), {IsChosen}
        """;

    /// <summary>
    /// A database that was retired beside open ones is not an outage. Closed databases are not a fence while clients
    /// are still in them, except for administrators whom a connection limit admits.
    /// </summary>
    const string ClosedSql = $"""
        WITH marked AS (SELECT oid, {DatabaseQueries.RefusesClients} AS is_closed
                        FROM pg_database WHERE oid IN ({DatabaseQueries.Marked})
                        UNION SELECT setdatabase, true FROM ({DatabaseQueries.Locked}) AS locked),
             closed AS (SELECT oid, datname, datallowconn FROM pg_database
                        WHERE oid IN (SELECT oid FROM marked) AND (SELECT bool_and(is_closed) FROM marked)
                              OR {DatabaseQueries.IsClosed} AND {DatabaseQueries.AreAllClosed})
        SELECT left(string_agg(quote_ident(datname), ', ' ORDER BY datname), 1000), EXISTS (TABLE marked), {IsChosen}
        FROM closed
        WHERE pg_is_in_recovery()
              OR NOT EXISTS (SELECT FROM pg_stat_activity JOIN closed ON closed.oid = datid
                             WHERE {SessionQueries.IsApplication} AND NOT (datallowconn AND {SessionQueries.IsPrivileged}))
        """;

    const string IsChosen = $"EXISTS (SELECT FROM pg_db_role_setting WHERE {DatabaseQueries.IsChoiceMark})";

    bool _isForbidden;

    public async Task<DatabaseState> ReadAsync()
    {
        if (_isForbidden)
            return default;
        try
        {
            var state = await read(AnySql, Convert);
            return state is { Closed: null, IsMarked: false } ? state : await read(ClosedSql, Convert);
        }
        // Some sites revoke the access to catalogs. The server can be monitored nevertheless.
        catch (ServerErrorException error) when (error.SqlState is SqlStates.InsufficientPrivilege)
        {
            _isForbidden = true;
            return default;
        }
    }

    static DatabaseState Convert(ResultRow row) => new(row.Text(0), row.GetBoolean(1), row.GetBoolean(2));
}

/// <summary>The values of <see cref="ServerState.ClosedDatabases"/> and its marks.</summary>
internal readonly record struct DatabaseState(string? Closed, bool IsMarked, bool IsChosen);
