using Primacy.Monitoring;
using Primacy.Repair.Fencing;
using Primacy.Repair.Routers;
using Primacy.Saving.Exporting;
using Primacy.Saving.Recording;

namespace Primacy.Repair;

/// <summary>Carries out single steps of a run, each within its time limit.</summary>
internal sealed class StepActions(
    ApprovedRun approved,
    PlanProgress progress,
    StepGuard guard,
    RepairTools tools,
    RepairLog log,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    RecordingResult? _recorded;

    RepairPlan Plan => progress.Plan;

    RepairRun Run => approved.Start;

    RepairOptions Options => tools.Lookup?.OptionsOf(Run.Cluster) ?? RepairOptions.Default;

    public async Task<StepResult> ExecuteAsync(PlanStep step, CancellationToken stop)
    {
        using var deadline = new Deadline(TimeoutOf(step), time, stop);
        try
        {
            return await (
                step.Kind switch
                {
                    PlanStepKind.KeepBranch => RecordAsync(deadline.Token),
                    PlanStepKind.Fence => FenceAsync(step, deadline.Token),
                    PlanStepKind.MoveRouter => MoveRouterAsync(step, stop),
                    PlanStepKind.CountRows => CountRowsAsync(stop),
                    PlanStepKind.CompleteBranch => CompleteAsync(deadline.Token),
                    PlanStepKind.Rejoin => RejoinAsync(step, stop),
                    PlanStepKind.Verify => VerifyAsync(stop),
                    _ => throw new System.Diagnostics.UnreachableException(),
                }
            );
        }
        catch (Exception) when (deadline.HasExpired && !stop.IsCancellationRequested)
        {
            return StepResult.Failed(
                $"It did not finish within {TimeoutOf(step).TotalSeconds:F0} s, and its effect is unknown."
            );
        }
        // Whatever fails in a fence or a recorder, the run ends here with an outcome.
        catch (Exception fault)
            when (fault is not JournalException
                && !(fault is OperationCanceledException && stop.IsCancellationRequested)
            )
        {
            log.LogIfDefect(fault);
            return StepResult.Failed($"It failed, and its effect is unknown: {fault.Message}");
        }
    }

    TimeSpan TimeoutOf(PlanStep step) =>
        step.Kind switch
        {
            PlanStepKind.Fence => timeouts.Fence,
            PlanStepKind.MoveRouter or PlanStepKind.CountRows or PlanStepKind.Rejoin or PlanStepKind.Verify =>
                Timeout.InfiniteTimeSpan,
            _ => timeouts.Record,
        };

    async Task<StepResult> RecordAsync(CancellationToken stop)
    {
        if (tools.Recorder is not { } recorder)
            return StepResult.Failed("No branch recorder is available.");
        var start = await recorder.StartAsync(Plan.Case.Loser, Plan.Case.Fork, stop);
        if (start is RecordingStart.Refused refused)
            return StepResult.Failed(refused.Reason);
        progress.Recording = ((RecordingStart.Started)start).Recording;
        // A server that is fenced earlier is rewound by its manager, and WAL that is not recorded by then is lost.
        return await progress.Recording.CatchUpAsync(stop) is { } reason
            ? StepResult.Failed($"Saving the WAL has stopped: {reason}")
            : StepResult.Done(
                $"Saved up to {progress.Recording.FlushedLsn} in {progress.Recording.Directory}; saving continues."
            );
    }

    async Task<StepResult> FenceAsync(PlanStep step, CancellationToken stop)
    {
        if (tools.FindFence(step.Method) is not { } fence)
            return StepResult.Failed($"The fence '{step.Method}' is no longer available.");
        if (
            Plan.Case.Pods is not null
            && fence.Effect is FenceEffect.RestartsServer
            && await new KeptPodWait(tools.Lookup!, time).WaitAsync(Plan.Case.Keep, stop) is { } reason
        )
            return StepResult.Of(new FenceResult.Refused(reason));
        // A server whose power is cut sends no more WAL, so the recording has to catch up first.
        if (progress.StoppedAt is not null)
            _recorded = await progress.Recording!.CompleteAsync(progress.StoppedAt, stop);
        if (progress.Newest is { } snapshot)
            progress.Plan = PlanValidator.WithCurrentPods(Plan, snapshot.View, snapshot.Assessment);
        var request = new FenceRequest(Plan.Case.Loser, step.Availability!, () => guard.FindCurrentObjection(step))
        {
            Companions = Plan.Case.Pods?.Members ?? [],
            Silent = [.. (progress.Newest?.View.Members ?? []).Where(one => one.State is null).Select(one => one.Id)],
            IsChosen = !Run.IsAutomatic,
            MoveRouter =
                Plan.Steps.Any(one => one.Kind is PlanStepKind.MoveRouter) ? () => MoveRouterAsync(step, stop)
                : tools.Lookup?.FindCluster(Run.Cluster)?.Managers is { IsDiscovered: true, Pcp: not null }
                    ? TryMoveAsync
                : null,
        };
        var result = await fence.FenceAsync(request, stop);
        if (result is FenceResult.Fenced fenced)
        {
            progress.StoppedAt = fenced.StoppedAt;
            progress.Fences.Add(fence);
            if (fence.Effect is FenceEffect.BlocksWrites)
                progress.Feed.Report(Run.Cluster, new(Plan.Case.Loser.Instance, time.GetUtcNow()));
        }
        return StepResult.Of(result);

        // A pgpool in a pod that does not follow is restarted at the end of the plan.
        async Task<StepResult> TryMoveAsync() => await MoveRouterAsync(step, stop) with { IsDone = true };
    }

    Task<StepResult> MoveRouterAsync(PlanStep step, CancellationToken stop) =>
        tools.Router!.PointToAsync(
            progress.Feed.Newest[Run.Cluster].View,
            Plan.Case.Keep.Instance,
            () => guard.FindCurrentObjection(step),
            stop
        );

    /// <summary>Missing rows only stop a plan that needs them, because the recording has the data.</summary>
    async Task<StepResult> CountRowsAsync(CancellationToken stop)
    {
        var divergences = tools.Divergences;
        var lost = progress.StoppedAt is { } end
            ? await progress.CountLossAsync(end, timeouts.Observation, stop)
            : null;
        // Without rows to merge, no key can clash, and probes leave no time for a precaution.
        var sequences = lost == 0 && Options.HasSplitProbes ? null : await MoveSequencesAsync(stop);
        var saved = await ExportRowsAsync(lost, stop);
        if (saved is not null && progress.Newest is { } snapshot)
            log.Write(snapshot, Plan.Case.Loser.Instance, saved);
        // This count only informs, so it is not awaited while probes are about to restart the primary to keep.
        var isFinal =
            divergences is not null
            && !Options.HasSplitProbes
            && progress.StoppedAt is not null
            && await divergences.ReadAfterFenceAsync(Run.Cluster, timeouts.Rows, stop);
        string?[] sentences = divergences?.GetLatest(Run.Cluster) is { } report
            ?
            [
                isFinal ? "Counted after the fence." : "Counted earlier, so the last changes may be missing.",
                .. DivergenceSummary.Describe(report),
                saved?.Summary ?? divergences.DescribeExports(Run.Cluster, Run.Incident),
            ]
            : ["No count of the changed rows is available.", saved?.Summary];
        return new(
            !Plan.NeedsRows || saved is not { IsComplete: false },
            string.Join(" ", sentences.Append(sequences?.Outcome).OfType<string>())
        );
    }

    /// <summary>
    /// The result never stops a repair. A loser that is fenced by stopping it has to be read while it still accepts
    /// writes, so there is little time.
    /// </summary>
    async Task<StepResult?> MoveSequencesAsync(CancellationToken stop)
    {
        if (tools.Sequences is not { } mover)
            return null;
        using var limit = new Deadline(
            progress.StoppedAt is null ? timeouts.Sequences : Timeout.InfiniteTimeSpan,
            time,
            stop
        );
        return await mover.MoveBeyondAsync(Plan.Case.Keep, Plan.Case.Loser, guard.FindProhibition, limit.Token);
    }

    /// <summary>Returns null if clients can still write, or have written nothing.</summary>
    async Task<SavedRows?> ExportRowsAsync(long? lost, CancellationToken stop) =>
        tools.Rows is null || progress.StoppedAt is null || lost == 0
            ? null
            : await tools.Rows.SaveLoserAsync(Plan.Case.Loser, Plan.Case.Keep, lost).WaitAsync(stop);

    async Task<StepResult> CompleteAsync(CancellationToken stop)
    {
        var (upTo, fault) = _recorded ?? await progress.Recording!.CompleteAsync(progress.StoppedAt, stop);
        return fault is null
            ? StepResult.Done($"Everything that {Run.Loser} wrote up to {upTo} is in {progress.Recording!.Directory}.")
            : StepResult.Failed(
                $"Saved up to {upTo} in {progress.Recording!.Directory}, which may be incomplete: {fault}"
            );
    }

    /// <summary>
    /// A rejoin may take hours. It ends if the loser returns as a primary, so that it can be fenced again.
    /// </summary>
    async Task<StepResult> RejoinAsync(PlanStep step, CancellationToken stop)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var (loser, keep) = (Plan.Case.Loser, Plan.Case.Keep);
        var request = new RejoinRequest(loser, keep, step.Availability!, () => guard.FindCurrentObjection(step));
        var rejoin = RejoinWithRetriesAsync(step, request, end.Token);
        string? relapse = null;
        Task watch = progress.WaitForAsync(
            snapshot => relapse = PlanValidator.FindRelapse(Plan, snapshot.View),
            Timeout.InfiniteTimeSpan,
            end.Token
        );
        await Task.WhenAny(rejoin, watch);
        await end.CancelAsync();
        await Task.WhenAll(rejoin, watch).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return relapse is null ? await rejoin : StepResult.Failed($"{relapse} Request a new plan.");
    }

    /// <summary>
    /// Repeats the rejoin while it cannot reach the primary. The loser is already
    /// stopped, so no later plan could do that.
    /// </summary>
    async Task<StepResult> RejoinWithRetriesAsync(PlanStep step, RejoinRequest request, CancellationToken stop)
    {
        var result = await tools.RejoinerOf(step).RejoinAsync(request, stop);
        if (!result.IsPassing)
            return result;
        var entry = new RepairLogEntry(
            "repair.step",
            $"{Run.Loser} cannot connect to {Run.Keep}. Primacy repeats the rejoin until it can. {result.Outcome}",
            $"Check the network and the login from {Run.Loser} to {Run.Keep}."
        );
        log.Write(progress.Feed.Newest[Run.Cluster], entry, actor: Run.Actor);
        var started = time.GetTimestamp();
        var limit = Options.RejoinTimeout;
        while (result.IsPassing && time.GetElapsedTime(started) < limit)
        {
            await Task.Delay(timeouts.Retry + (time.GetElapsedTime(started) / 10), time, stop);
            result = approved.Veto() is { } veto
                ? StepResult.Failed($"{result.Outcome} It is not repeated: {veto}")
                : await tools.RejoinerOf(step).RejoinAsync(request, stop);
        }
        return result;
    }

    /// <summary>
    /// Waits for the result as long as the incident is open, because a new copy of the data may take hours. Ends at
    /// once if clients can write to the loser again, so that the next plan can be approved.
    /// </summary>
    async Task<StepResult> VerifyAsync(CancellationToken stop)
    {
        var pods = Plan.Case.Pods is null ? null : new PgpoolPods(tools.Lookup!, Plan.Case.Keep, BeforeRouterRestart);
        var verification = new RepairVerification(Plan, progress.Fences, tools.Router, pods, timeouts, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(approved.Replaced, stop);
        try
        {
            await foreach (var all in progress.Feed.ReadAllAsync(linked.Token))
            {
                if (all.GetValueOrDefault(Run.Cluster) is not { } snapshot)
                    return StepResult.Failed($"{Run.Cluster} is no longer monitored.");
                if (await verification.CheckAsync(snapshot, linked.Token) is { } result)
                    return result;
            }
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested) { }
        return StepResult.Failed($"A newer plan was approved. {string.Join(" ", verification.Missing)}");
    }

    /// <summary>Returns why the pod of a pgpool must not be deleted, or else writes down that it is.</summary>
    string? BeforeRouterRestart(string intent)
    {
        var objection = guard.FindProhibition();
        if (objection is null)
            log.Write(progress.Feed.Newest[Run.Cluster], new("repair.step", intent), actor: Run.Actor);
        return objection;
    }
}
