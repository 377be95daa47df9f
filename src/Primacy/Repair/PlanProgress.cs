using Primacy.Monitoring;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The results of a run's steps so far, and the observations of its cluster.</summary>
internal sealed class PlanProgress(RepairPlan plan, SnapshotFeed feed, TimeProvider time)
{
    /// <summary>The approved plan, with the pods that sided with the loser at its last fence.</summary>
    public RepairPlan Plan { get; set; } = plan;

    public IBranchRecording? Recording { get; set; }

    public List<IFence> Fences { get; } = [];

    /// <summary>The position at which the last fence has blocked writes; null if there is none.</summary>
    public Lsn? StoppedAt { get; set; }

    /// <summary>The outcome of the first step that failed without ending the run.</summary>
    public string? Unconfirmed { get; set; }

    public SnapshotFeed Feed => feed;

    public ClusterSnapshot? Newest => feed.Newest.GetValueOrDefault(Cluster);

    string Cluster => Plan.Case.Loser.Cluster;

    public Task<long?> CountLossAsync(Lsn position, TimeSpan timeout, CancellationToken stop) =>
        WaitForAsync(snapshot => PlanValidator.CountLoss(Plan.Case, snapshot.View, position), timeout, stop);

    /// <inheritdoc cref="SnapshotWait.WaitForAsync"/>
    public Task<T?> WaitForAsync<T>(Func<ClusterSnapshot, T?> find, TimeSpan timeout, CancellationToken stop) =>
        feed.WaitForAsync(Cluster, find, timeout, time, stop);
}

/// <summary>Waits for observations of a cluster.</summary>
internal static class SnapshotWait
{
    /// <summary>Waits for the first observation in which something is found; null if there is none in time.</summary>
    public static async Task<T?> WaitForAsync<T>(
        this SnapshotFeed feed,
        string cluster,
        Func<ClusterSnapshot, T?> find,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken stop
    )
    {
        using var limit = new Deadline(timeout, time, stop);
        try
        {
            await foreach (var all in feed.ReadAllAsync(limit.Token))
            {
                if (all.GetValueOrDefault(cluster) is { } snapshot && find(snapshot) is { } found)
                    return found;
            }
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested) { }
        return default;
    }
}
