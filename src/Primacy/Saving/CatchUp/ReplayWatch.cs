using System.Globalization;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving.CatchUp;

/// <summary>Reads the progress of a standby's replay for its hook, which has no login.</summary>
internal static class ReplayWatch
{
    /// <summary>
    /// PostgreSQL does not show which snapshot conflicts with the replay. It would cancel that query itself, but only
    /// after max_standby_archive_delay. A short transaction gets a second to finish.
    /// </summary>
    const string Sql = """
        SELECT pg_last_wal_replay_lsn()::text,
               CASE WHEN startup.wait_event = 'RecoveryRetrieveRetryInterval' THEN startup.pid::text END,
               (SELECT string_agg(other.pid::text, ' ') FROM pg_stat_activity AS other
                 WHERE CASE WHEN startup.wait_event = 'RecoveryWalStream' THEN other.backend_type = 'walreceiver'
                            WHEN other.backend_type <> 'client backend' OR other.pid = pg_backend_pid()
                              OR other.xact_start > clock_timestamp() - interval '1s' THEN false
                            WHEN startup.wait_event_type = 'Lock' THEN other.pid IN (
                                SELECT held.pid FROM pg_locks AS wanted JOIN pg_locks AS held USING (database, relation)
                                 WHERE wanted.pid = startup.pid AND NOT wanted.granted AND held.granted)
                            WHEN startup.wait_event_type = 'BufferPin' OR startup.wait_event IN (
                                'BufferCleanup', 'RecoveryConflictSnapshot', 'RecoveryConflictTablespace')
                            THEN other.backend_xmin IS NOT NULL END)
          FROM (SELECT) AS one LEFT JOIN pg_stat_activity AS startup ON startup.backend_type = 'startup'
        """;

    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(20);

    /// <summary>Returns when the record is replayed, when the hook has to act, or after the wait.</summary>
    public static async Task<CatchUpReplay> WaitAsync(
        ConnectionSettings standby,
        Lsn record,
        TimeSpan wait,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var started = time.GetTimestamp();
        var timeout = CatchUpRequest.WaitsForCaller * wait;
        await using var session = await PostgresConnection.OpenAsync(standby, timeout, cancellation);
        while (true)
        {
            var row = await session.QueryRowAsync(Sql);
            if (Lsn.TryParse(row[0], out var replayed) && replayed > record)
                return new(true, null, []);
            if (row[1] is not null || row[2] is not null || time.GetElapsedTime(started) >= wait)
                return new(false, row[1] is { } id ? Parse(id) : null, [.. row[2]?.Split(' ').Select(Parse) ?? []]);
            await Task.Delay(Interval, time, cancellation);
        }
    }

    static int Parse(string id) => int.Parse(id, CultureInfo.InvariantCulture);
}
