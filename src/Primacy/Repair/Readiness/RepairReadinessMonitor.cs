using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Repair.Automation;

namespace Primacy.Repair.Readiness;

/// <summary>Keeps the readiness of the clusters that may be repaired up to date.</summary>
internal sealed class RepairReadinessMonitor(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairReadinessCheck check,
    RepairPolicy policy,
    RepairContextReader contexts,
    TimeProvider time
)
{
    static readonly TimeSpan Interval = TimeSpan.FromMinutes(5);

    /// <summary>Every reader may request a check, and each one is work for the servers.</summary>
    static readonly TimeSpan ReuseFor = TimeSpan.FromSeconds(3);

    readonly ConcurrentDictionary<string, RepairReadiness> _results = new();
    readonly Dictionary<(string Cluster, bool IsTrusted), Task<RepairReadiness>> _checks = [];
    readonly Lock _gate = new();

    /// <summary>Returns the last result without querying a server; null if there is none.</summary>
    public RepairReadiness? GetLatest(string cluster) => _results.GetValueOrDefault(cluster);

    /// <summary>Returns a result that is at most seconds old.</summary>
    /// <param name="isTrusted">False if the caller may not start the configured commands.</param>
    public Task<RepairReadiness> CheckAsync(ClusterSnapshot snapshot, bool isTrusted, CancellationToken cancellation)
    {
        var (key, runsCommands) = ((snapshot.Cluster, isTrusted), isTrusted && !policy.IsDisabled);
        lock (_gate)
        {
            // Callers share the check, so that none of them may cancel it. Its parts have timeouts.
            if (IsDue(key, ReuseFor))
                _checks[key] = Task.Run(RunAsync, CancellationToken.None);
            return _checks[key].WaitAsync(cancellation);
        }

        // Every replica answers for the leader.
        async Task<RepairReadiness> RunAsync() =>
            _results[key.Cluster] = await check.RunAsync(
                snapshot.View,
                contexts.Read(snapshot) with
                {
                    IsFollower = false,
                },
                runsCommands,
                CancellationToken.None
            );
    }

    /// <summary>Checks the clusters that are due, one at a time. Those in trouble get no additional load.</summary>
    public async Task RefreshAsync(CancellationToken cancellation)
    {
        foreach (var cluster in lookup.Clusters.Where(one => one.Repair is not RepairMode.Observe))
        {
            if (
                IsDue((cluster.Name, true), Interval)
                && feed.Newest.GetValueOrDefault(cluster.Name)
                    is { IsComplete: true, Assessment.Headline.Code: VerdictCode.Healthy } snapshot
            )
                await CheckAsync(snapshot, isTrusted: true, cancellation);
        }
    }

    bool IsDue((string Cluster, bool IsTrusted) key, TimeSpan age)
    {
        lock (_gate)
            return _checks.GetValueOrDefault(key) switch
            {
                { IsCompletedSuccessfully: true } last => (time.GetUtcNow() - last.Result.At).Duration() > age,
                var last => last is null || last.IsCompleted,
            };
    }
}
