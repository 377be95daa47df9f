using System.Globalization;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Losses.Recording;

/// <summary>
/// Carries out <see cref="RetentionPolicy"/> with temporary replication slots. Such a slot delays neither replay nor a
/// promotion, and ends with its session.
/// </summary>
internal sealed partial class WalRetainer(
    SnapshotFeed feed,
    IServerLookup lookup,
    Func<bool> isLeader,
    LossRegistry losses,
    FindSavingPolicy saving,
    EndedRecordings recordings,
    TimeProvider time,
    ILogger<WalRetainer> logger
)
{
    const string Slot = "primacy_decoding";

    /// <summary>Returns the end of the server's WAL, and how far that may move while the slot exists.</summary>
    const string PositionSql = """
        SELECT CASE WHEN pg_is_in_recovery() THEN GREATEST(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())
                    ELSE pg_current_wal_lsn() END::text,
               (pg_size_bytes(current_setting('max_wal_size')) / 2)::text
        """;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    readonly Dictionary<(string Cluster, InstanceId Member), Hold> _holds = [];

    /// <summary>Returns a condition that is true if a slot is free beside one for each other member.</summary>
    public static string HasSpareSlot(int members) =>
        $"""
            (SELECT current_setting('max_replication_slots')::int4 - count(*) FILTER (WHERE slot_type = 'logical')
                    > GREATEST({members - 1}, count(*) FILTER (WHERE slot_type = 'physical'))
               FROM pg_replication_slots WHERE slot_name <> '{Slot}')
            """;

    public void Step(CancellationToken stop)
    {
        var needless = _holds.Keys.ToHashSet();
        foreach (var snapshot in feed.Newest.Values.Where(one => one.IsComplete && one.View.Members.Count > 1))
        foreach (var member in snapshot.View.Members)
        {
            var key = (snapshot.Cluster, member.Id);
            var hold = _holds.GetValueOrDefault(key);
            var state = RetentionPolicy.Step(hold?.State, snapshot.View, member, () => AwaitsRows(snapshot));
            if (state is null || !saving(snapshot.Cluster).SavesRows || !isLeader())
                continue;
            needless.Remove(key);
            hold ??= _holds[key] = new();
            var isNew = state.Reason != hold.State?.Reason && state.Reason is not RetentionReason.Promoted;
            hold.State = state;
            if (isNew && hold.Run.IsCompleted)
                hold.Run = Task.Run(() => RunAsync(snapshot.View, member.Id, hold, stop), CancellationToken.None);
        }
        foreach (var key in needless)
        {
            _holds[key].State = null;
            if (_holds[key].Run.IsCompleted)
                _holds.Remove(key);
        }
    }

    /// <summary>Waits for the end of the sessions, after the service was told to stop.</summary>
    public Task WaitAsync() => Task.WhenAll(_holds.Values.Select(hold => hold.Run));

    bool AwaitsRows(ClusterSnapshot snapshot) =>
        snapshot.FindSplit() is not null
        || losses.LedgerOf(snapshot.Cluster).Losses.Any(RetentionPolicy.AwaitsRows)
        || recordings.IsPending(snapshot.Cluster);

    async Task RunAsync(ClusterView view, InstanceId member, Hold hold, CancellationToken stop)
    {
        if (lookup.FindInstance(view.Cluster, member) is not { Connection: var settings })
            return;
        try
        {
            using var deadline = new Deadline(Timeout, time, stop);
            await using var session = await PostgresConnection.OpenAsync(settings, Timeout, deadline.Token);
            await using var abort = session.AbortOn(deadline.Token);
            await session.QueryAsync(SessionQueries.BeginGuard);
            var created = await session.QueryAsync(
                $"SELECT pg_create_physical_replication_slot('{Slot}', true, true) WHERE "
                    + HasSpareSlot(view.Members.Count)
            );
            if (created.Rows.Count == 0)
                throw new IOException("it has no replication slot to spare");
            LogKept(view.Cluster, member, Slot);
            Lsn? first = null;
            while (hold.State is { IsOver: false })
            {
                deadline.Restart(RetentionPolicy.TimeMax);
                var row = await session.QueryRowAsync(PositionSql);
                var position = Lsn.Parse(row[0]);
                if (position.BytesSince(first ??= position) > ulong.Parse(row[1]!, CultureInfo.InvariantCulture))
                    throw new IOException("it has written half of max_wal_size since");
                await session.QueryAsync(SessionQueries.RenewGuard);
                await Task.Delay(CheckInterval, time, stop);
            }
        }
        // Whatever has failed, the slot ends with its session, and the export names the rows that this costs.
        catch (Exception fault)
        {
            if (!stop.IsCancellationRequested)
                LogNotKept(view.Cluster, member, fault.Message);
        }
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: {Member} keeps its WAL since the last checkpoint, by the temporary slot {Slot}"
    )]
    partial void LogKept(string cluster, InstanceId member, string slot);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: {Member} does not keep its WAL since the last checkpoint: {Reason}"
    )]
    partial void LogNotKept(string cluster, InstanceId member, string reason);

    sealed class Hold
    {
        /// <summary>The newest decision; null ends the session.</summary>
        public Retention? State { get; set; }

        public Task Run { get; set; } = Task.CompletedTask;
    }
}
