using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>Runs <see cref="SavingJob.Record"/>, and notifies what keeps WAL from being recorded.</summary>
internal sealed partial class WalRecorder(
    SnapshotFeed feed,
    IServerLookup lookup,
    SplitStore store,
    Action<Incident, RepairProgress> notify,
    TimeProvider time,
    ILogger<WalRecorder> logger
)
{
    /// <summary>The running recordings, and those whose failure is still to be notified.</summary>
    readonly ConcurrentDictionary<RepairTarget, RecordingRun> _runs = [];

    /// <summary>The incidents whose receivers know that a server is not recorded.</summary>
    readonly HashSet<(string Incident, InstanceId Server)> _notified = [];

    /// <summary>The split that was recorded last, and has taken the space of older data.</summary>
    Incident? _latest;

    public async Task<JobResult> RecordAsync(
        RepairTarget target,
        RecordingNeed need,
        SavingFacts facts,
        CancellationToken stop
    )
    {
        var exportsRows = facts.Policy.RecordsUnreplicatedWal;
        var share = store.BytesMax / (facts.View.Primaries.Count + (exportsRows ? 1 : 0));
        var recording = new WalRecording(target, need, store.Root, time)
        {
            AfterRevert = store.FindRevert(target.StartedAt),
            IsDecoded = exportsRows,
            Share = new(store, share),
            Limits = new(
                () => FindView(target)?[target.Instance] is { IsShuttingDown: true },
                () => FindView(target) is { } view ? RecordingNeed.CountSpareSenders(view) : RecordingNeed.SpareSenders
            ),
        };
        if (need.IsSplit || facts.Policy.RecordsContinuously)
            LogStarted(target.Cluster, target.Instance, store.Root);
        else
            LogUnreplicated(target.Cluster, target.Instance, need.From, store.Root);
        var run = _runs[target] = new RecordingRun(recording, feed, lookup, time, logger);
        store.Running[target] = recording;
        try
        {
            var result = await run.RunAsync(stop);
            if (!result.IsFailure)
                _runs.TryRemove(target, out _);
            return result;
        }
        finally
        {
            store.Running.TryRemove(target, out _);
        }
    }

    /// <summary>Gives the recordings of a cluster their newest needs. Only the loop calls it.</summary>
    public void Steer(SavingState state, ClusterSnapshot snapshot)
    {
        _latest = snapshot.FindSplit() ?? _latest;
        foreach (var (target, stream) in state.Streams)
        {
            // The failure of a former run says nothing about one that is about to begin.
            if (
                !_runs.TryGetValue(target, out var run)
                || (run.HasEnded && state.IsRunning(new SavingJob.Record(target)))
            )
                continue;
            run.Recording.Need = stream.Need;
            if (snapshot.View[target.Instance]?.State?.StartedAt == target.StartedAt)
                ReportFailure(run, snapshot);
        }
    }

    /// <summary>
    /// Waits until the streams from servers that may have crashed have ended, but no longer than
    /// <paramref name="wait"/>. A slow disk keeps their last WAL in the socket.
    /// </summary>
    /// <param name="answering">The members that still run, and whose streams therefore do not end.</param>
    public Task WaitForStreamsAsync(string cluster, IEnumerable<InstanceId> answering, TimeSpan wait) =>
        Task.WhenAll(
            from run in _runs
            where run.Key.Cluster == cluster && !answering.Contains(run.Key.Instance)
            select Task.WhenAny(run.Value.Recording.Stream, Task.Delay(wait, time))
        );

    public void ReportDisplaced()
    {
        var deleted = new List<string>();
        while (store.Displaced.TryDequeue(out var entry))
        {
            if (entry.State is EntryState.Merged)
            {
                LogMergedDeleted(entry.Path);
                continue;
            }
            LogDisplaced(entry.Path);
            deleted.Add(entry.Path);
        }
        if (deleted.Count > 0 && _latest is { } split)
            Notify(split, $"Old data of earlier incidents was deleted for space: {string.Join(", ", deleted)}.");
    }

    ClusterView? FindView(RepairTarget target) => feed.Newest.GetValueOrDefault(target.Cluster)?.View;

    /// <summary>Only an incident that fires has receivers.</summary>
    void ReportFailure(RecordingRun run, ClusterSnapshot snapshot)
    {
        var incident = snapshot.FindSplit() ?? snapshot.Incidents.FirstOrDefault(IsAboutReplication);
        if (run.Failure is not { } why || incident is null || run.Recording.IsReplicated)
            return;
        var instance = run.Recording.Target.Instance;
        if (!_notified.Add((incident.Key, instance)))
            return;
        Notify(incident, $"The WAL of {instance} is not saved, so a rewind would lose its rows: {why}");

        static bool IsAboutReplication(Incident one) =>
            one is { Phase: IncidentPhase.Firing, Code: VerdictCode.ReplicationBroken };
    }

    void Notify(Incident incident, string text)
    {
        var next =
            incident.Code is VerdictCode.MultiplePrimaries
                ? $"Save the rows: primacy divergence {incident.Cluster} --export DIR"
                : "Restore the replication before any failover";
        notify(incident, new(text, next));
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "{Cluster}: saving the WAL of {Instance} in {Directory}")]
    partial void LogStarted(string cluster, InstanceId instance, string directory);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Cluster}: a member lacks the WAL of {Instance} after {Position}, saving it in {Directory}"
    )]
    partial void LogUnreplicated(string cluster, InstanceId instance, Lsn position, string directory);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Directory} was deleted, because a newer split needs its space"
    )]
    partial void LogDisplaced(string directory);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "{Directory} was deleted, because its rows are merged and its space is needed"
    )]
    partial void LogMergedDeleted(string directory);
}
