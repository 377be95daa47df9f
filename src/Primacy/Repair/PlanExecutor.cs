using Primacy.Losses.Exporting;
using Primacy.Losses.Recording;
using Primacy.Monitoring;
using Primacy.Repair.Fencing;
using Primacy.Repair.Routers;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Carries out a plan. Each step is checked against an observation that started after the step before had ended, saved,
/// carried out, and saved again. A step that cannot be checked or saved is not carried out.
/// </summary>
internal sealed class PlanExecutor(
    ApprovedRun approved,
    SnapshotFeed feed,
    RepairTools tools,
    RepairPolicy policy,
    RepairLog log,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    RepairPlan _plan = approved.Plan;
    IBranchRecording? _recording;
    readonly List<IFence> _fences = [];
    Lsn? _stoppedAt;
    RecordingResult? _recorded;
    string? _unconfirmed;

    /// <summary>The current state of the run.</summary>
    public RepairRun Run { get; private set; } = approved.Start;

    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            await RunStepsAsync(stop);
        }
        catch (OperationCanceledException)
        {
            Run = Run.AsInterrupted(time.GetUtcNow());
            TryEnd(Run.Outcome!);
        }
        catch (JournalException fault)
        {
            Stop($"Stopped because the run could not be saved. {fault.Message}");
        }
        finally
        {
            if (_recording is not null)
                await _recording.DisposeAsync();
        }
    }

    async Task RunStepsAsync(CancellationToken stop)
    {
        for (var number = 0; number < _plan.Steps.Count; number++)
        {
            var step = _plan.Steps[number];
            var isChange = step.Kind is not PlanStepKind.KeepBranch && IsGuarded(step);
            if (await AwaitLastingResultAsync(number, stop) is { } obstacle)
            {
                Stop($"Stopped before {NameOf(number)}: {obstacle}");
                return;
            }
            // A fence that is under way on the primary to keep has to show before the other one gets its own.
            using var kept =
                step.Kind is PlanStepKind.Fence ? await tools.Turns.EnterAsync(_plan.Case.Keep, stop) : null;
            using var turn = isChange ? await tools.Turns.EnterAsync(_plan.Case.Loser, stop) : null;
            if (await FindObjectionAsync(step, stop) is { } objection)
            {
                Stop($"Stopped before {NameOf(number)}: {objection}");
                return;
            }
            BeginStep(number);
            var result = await ExecuteAsync(step, stop);
            FinishStep(number, result);
            if (result.IsDone)
                continue;
            if (IsGuarded(step))
            {
                Stop($"Stopped at {NameOf(number)}: {result.Outcome}");
                return;
            }
            // This prevents a rejoin, but waiting for the result does no harm.
            _unconfirmed ??= result.Outcome;
        }
        if (_unconfirmed is null)
            End(RepairRunState.Verified, $"{_plan.Steps[^1].Effect}{RecordingSummary}");
        else
            End(RepairRunState.NotVerified, $"Not verified: {_unconfirmed}{Run.RemainingEffects}{RecordingSummary}");
    }

    /// <summary>
    /// Waits before a step that restarts the loser until it would return as a standby. Returns why the plan ends
    /// instead; null to go on. The fence by SQL is kept up meanwhile.
    /// </summary>
    async Task<string?> AwaitLastingResultAsync(int number, CancellationToken stop)
    {
        var step = _plan.Steps[number];
        if (
            step.Kind is not PlanStepKind.Fence
            || tools.FindFence(step.Method) is not { Effect: FenceEffect.RestartsServer }
            || _plan.Steps.FirstOrDefault(one => one.Kind is PlanStepKind.Rejoin) is not { } rejoin
        )
            return null;
        var isLogged = false;
        while (
            !IsWaitingHarmful
            && await RejoinerOf(rejoin).FindWaitReasonAsync(_plan.Case.Loser, _plan.Case.Keep, stop) is { } reason
        )
        {
            if ((approved.Veto() ?? FindCurrentObjection(step)) is { } objection)
                return $"{objection} {reason}";
            if (!isLogged)
                log.Write(Run, "repair.step", $"{NameOf(number)}, waits: {reason}");
            isLogged = true;
            await Task.Delay(timeouts.Retry, time, stop);
        }
        return null;
    }

    RepairOptions Options => tools.Lookup?.OptionsOf(Run.Cluster) ?? RepairOptions.Default;

    bool IsWaitingHarmful =>
        feed.Newest.GetValueOrDefault(Run.Cluster) is { View: var view }
        && PartitionWait.IsHarmful(_plan.Case, view, Options);

    /// <summary>Checks whether a step changes a server or is the precondition of such a change.</summary>
    bool IsGuarded(PlanStep step) =>
        step.Kind is PlanStepKind.KeepBranch or PlanStepKind.Fence or PlanStepKind.MoveRouter
        || (step.Kind is PlanStepKind.Rejoin && !RejoinerOf(step).IsPassive);

    IRejoiner RejoinerOf(PlanStep step) => tools.Rejoiners.First(way => way.Name == step.Method);

    /// <summary>Returns why a step may not start, by the configuration, the lease and a new observation.</summary>
    async Task<string?> FindObjectionAsync(PlanStep step, CancellationToken stop)
    {
        if (!IsGuarded(step))
            return null;
        if ((FindGeneralObjection(step) ?? await FindExcessLossAsync(stop)) is { } objection)
            return objection;
        var since = time.GetUtcNow();
        if (
            await WaitForAsync(one => one.View.At >= since ? one : null, timeouts.Observation, stop) is not { } snapshot
        )
            return NotChecked;
        if ((approved.Veto() ?? FindChange(step, snapshot)) is { } change)
            return change;
        // Clients that got in again may have written more than was recorded and counted.
        return _fences is [.., var last] ? await last.FindBreachAsync(_plan.Case.Loser, stop) : null;
    }

    /// <summary>
    /// Compares the loss with the limit of the plan once writes are blocked, when the count is final.
    /// </summary>
    async Task<string?> FindExcessLossAsync(CancellationToken stop)
    {
        if (_plan.LossLimit is not { } limit || _stoppedAt is not { } position)
            return null;
        var lost = await CountLossAsync(position, timeouts.Count, stop);
        return lost is null ? $"The transactions of {Run.Loser} were not counted up to {position}."
            : lost > limit ? $"Client transactions on {Run.Loser}: {lost}, but the plan allows {limit}."
            : null;
    }

    /// <summary>
    /// Repeats the check from memory directly before an action: it needs time to prepare, and the process may have been
    /// frozen since the last observation.
    /// </summary>
    string? FindCurrentObjection(PlanStep step)
    {
        if (FindGeneralObjection(step) is { } objection)
            return objection;
        var snapshot = feed.Newest.GetValueOrDefault(Run.Cluster);
        return snapshot is null || timeouts.IsOutdated(snapshot.View, time) ? NotChecked : FindChange(step, snapshot);
    }

    string NotChecked => $"{Run.Cluster} was not checked for {timeouts.Observation.TotalSeconds:F0} s.";

    string? FindGeneralObjection(PlanStep step) =>
        policy.FindObjection(Run.Cluster)
        ?? _unconfirmed
        ?? (
            step.Kind is not PlanStepKind.Rejoin && _recording?.Fault is { } fault
                ? $"The recording has stopped: {fault}"
                : null
        );

    string? FindChange(PlanStep step, ClusterSnapshot snapshot)
    {
        if (step.Kind is PlanStepKind.Rejoin)
            return PlanValidator.BeforeRejoin(_plan, snapshot.View);
        var changed = PlanValidator.BeforeFence(_plan, snapshot.View, snapshot.Assessment, snapshot.Incidents);
        return changed.Count == 0 ? null : $"The plan is no longer valid. {string.Join(" ", changed)}";
    }

    async Task<StepResult> ExecuteAsync(PlanStep step, CancellationToken stop)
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
        var start = await recorder.StartAsync(_plan.Case.Loser, _plan.Case.Fork, stop);
        if (start is RecordingStart.Refused refused)
            return StepResult.Failed(refused.Reason);
        _recording = ((RecordingStart.Started)start).Recording;
        // A server that is fenced earlier is rewound by its manager, and WAL that is not recorded by then is lost.
        return await _recording.CatchUpAsync(stop) is { } reason
            ? StepResult.Failed($"The recording has stopped: {reason}")
            : StepResult.Done(
                $"Recorded up to {_recording.FlushedLsn} in {_recording.Directory}; recording continues."
            );
    }

    async Task<StepResult> FenceAsync(PlanStep step, CancellationToken stop)
    {
        if (tools.FindFence(step.Method) is not { } fence)
            return StepResult.Failed($"The fence '{step.Method}' is no longer available.");
        if (
            _plan.Case.Pods is not null
            && fence.Effect is FenceEffect.RestartsServer
            && await new KeptPodWait(tools.Lookup!, time).WaitAsync(_plan.Case.Keep, stop) is { } reason
        )
            return StepResult.Of(new FenceResult.Refused(reason));
        // A server whose power is cut sends no more WAL, so the recording has to catch up first.
        if (_stoppedAt is not null)
            _recorded = await _recording!.CompleteAsync(_stoppedAt, stop);
        if (feed.Newest.GetValueOrDefault(Run.Cluster) is { } snapshot)
            _plan = PlanValidator.WithCurrentPods(_plan, snapshot.View, snapshot.Assessment);
        var request = new FenceRequest(_plan.Case.Loser, step.Availability!, () => FindCurrentObjection(step))
        {
            Companions = _plan.Case.Pods?.Members ?? [],
            IsChosen = !Run.IsAutomatic,
            MoveRouter = _plan.Steps.Any(one => one.Kind is PlanStepKind.MoveRouter)
                ? () => MoveRouterAsync(step, stop)
                : null,
        };
        var result = await fence.FenceAsync(request, stop);
        if (result is FenceResult.Fenced fenced)
        {
            _stoppedAt = fenced.StoppedAt;
            _fences.Add(fence);
        }
        return StepResult.Of(result);
    }

    Task<StepResult> MoveRouterAsync(PlanStep step, CancellationToken stop) =>
        tools.Router!.PointToAsync(
            feed.Newest[Run.Cluster].View,
            _plan.Case.Keep.Instance,
            () => FindCurrentObjection(step),
            stop
        );

    /// <summary>Missing rows only stop a plan that needs them, because the recording has the data.</summary>
    async Task<StepResult> CountRowsAsync(CancellationToken stop)
    {
        var divergences = tools.Divergences;
        var sequences = await MoveSequencesAsync(stop);
        var saved = await ExportRowsAsync(stop);
        if (saved is not null && feed.Newest.GetValueOrDefault(Run.Cluster) is { } snapshot)
            log.Write(snapshot, _plan.Case.Loser.Instance, saved);
        // This count only informs, so it is not awaited while probes are about to restart the primary to keep.
        var isFinal =
            divergences is not null
            && Options.VetoTimeMax is null
            && _stoppedAt is not null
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
            !_plan.NeedsRows || saved is not { IsComplete: false },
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
        using var limit = new Deadline(_stoppedAt is null ? timeouts.Sequences : Timeout.InfiniteTimeSpan, time, stop);
        ObjectionCheck objection = () => policy.FindObjection(Run.Cluster) ?? approved.Veto();
        return await mover.MoveBeyondAsync(_plan.Case.Keep, _plan.Case.Loser, objection, limit.Token);
    }

    /// <summary>Returns null if clients can still write, or have written nothing.</summary>
    async Task<SavedRows?> ExportRowsAsync(CancellationToken stop)
    {
        if (tools.Rows is null || _stoppedAt is not { } position)
            return null;
        var lost = await CountLossAsync(position, timeouts.Observation, stop);
        return lost == 0
            ? null
            : await tools
                .Rows.SaveAsync(_plan.Case.Loser, _plan.Case.Keep, lost ?? long.MaxValue, isRepeated: true)
                .WaitAsync(stop);
    }

    Task<long?> CountLossAsync(Lsn position, TimeSpan timeout, CancellationToken stop) =>
        WaitForAsync(snapshot => PlanValidator.CountLoss(_plan.Case, snapshot.View, position), timeout, stop);

    async Task<StepResult> CompleteAsync(CancellationToken stop)
    {
        var (upTo, fault) = _recorded ?? await _recording!.CompleteAsync(_stoppedAt, stop);
        return fault is null
            ? StepResult.Done($"Everything that {Run.Loser} wrote up to {upTo} is in {_recording!.Directory}.")
            : StepResult.Failed($"Recorded up to {upTo} in {_recording!.Directory}, which may be incomplete: {fault}");
    }

    /// <summary>
    /// A rejoin may take hours. It ends if the loser returns as a primary, so that it can be fenced again.
    /// </summary>
    async Task<StepResult> RejoinAsync(PlanStep step, CancellationToken stop)
    {
        using var end = CancellationTokenSource.CreateLinkedTokenSource(stop);
        var (loser, keep) = (_plan.Case.Loser, _plan.Case.Keep);
        var request = new RejoinRequest(loser, keep, step.Availability!, () => FindCurrentObjection(step));
        var rejoin = RejoinWithRetriesAsync(step, request, end.Token);
        string? relapse = null;
        Task watch = WaitForAsync(
            snapshot => relapse = PlanValidator.FindRelapse(_plan, snapshot.View),
            Timeout.InfiniteTimeSpan,
            end.Token
        );
        await Task.WhenAny(rejoin, watch);
        await end.CancelAsync();
        await Task.WhenAll(rejoin, watch).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        return relapse is null ? await rejoin : StepResult.Failed($"{relapse} Request a new plan.");
    }

    /// <summary>
    /// Repeats the rejoin of <c>protect</c> while it cannot reach the primary. The loser is already stopped, so no
    /// later plan could do that.
    /// </summary>
    async Task<StepResult> RejoinWithRetriesAsync(PlanStep step, RejoinRequest request, CancellationToken stop)
    {
        var result = await RejoinerOf(step).RejoinAsync(request, stop);
        if (!result.IsPassing || !_plan.NeedsRows)
            return result;
        var entry = new RepairLogEntry(
            "repair.step",
            $"{Run.Loser} cannot connect to {Run.Keep}. Primacy repeats the rejoin until it can. {result.Outcome}",
            $"Check the network and the login from {Run.Loser} to {Run.Keep}."
        );
        log.Write(feed.Newest[Run.Cluster], entry, actor: Run.Actor);
        var started = time.GetTimestamp();
        var limit = tools.Lookup?.OptionsOf(Run.Cluster).RejoinTimeout;
        while (result.IsPassing && time.GetElapsedTime(started) < limit)
        {
            await Task.Delay(timeouts.Retry + (time.GetElapsedTime(started) / 10), time, stop);
            result = approved.Veto() is { } veto
                ? StepResult.Failed($"{result.Outcome} It is not repeated: {veto}")
                : await RejoinerOf(step).RejoinAsync(request, stop);
        }
        return result;
    }

    /// <summary>
    /// Waits for the result as long as the incident is open, because a new copy of the data may take hours. Ends at
    /// once if clients can write to the loser again, so that the next plan can be approved.
    /// </summary>
    async Task<StepResult> VerifyAsync(CancellationToken stop)
    {
        var pods = _plan.Case.Pods is null ? null : new PgpoolPods(tools.Lookup!, _plan.Case.Keep, BeforeRouterRestart);
        var verification = new RepairVerification(_plan, _fences, tools.Router, pods, timeouts, time);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(approved.Replaced, stop);
        try
        {
            await foreach (var all in feed.ReadAllAsync(linked.Token))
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
        var objection = policy.FindObjection(Run.Cluster) ?? approved.Veto();
        if (objection is null)
            log.Write(feed.Newest[Run.Cluster], new("repair.step", intent), actor: Run.Actor);
        return objection;
    }

    /// <summary>Waits for the first observation in which something is found; null if there is none in time.</summary>
    async Task<T?> WaitForAsync<T>(Func<ClusterSnapshot, T?> find, TimeSpan timeout, CancellationToken stop)
    {
        using var limit = new Deadline(timeout, time, stop);
        try
        {
            await foreach (var all in feed.ReadAllAsync(limit.Token))
            {
                if (all.GetValueOrDefault(Run.Cluster) is { } snapshot && find(snapshot) is { } found)
                    return found;
            }
        }
        catch (OperationCanceledException) when (!stop.IsCancellationRequested) { }
        return default;
    }

    string RecordingSummary =>
        _recording is null
            ? ""
            : $" The WAL of {Run.Loser} is in {_recording.Directory}, up to {_recording.FlushedLsn}."
                + (tools.Saved?.FindShortage() is { } shortage ? $" {shortage}" : "");

    void BeginStep(int number)
    {
        var now = time.GetUtcNow();
        Run = Run.WithStep(number, step => step with { State = RepairStepState.Begun, BegunAt = now });
        log.Write(Run, "repair.step", $"{NameOf(number)}, starts: {Run.Steps[number].Action}");
    }

    void FinishStep(int number, StepResult result)
    {
        var now = time.GetUtcNow();
        var state = result.IsDone ? RepairStepState.Done : RepairStepState.Failed;
        Run = Run.WithStep(number, step => step with { State = state, EndedAt = now, Outcome = result.Outcome });
        var how = result.IsDone ? "is done" : "has failed";
        log.Write(Run, "repair.step", $"{NameOf(number)}, {how}: {result.Outcome}");
    }

    string NameOf(int number) => $"step {number + 1}, {Run.Steps[number].Title}";

    void Stop(string why) => End(RepairRunState.Stopped, $"{why}{Run.RemainingEffects}{RecordingSummary}");

    void End(RepairRunState state, string outcome)
    {
        Run = Run.AsEnded(state, time.GetUtcNow(), outcome) with { WasFenced = false };
        TryEnd(outcome);
    }

    /// <summary>Saves the end of the run. If that fails, the run is found as interrupted after a restart.</summary>
    void TryEnd(string outcome)
    {
        try
        {
            log.Write(Run, "repair.end", outcome);
        }
        catch (JournalException) { }
    }
}

/// <summary>A run in its initial state, and its plan.</summary>
/// <param name="Veto">Returns why the next step must not start, in addition to the checks of every plan.</param>
/// <param name="Replaced">Ends the wait for the result, because a newer plan is carried out.</param>
internal sealed record ApprovedRun(RepairPlan Plan, RepairRun Start, ObjectionCheck Veto, CancellationToken Replaced);
