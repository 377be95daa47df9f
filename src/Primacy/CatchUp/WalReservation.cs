using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.CatchUp;

/// <summary>
/// A temporary replication slot on a standby that catches up. It keeps the WAL for the other standbys, which a
/// checkpoint would remove. PostgreSQL drops the slot with the session, so it cannot be left behind.
/// </summary>
internal sealed class WalReservation(TimeProvider time)
{
    /// <summary>A slot must not fill the disk of a busy primary.</summary>
    const string IsFullSql = """
        SELECT CASE WHEN pg_is_in_recovery() THEN false
                    ELSE pg_current_wal_lsn() - pg_last_wal_replay_lsn() > pg_size_bytes(current_setting('max_wal_size'))
               END::text
        """;

    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>The time for which it waits for a transfer. None follows a dry run.</summary>
    static readonly TimeSpan Unused = TimeSpan.FromSeconds(30);

    /// <summary>The time in which the other standbys have to follow. One that is down must not fill a disk.</summary>
    static readonly TimeSpan Used = TimeSpan.FromMinutes(5);

    long _renewedAt = time.GetTimestamp();
    volatile bool _isUsed;
    Task _hold = Task.CompletedTask;

    /// <summary>The start of the reserved WAL.</summary>
    public Lsn From { get; private set; }

    public bool IsHeld => !_hold.IsCompleted;

    /// <summary>Returns null if the slot cannot be created in time.</summary>
    /// <param name="spareSlots">The slots that have to stay free for the HA manager.</param>
    /// <param name="isNeeded">Checks whether a standby may still need the WAL.</param>
    public static async Task<WalReservation?> CreateAsync(
        ConnectionSettings standby,
        int spareSlots,
        Func<bool> isNeeded,
        TimeSpan wait,
        TimeProvider time
    )
    {
        var (reservation, created) = (
            new WalReservation(time),
            new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously)
        );
        reservation._hold = reservation.HoldAsync(standby, spareSlots, isNeeded, wait, created);
        return await Task.WhenAny(created.Task, reservation._hold) == created.Task ? reservation : null;
    }

    /// <summary>Starts its time again.</summary>
    /// <param name="isUsed">True if the standby gets WAL.</param>
    public void Renew(bool isUsed)
    {
        Volatile.Write(ref _renewedAt, time.GetTimestamp());
        if (isUsed)
            _isUsed = true;
    }

    async Task HoldAsync(
        ConnectionSettings standby,
        int spareSlots,
        Func<bool> isNeeded,
        TimeSpan wait,
        TaskCompletionSource created
    )
    {
        var sql = $"""
            SELECT max((pg_create_physical_replication_slot(
                       'primacy_catch_up_' || pg_backend_pid(), true, true)).lsn::text)
             WHERE (SELECT count(*) FROM pg_replication_slots) + {spareSlots}
                   < current_setting('max_replication_slots')::int
            """;
        using var deadline = new Deadline(wait, time);
        try
        {
            await using var session = await PostgresConnection.OpenAsync(standby, Used, deadline.Token);
            await session.QueryAsync(SessionQueries.BeginGuard);
            if (!Lsn.TryParse((await session.QueryRowAsync(sql))[0], out var from))
                return;
            deadline.Restart(Timeout.InfiniteTimeSpan);
            From = from;
            created.SetResult();
            while (time.GetElapsedTime(Volatile.Read(ref _renewedAt)) < (_isUsed ? Used : Unused) && isNeeded())
            {
                await session.QueryAsync(SessionQueries.RenewGuard);
                await Task.Delay(Interval, time, deadline.Token);
                if (await session.QueryRowAsync(IsFullSql) is ["true"])
                    return;
            }
        }
        catch (Exception fault) when (deadline.HasExpired || ReplicationErrors.IsExpected(fault))
        {
            // Without a slot, a catch-up is limited to what wal_keep_size keeps.
        }
    }
}
