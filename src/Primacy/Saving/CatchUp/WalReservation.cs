using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving.CatchUp;

/// <summary>
/// A <see cref="TemporarySlot"/> on a standby that catches up. It keeps the WAL for the other standbys, which a
/// checkpoint would remove.
/// </summary>
internal sealed class WalReservation(TimeProvider time)
{
    /// <summary>Lists the positions from which a server keeps WAL for such slots, separated by spaces.</summary>
    public const string ListSql =
        $"SELECT string_agg(restart_lsn::text, ' ') FROM pg_get_replication_slots() WHERE slot_name ^@ '{Prefix}'";

    const string Prefix = "primacy_catch_up_";

    /// <summary>The time for which it waits for a transfer. None follows a dry run.</summary>
    static readonly TimeSpan Unused = TimeSpan.FromSeconds(30);

    /// <summary>The time in which the other standbys have to follow. One that is down must not fill a disk.</summary>
    static readonly TimeSpan Used = TimeSpan.FromMinutes(5);

    /// <summary>A manager may repeat a failing promotion for ever, which must not fill a disk either.</summary>
    static readonly TimeSpan LifetimeMax = TimeSpan.FromMinutes(30);

    readonly long _createdAt = time.GetTimestamp();
    long _renewedAt = time.GetTimestamp();
    volatile bool _isUsed;
    Task _hold = Task.CompletedTask;

    /// <summary>The start of the reserved WAL.</summary>
    public Lsn From { get; private set; }

    /// <summary>Checks that it is held, and will last for a further promotion.</summary>
    /// <param name="reserved">The result of <see cref="ListSql"/>. A restart may just have ended the slot.</param>
    public bool IsReusable(Lsn[] reserved) =>
        reserved.Contains(From) && !_hold.IsCompleted && time.GetElapsedTime(_createdAt) < LifetimeMax - Used;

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
        var slot = new TemporarySlot(
            $"'{Prefix}' || pg_backend_pid()",
            $"(SELECT count(*) + {spareSlots} < current_setting('max_replication_slots')::int "
                + "FROM pg_replication_slots)",
            WalShare: 1
        );
        try
        {
            await slot.HoldAsync(standby, wait, OnCreated, IsNeeded, time, CancellationToken.None);
        }
        catch (Exception fault) when (fault is OperationCanceledException || ReplicationErrors.IsExpected(fault))
        {
            // Without a slot, a catch-up is limited to what wal_keep_size keeps.
        }

        void OnCreated(Lsn from)
        {
            From = from;
            created.SetResult();
        }

        bool IsNeeded() =>
            time.GetElapsedTime(Volatile.Read(ref _renewedAt)) < (_isUsed ? Used : Unused)
            && time.GetElapsedTime(_createdAt) < LifetimeMax
            && isNeeded();
    }
}
