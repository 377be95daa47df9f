using Primacy.Monitoring;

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
    readonly PlanProgress _progress = new(approved.Plan, feed, time);

    /// <summary>The current state of the run.</summary>
    public RepairRun Run { get; private set; } = approved.Start;

    RepairPlan Plan => _progress.Plan;

    public async Task RunAsync(CancellationToken stop)
    {
        try
        {
            await RunStepsAsync(stop);
        }
        // It stays unfinished in the journal, and the next start resumes it.
        catch (OperationCanceledException) when (Run.IsVerifying && stop.IsCancellationRequested) { }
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
            if (_progress.Recording is not null)
                await _progress.Recording.DisposeAsync();
        }
    }

    async Task RunStepsAsync(CancellationToken stop)
    {
        var guard = new StepGuard(approved, _progress, tools, policy, timeouts, time);
        var actions = new StepActions(approved, _progress, guard, tools, log, timeouts, time);
        for (var number = Run.IsVerifying ? Resume() : 0; number < Plan.Steps.Count; number++)
        {
            var step = Plan.Steps[number];
            var isChange = step.Kind is not PlanStepKind.KeepBranch && guard.IsGuarded(step);
            if (await guard.AwaitLastingResultAsync(step, reason => LogWait(number, reason), stop) is { } obstacle)
            {
                Stop($"Stopped before {NameOf(number)}: {obstacle}");
                return;
            }
            // A fence that is under way on the primary to keep has to show before the other one gets its own.
            using var kept =
                step.Kind is PlanStepKind.Fence ? await tools.Turns.EnterAsync(Plan.Case.Keep, stop) : null;
            using var turn = isChange ? await tools.Turns.EnterAsync(Plan.Case.Loser, stop) : null;
            if (await guard.FindObjectionAsync(step, stop) is { } objection)
            {
                Stop($"Stopped before {NameOf(number)}: {objection}");
                return;
            }
            if (!Run.IsVerifying)
                BeginStep(number);
            var result = await actions.ExecuteAsync(step, stop);
            FinishStep(number, result);
            if (result.IsDone)
                continue;
            if (guard.IsGuarded(step))
            {
                Stop($"Stopped at {NameOf(number)}: {result.Outcome}");
                return;
            }
            // This prevents a rejoin, but waiting for the result does no harm.
            _progress.Unconfirmed ??= result.Outcome;
        }
        if (_progress.Unconfirmed is null)
            End(RepairRunState.Verified, $"{Plan.Steps[^1].Effect}{RecordingSummary}");
        else
            End(
                RepairRunState.NotVerified,
                $"Not verified: {_progress.Unconfirmed}{Run.RemainingEffects}{RecordingSummary}"
            );
    }

    /// <summary>Restores the results of the steps before a restart, and returns the index of the last step.</summary>
    int Resume()
    {
        _progress.Fences.AddRange(Run.Fences.Select(step => tools.FindFence(step.Method)).OfType<IFence>());
        _progress.Unconfirmed = Run.FailedStep?.Outcome;
        return Plan.Steps.Count - 1;
    }

    string RecordingSummary =>
        _progress.Recording is null
            ? ""
            : $" The WAL of {Run.Loser} is in {_progress.Recording.Directory}, up to {_progress.Recording.FlushedLsn}."
                + (tools.Saved?.FindShortage(Run.Cluster) is { } shortage ? $" {shortage}" : "");

    void LogWait(int number, string reason) => log.Write(Run, "repair.step", $"{NameOf(number)}, waits: {reason}");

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
