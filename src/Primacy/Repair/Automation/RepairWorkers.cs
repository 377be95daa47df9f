using System.Collections.Concurrent;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Repair.Automation;

/// <summary>Keeps one worker for each cluster that has a split, a fence or a standing order.</summary>
internal sealed partial class RepairWorkers(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairContextReader contexts,
    RepairLog log,
    RepairPolicy policy,
    RepairNotifier notifier,
    Func<RepairWorker> createWorker,
    ILogger<RepairWorkers> logger
)
{
    readonly ConcurrentDictionary<string, RepairWorker> _workers = new();

    /// <summary>The clusters whose last step could not be written down.</summary>
    readonly ConcurrentDictionary<string, Suspension> _suspensions = new();

    /// <summary>The last advice that receivers got, by cluster. It outlasts a missed probe.</summary>
    readonly Dictionary<string, (string Incident, string Advice)> _notified = [];

    /// <summary>Completes when no effect is in progress.</summary>
    public Task Idle => Task.WhenAll(_workers.Values.Select(worker => worker.Idle));

    /// <summary>Lets each worker take a step. Returns true while any has work.</summary>
    public bool Step(CancellationToken stop)
    {
        var (newest, isBusy) = (feed.Newest, false);
        foreach (var cluster in lookup.Clusters)
        {
            if (newest.GetValueOrDefault(cluster.Name) is { } snapshot)
                isBusy |= TryStep(cluster, snapshot, stop);
        }
        foreach (var removed in _workers.Where(one => !newest.ContainsKey(one.Key) && one.Value.Idle.IsCompleted))
            _workers.TryRemove(removed);
        return isBusy;
    }

    /// <inheritdoc cref="RepairWorker.Rearm"/>
    public void Rearm(string cluster) => _workers.GetValueOrDefault(cluster)?.Rearm();

    /// <inheritdoc cref="RepairState.FindUnverified"/>
    public InstanceId? FindFencing(string cluster) => _workers.GetValueOrDefault(cluster)?.State.FindUnverified();

    /// <summary>Returns the advice for a split whose repair the journal prevents; otherwise null.</summary>
    public RepairProgress? FindSuspension(string cluster) => _suspensions.GetValueOrDefault(cluster)?.Advice;

    /// <summary>Returns the state of automation for a cluster; null if it is not configured.</summary>
    public AutomationStatus? GetStatus(ClusterOptions cluster)
    {
        if (!AutomationRules.Of(cluster.Repair).IsAutomatic)
            return null;
        if (feed.Newest.GetValueOrDefault(cluster.Name) is not { } snapshot)
            return new(AutomationState.Waiting, $"{cluster.Name} has not been checked yet.");
        if (snapshot is { Sites.Conflict: not null, Assessment.Split: null })
            return new(AutomationState.Declined, "Primacy fences nothing across sites, because this may be a drill.");
        if (_suspensions.TryGetValue(cluster.Name, out var suspension))
            return suspension.Status;
        try
        {
            var state = _workers.GetValueOrDefault(cluster.Name)?.State ?? RepairState.Initial;
            return AutomationStatus.Of(
                state,
                contexts.ReadRuns(cluster.Name),
                snapshot.View,
                snapshot.Assessment.Split
            );
        }
        catch (JournalException fault)
        {
            return new Suspension(fault.Message).Status;
        }
    }

    bool TryStep(ClusterOptions cluster, ClusterSnapshot snapshot, CancellationToken stop)
    {
        try
        {
            var hasWork = HasWork(cluster, snapshot);
            if (hasWork)
                _workers.GetOrAdd(cluster.Name, _ => createWorker()).Step(snapshot, stop);
            // A plan records WAL before its fence, which needs more space than the journal has in reserve.
            if (snapshot.JournalError is { } error && !AutomationRules.Of(cluster.Repair).FencesFirst)
                Suspend(cluster, snapshot, error);
            else
                _suspensions.TryRemove(cluster.Name, out _);
            return hasWork;
        }
        // Nothing is done that cannot be written down.
        catch (JournalException fault)
        {
            Suspend(cluster, snapshot, fault.Message);
            return false;
        }
        // A defect must end neither the repairs of other clusters, nor monitoring in the middle of a split.
        catch (Exception fault)
        {
            LogFailed(fault, cluster.Name);
            return false;
        }
    }

    /// <summary>Notifies the receivers of a split once for each advice, if this replica would otherwise act.</summary>
    void Suspend(ClusterOptions cluster, ClusterSnapshot snapshot, string fault)
    {
        var mayAct = policy.FindObjection(cluster.Name) is null && !cluster.RepairOptions.IsShadow;
        var incident = mayAct ? snapshot.FindSplit()?.Key : null;
        var decision = _workers.GetValueOrDefault(cluster.Name)?.Decision;
        var advice = incident is null
            ? null
            : SuspendedRepair.Describe(fault, snapshot.View, snapshot.Assessment.Split, decision);
        _suspensions[cluster.Name] = new(fault, advice);
        if (incident is null || advice is null || _notified.GetValueOrDefault(cluster.Name) == (incident, advice.Next))
            return;
        _notified[cluster.Name] = (incident, advice.Next);
        notifier.Notify(cluster.Name, incident, advice);
    }

    bool HasWork(ClusterOptions cluster, ClusterSnapshot snapshot) =>
        _workers.GetValueOrDefault(cluster.Name)?.State is { Split: not null } or { Pending.Count: > 0 }
        || log.Instructions.GetValueOrDefault(cluster.Name)?.Order is not null
        || (
            cluster.Repair is not RepairMode.Observe
            && (snapshot.FindSplit() is not null || RepairStateMachine.HasWork(snapshot.View, cluster.RepairOptions))
        );

    [LoggerMessage(Level = LogLevel.Error, Message = "{Cluster}: deciding about a repair failed unexpectedly")]
    partial void LogFailed(Exception fault, string cluster);

    sealed record Suspension(string Fault, RepairProgress? Advice = null)
    {
        public AutomationStatus Status =>
            new(
                AutomationState.Disarmed,
                Advice is null
                    ? $"Automation is off while the journal fails: {Fault}"
                    : $"{Advice.Summary} {Advice.Next}"
            );
    }
}
