using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>Runs <see cref="SavingJob.Retain"/> with a <see cref="TemporarySlot"/>.</summary>
internal sealed partial class WalRetainer(IServerLookup lookup, TimeProvider time, ILogger<WalRetainer> logger)
{
    const string Slot = "primacy_decoding";

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    /// <summary>Returns a condition that is true if a slot is free beside one for each other member.</summary>
    public static string HasSpareSlot(int members) =>
        $"""
            (SELECT current_setting('max_replication_slots')::int4 - count(*) FILTER (WHERE slot_type = 'logical')
                    > GREATEST({members - 1}, count(*) FILTER (WHERE slot_type = 'physical'))
               FROM pg_replication_slots WHERE slot_name <> '{Slot}')
            """;

    /// <param name="isRepeated">True if the last attempt has failed, and was logged.</param>
    /// <param name="isNeeded">False ends the session in an orderly way.</param>
    public async Task<JobResult> HoldAsync(
        ClusterView view,
        InstanceId member,
        bool isRepeated,
        Func<bool> isNeeded,
        CancellationToken stop
    )
    {
        if (lookup.FindInstance(view.Cluster, member) is not { Connection: var settings })
            return JobResult.Done;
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
                isNeeded,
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
            obstacle = fault is OperationCanceledException ? "it did not respond in time" : fault.Message;
        }
        if (obstacle is null || stop.IsCancellationRequested)
            return new(JobOutcome.Interrupted);
        if (!isRepeated)
            LogNotKept(view.Cluster, member, obstacle);
        return new(JobOutcome.Failed, obstacle);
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
}
