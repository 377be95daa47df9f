using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>
/// A temporary physical slot on a standby. It keeps the WAL since the last restartpoint through a promotion, and delays
/// neither that nor replay. PostgreSQL drops it with its session, so it cannot be left behind.
/// </summary>
/// <param name="Name">An expression for its name.</param>
/// <param name="IsAllowed">The condition under which the server has a slot to spare.</param>
/// <param name="WalShare">The part of max_wal_size that the server may write as a primary before the slot ends.</param>
internal sealed record TemporarySlot(string Name, string IsAllowed, double WalShare)
{
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>A slow answer is no reason to give up the WAL.</summary>
    static readonly TimeSpan CheckTimeout = TimeSpan.FromMinutes(5);

    /// <summary>True to release the WAL before each further restartpoint of the standby.</summary>
    public bool FollowsRestartpoints { get; init; }

    /// <summary>A primary's checkpoints begin after the end of its replay, so they do not move the slot.</summary>
    string AdvanceSql =>
        $"""
            SELECT pg_replication_slot_advance(slot_name, redo_lsn) FROM pg_replication_slots, pg_control_checkpoint()
             WHERE slot_name = {Name} AND redo_lsn > restart_lsn AND redo_lsn < pg_last_wal_replay_lsn()
            """;

    string IsFullSql =>
        FormattableString.Invariant(
            $"""
            SELECT CASE WHEN pg_is_in_recovery() THEN false
                        ELSE pg_current_wal_lsn() - pg_last_wal_replay_lsn()
                             > pg_size_bytes(current_setting('max_wal_size')) * {WalShare}
                   END::text
            """
        );

    /// <summary>Creates the slot, and holds it while it is needed. Errors of the connection are thrown.</summary>
    /// <param name="wait">The time in which it has to be created.</param>
    /// <param name="onCreated">Receives the start of the reserved WAL.</param>
    public async Task<SlotEnding> HoldAsync(
        ConnectionSettings standby,
        TimeSpan wait,
        Action<Lsn> onCreated,
        Func<bool> isNeeded,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        using var deadline = new Deadline(wait, time, cancellation);
        await using var session = await PostgresConnection.OpenAsync(standby, CheckTimeout, deadline.Token);
        await using var abort = session.AbortOn(deadline.Token);
        await session.QueryAsync(SessionQueries.BeginGuard);
        var created = await session.QueryRowAsync(
            $"SELECT max((pg_create_physical_replication_slot({Name}, true, true)).lsn::text) WHERE {IsAllowed}"
        );
        if (!Lsn.TryParse(created[0], out var from))
            return SlotEnding.NoSpareSlot;
        deadline.Restart(Timeout.InfiniteTimeSpan);
        onCreated(from);
        while (isNeeded())
        {
            await session.QueryAsync(SessionQueries.RenewGuard);
            await Task.Delay(Interval, time, cancellation);
            if (await session.QueryRowAsync(IsFullSql) is ["true"])
                return SlotEnding.Full;
            if (FollowsRestartpoints)
                await session.QueryAsync(AdvanceSql);
        }
        return SlotEnding.NotNeeded;
    }
}

internal enum SlotEnding
{
    NotNeeded,
    NoSpareSlot,

    /// <summary>The server has written too much WAL since its promotion.</summary>
    Full,
}
