using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Monitoring;

namespace Primacy.Repair.Readiness;

/// <summary>Keeps the readiness of the clusters that may be repaired up to date.</summary>
internal sealed class RepairReadinessMonitor(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairReadinessCheck check,
    TimeProvider time
)
{
    static readonly TimeSpan Interval = TimeSpan.FromMinutes(5);

    /// <summary>Every reader may request a check, and each one is work for the servers.</summary>
    static readonly TimeSpan ReuseFor = TimeSpan.FromSeconds(3);

    readonly ConcurrentDictionary<string, RepairReadiness> _results = new();
    readonly Dictionary<string, Task<RepairReadiness>> _checks = [];
    readonly Lock _gate = new();

    /// <summary>Returns the last result without querying a server; null if there is none.</summary>
    public RepairReadiness? GetLatest(string cluster) => _results.GetValueOrDefault(cluster);

    /// <summary>Returns a result that is at most seconds old.</summary>
    public Task<RepairReadiness> CheckAsync(ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        lock (_gate)
        {
            if (
                !_checks.TryGetValue(snapshot.Cluster, out var last)
                || (last.IsCompleted && IsOlder(snapshot.Cluster, ReuseFor))
            )
            {
                // Callers share the check, so that none of them may cancel it. Its parts have timeouts.
                _checks[snapshot.Cluster] = last = Task.Run(
                    async () =>
                        _results[snapshot.Cluster] = await check.RunAsync(snapshot.View, CancellationToken.None),
                    CancellationToken.None
                );
            }
            return last.WaitAsync(cancellation);
        }
    }

    /// <summary>Checks the clusters that are due, one at a time. Those in trouble get no additional load.</summary>
    public async Task RefreshAsync(CancellationToken cancellation)
    {
        foreach (var cluster in lookup.Clusters.Where(one => one.Repair is not RepairMode.Observe))
        {
            if (
                IsOlder(cluster.Name, Interval)
                && feed.Newest.GetValueOrDefault(cluster.Name)
                    is { IsComplete: true, Assessment.Headline.Code: VerdictCode.Healthy } snapshot
            )
                await CheckAsync(snapshot, cancellation);
        }
    }

    bool IsOlder(string cluster, TimeSpan age) =>
        GetLatest(cluster) is not { } last || (time.GetUtcNow() - last.At).Duration() > age;
}
