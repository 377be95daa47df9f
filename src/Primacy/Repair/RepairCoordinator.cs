using System.Collections.Concurrent;
using Primacy.Monitoring;
using Primacy.Notifications.Muting;
using Primacy.Repair.Fencing;

namespace Primacy.Repair;

/// <summary>
/// Proposes plans for split clusters, and carries them out once an operator has approved them by hash. A cluster has
/// one run at a time; after a restart, only its wait for the result is resumed.
/// </summary>
internal sealed class RepairCoordinator(
    SnapshotFeed feed,
    AvailableActionsProvider actions,
    RepairPolicy policy,
    RepairLog log,
    RepairTimeouts timeouts,
    TimeProvider time
) : IAsyncDisposable
{
    readonly CancellationTokenSource _stop = new();
    readonly ConcurrentDictionary<string, ActiveRun> _running = new();
    readonly RecentPlans _recentPlans = new();
    readonly Lock _gate = new();
    Task _resuming = Task.CompletedTask;

    public RepairPolicy Policy => policy;

    /// <summary>The runs of all clusters that are in progress.</summary>
    public IEnumerable<RepairRun> Running =>
        _running.Values.Select(one => one.Executor.Run).Where(run => run.State is RepairRunState.Running);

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
                log.CloseInterrupted(run);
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
        return Start(plan, approval with { Veto = WatchForVeto(plan.Case) });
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
        await Task.WhenAll(_running.Values.Select(run => run.Task));
        _stop.Dispose();
    }

    /// <summary>An approval overrules an earlier veto, but not a later one.</summary>
    ObjectionCheck WatchForVeto(RepairCase approved)
    {
        var earlier = log.InstructionsFor(approved.Loser.Cluster).Vetoes;
        return () =>
            log.InstructionsFor(approved.Loser.Cluster) is var known
            && known.Vetoes > earlier
            && known.VetoedIncident == approved.Incident
                ? $"{known.VetoedBy} vetoed it."
                : null;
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

    RepairCaseResult FindCase(ClusterSnapshot snapshot, string? keep) =>
        RepairCaseFinder.Find(
            snapshot.View,
            snapshot.Assessment,
            snapshot.Incidents,
            keep,
            actions.Tools.Lookup?.ManagersOf(snapshot.Cluster).InPods is true
        );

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
        var run = new RepairRun
        {
            Id = Guid.NewGuid().ToString("N")[..12],
            Cluster = approval.Cluster,
            Incident = plan.Case.Incident,
            Hash = approval.Hash,
            Keep = plan.Case.Keep.Instance.Name,
            Loser = plan.Case.Loser.Instance.Name,
            Actor = approval.Actor,
            Reason = approval.Reason.Trim(),
            StartedAt = time.GetUtcNow(),
            Steps = [.. plan.Steps.Select(RepairRunStep.FromPlan)],
            IsRetry =
                plan.NeedsRows
                && GetLatestRun(approval.Cluster) is { IsRetriedOnFailure: true } last
                && last.Incident == plan.Case.Incident,
            IsRetriedOnFailure = plan.NeedsRows,
            WasFenced = plan.Case.LoserSide.IsFenced,
            RemainingWork = plan.Rejoins ? [] : plan.RemainingWork,
            LeavesMerge = !plan.Rejoins && plan.LeavesMerge,
        };
        var repeated = approval.Attempt > 1 ? $" (attempt {approval.Attempt} under the same approval)" : "";
        log.Write(run, "repair.approve", $"plan {run.Hash}{repeated}: keep {run.Keep}, stop {run.Loser}: {run.Reason}");
        Launch(run, plan, approval);
        return run;
    }

    /// <summary>Waits for the first check of the cluster, which may have to be discovered first.</summary>
    async Task ResumeAsync(RepairRun run)
    {
        try
        {
            var snapshot = await feed.WaitForAsync(
                run.Cluster,
                one => one.IsComplete ? one : null,
                timeouts.Restart,
                time,
                _stop.Token
            );
            lock (_gate)
            {
                if (
                    GetLatestRun(run.Cluster)?.Id != run.Id
                    || snapshot is null
                    || ResumedPlan.Of(run, snapshot.View) is not { } plan
                )
                {
                    log.CloseInterrupted(run);
                    return;
                }
                run = run with { RemainingWork = plan.RemainingWork };
                log.Remember(run);
                Launch(run, plan, new(run.Cluster, run.Hash, run.Keep, run.Reason, run.Actor));
            }
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested) { }
        catch (JournalException fault)
        {
            log.LogFailed(fault, run.Cluster, run.Id);
        }
    }

    void Launch(RepairRun run, RepairPlan plan, PlanApproval approval)
    {
        var started = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        foreach (var other in _running.Values.Where(other => other.Executor.Run.Cluster == run.Cluster))
            other.Replaced.Cancel();
        var replaced = new CancellationTokenSource();
        var approved = new ApprovedRun(plan, run, approval.Veto, replaced.Token);
        var executor = new PlanExecutor(approved, feed, actions.Tools, policy, log, timeouts, time);
        _running[run.Id] = new(executor, replaced, RunAsync(executor, plan, approval, started.Task));
        started.SetResult();
    }

    async Task RunAsync(PlanExecutor executor, RepairPlan plan, PlanApproval approval, Task started)
    {
        await started;
        try
        {
            await executor.RunAsync(_stop.Token);
            if (executor.Run is { IsAutomatic: false, State: RepairRunState.Stopped or RepairRunState.NotVerified })
                await RepeatAsync(executor.Run, plan, approval);
        }
        catch (OperationCanceledException) when (_stop.IsCancellationRequested) { }
        // Nothing awaits a run, so an unexpected error would be lost otherwise.
        catch (Exception error)
        {
            log.LogFailed(error, executor.Run.Cluster, executor.Run.Id);
        }
        finally
        {
            // No other run could start otherwise.
            var last = executor.Run;
            log.Remember(last.State is RepairRunState.Running ? last.AsInterrupted(time.GetUtcNow()) : last);
            _running.TryRemove(last.Id, out _);
        }
    }

    /// <summary>After a failed replacement of pods, starts the next plan that its approval covers.</summary>
    async Task RepeatAsync(RepairRun failed, RepairPlan plan, PlanApproval approval)
    {
        if (plan.Case.Pods is null || approval.Attempt >= PlanRetry.AttemptsMax)
            return;
        log.Remember(failed);
        for (var started = time.GetTimestamp(); time.GetElapsedTime(started) < timeouts.Restart; )
        {
            await Task.Delay(timeouts.Retry, time, _stop.Token);
            var isOverruled = GetLatestRun(failed.Cluster)?.Id != failed.Id || approval.Veto() is not null;
            if (isOverruled || feed.Newest.GetValueOrDefault(failed.Cluster) is not { } snapshot)
                return;
            if (
                FindCase(snapshot, approval.Keep) is RepairCaseResult.Open { Case: var current }
                && actions.GetCached(current) is { } available
                && Planner.Plan(current, available) is PlanResult.Ready { Plan: var next }
                && PlanRetry.IsCoveredBy(plan, next)
            )
                Start(next, approval with { Hash = RepairStatus.HashOf(next), Attempt = approval.Attempt + 1 });
        }
    }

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

    sealed record ActiveRun(PlanExecutor Executor, CancellationTokenSource Replaced, Task Task);
}

/// <summary>An operator's approval of a plan.</summary>
/// <param name="Hash">The hash of the plan that the operator has reviewed.</param>
/// <param name="Keep">The primary to keep, if the operator has chosen it; null if the evidence decides.</param>
/// <param name="Reason">The reason, for the audit log.</param>
internal sealed record PlanApproval(string Cluster, string Hash, string? Keep, string Reason, Actor Actor)
{
    public const int ReasonMax = 1000;

    /// <summary>The number of the run under this approval: see <see cref="PlanRetry.IsCoveredBy"/>.</summary>
    public int Attempt { get; init; } = 1;

    /// <inheritdoc cref="ApprovedRun.Veto"/>
    public ObjectionCheck Veto { get; init; } = () => null;

    /// <summary>Returns why a text is not accepted as the reason for an action; null if it is.</summary>
    public static string? CheckReason(string reason) =>
        string.IsNullOrWhiteSpace(reason) ? "A reason is required for the audit log."
        : reason.Length > ReasonMax ? $"The reason is longer than {ReasonMax} characters."
        : null;
}
