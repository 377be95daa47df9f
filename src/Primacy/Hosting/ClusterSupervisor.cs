using System.Threading.Channels;
using Microsoft.Extensions.Hosting;
using Primacy.Monitoring;
using Primacy.Postgres;

namespace Primacy.Hosting;

/// <summary>
/// Runs one watcher for each configured cluster. If a watcher fails, the whole process stops, because a cluster that is
/// silently no longer monitored would be worse.
/// </summary>
internal sealed partial class ClusterSupervisor(
    Func<ClusterOptions, ClusterWatcher> create,
    JournalWriterRegistry keepers,
    SnapshotFeed feed,
    IHostApplicationLifetime lifetime,
    ILogger<ClusterSupervisor> logger
) : DeferredService(lifetime)
{
    readonly Channel<IReadOnlyList<ClusterOptions>> _changes = Channel.CreateBounded<IReadOnlyList<ClusterOptions>>(
        new BoundedChannelOptions(1) { FullMode = BoundedChannelFullMode.DropOldest }
    );
    readonly Dictionary<string, RunningWatcher> _running = [];
    IReadOnlyList<ClusterOptions> _clusters = [];

    /// <summary>The clusters to monitor, including those that have not been probed yet.</summary>
    public IReadOnlyList<ClusterOptions> Clusters => Volatile.Read(ref _clusters);

    /// <summary>Sets the clusters to monitor. Watchers of unchanged clusters keep running.</summary>
    public void SetClusters(IReadOnlyList<ClusterOptions> clusters)
    {
        Volatile.Write(ref _clusters, clusters);
        _changes.Writer.TryWrite(clusters);
    }

    protected override async Task RunAsync(CancellationToken stoppingToken)
    {
        ClearTextLogins.Found += LogClearTextLogin;
        try
        {
            var next = _changes.Reader.ReadAsync(stoppingToken).AsTask();
            while (true)
            {
                var done = await Task.WhenAny([next, .. _running.Values.Select(r => r.Task)]);
                await done; // throws what a watcher threw
                if (done != next)
                    throw new InvalidOperationException("A watcher ended without being stopped.");
                await ApplyAsync(await next, stoppingToken);
                next = _changes.Reader.ReadAsync(stoppingToken).AsTask();
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested) { }
        catch (OperationCanceledException cancelled)
        {
            // Without this, a cancelled task would look like an orderly shutdown and the process would exit with status
            // 0.
            throw new InvalidOperationException("A watcher was cancelled without being stopped.", cancelled);
        }
        finally
        {
            await Task.WhenAll(_running.Values.Select(r => r.StopAsync()));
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
            // Remove it first: StopAsync throws if the watcher has failed, and it must not be stopped again during
            // shutdown.
            _running.Remove(name);
            await watcher.StopAsync();
            if (optionsByName.ContainsKey(name))
                continue;
            feed.Remove(name);
            keepers.Remove(name);
            LogStopped(name);
        }
        foreach (var cluster in clusters.Where(c => !_running.ContainsKey(c.Name)))
        {
            _running[cluster.Name] = RunningWatcher.Start(cluster, create(cluster), stoppingToken);
            LogStarted(cluster.Name, cluster.Instances.Count, cluster.Interval.TotalMilliseconds);
        }
    }

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: monitoring {Instances} instances every {IntervalMilliseconds} ms"
    )]
    partial void LogStarted(string cluster, int instances, double intervalMilliseconds);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: monitoring stopped because the cluster was removed; its open incidents stay open"
    )]
    partial void LogStopped(string cluster);
}

/// <summary>A running watcher and the means to stop it.</summary>
internal sealed class RunningWatcher
{
    readonly CancellationTokenSource _stop;

    RunningWatcher(ClusterOptions options, Task task, CancellationTokenSource stop) =>
        (Options, Task, _stop) = (options, task, stop);

    public ClusterOptions Options { get; }

    /// <summary>Completes only if the watcher is stopped or fails.</summary>
    public Task Task { get; }

    public static RunningWatcher Start(ClusterOptions options, ClusterWatcher watcher, CancellationToken stoppingToken)
    {
        var stop = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
        return new(options, watcher.RunAsync(stop.Token), stop);
    }

    public async Task StopAsync()
    {
        await _stop.CancelAsync();
        try
        {
            await Task;
        }
        catch (OperationCanceledException) { }
        finally
        {
            _stop.Dispose();
        }
    }
}
