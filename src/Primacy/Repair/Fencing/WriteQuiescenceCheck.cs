using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Waits until a server writes nothing but its housekeeping. Checkpoints and the like advance WAL too, but only
/// transactions that change rows are assigned a transaction ID.
/// </summary>
internal sealed class WriteQuiescenceCheck(PostgresConnection session, TimeProvider time)
{
    /// <summary>Time during which no transaction ID may be assigned.</summary>
    public static readonly TimeSpan Window = TimeSpan.FromSeconds(1);

    /// <summary>Autovacuum that started before uses transaction IDs too.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(50);

    /// <summary>The number of commits with which another Primacy may fence the server at the same time.</summary>
    const int AdvancesMax = 2;

    /// <summary>
    /// A commit that changes nothing, but flushes the asynchronous commits of the terminated sessions.
    /// </summary>
    const string FlushSql =
        "ALTER ROLE CURRENT_USER SET debug_pretty_print = on; ALTER ROLE CURRENT_USER RESET debug_pretty_print";

    const string Sql = """
        SELECT txid_snapshot_xmax(txid_current_snapshot()), pg_current_wal_flush_lsn(),
               EXISTS (SELECT FROM pg_stat_activity WHERE backend_type = 'autovacuum worker')
        """;

    /// <summary>Returns the end of the durable WAL; null if transactions go on.</summary>
    /// <param name="isReadOnly">True if no client should write in any database, so that the first sign counts.</param>
    public async Task<Lsn?> WaitAsync(bool isReadOnly, CancellationToken cancellation)
    {
        await session.QueryAsync(FlushSql);
        var last = await session.QueryRowAsync(Sql);
        var (started, changed, advances) = (time.GetTimestamp(), time.GetTimestamp(), 0);
        while (time.GetElapsedTime(started) < Timeout)
        {
            await Task.Delay(Pause, time, cancellation);
            var next = await session.QueryRowAsync(Sql);
            if (next[0] != last[0])
            {
                changed = time.GetTimestamp();
                advances += last[2] is "t" || next[2] is "t" ? 0 : 1;
            }
            if (
                isReadOnly
                && (
                    advances > AdvancesMax || await ClientSessions.FindWritersAsync(session) is FencedWriters.Overriding
                )
            )
                return null;
            if (time.GetElapsedTime(changed) >= Window)
                return Lsn.Parse(next[1]);
            last = next;
        }
        return null;
    }
}
