using Primacy.Postgres;

namespace Primacy.Monitoring;

/// <summary>Estimates the number of rollbacks in the databases of applications.</summary>
/// <remarks>
/// A session reports its rollbacks only when it ends or has accessed a table, which a refused write does not. So the
/// last statement of each open session counts too, if it is a write or a rollback. Its text stays on the server.
/// </remarks>
/// <param name="read">Executes a prepared statement and returns its only row, converted.</param>
internal sealed class RollbackCounter(Func<string, Func<ResultRow, long>, Task<long>> read, TimeProvider time)
{
    /// <summary>Matches the command of a statement, after comments or as a part of WITH.</summary>
    const string WritePattern =
        "^([[:space:]]|/[*].*[*]/|--[^[:cntrl:]]*[[:cntrl:]]|with[[:>:]].*[()])*"
        + "(insert|update|delete|merge|call|rollback|abort)[[:>:]]";

    /// <summary>Managers and health checks use postgres, which counts only if it is known to have tables.</summary>
    const string Sql = $"""
        WITH used AS (SELECT oid FROM pg_database
                       WHERE NOT {DatabaseQueries.IsTemplate}
                         AND CASE datname WHEN current_database() THEN {DatabaseQueries.HasTables}
                                          WHEN 'postgres' THEN false
                                          ELSE NOT {DatabaseQueries.IsOfRepmgr} END)
        SELECT (SELECT COALESCE(sum(pg_stat_get_db_xact_rollback(oid)), 0)::int8 FROM used),
               string_agg(pid || '@' || EXTRACT(EPOCH FROM query_start), ' ')
          FROM pg_stat_activity
         WHERE {SessionQueries.IsApplication} AND datid IN (TABLE used)
           AND (query ~* '{WritePattern}' OR state = 'idle in transaction (aborted)')
        """;

    /// <summary>Sessions report their statistics about once a second.</summary>
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Before PostgreSQL 15, the statement waits for the statistics collector, which may hang.</summary>
    static readonly TimeSpan IntervalAfterError = TimeSpan.FromSeconds(10);

    long? _readAt;
    long? _count;
    string[] _statements = [];
    long _statementCount;

    /// <summary>Returns a recent count; null if the server does not provide one.</summary>
    public async Task<long?> ReadAsync()
    {
        if (_readAt is { } at && time.GetElapsedTime(at) < (_count is null ? IntervalAfterError : Interval))
            return _count;
        _readAt = time.GetTimestamp();
        try
        {
            return _count = await read(Sql, Count);
        }
        catch (ServerErrorException error)
            when (error.SqlState is SqlStates.InsufficientPrivilege or SqlStates.QueryCanceled)
        {
            return _count = null;
        }
    }

    long Count(ResultRow row)
    {
        var statements = row.Text(1)?.Split(' ') ?? [];
        _statementCount += statements.Except(_statements).Count();
        _statements = statements;
        return row.GetInt64(0) + _statementCount;
    }
}
