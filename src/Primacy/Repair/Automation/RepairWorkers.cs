using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Repair.Automation;

/// <summary>Keeps one worker for each cluster that has a split, a plan, a fence or a standing order.</summary>
internal sealed partial class RepairWorkers(
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairContextReader contexts,
    ApprovedPlans approved,
    RepairLog log,
    RepairPolicy policy,
    RepairNotifier notifier,
    Func<RepairWorker> createWorker,
    TimeProvider time,
    ILogger<RepairWorkers> logger
)
{
    /// <summary>A journal that fails again within this time causes no further notifications.</summary>
    static readonly TimeSpan ResumeAfter = TimeSpan.FromSeconds(5);

    static readonly TimeSpan IdleInterval = TimeSpan.FromSeconds(1);

    static readonly TimeSpan BusyInterval = TimeSpan.FromMilliseconds(50);

    readonly ConcurrentDictionary<string, RepairWorker> _workers = new();

    /// <summary>The clusters whose last step could not be written down.</summary>
    readonly ConcurrentDictionary<string, Suspension> _suspensions = new();

    /// <summary>The last advice that receivers got, by cluster. It outlasts a missed probe.</summary>
    readonly Dictionary<string, (string Incident, string Advice, DateTimeOffset HeldAt)> _notified = [];

    /// <summary>Completes when the effects that are in progress have ended.</summary>
    public Task Idle => Task.WhenAll(_workers.Values.Select(worker => worker.Idle));

    /// <summary>Lets each worker take a step, and waits until the next one is due.</summary>
    public async Task StepAsync(CancellationToken stop)
    {
        // A new primary ends the wait, since every moment before a fence loses commits.
        Task[] news = [feed.NextPrimary(), approved.NextNews()];
        var interval = Step(stop) ? BusyInterval : IdleInterval;
        using var pause = CancellationTokenSource.CreateLinkedTokenSource(stop);
        await Task.WhenAny([.. news, Task.Delay(interval, time, pause.Token)]);
        await pause.CancelAsync();
    }

    /// <summary>Interrupts the runs after the last step, and waits for all effects.</summary>
    public Task EndAsync()
    {
        foreach (var worker in _workers.Values)
            worker.End();
        return Idle;
    }

    /// <summary>Lets each worker take a step. Returns true while any has work.</summary>
    public bool Step(CancellationToken stop)
    {
        var (newest, isBusy) = (feed.Newest, false);
        foreach (var cluster in lookup.Clusters)
        {
            if (newest.GetValueOrDefault(cluster.Name) is { } snapshot)
                isBusy |= TryStep(cluster, snapshot, stop);
        }
        foreach (var orphan in approved.Waiting.Where(one => !newest.ContainsKey(one.Record.Cluster)))
        {
            approved.Remove(orphan);
            log.End(orphan.Record.AsInterrupted(time.GetUtcNow()), "repair.end");
        }
        foreach (var removed in _workers.Where(one => !newest.ContainsKey(one.Key)))
        {
            if (removed.Value is { State.Run: not null, Snapshot: { } last } worker)
                TryStepRemoved(worker, last, stop);
            else if (removed.Value.Idle.IsCompleted)
                _workers.TryRemove(removed);
        }
        return isBusy;
    }

    /// <inheritdoc cref="RepairWorker.Rearm"/>
    public void Rearm(string cluster) => _workers.GetValueOrDefault(cluster)?.Rearm();

    /// <inheritdoc cref="RepairState.FindUnverified"/>
    public InstanceId? FindFencing(string cluster) => _workers.GetValueOrDefault(cluster)?.State.FindUnverified();

    /// <summary>Returns the advice for a split whose repair the journal prevents; otherwise null.</summary>
    public RepairProgress? FindSuspension(string cluster) => _suspensions.GetValueOrDefault(cluster)?.Advice;

    /// <summary>Adds the objection to a plan whose approval could not be written down.</summary>
    public RepairStatus WithSuspension(RepairStatus status) =>
        status with
        {
            Objection = status.Objection ?? FindSuspension(status.Cluster)?.Next,
        };

    /// <summary>Returns the state of automation for a cluster; null if it is not configured.</summary>
    public AutomationStatus? GetStatus(ClusterOptions cluster)
    {
        if (cluster.Repair is not RepairMode.Protect)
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
            var status = AutomationStatus.Of(
                state,
                contexts.ReadRuns(cluster.Name),
                snapshot.View,
                snapshot.Assessment.Split
            );
            var fenced = snapshot.View.Primaries.Where(one => one.State!.IsFenced).Select(one => one.Id);
            return log.HasSavedRows(snapshot)
                ? status with
                {
                    Summary = fenced.Aggregate(status.Summary, PlatformAdvice.AfterSaving),
                }
                : status;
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
            if (FindKnownFault(cluster, snapshot) is { } error)
                Suspend(cluster, snapshot, error);
            else
                Resume(snapshot);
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

    void TryStepRemoved(RepairWorker worker, ClusterSnapshot last, CancellationToken stop)
    {
        try
        {
            worker.StepRemoved(last, stop);
        }
        // The next step tries again. The cluster has no status that could show a suspension.
        catch (JournalException) { }
        catch (Exception fault)
        {
            LogFailed(fault, last.Cluster);
        }
    }

    /// <summary>Automation finds other faults by its own entries, but an operator must know in advance.</summary>
    string? FindKnownFault(ClusterOptions cluster, ClusterSnapshot snapshot) =>
        (snapshot.JournalError, log.Reserve) switch
        {
            ({ } error, ReserveState.Spent) => $"No reserve of disk space is left. {error}",
            ({ } error, ReserveState.Unused) when cluster.Repair is not RepairMode.Protect => error,
            _ => null,
        };

    /// <summary>Ends a suspension, and takes back the request to fence by hand if no one has followed it.</summary>
    void Resume(ClusterSnapshot snapshot)
    {
        var (cluster, now) = (snapshot.Cluster, snapshot.View.At);
        _suspensions.TryRemove(cluster, out _);
        if (!_notified.TryGetValue(cluster, out var told))
            return;
        // Without a decision, no write is tried, and so the journal may still fail.
        var mayFail =
            snapshot.JournalError is not null || _workers.GetValueOrDefault(cluster)?.Decision is { IsWaiting: true };
        if (mayFail || snapshot.Assessment.Split is not { Recommendation.IsPending: false, Split.Sides: var sides })
            _notified[cluster] = told with { HeldAt = now };
        else if (now - told.HeldAt >= ResumeAfter)
        {
            _notified.Remove(cluster);
            if (snapshot.FindSplit()?.Key == told.Incident && sides.Count(side => !side.IsFenced) > 1)
                notifier.Notify(cluster, told.Incident, SuspendedRepair.Resumed(cluster));
        }
    }

    /// <summary>Notifies the receivers of a split once for each advice, if this replica would otherwise act.</summary>
    void Suspend(ClusterOptions cluster, ClusterSnapshot snapshot, string fault)
    {
        var mayAct = policy.FindObjection(cluster.Name) is null && !cluster.RepairOptions.IsShadow;
        var worker = _workers.GetValueOrDefault(cluster.Name);
        // A fence whose intent was the last entry that fitted is still carried out.
        var isFencing = worker is { Idle.IsCompleted: false } && worker.State.FindUnverified() is not null;
        var incident = mayAct && !isFencing ? snapshot.FindSplit()?.Key : null;
        var advice = incident is null
            ? null
            : SuspendedRepair.Describe(fault, snapshot.View, snapshot.Assessment.Split, worker?.Decision);
        _suspensions[cluster.Name] = new(fault, advice);
        if (incident is null || advice is null)
            return;
        var told = _notified.GetValueOrDefault(cluster.Name);
        _notified[cluster.Name] = (incident, advice.Next, snapshot.View.At);
        if ((told.Incident, told.Advice) != (incident, advice.Next))
            notifier.Notify(cluster.Name, incident, advice);
    }

    bool HasWork(ClusterOptions cluster, ClusterSnapshot snapshot) =>
        _workers.GetValueOrDefault(cluster.Name)?.State
            is { Split: not null }
                or { Run: not null }
                or { Pending.Count: > 0 }
                or { Routers.IsIdle: false }
        || (_workers.GetValueOrDefault(cluster.Name)?.State ?? RepairState.Initial).FollowsDetachedStandby(
            snapshot.View,
            cluster.Repair
        )
        || approved.Find(cluster.Name) is not null
        || log.Instructions.GetValueOrDefault(cluster.Name)?.Order is not null
        || (
            cluster.Repair is not RepairMode.Observe
            && (
                snapshot.FindSplit() is not null
                || _workers.GetValueOrDefault(cluster.Name)?.State.RetriesGap(snapshot.View, cluster.RepairOptions)
                    is true
                || _workers
                    .GetValueOrDefault(cluster.Name)
                    ?.State.HasGapToNotify(snapshot.View, snapshot.Incidents, snapshot.Losses)
                    is true
                || HasUnfinishedGap(cluster, snapshot.View)
                || RepairStateMachine.HasWork(snapshot.View, cluster.RepairOptions, lookup.FindPodStates(cluster.Name))
            )
        );

    bool HasUnfinishedGap(ClusterOptions cluster, ClusterView view) =>
        log.Instructions.GetValueOrDefault(cluster.Name) is { Gaps: var stored }
        && stored.Planned.Any(one => SequenceGaps.IsUnfinished(view, one.Instance, cluster.RepairOptions, stored));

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
