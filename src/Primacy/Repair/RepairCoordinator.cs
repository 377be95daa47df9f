using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Proposes plans for split clusters, and starts their runs once they are approved, by an operator with their hash. A
/// cluster has one run at a time; after a restart, only its wait for the result is resumed.
/// </summary>
internal sealed class RepairCoordinator(
    SnapshotFeed feed,
    AvailableActionsProvider actions,
    ApprovedPlans approved,
    RepairPolicy policy,
    RepairLog log,
    RepairTimeouts timeouts,
    TimeProvider time
) : IAsyncDisposable
{
    readonly CancellationTokenSource _stop = new();
    readonly RecentPlans _recentPlans = new();
    readonly Lock _gate = new();
    Task _resuming = Task.CompletedTask;

    public RepairPolicy Policy => policy;

    /// <summary>Resumes the runs that only waited when the process ended, and interrupts the others.</summary>
    public void RestoreRuns()
    {
        actions.Tools.Recorder?.CloseInterrupted();
        List<Task> resuming = [];
        foreach (var run in log.GetUnfinishedRuns())
        {
            if (run.IsVerifying)
                resuming.Add(ResumeAsync(run));
            else
                CloseInterrupted(run);
        }
        _resuming = Task.WhenAll(resuming);
    }

    /// <summary>Returns the current plan; null if the cluster has not been observed.</summary>
    public Task<RepairStatus?> GetStatusAsync(string cluster, string? keep, CancellationToken cancellation) =>
        GetStatusAsync(cluster, keep, actions.GetRecentAsync, cancellation);

    /// <summary>
    /// Returns the current plan without waiting, for a page; null until the available fences have been checked.
    /// </summary>
    public RepairStatus? GetCachedStatus(ClusterSnapshot snapshot) =>
        FindCase(snapshot, null) switch
        {
            RepairCaseResult.Open { Case: var repairCase } => actions.GetShown(repairCase) is { } found
                ? CreateStatus(snapshot, Plan(repairCase, found))
                : null,
            RepairCaseResult.Refused refused => CreateStatus(snapshot, new PlanResult.Refused(refused.Refusals)),
            _ => throw new System.Diagnostics.UnreachableException(),
        };

    /// <inheritdoc cref="RepairLog.GetLatestRun"/>
    public RepairRun? GetLatestRun(string cluster) => log.GetLatestRun(cluster);

    /// <summary>Starts the approved plan, unless it has changed or may not be carried out.</summary>
    /// <exception cref="JournalException">The run cannot be saved, so nothing is done.</exception>
    public async Task<OperationResult<RepairRun>> ApproveAsync(PlanApproval approval, CancellationToken cancellation)
    {
        if (!feed.Newest.ContainsKey(approval.Cluster))
            return NotFound(approval);
        if (Objections(approval) is { Count: > 0 } objections)
            return Reject(objections);
        if (await GetStatusAsync(approval.Cluster, approval.Keep, actions.QueryAsync, cancellation) is not { } status)
            return NotFound(approval);
        if (status.Proposal is PlanResult.Refused { Refusals: var refusals })
            return Reject(["There is currently no plan.", .. refusals.Select(one => $"{one.Reason} {one.Remedy}")]);
        var (plan, hash) = (status.Plan!, status.Hash);
        if (hash != approval.Hash)
            return Reject([
                $"The plan has changed, its hash is now {hash}: review it and approve it again.",
                .. _recentPlans.DescribeChanges(approval.Hash, plan),
            ]);
        return Start(plan, approval with { EarlierVetoes = log.InstructionsFor(approval.Cluster).Vetoes });
    }

    /// <summary>Starts a plan that was just created, unless it may not be carried out.</summary>
    /// <exception cref="JournalException">The run cannot be saved, so nothing is done.</exception>
    public OperationResult<RepairRun> Start(RepairPlan plan, PlanApproval approval)
    {
        lock (_gate)
        {
            // Checked again, since another run may have started in the meantime.
            if (Objections(approval) is { Count: > 0 } late)
                return Reject(late);
            return new OperationResult<RepairRun>.Succeeded(StartRun(plan, approval));
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested)
            return;
        await _stop.CancelAsync();
        await _resuming;
        _stop.Dispose();
    }

    static OperationResult<RepairRun>.NotFound NotFound(PlanApproval approval) =>
        new($"There is no cluster '{approval.Cluster}', or it has not been checked yet.");

    static OperationResult<RepairRun>.Rejected Reject(EquatableArray<string> reasons) => new(reasons);

    async Task<RepairStatus?> GetStatusAsync(
        string cluster,
        string? keep,
        Func<RepairCase, CancellationToken, Task<AvailableActions>> getActions,
        CancellationToken cancellation
    )
    {
        if (feed.Newest.GetValueOrDefault(cluster) is not { } snapshot)
            return null;
        var proposal = FindCase(snapshot, keep) switch
        {
            RepairCaseResult.Open open => Plan(open.Case, await getActions(open.Case, cancellation)),
            RepairCaseResult.Refused refused => new PlanResult.Refused(refused.Refusals),
            _ => throw new System.Diagnostics.UnreachableException(),
        };
        return CreateStatus(snapshot, proposal);
    }

    RepairCaseResult FindCase(ClusterSnapshot snapshot, string? keep)
    {
        var found = RepairCaseFinder.Find(
            snapshot.View,
            snapshot.Assessment,
            snapshot.Incidents,
            keep,
            actions.Tools.Lookup?.ManagersOf(snapshot.Cluster).InPods is true
        );
        if (found is not RepairCaseResult.Open { Case: var open } || snapshot.Ledger is not { } ledger)
            return found;
        var (merged, _) = ledger.CountMerges(open.Incident, open.LoserSide, open.Keep.Instance);
        return new RepairCaseResult.Open(open with { MergedCommits = merged });
    }

    /// <summary>Does not offer the deletion of a pod again if the server has returned from it as a primary.</summary>
    PlanResult Plan(RepairCase repairCase, AvailableActions available)
    {
        var (keep, loser) = (repairCase.Keep.Instance.Name, repairCase.Loser.Instance.Name);
        if (
            GetLatestRun(repairCase.Loser.Cluster) is { State: RepairRunState.NotVerified } last
            && (last.Incident, last.Keep, last.Loser) == (repairCase.Incident, keep, loser)
            && last.Steps.Any(step => step is { Slug: "fence", Method: PodFence.Slug, State: RepairStepState.Done })
        )
        {
            var pods = (repairCase.Pods?.Members ?? []).Prepend(repairCase.Loser).Select(one => one.Instance);
            available = available.WithoutRestart(
                new(
                    $"The pod of {loser} was deleted after {last.StartedAt:HH:mm:ss} UTC, and has started as a primary again.",
                    $"Make sure that {keep} is ready and can be reached from there, and then run in their namespace: "
                        + $"kubectl delete pod {string.Join(' ', pods)}"
                )
            );
        }
        return Planner.Plan(repairCase, available);
    }

    EquatableArray<string> Objections(PlanApproval approval) =>
        [
            .. new[]
            {
                policy.FindObjection(approval.Cluster),
                PlanApproval.CheckReason(approval.Reason),
                FindRunInProgress(approval.Cluster),
            }.OfType<string>(),
        ];

    /// <summary>
    /// A run that only waits for its result blocks no other: the next approval replaces it. Otherwise clients could
    /// write to a loser that has returned until the wait is over.
    /// </summary>
    string? FindRunInProgress(string cluster) =>
        GetLatestRun(cluster) is { State: RepairRunState.Running, IsVerifying: false } last
            ? $"A repair of {cluster} has been in progress since {last.StartedAt:HH:mm:ss} UTC."
            : null;

    RepairRun StartRun(RepairPlan plan, PlanApproval approval)
    {
        var id = Guid.NewGuid().ToString("N")[..12];
        var started = PlanRun.Start(id, plan, approval, GetLatestRun(approval.Cluster), time.GetUtcNow());
        var run = started.Record;
        var repeated = approval.Attempt > 1 ? $" (attempt {approval.Attempt} under the same approval)" : "";
        log.Write(run, "repair.approve", $"plan {run.Hash}{repeated}: keep {run.Keep}, stop {run.Loser}: {run.Reason}");
        approved.Add(started);
        return run;
    }

    async Task ResumeAsync(RepairRun run)
    {
        try
        {
            var view = await WaitForViewAsync(run.Cluster);
            lock (_gate)
            {
                if (
                    GetLatestRun(run.Cluster)?.Id != run.Id
                    || view is null
                    || PlanRun.Resume(run, view, time.GetUtcNow()) is not { } resumed
                )
                {
                    CloseInterrupted(run);
                    return;
                }
                log.Remember(resumed.Record);
                approved.Add(resumed);
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested) { }
        catch (JournalException fault)
        {
            log.LogFailed(fault, run.Cluster, run.Id);
        }
    }

    /// <summary>
    /// Waits for the first check of a cluster, which may have to be discovered first; null if there is none in time.
    /// </summary>
    async Task<ClusterView?> WaitForViewAsync(string cluster)
    {
        using var limit = new Deadline(timeouts.Restart, time, _stop.Token);
        try
        {
            await foreach (var all in feed.ReadAllAsync(limit.Token))
            {
                if (all.GetValueOrDefault(cluster) is { IsComplete: true } snapshot)
                    return snapshot.View;
            }
        }
        catch (OperationCanceledException) when (!_stop.IsCancellationRequested) { }
        return null;
    }

    /// <summary>Ends a run that was in progress when the process ended.</summary>
    void CloseInterrupted(RepairRun run) => log.End(run.AsInterrupted(time.GetUtcNow()), "repair.interrupted");

    RepairStatus CreateStatus(ClusterSnapshot snapshot, PlanResult proposal)
    {
        var run = GetLatestRun(snapshot.Cluster);
        var objection = policy.FindObjection(snapshot.Cluster) ?? FindRunInProgress(snapshot.Cluster);
        var mode = policy.GetMode(snapshot.Cluster);
        if (proposal is PlanResult.Ready { Plan.Case.LoserSide.IsFenced: true } ready && log.HasSavedRows(snapshot))
            proposal = new PlanResult.Ready(ready.Plan.AfterSaving());
        var status = new RepairStatus(snapshot.Cluster, snapshot.View.At, proposal, mode, objection, run);
        if (status is { Plan: { } plan, Hash: { } hash })
            _recentPlans.Add(hash, plan);
        return status;
    }
}
