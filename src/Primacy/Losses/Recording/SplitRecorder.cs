using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses.Copies;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Losses.Recording;

/// <summary>
/// Records the WAL of every primary of a split, and of a primary whose WAL a member lacks. Servers remove their WAL
/// within minutes, and an HA manager may rewind one before an operator has seen the alert.
/// </summary>
internal sealed partial class SplitRecorder(
    SnapshotFeed feed,
    IServerLookup lookup,
    Func<bool> isLeader,
    SplitStore store,
    FindSavingPolicy saving,
    EndedRecordings ended,
    UnreplicatedWalTracker unreplicated,
    Action<Incident, RepairProgress> notify,
    TimeProvider time,
    ILogger<SplitRecorder> logger
)
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    static readonly TimeSpan ExpiryInterval = TimeSpan.FromHours(1);

    /// <summary>Applies where rows may be exported: a crash costs all commits before a recording has begun.</summary>
    static readonly TimeSpan ShortPollInterval = TimeSpan.FromMilliseconds(100);

    /// <summary>Recordings that have ended stay here as long as their need, so that none is started twice.</summary>
    readonly Dictionary<RepairTarget, RecordingRun> _recordings = [];

    /// <summary>The incidents whose receivers know that a server is not recorded.</summary>
    readonly HashSet<(string Incident, InstanceId Server)> _notified = [];

    /// <summary>The split that was recorded last, and has taken the space of older data.</summary>
    Incident? _latest;

    /// <summary>The timestamp of the last clean-up; null before the first step.</summary>
    long? _expiredAt;

    /// <summary>Of several replicas only one records, because a server has few WAL senders.</summary>
    bool IsActive => store.Options.BytesMax > 0 && isLeader();

    /// <summary>Starts and ends recordings, and returns the time until the next call.</summary>
    public async Task<TimeSpan> StepAsync()
    {
        if (_expiredAt is not { } expiredAt)
        {
            CleanUp(() => BranchDirectory.CloseInterrupted(store.Root, time.GetUtcNow()));
            CleanUp(store.DeleteUnfinished);
            CleanUp(store.FindInherited);
            CleanUp(ended.AddStored);
            _expiredAt = time.GetTimestamp();
        }
        else if (time.GetElapsedTime(expiredAt) >= ExpiryInterval)
        {
            _expiredAt = time.GetTimestamp();
            CleanUp(store.DeleteExpired);
            unreplicated.Prune(feed);
        }
        var interval = PollInterval;
        foreach (var snapshot in feed.Newest.Values)
        {
            var exportsRows = saving(snapshot.Cluster).RecordsUnreplicatedWal;
            if (exportsRows && snapshot.View.Members.Count > 1)
                interval = ShortPollInterval;
            if (exportsRows || _recordings.Count > 0 || snapshot.FindSplit() is not null)
                await UpdateAsync(snapshot, exportsRows);
        }
        foreach (var target in _recordings.Keys.Where(IsOver).ToArray())
            await StopAsync(target);
        ReportDisplaced();
        return interval;
    }

    /// <summary>Stops all at once, because ending one may take the whole time that the service has to stop.</summary>
    public Task StopAllAsync() => Task.WhenAll(_recordings.Keys.ToArray().Select(StopAsync));

    /// <summary>A primary that does not answer keeps its recording: its clients may still commit.</summary>
    async Task UpdateAsync(ClusterSnapshot snapshot, bool exportsRows)
    {
        var (view, split) = (snapshot.View, snapshot.FindSplit());
        _latest = split ?? _latest;
        var isContinuous = saving(snapshot.Cluster).RecordsContinuously;
        foreach (var primary in view.Primaries)
        {
            var wal = exportsRows ? unreplicated.Update(snapshot, primary) : null;
            if (!IsActive || RepairCaseFinder.Target(view, primary) is not { } target)
                continue;
            var run = _recordings.GetValueOrDefault(target);
            var need = RecordingNeed.Decide(run?.Recording.Need, view, primary.Id, split, wal, isContinuous);
            // A split gives a recording that has failed another attempt.
            if (need is null || (need.IsSplit && run is { HasEnded: true, Recording.Need.IsSplit: false }))
                await StopAsync(target);
            else if (run is null)
                Start(target, need, view.Primaries.Count, exportsRows);
            else
            {
                run.Recording.Need = need;
                ReportFailure(run, snapshot);
            }
        }
    }

    void Start(RepairTarget target, RecordingNeed need, int primaries, bool exportsRows)
    {
        var share = store.Options.BytesMax / (primaries + (exportsRows ? 1 : 0));
        var recording = new WalRecording(target, need, store.Root, time)
        {
            IsDecoded = exportsRows,
            Share = new(store, share),
            Limits = new(
                () => FindView(target)?[target.Instance] is { IsShuttingDown: true },
                () => FindView(target) is { } view ? RecordingNeed.CountSpareSenders(view) : RecordingNeed.SpareSenders
            ),
        };
        if (need.IsSplit || saving(target.Cluster).RecordsContinuously)
            LogStarted(target.Cluster, target.Instance, store.Root);
        else
            LogUnreplicated(target.Cluster, target.Instance, need.From, store.Root);
        var run = _recordings[target] = new RecordingRun(recording, feed, lookup, time, logger);
        run.Start(ended);
    }

    ClusterView? FindView(RepairTarget target) => feed.Newest.GetValueOrDefault(target.Cluster)?.View;

    bool IsOver(RepairTarget target) =>
        !IsActive
        || FindView(target)?[target.Instance] is not { } member
        || (
            _recordings[target] is { HasEnded: true } run
            && (run.IsServerGone || run.IsDueAgain || member.KnownStart != target.StartedAt)
        );

    async Task StopAsync(RepairTarget target)
    {
        if (_recordings.Remove(target, out var run))
            await run.DisposeAsync();
    }

    /// <summary>Only an incident that fires has receivers.</summary>
    void ReportFailure(RecordingRun run, ClusterSnapshot snapshot)
    {
        var incident = snapshot.FindSplit() ?? snapshot.Incidents.FirstOrDefault(IsAboutReplication);
        if (run.Failure is not { } why || incident is null)
            return;
        var instance = run.Recording.Target.Instance;
        if (!_notified.Add((incident.Key, instance)))
            return;
        Notify(incident, $"The WAL of {instance} is not recorded, so a rewind would lose its rows: {why}");

        static bool IsAboutReplication(Incident one) =>
            one is { Phase: IncidentPhase.Firing, Code: VerdictCode.ReplicationBroken };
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
            Notify(split, $"Old data of earlier incidents was deleted for space: {string.Join(", ", deleted)}.");
    }

    void Notify(Incident incident, string text)
    {
        var next =
            incident.Code is VerdictCode.MultiplePrimaries
                ? $"Save the rows: primacy divergence {incident.Cluster} --export DIR"
                : "Restore the replication before any failover";
        notify(incident, new(text, next));
    }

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
        Level = LogLevel.Information,
        Message = "{Cluster}: a member lacks the WAL of {Instance} after {Position}, recording it in {Directory}"
    )]
    partial void LogUnreplicated(string cluster, InstanceId instance, Lsn position, string directory);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Directory} was deleted, because a newer split needs its space"
    )]
    partial void LogDisplaced(string directory);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Updating {Directory} failed: {Reason}")]
    partial void LogNotUpdated(string directory, string reason);
}
