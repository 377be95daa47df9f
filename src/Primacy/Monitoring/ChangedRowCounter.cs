using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>Counts the rows that were changed in the databases of applications since a server's promotion.</summary>
/// <remarks>
/// The WAL position and the transaction IDs also advance without clients, as by a checkpoint or the events of repmgr.
/// Before PostgreSQL 15, reading the statistics waits for the statistics collector, so nothing is counted there.
/// </remarks>
/// <param name="read">Executes a prepared statement and returns its only value; null without the privilege.</param>
internal sealed class ChangedRowCounter(Func<string, Task<string?>> read, TimeProvider time)
{
    /// <summary>Managers and health checks use postgres, which counts only if it is known to have tables.</summary>
    const string Sql = $"""
        SELECT COALESCE(sum(pg_stat_get_db_tuples_inserted(oid) + pg_stat_get_db_tuples_deleted(oid)), 0)
               || ' ' || COALESCE(sum(pg_stat_get_db_tuples_updated(oid)), 0)
          FROM pg_database
         WHERE NOT {DatabaseQueries.IsTemplate}
           AND CASE WHEN datname NOT IN ('postgres', 'repmgr') THEN true
                    WHEN datname = current_database() THEN {DatabaseQueries.HasTables} END
        """;

    /// <summary>Sessions report their statistics about once a second.</summary>
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>The gap in sequences follows a promotion within this time. It updates rows of pg_sequence.</summary>
    static readonly TimeSpan GapTime = TimeSpan.FromSeconds(10);

    /// <summary>A standby changes no rows, but keeps the counts of its time as a primary.</summary>
    (long Other, long Updated)? _before;

    long? _promotedAt;
    long? _readAt;
    long? _count;

    /// <summary>True if a new primary has no writes so far, and should be asked again.</summary>
    public bool IsDue => _count is 0 && IsWithin(_promotedAt, GapTime + Interval) && !IsWithin(_readAt, Interval);

    /// <summary>Returns a recent count; null on a standby, and if the server does not provide one.</summary>
    public async Task<long?> ReadAsync(ServerState state)
    {
        if (state.Version < 150000)
            return null;
        if (state.Role is ServerRole.Standby)
        {
            _before ??= await QueryAsync();
            return null;
        }
        if (IsWithin(_readAt, Interval))
            return _count;
        _readAt = time.GetTimestamp();
        if (await QueryAsync() is not var (other, updated))
            return _count = null;
        if (_before is { } before && IsWithin(_promotedAt ??= _readAt, GapTime))
            _before = (before.Other, updated);
        // A reset of the statistics makes the counts start again.
        if (other < _before?.Other || updated < _before?.Updated)
            _before = null;
        return _count = other + updated - (_before?.Other + _before?.Updated ?? 0);
    }

    async Task<(long Other, long Updated)?> QueryAsync() =>
        (await read(Sql))?.Split(' ') is [var other, var updated]
        && long.TryParse(other, CultureInfo.InvariantCulture, out var otherRows)
        && long.TryParse(updated, CultureInfo.InvariantCulture, out var updatedRows)
            ? (otherRows, updatedRows)
            : null;

    bool IsWithin(long? start, TimeSpan duration) => start is { } at && time.GetElapsedTime(at) < duration;
}
