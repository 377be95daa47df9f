using Primacy.Monitoring;

namespace Primacy.Repair;

/// <summary>Checks whether the next step of a run may begin. It changes nothing.</summary>
/// <remarks>
/// Without a fence by SQL, the limit of the loss is compared with the last count before the server is stopped. Later
/// commits are in the recording.
/// </remarks>
internal sealed class StepGuard(
    ApprovedRun approved,
    PlanProgress progress,
    RepairTools tools,
    RepairPolicy policy,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    RepairPlan Plan => progress.Plan;

    RepairRun Run => approved.Start;

    RepairOptions Options => tools.Lookup?.OptionsOf(Run.Cluster) ?? RepairOptions.Default;

    /// <summary>
    /// Waits before a step that restarts the loser until it would return as a standby. Returns why the plan ends
    /// instead; null to go on. The fence by SQL is kept up meanwhile.
    /// </summary>
    public async Task<string?> AwaitLastingResultAsync(PlanStep step, Action<string> logWait, CancellationToken stop)
    {
        if (step.Kind is PlanStepKind.Rejoin && IsGuarded(step))
            return await AwaitRejoinAsync(step, logWait, stop);
        if (
            step.Kind is not PlanStepKind.Fence
            || tools.FindFence(step.Method) is not { Effect: FenceEffect.RestartsServer }
            || Plan.Steps.FirstOrDefault(one => one.Kind is PlanStepKind.Rejoin) is not { } rejoin
            || !tools.RejoinerOf(rejoin).IsPassive
        )
            return null;
        var isLogged = false;
        while (
            !IsWaitingHarmful
            && await tools.RejoinerOf(rejoin).FindWaitReasonAsync(Plan.Case.Loser, Plan.Case.Keep, stop) is { } reason
        )
        {
            if ((approved.Veto() ?? FindCurrentObjection(step)) is { } objection)
                return $"{objection} {reason}";
            if (!isLogged)
                logWait(reason);
            isLogged = true;
            await Task.Delay(timeouts.Retry, time, stop);
        }
        return null;
    }

    /// <summary>The loser may be stopped, and then no later plan can rejoin it. So an objection has to last.</summary>
    async Task<string?> AwaitRejoinAsync(PlanStep step, Action<string> logWait, CancellationToken stop)
    {
        var byHand = $"If {Run.Loser} is stopped, rejoin it by hand.";
        var started = time.GetTimestamp();
        var lastAllowed = started;
        string? logged = null;
        while (true)
        {
            var reason = await tools.RejoinerOf(step).FindWaitReasonAsync(Plan.Case.Loser, Plan.Case.Keep, stop);
            var objection = approved.Veto() ?? FindCurrentObjection(step);
            if (reason is null && (logged is null || objection is null))
                return null;
            if (objection is null)
                lastAllowed = time.GetTimestamp();
            else if (time.GetElapsedTime(lastAllowed) > timeouts.Observation)
                return $"{objection} {byHand}";
            if (time.GetElapsedTime(started) > Options.RejoinTimeout)
                return $"'rejoinTimeout' has passed. {reason ?? objection} {byHand}";
            if (reason is not null && reason != logged)
            {
                logWait(reason);
                logged = reason;
            }
            await Task.Delay(timeouts.Retry, time, stop);
        }
    }

    bool IsWaitingHarmful => progress.Newest is { View: var view } && PartitionWait.IsHarmful(Plan.Case, view, Options);

    /// <summary>Checks whether a step changes a server or is the precondition of such a change.</summary>
    public bool IsGuarded(PlanStep step) =>
        step.Kind is PlanStepKind.KeepBranch or PlanStepKind.Fence or PlanStepKind.MoveRouter
        || (step.Kind is PlanStepKind.Rejoin && !tools.RejoinerOf(step).IsPassive);

    /// <summary>Returns why a step may not start, by the configuration, the lease and a new observation.</summary>
    public async Task<string?> FindObjectionAsync(PlanStep step, CancellationToken stop)
    {
        if (!IsGuarded(step))
            return null;
        if ((FindGeneralObjection(step) ?? await FindExcessLossAsync(stop)) is { } objection)
            return objection;
        var since = time.GetUtcNow();
        if (
            await progress.WaitForAsync(one => one.View.At >= since ? one : null, timeouts.Observation, stop)
            is not { } snapshot
        )
            return NotChecked;
        if ((approved.Veto() ?? FindChange(step, snapshot)) is { } change)
            return change;
        // Clients that got in again may have written more than was recorded and counted.
        return progress.Fences is [.., var last] ? await last.FindBreachAsync(Plan.Case.Loser, stop) : null;
    }

    /// <summary>
    /// Compares the loss with the limit of the plan once writes are blocked, when the count is final.
    /// </summary>
    async Task<string?> FindExcessLossAsync(CancellationToken stop)
    {
        if (Plan.LossLimit is not { } limit || progress.StoppedAt is not { } position)
            return null;
        var lost = await progress.CountLossAsync(position, timeouts.Count, stop);
        return lost is null ? $"The transactions of {Run.Loser} were not counted up to {position}."
            : lost > limit ? $"Client transactions on {Run.Loser}: {lost}, but the plan allows {limit}."
            : null;
    }

    /// <summary>
    /// Repeats the check from memory directly before an action: it needs time to prepare, and the process may have been
    /// frozen since the last observation.
    /// </summary>
    public string? FindCurrentObjection(PlanStep step)
    {
        if (FindGeneralObjection(step) is { } objection)
            return objection;
        var snapshot = progress.Newest;
        return snapshot is null || timeouts.IsOutdated(snapshot.View, time.GetUtcNow())
            ? NotChecked
            : FindChange(step, snapshot);
    }

    /// <summary>Returns why the run may change nothing more, whatever the state of the servers.</summary>
    public string? FindProhibition() => policy.FindObjection(Run.Cluster) ?? approved.Veto();

    string NotChecked => $"{Run.Cluster} was not checked for {timeouts.Observation.TotalSeconds:F0} s.";

    string? FindGeneralObjection(PlanStep step) =>
        policy.FindObjection(Run.Cluster)
        ?? progress.Unconfirmed
        ?? (
            step.Kind is not PlanStepKind.Rejoin && progress.Recording?.Fault is { } fault
                ? $"Saving the WAL has stopped: {fault}"
                : null
        );

    string? FindChange(PlanStep step, ClusterSnapshot snapshot)
    {
        if (step.Kind is PlanStepKind.Rejoin)
            return PlanValidator.BeforeRejoin(Plan, snapshot.View);
        var changed = PlanValidator.BeforeFence(Plan, snapshot.View, snapshot.Assessment, snapshot.Incidents);
        return changed.Count == 0 ? null : $"The plan is no longer valid. {string.Join(" ", changed)}";
    }
}
