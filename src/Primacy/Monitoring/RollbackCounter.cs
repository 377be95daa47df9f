using Primacy.Postgres;

namespace Primacy.Monitoring;

/// <summary>Reads the number of rollbacks in the databases of applications.</summary>
/// <param name="read">Executes a prepared statement and returns its only value.</param>
internal sealed class RollbackCounter(Func<string, Task<long>> read, TimeProvider time)
{
    /// <summary>Managers and health checks use postgres, which counts only if it is known to have tables.</summary>
    const string Sql = $"""
        SELECT COALESCE(sum(pg_stat_get_db_xact_rollback(oid)), 0)::int8 FROM pg_database
         WHERE NOT {DatabaseQueries.IsTemplate}
           AND CASE datname WHEN current_database() THEN {DatabaseQueries.HasTables}
                            WHEN 'postgres' THEN false
                            ELSE NOT {DatabaseQueries.IsOfRepmgr} END
        """;

    /// <summary>Sessions report their statistics about once a second.</summary>
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>Before PostgreSQL 15, the statement waits for the statistics collector, which may hang.</summary>
    static readonly TimeSpan IntervalAfterError = TimeSpan.FromMinutes(1);

    long? _readAt;
    long? _count;

    /// <summary>Returns a recent count; null if the server does not provide one.</summary>
    public async Task<long?> ReadAsync()
    {
        if (_readAt is { } at && time.GetElapsedTime(at) < (_count is null ? IntervalAfterError : Interval))
            return _count;
        _readAt = time.GetTimestamp();
        try
        {
            return _count = await read(Sql);
        }
        catch (ServerErrorException error)
            when (error.SqlState is SqlStates.InsufficientPrivilege or SqlStates.QueryCanceled)
        {
            return _count = null;
        }
    }
}
