using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Losses.Recording;

/// <summary>Carries out <see cref="RetentionPolicy"/> with a <see cref="TemporarySlot"/> on each member.</summary>
internal sealed partial class WalRetainer(
    SnapshotFeed feed,
    IServerLookup lookup,
    Func<bool> isLeader,
    LossRegistry losses,
    FindSavingPolicy saving,
    EndedRecordings recordings,
    UnreplicatedWalTracker unreplicated,
    TimeProvider time,
    ILogger<WalRetainer> logger
)
{
    const string Slot = "primacy_decoding";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);
    static readonly TimeSpan RetryPause = TimeSpan.FromSeconds(10);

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
        foreach (
            var snapshot in feed.Newest.Values.Where(one => one.View.Members.Count > 1 && saving(one.Cluster).SavesRows)
        )
        foreach (var member in snapshot.View.Members)
        {
            var key = (snapshot.Cluster, member.Id);
            var hold = _holds.GetValueOrDefault(key);
            // A check that lacks a member's answer starts no slot. It must end none, as after a change of an address.
            if (!snapshot.IsComplete && hold?.State is null)
                continue;
            var state = RetentionPolicy.Step(
                hold?.State,
                snapshot.View,
                member,
                one => unreplicated.Find(snapshot.Cluster, one),
                () => AwaitsRows(snapshot)
            );
            if (state is null || !isLeader())
                continue;
            needless.Remove(key);
            hold ??= _holds[key] = new();
            if (state.Reason != hold.State?.Reason)
                hold.FailedAt = null;
            hold.State = state;
            if (
                state is { IsOver: false, Reason: not RetentionReason.Promoted }
                && member.State is not null
                && hold.Run.IsCompleted
                && (hold.FailedAt is not { } failed || time.GetElapsedTime(failed) >= RetryPause)
            )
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
        var slot = new TemporarySlot($"'{Slot}'", HasSpareSlot(view.Members.Count), WalShare: 0.5)
        {
            FollowsRestartpoints = true,
        };
        string? obstacle;
        try
        {
            var ending = await slot.HoldAsync(
                settings,
                Timeout,
                _ => LogKept(view.Cluster, member, Slot),
                () => hold.State is { IsOver: false },
                time,
                stop
            );
            obstacle = ending switch
            {
                SlotEnding.NoSpareSlot => "it has no replication slot to spare",
                SlotEnding.Full => "it has written half of max_wal_size since its promotion",
                _ => null,
            };
        }
        // Whatever has failed, the slot ends with its session, and the export names the rows that this costs.
        catch (Exception fault)
        {
            logger.LogIfDefect("Retaining WAL", fault);
            obstacle = fault is OperationCanceledException ? "it did not answer in time" : fault.Message;
        }
        if (obstacle is null || stop.IsCancellationRequested)
            return;
        if (hold.FailedAt is null)
            LogNotKept(view.Cluster, member, obstacle);
        hold.FailedAt = time.GetTimestamp();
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

        /// <summary>The timestamp at which the last attempt for this reason has failed; null if none has.</summary>
        public long? FailedAt { get; set; }
    }
}
