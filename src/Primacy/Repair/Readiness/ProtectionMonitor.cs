using System.Collections.Concurrent;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Notifications.Muting;
using Primacy.Repair.Automation;
using Primacy.Repair.Fencing;
using Primacy.Saving;
using Primacy.Saving.CatchUp;
using Primacy.Saving.Copies;

namespace Primacy.Repair.Readiness;

/// <summary>Stores <see cref="ProtectionTracker.MetBefore"/>. It throws <see cref="JournalException"/>.</summary>
internal interface IProtectionStore
{
    EquatableArray<string> Load(string cluster);

    /// <summary>Adds requirements to those that are stored, and deletes others.</summary>
    void Change(string cluster, EquatableArray<string> met, EquatableArray<string> forgotten);
}

/// <summary>Steps the <see cref="ProtectionTracker"/> of each cluster. It queries no server.</summary>
internal sealed partial class ProtectionMonitor(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairPolicy policy,
    RepairContextReader contexts,
    ActiveMutes mutes,
    RepairReadinessMonitor readiness,
    RepairReadinessCheck check,
    IProtectionStore store,
    SplitStore copies,
    KeptSessions sessions,
    CatchUpListenerState catchUp,
    TimeProvider time,
    ILogger<ProtectionMonitor> logger
)
{
    static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    /// <summary>The pause between two listings of the saved copies.</summary>
    static readonly TimeSpan SharesInterval = TimeSpan.FromSeconds(10);

    readonly ConcurrentDictionary<string, ProtectionTracker> _trackers = new();

    /// <summary>The requirements that the journal is known to have.</summary>
    readonly Dictionary<string, EquatableArray<string>> _stored = [];

    readonly Lock _sharesGate = new();
    (SharePolicy? Policy, long? ReadAt) _shares;

    /// <inheritdoc cref="ProtectionLookup"/>
    public ProtectionTracker? Find(string cluster) => _trackers.GetValueOrDefault(cluster);

    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Interval, time);
        while (await timer.WaitForNextTickAsync(stop))
        {
            foreach (var removed in _trackers.Keys.Where(name => lookup.FindCluster(name) is null))
            {
                _trackers.TryRemove(removed, out _);
                _stored.Remove(removed);
            }
            var diskFault = copies.FindDiskFault();
            foreach (var cluster in lookup.Clusters)
            {
                if (feed.Newest.GetValueOrDefault(cluster.Name) is { IsComplete: true } snapshot)
                    Step(cluster, snapshot, diskFault);
            }
        }
    }

    /// <summary>Returns the protection that a check shows, without waiting for the next step.</summary>
    public ProtectionState? Judge(ClusterSnapshot snapshot, RepairReadiness checkResult) =>
        lookup.FindCluster(snapshot.Cluster) is { } cluster
            ? ProtectionState.Of(
                ReadFacts(cluster, snapshot, copies.FindDiskFault()) with
                {
                    Readiness = checkResult,
                    MetBefore = Find(cluster.Name)?.MetBefore ?? [],
                }
            )
            : null;

    void Step(ClusterOptions cluster, ClusterSnapshot snapshot, string? diskFault)
    {
        var name = cluster.Name;
        var before = Find(name) ?? Synchronize(cluster, new(MetBefore: []));
        var after = _trackers[name] = Synchronize(cluster, before.Step(ReadFacts(cluster, snapshot, diskFault)));
        if (before.State is { } former && after.State is { } state && state.Level != former.Level)
            LogChanged(name, state.Title, state.Advice ?? "");
    }

    ProtectionFacts ReadFacts(ClusterOptions cluster, ClusterSnapshot snapshot, string? diskFault)
    {
        var name = cluster.Name;
        var context = ReadContext(cluster) with { IsFollower = false, IsInMaintenance = IsInMaintenance(name) };
        return new(
            snapshot.View,
            snapshot.Assessment.Headline,
            context,
            readiness.GetLatest(name),
            check.SavesRows(name)
        )
        {
            Policy = snapshot.Sites?.Policy ?? cluster.Policy.Analysis,
            Sites = snapshot.Sites,
            StorageFault = snapshot.JournalError ?? diskFault ?? FindShortage(snapshot),
            OtherServices = sessions.ListOtherServices(name),
            CatchUp = catchUp.GetAccess(cluster),
        };
    }

    /// <summary>A single server cannot fail over, and so needs no share.</summary>
    string? FindShortage(ClusterSnapshot snapshot)
    {
        if (!check.SavesRows(snapshot.Cluster) || snapshot.View.Members.Count == 1)
            return null;
        lock (_sharesGate)
        {
            if (_shares.ReadAt is not { } readAt || time.GetElapsedTime(readAt) >= SharesInterval)
                _shares = (copies.TryReadShares() ?? _shares.Policy, time.GetTimestamp());
            return copies.FindShortage(snapshot.Cluster, _shares.Policy);
        }
    }

    /// <summary>Makes the tracker and the journal each have the requirements that the other has.</summary>
    ProtectionTracker Synchronize(ClusterOptions cluster, ProtectionTracker tracker)
    {
        var isStored = _stored.TryGetValue(cluster.Name, out var stored) && stored == tracker.MetBefore;
        if (isStored || cluster.Repair is RepairMode.Observe)
            return tracker;
        try
        {
            if (tracker.MetBefore.Count + stored.Count > 0)
                store.Change(cluster.Name, tracker.MetBefore, [.. stored.Except(tracker.MetBefore)]);
            _stored[cluster.Name] = store.Load(cluster.Name);
            return tracker with { MetBefore = _stored[cluster.Name] };
        }
        // The watcher reports errors of the journal. A warning must not depend on it, and the next step tries again.
        catch (JournalException)
        {
            return tracker;
        }
    }

    /// <summary>Earlier runs, which are in the journal, only matter to automation.</summary>
    RepairContext ReadContext(ClusterOptions cluster)
    {
        var configured = policy.ReadContext(cluster.Name);
        try
        {
            return configured.IsAutomatic ? contexts.ReadRuns(cluster.Name) : configured;
        }
        catch (JournalException)
        {
            return configured;
        }
    }

    bool IsInMaintenance(string cluster)
    {
        var now = time.GetUtcNow();
        var windows = mutes.Mutes.Recurring.Select(one => one.Newest(now)).Concat(mutes.Mutes.Windows);
        return windows.Any(one => one?.Cluster == cluster && one.PhaseAt(now) is MutePhase.Active);
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "{Cluster}: {State}. {Advice}")]
    partial void LogChanged(string cluster, string state, string advice);
}
