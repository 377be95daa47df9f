using System.Collections.Concurrent;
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
    const int ParallelClustersMax = 4;

    static readonly TimeSpan Interval = TimeSpan.FromMinutes(5);

    /// <summary>Between complete checks, each role only logs in at half of the members.</summary>
    static readonly TimeSpan LoginInterval = TimeSpan.FromSeconds(30);

    /// <summary>The first pause after a check that has failed. It doubles while the result stays the same.</summary>
    static readonly TimeSpan RetryMin = TimeSpan.FromSeconds(15);

    /// <summary>Every reader may request a check, and each one is work for the servers.</summary>
    static readonly TimeSpan ReuseFor = TimeSpan.FromSeconds(3);

    readonly ConcurrentDictionary<string, Result> _results = new();
    readonly ConcurrentDictionary<string, long> _loginsAt = new();
    readonly ConcurrentDictionary<string, int> _loginTurns = new();
    readonly Dictionary<(string Cluster, bool IsTrusted), Task<RepairReadiness>> _checks = [];
    readonly Lock _gate = new();

    /// <summary>Returns the last result without querying a server; null if there is none.</summary>
    public RepairReadiness? GetLatest(string cluster) => _results.GetValueOrDefault(cluster)?.Readiness;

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

        async Task<RepairReadiness> RunAsync()
        {
            var options = lookup.FindCluster(key.Cluster);
            // Every replica answers for the leader.
            var context = contexts.Read(snapshot) with
            {
                IsFollower = false,
            };
            var readiness = await check.RunAsync(snapshot.View, context, runsCommands, CancellationToken.None);
            var result = new Result(readiness, options, readiness.At);
            if (_results.TryGetValue(key.Cluster, out var last) && last.Failures.SequenceEqual(result.Failures))
                result = result with { SameSince = last.SameSince };
            _loginsAt[key.Cluster] = time.GetTimestamp();
            _results[key.Cluster] = result;
            return readiness;
        }
    }

    /// <summary>Checks the clusters that are due.</summary>
    public Task RefreshAsync(CancellationToken cancellation) =>
        Parallel.ForEachAsync(
            lookup.Clusters.Where(one => one.Repair is not RepairMode.Observe),
            new ParallelOptions { MaxDegreeOfParallelism = ParallelClustersMax, CancellationToken = cancellation },
            RefreshClusterAsync
        );

    /// <summary>A cluster in a failover, a split or an outage gets no additional load.</summary>
    async ValueTask RefreshClusterAsync(ClusterOptions cluster, CancellationToken cancellation)
    {
        if (feed.Newest.GetValueOrDefault(cluster.Name) is not { IsComplete: true } snapshot)
            return;
        var isWhole = ProtectionFacts.IsWhole(snapshot.Assessment.Headline);
        var hasSettled =
            snapshot.AttentionInterval is null
            && snapshot.FindSplit() is null
            && ProtectionFacts.IsInService(snapshot.View, snapshot.Assessment.Headline);
        if (!isWhole && !hasSettled)
            return;
        // The configured commands need all members.
        var areCommandsDue = isWhole && IsDue((cluster.Name, true), Interval);
        if (areCommandsDue || await IsOutdatedAsync(cluster, snapshot, cancellation))
            await CheckAsync(snapshot, isTrusted: isWhole, cancellation);
    }

    async Task<bool> IsOutdatedAsync(ClusterOptions cluster, ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        if (!_results.TryGetValue(cluster.Name, out var last))
            return true;
        var age = (time.GetUtcNow() - last.Readiness.At).Duration();
        var isRetryDue = last.Failures.Any() && age > RetryMin && age > last.Readiness.At - last.SameSince;
        if (age > Interval || isRetryDue || !last.IsFor(cluster))
            return true;
        if (time.GetElapsedTime(_loginsAt[cluster.Name]) < LoginInterval)
            return false;
        _loginsAt[cluster.Name] = time.GetTimestamp();
        var turn = _loginTurns.AddOrUpdate(cluster.Name, 0, (_, previous) => previous + 1);
        return await check.HasChangedAsync(snapshot.View, last.Readiness, turn, cancellation);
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

    /// <summary>A check, with the configuration that it used.</summary>
    /// <param name="SameSince">The time since which the same requirements have failed.</param>
    sealed record Result(RepairReadiness Readiness, ClusterOptions? Options, DateTimeOffset SameSince)
    {
        public IEnumerable<string> Failures =>
            from member in Readiness.Members
            from one in member.Requirements
            where !one.IsMet && !one.IsOptional
            select one.Name;

        /// <summary>The policy of a discovered cluster changes with its pods, and does not matter here.</summary>
        public bool IsFor(ClusterOptions cluster) =>
            Options is { } used && used with { Policy = cluster.Policy } == cluster;
    }
}
