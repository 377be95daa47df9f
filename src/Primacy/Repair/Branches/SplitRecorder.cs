using System.Collections.Concurrent;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Branches;

/// <summary>
/// Records the WAL of every primary while a cluster is split. Servers remove their WAL within minutes, and an HA
/// manager may rewind one before an operator has seen the alert.
/// </summary>
internal sealed partial class SplitRecorder(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairPolicy policy,
    SplitStore store,
    SplitRowExport rows,
    RecordedRowExport recordedRows,
    RepairNotifier notifier,
    TimeProvider time,
    ILogger<SplitRecorder> logger
)
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);
    static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    /// <summary>How long to wait for the exact fork, before an estimate is used.</summary>
    static readonly TimeSpan ForkTimeout = TimeSpan.FromSeconds(5);

    /// <summary>Recordings stay here until the end of their incident, so that none is started twice.</summary>
    readonly Dictionary<(string Incident, RepairTarget Target), (Task Run, CancellationTokenSource Stop)> _recordings =
    [];

    /// <summary>The reasons of stopped recordings that are not notified yet.</summary>
    readonly ConcurrentDictionary<RepairTarget, string> _stopped = new();

    /// <summary>The split that was recorded last, and has taken the space of older data.</summary>
    Incident? _latest;

    /// <summary>Records until it is cancelled.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        CleanUp(() => BranchDirectory.CloseInterrupted(store.Root, time.GetUtcNow()));
        CleanUp(recordedRows.AddUnfinished);
        using var timer = new PeriodicTimer(PollInterval, time);
        await using var stopped = stoppingToken.Register(timer.Dispose);
        var expiredAt = time.GetTimestamp();
        while (await timer.WaitForNextTickAsync(CancellationToken.None))
        {
            var splits = FindSplits();
            // Of several replicas only one records, because a server has few WAL senders.
            var recorded = store.Options.BytesMax > 0 && policy.IsLeader ? splits : [];
            await StopAllButAsync([.. recorded.Select(split => split.Incident.Key)]);
            foreach (var (view, incident) in recorded.Where(split => !split.Incident.IsBeingCompared(split.View.At)))
                Start(view, incident);
            ReportStopped();
            ReportDisplaced();
            if (time.GetElapsedTime(expiredAt) < ExpiryInterval)
                continue;
            expiredAt = time.GetTimestamp();
            CleanUp(store.DeleteExpired);
        }
        await StopAllButAsync([]);
    }

    (ClusterView View, Incident Incident)[] FindSplits() =>
        [
            .. from snapshot in feed.Newest.Values
            let split = snapshot.FindSplit()
            where split is not null
            select (snapshot.View, split),
        ];

    void Start(ClusterView view, Incident incident)
    {
        _latest = incident;
        var pairs = incident.Verdict.Divergences;
        if (view.Primaries.Count < 2 || (pairs.Any(pair => !pair.IsExact) && view.At - incident.Since < ForkTimeout))
            return;
        var share = store.Options.BytesMax / (view.Primaries.Count + (rows.IsEnabled(view.Cluster) ? 1 : 0));
        foreach (var target in FindPrimaries(view).Where(target => !_recordings.ContainsKey((incident.Key, target))))
        {
            var fork = pairs
                .Where(pair => pair.Older == target.Instance || pair.Newer == target.Instance)
                .Min(pair => pair.Fork);
            var stop = new CancellationTokenSource();
            _recordings[(incident.Key, target)] = (Task.Run(() => RecordAsync(target, fork, share, stop.Token)), stop);
        }
    }

    static IEnumerable<RepairTarget> FindPrimaries(ClusterView view) =>
        view.Primaries.Select(member => RepairCaseFinder.Target(view, member)).OfType<RepairTarget>();

    async Task StopAllButAsync(string[] incidents)
    {
        foreach (var (key, (run, stop)) in _recordings.Where(one => !incidents.Contains(one.Key.Incident)).ToArray())
        {
            await stop.CancelAsync();
            await run;
            stop.Dispose();
            _recordings.Remove(key);
        }
    }

    async Task RecordAsync(RepairTarget target, Lsn? fork, long share, CancellationToken stop)
    {
        using var recording = new SplitRecording(target, fork, share, store, time);
        LogStarted(target.Cluster, target.Instance, store.Root);
        var (state, why) = ("incomplete", "The recording ended before the server shut down.");
        try
        {
            if (await RecordWithRetriesAsync(target, recording, stop))
                (state, why) = ("complete", BranchManifest.CompleteReason);
        }
        catch (Exception) when (stop.IsCancellationRequested) { }
        // Whatever has failed, monitoring continues.
        catch (Exception fault)
        {
            why = fault.Message;
            LogEnded(target.Cluster, target.Instance, why);
            _stopped[target] = why;
        }
        CleanUp(() => recording.End(state, why));
        if (recording.Directory is { } directory)
            recordedRows.Add(directory);
    }

    /// <summary>Returns true at the server's shutdown, and false if it was restarted before that was seen.</summary>
    async Task<bool> RecordWithRetriesAsync(RepairTarget target, SplitRecording recording, CancellationToken stop)
    {
        var isNotified = false;
        for (long? failedAt = null; ; await Task.Delay(PollInterval, time, stop))
        {
            var view = feed.Newest.GetValueOrDefault(target.Cluster)?.View;
            if (view?[target.Instance]?.State is { } state && state.StartedAt != target.StartedAt)
                return false;
            if (failedAt is not null && time.GetElapsedTime(failedAt.Value) < RetryInterval)
                continue;
            // A server that does not answer its probe gets no further connection.
            if (
                view is null
                || !FindPrimaries(view).Contains(target)
                || lookup.FindConnection(target) is not { } settings
            )
                continue;
            try
            {
                await recording.RecordAsync(settings, stop);
                return true;
            }
            catch (Exception fault)
                when ((fault is BranchStorageException && recording.AwaitedBytes > 0)
                    || (ConnectionErrors.IsExpected(fault) && !ReplicationErrors.IsWalRemoved(fault))
                )
            {
                stop.ThrowIfCancellationRequested();
                if (failedAt is null)
                    LogInterrupted(target.Cluster, target.Instance, ConnectionErrors.Describe(fault));
                if (fault is BranchStorageException && !isNotified)
                    isNotified = _stopped.TryAdd(target, fault.Message);
                failedAt = time.GetTimestamp();
            }
        }
    }

    /// <summary>A split has receivers only once it fires.</summary>
    void ReportStopped()
    {
        foreach (var (target, why) in _stopped)
        {
            var split = feed.Newest.GetValueOrDefault(target.Cluster)?.FindSplit();
            if (split is { IsFiringSplit: false })
                continue;
            _stopped.TryRemove(target, out _);
            if (split is { })
                Notify(split, $"The WAL of {target.Instance} is not recorded, so a rewind would lose its rows: {why}");
        }
    }

    void ReportDisplaced()
    {
        var deleted = new List<string>();
        while (store.Displaced.TryDequeue(out var directory))
        {
            LogDisplaced(directory);
            deleted.Add(directory);
        }
        if (deleted.Count > 0 && _latest is { } split)
            Notify(split, $"Old data of earlier splits was deleted for space: {string.Join(", ", deleted)}.");
    }

    void Notify(Incident split, string text) =>
        notifier.Notify(
            split.Cluster,
            split.Key,
            new(text, $"Save the rows: primacy divergence {split.Cluster} --export DIR")
        );

    void CleanUp(Action act)
    {
        try
        {
            act();
        }
        catch (Exception fault) when (fault is IOException or UnauthorizedAccessException or BranchStorageException)
        {
            LogNotUpdated(store.Root, fault.Message);
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "{Cluster}: recording the WAL of {Instance} in {Directory}")]
    partial void LogStarted(string cluster, InstanceId instance, string directory);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: recording the WAL of {Instance} failed, will retry: {Reason}"
    )]
    partial void LogInterrupted(string cluster, InstanceId instance, string reason);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: the WAL of {Instance} is no longer recorded: {Reason}"
    )]
    partial void LogEnded(string cluster, InstanceId instance, string reason);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Directory} was deleted, because a newer split needs its space"
    )]
    partial void LogDisplaced(string directory);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Updating {Directory} failed: {Reason}")]
    partial void LogNotUpdated(string directory, string reason);
}
