using Primacy.Monitoring;
using Primacy.Repair.Automation;
using Primacy.Repair.Fencing;
using Primacy.Repair.Routers;
using Primacy.Saving.Exporting;
using Primacy.Saving.Recording;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Carries out the effects of one run, each within its time limit, and owns its recording.</summary>
internal sealed class PlanActions(
    SnapshotFeed feed,
    RepairContextReader contexts,
    RepairTools tools,
    RepairLog log,
    RepairTimeouts timeouts,
    TimeProvider time
) : IAsyncDisposable
{
    volatile IBranchRecording? _recording;

    /// <summary>The lack of space after saving. Measuring it takes too long for the worker's thread.</summary>
    volatile string? _shortage;
    RecordingResult? _recorded;
    RouterRestoration? _routers;

    /// <summary>The state at the start of the current effect. A run has one effect at a time.</summary>
    PlanRun _run = null!;

    /// <summary>The poll with which that effect has begun.</summary>
    ClusterSnapshot _origin = null!;

    /// <summary>The state of the recording; null if it has not started.</summary>
    public PlanRecording? Recording => _recording is { } own ? new(own.Fault, Describe(own)) : null;

    RepairPlan Plan => _run.Plan;

    RepairRun Run => _run.Record;

    ClusterSnapshot Newest => feed.NewestOf(_origin);

    RepairOptions Options => tools.Lookup?.OptionsOf(Run.Cluster) ?? RepairOptions.Default;

    /// <summary>Returns a result whatever fails, unless the service ends.</summary>
    /// <param name="cancellation">Ends this effect.</param>
    /// <param name="stop">Ends the service.</param>
    public async Task<StepResult> RunAsync(
        PlanRun run,
        PlanEffect effect,
        ClusterSnapshot origin,
        CancellationToken cancellation,
        CancellationToken stop
    )
    {
        (_run, _origin) = (run, origin);
        using var end = CancellationTokenSource.CreateLinkedTokenSource(cancellation, stop);
        try
        {
            return effect switch
            {
                PlanEffect.CheckRejoin(var rejoin) => StepResult.Of(
                    await tools.RejoinerOf(rejoin).FindWaitReasonAsync(Plan.Case.Loser, Plan.Case.Keep, end.Token)
                ),
                PlanEffect.CheckFences(var methods) => StepResult.Of(await FindBreachAsync(methods, end.Token)),
                PlanEffect.CarryOut(var lost) => await CarryOutAsync(run.Step, lost, end.Token),
                PlanEffect.RestoreRouters(var isContinued) => await RestoreRoutersAsync(isContinued, end.Token),
                _ => throw new System.Diagnostics.UnreachableException(),
            };
        }
        catch (Exception fault) when (!(fault is OperationCanceledException && stop.IsCancellationRequested))
        {
            if (fault is not (OperationCanceledException or JournalException))
                log.LogIfDefect(fault);
            return new(false, $"It failed, and its effect is unknown: {fault.Message}");
        }
    }

    public ValueTask DisposeAsync() => _recording?.DisposeAsync() ?? ValueTask.CompletedTask;

    PlanGuard ReadGuard()
    {
        var newest = Newest;
        PlanInputs inputs = new() { Timeouts = timeouts, Recording = Recording };
        return new(_run, contexts.Read(newest), newest.View, newest.Assessment, newest.Incidents, inputs);
    }

    string? FindCurrentObjection() => ReadGuard().FindCurrentObjection();

    string? FindProhibition() => ReadGuard().FindProhibition();

    string Describe(IBranchRecording recording) =>
        $" The WAL of {Run.Loser} is in {recording.Directory}, up to {recording.FlushedLsn}."
        + (_shortage is { } shortage ? $" {shortage}" : "");

    async Task<string?> FindBreachAsync(IEnumerable<string> methods, CancellationToken stop)
    {
        foreach (var fence in methods.Select(tools.FindFence).OfType<IFence>())
        {
            if (await fence.FindBreachAsync(Plan.Case.Loser, stop) is { } breach)
                return breach;
        }
        return null;
    }

    async Task<StepResult> CarryOutAsync(PlanStep step, WorkCount? lost, CancellationToken stop)
    {
        var loser = Plan.Case.Loser;
        using var turn = _run.Claims(loser.Instance) ? await tools.Turns.EnterAsync(loser, stop) : null;
        using var deadline = new Deadline(TimeoutOf(step), time, stop);
        try
        {
            return step.Kind switch
            {
                PlanStepKind.KeepBranch => await RecordAsync(deadline.Token),
                PlanStepKind.Fence => await FenceAsync(step, deadline.Token),
                PlanStepKind.MoveRouter => await MoveRouterAsync(stop),
                PlanStepKind.CountRows => await CountRowsAsync(lost, stop),
                PlanStepKind.CompleteBranch => await CompleteAsync(deadline.Token),
                PlanStepKind.Rejoin => await RejoinAsync(step, stop),
                _ => throw new System.Diagnostics.UnreachableException(),
            };
        }
        catch (Exception) when (deadline.HasExpired && !stop.IsCancellationRequested)
        {
            return new(
                false,
                $"It did not finish within {TimeoutOf(step).TotalSeconds:F0} s, and its effect is unknown."
            );
        }
        finally
        {
            if (step.Kind is PlanStepKind.CountRows or PlanStepKind.CompleteBranch)
                _shortage = tools.Saved?.FindShortage(Run.Cluster);
        }
    }

    TimeSpan TimeoutOf(PlanStep step) =>
        step.Kind switch
        {
            PlanStepKind.Fence => timeouts.Fence,
            PlanStepKind.MoveRouter or PlanStepKind.CountRows or PlanStepKind.Rejoin => Timeout.InfiniteTimeSpan,
            _ => timeouts.Record,
        };

    async Task<StepResult> RecordAsync(CancellationToken stop)
    {
        if (tools.Recorder is not { } recorder)
            return StepResult.Failed("No branch recorder is available.");
        var start = await recorder.StartAsync(Plan.Case.Loser, Plan.Case.Fork, stop);
        if (start is RecordingStart.Refused refused)
            return StepResult.Failed(refused.Reason);
        var recording = _recording = ((RecordingStart.Started)start).Recording;
        // A server that is fenced earlier is rewound by its manager, and WAL that is not recorded by then is lost.
        return await recording.CatchUpAsync(stop) is { } reason
            ? StepResult.Failed($"Saving the WAL has stopped: {reason}")
            : StepResult.Done($"Saved up to {recording.FlushedLsn} in {recording.Directory}; saving continues.");
    }

    async Task<StepResult> FenceAsync(PlanStep step, CancellationToken stop)
    {
        if (tools.FindFence(step.Method) is not { } fence)
            return new(false, $"The fence '{step.Method}' is no longer available. Request a new plan.");
        if (
            Plan.Case.Pods is not null
            && fence.Effect is FenceEffect.RestartsServer
            && await new KeptPodWait(tools.Lookup!, time).WaitAsync(Plan.Case.Keep, stop) is { } reason
        )
            return new FenceResult.Refused(reason).ToStepResult();
        // A server whose power is cut sends no more WAL, so the recording has to catch up first.
        if (_run.StoppedAt is not null)
            _recorded = await _recording!.CompleteAsync(_run.StoppedAt, stop);
        var snapshot = Newest;
        _run = _run with { Plan = PlanValidator.WithCurrentPods(Plan, snapshot.View, snapshot.Assessment) };
        var request = new FenceRequest(Plan.Case.Loser, step.Availability!, FindCurrentObjection)
        {
            Companions = Plan.Case.Pods?.Members ?? [],
            Silent = [.. snapshot.View.Members.Where(one => one.State is null).Select(one => one.Id)],
            IsChosen = !Run.IsAutomatic,
            MoveRouter =
                Plan.Steps.Any(one => one.Kind is PlanStepKind.MoveRouter) ? () => MoveRouterAsync(stop)
                : tools.Lookup?.FindCluster(Run.Cluster)?.Managers is { IsDiscovered: true, Pcp: not null }
                    ? TryMoveAsync
                : null,
        };
        var result = await fence.FenceAsync(request, stop);
        if (result is FenceResult.Fenced && fence.Effect is FenceEffect.BlocksWrites)
            feed.Report(Run.Cluster, new(Plan.Case.Loser.Instance, time.GetUtcNow()));
        return result.ToStepResult() with { Plan = Plan };

        // A pgpool in a pod that does not follow is restarted at the end of the plan.
        async Task<StepResult> TryMoveAsync() => await MoveRouterAsync(stop) with { IsDone = true };
    }

    Task<StepResult> MoveRouterAsync(CancellationToken stop) =>
        tools.Router!.PointToAsync(Newest.View, Plan.Case.Keep.Instance, FindCurrentObjection, stop);

    /// <summary>Missing rows only stop a plan that needs them, because the recording has the data.</summary>
    async Task<StepResult> CountRowsAsync(WorkCount? lost, CancellationToken stop)
    {
        var divergences = tools.Divergences;
        // Without rows to merge, no key can clash, and probes leave no time for a precaution.
        var sequences = lost?.Commits == 0 && Options.HasSplitProbes ? null : await MoveSequencesAsync(stop);
        var saved = await ExportRowsAsync(lost, stop);
        if (saved is not null)
            log.Write(Newest, Plan.Case.Loser.Instance, saved);
        // This count only informs, so it is not awaited while probes are about to restart the primary to keep.
        var isFinal =
            divergences is not null
            && !Options.HasSplitProbes
            && _run.StoppedAt is not null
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
            _run.StoppedAt is null ? timeouts.Sequences : Timeout.InfiniteTimeSpan,
            time,
            stop
        );
        return await mover.MoveBeyondAsync(Plan.Case.Keep, Plan.Case.Loser, FindProhibition, limit.Token);
    }

    /// <summary>Returns null if clients can still write, or have written nothing.</summary>
    async Task<SavedRows?> ExportRowsAsync(WorkCount? lost, CancellationToken stop) =>
        tools.Rows is null || _run.StoppedAt is null || lost?.Commits == 0
            ? null
            : await tools.Rows.SaveLoserAsync(Plan.Case.Loser, Plan.Case.Keep, lost).WaitAsync(stop);

    async Task<StepResult> CompleteAsync(CancellationToken stop)
    {
        var (upTo, fault) = _recorded ?? await _recording!.CompleteAsync(_run.StoppedAt, stop);
        return fault is null
            ? StepResult.Done($"Everything that {Run.Loser} wrote up to {upTo} is in {_recording!.Directory}.")
            : StepResult.Failed($"Saved up to {upTo} in {_recording!.Directory}, which may be incomplete: {fault}");
    }

    Task<StepResult> RejoinAsync(PlanStep step, CancellationToken stop) =>
        tools
            .RejoinerOf(step)
            .RejoinAsync(new(Plan.Case.Loser, Plan.Case.Keep, step.Availability!, FindCurrentObjection), stop);

    Task<StepResult> RestoreRoutersAsync(bool isContinued, CancellationToken stop)
    {
        _routers ??= new(
            Plan,
            tools.Router,
            Plan.Case.Pods is null ? null : new(tools.Lookup!, Plan.Case.Keep, BeforeRouterRestart)
        );
        return _routers.RunAsync(_origin.View, isContinued, stop);
    }

    /// <summary>Returns why the pod of a pgpool must not be deleted, or else writes down that it is.</summary>
    string? BeforeRouterRestart(string intent)
    {
        var objection = FindProhibition();
        if (objection is null)
            log.Write(Newest, new("repair.step", intent), actor: Run.Actor);
        return objection;
    }
}
