using Primacy.Monitoring;
using Primacy.Postgres;

namespace Primacy.Hosting;

/// <summary>
/// Runs one watcher for each configured cluster. A watcher that fails is restarted; if that does not help, the
/// liveness check reports its cluster.
/// </summary>
internal sealed partial class ClusterSupervisor(
    Func<ClusterOptions, ClusterWatcher> create,
    JournalWriterRegistry keepers,
    SnapshotFeed feed,
    RemovedClusters removed,
    TimeProvider time,
    IHostApplicationLifetime lifetime,
    ILogger<ClusterSupervisor> logger
) : DeferredService(lifetime)
{
    /// <summary>The discovery may find a cluster gone that has not been monitored since the start.</summary>
    static readonly TimeSpan ReviewInterval = TimeSpan.FromSeconds(10);

    readonly ChangeSignal _changed = new();
    readonly Dictionary<string, RunningWatcher> _running = [];
    IReadOnlyList<ClusterOptions> _clusters = [];

    /// <summary>The clusters to monitor, including those that have not been probed yet.</summary>
    public IReadOnlyList<ClusterOptions> Clusters => Volatile.Read(ref _clusters);

    /// <summary>Sets the clusters to monitor. Watchers of unchanged clusters keep running.</summary>
    public void SetClusters(IReadOnlyList<ClusterOptions> clusters)
    {
        Volatile.Write(ref _clusters, clusters);
        _changed.Set();
    }

    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stoppingToken)
    {
        ClearTextLogins.Found += LogClearTextLogin;
        try
        {
            while (true)
            {
                await ApplyAsync(Clusters, stoppingToken);
                removed.ResolveIncidents(_running.Keys);
                await _changed.WaitAsync(ReviewInterval, time, stoppingToken);
            }
        }
        finally
        {
            await Task.WhenAll(_running.Values.Select(r => r.CloseAsync()));
            _running.Clear();
            ClearTextLogins.Found -= LogClearTextLogin;
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Warning}")]
    partial void LogClearTextLogin(string warning);

    async Task ApplyAsync(IReadOnlyList<ClusterOptions> clusters, CancellationToken stoppingToken)
    {
        var optionsByName = clusters.ToDictionary(c => c.Name);
        foreach (var (name, watcher) in _running.ToArray())
        {
            if (optionsByName.GetValueOrDefault(name) == watcher.Options)
                continue;
            _running.Remove(name);
            if (optionsByName.TryGetValue(name, out var changed))
            {
                await watcher.StopAsync();
                Start(changed, watcher.Handover, stoppingToken);
                continue;
            }
            await watcher.CloseAsync();
            feed.Remove(name);
            keepers.Remove(name);
            LogStopped(name);
        }
        foreach (var cluster in clusters.Where(c => !_running.ContainsKey(c.Name)))
            Start(cluster, new(), stoppingToken);
    }

    void Start(ClusterOptions cluster, ProbeHandover handover, CancellationToken stoppingToken)
    {
        var (watcher, stop) = (create(cluster), CancellationTokenSource.CreateLinkedTokenSource(stoppingToken));
        var run = Supervision.RunAsync(
            $"{cluster.Name}: monitoring",
            () => watcher.RunAsync(handover, stop.Token),
            logger,
            stop.Token
        );
        _running[cluster.Name] = new(cluster, handover, run, stop);
        LogStarted(cluster.Name, cluster.Instances.Count, cluster.Interval.TotalMilliseconds);
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: monitoring {Instances} instances every {IntervalMilliseconds} ms"
    )]
    partial void LogStarted(string cluster, int instances, double intervalMilliseconds);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: monitoring stopped because the cluster was removed or hibernated"
    )]
    partial void LogStopped(string cluster);
}

internal sealed record RunningWatcher(
    ClusterOptions Options,
    ProbeHandover Handover,
    Task Run,
    CancellationTokenSource Stop
)
{
    public async Task CloseAsync()
    {
        await StopAsync();
        await Handover.CloseAsync();
    }

    /// <summary>Leaves the probes connected for the next watcher.</summary>
    public async Task StopAsync()
    {
        await Stop.CancelAsync();
        await Run;
        Stop.Dispose();
    }
}
