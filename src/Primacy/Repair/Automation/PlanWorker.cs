using Primacy.Monitoring;

namespace Primacy.Repair.Automation;

/// <summary>Writes down the run of one cluster, and starts its effects. It decides nothing.</summary>
internal sealed class PlanWorker(
    ApprovedPlans approved,
    Func<PlanActions> createActions,
    RepairLog log,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    Active? _active;
    Effect? _effect;

    /// <summary>Completes when the runs that have ended have closed their recordings.</summary>
    public Task Closing { get; private set; } = Task.CompletedTask;

    public PlanInputs Read(string cluster) =>
        new()
        {
            Timeouts = timeouts,
            Approved = approved.Find(cluster),
            // One that the end of the service has cancelled has no result.
            Result = _effect?.Result is { IsCompletedSuccessfully: true } ended ? ended.Result : null,
            Recording = _active?.Actions.Recording,
        };

    /// <summary>Returns the run after a step; null if there is none, or if it could not go on.</summary>
    public PlanRun? Step(RepairState state, RepairInputs inputs, ClusterSnapshot snapshot, CancellationToken stop)
    {
        if (inputs.Plan.Approved is { } taken)
            approved.Remove(taken);
        try
        {
            return Follow(RepairStateMachine.StepRun(state, inputs, time.GetUtcNow()), inputs.Plan, snapshot, stop);
        }
        // No other run could start while this one is stuck at a defect.
        catch (Exception defect) when ((inputs.Plan.Approved ?? state.Run) is { } run)
        {
            log.LogFailed(defect, run.Record.Cluster, run.Record.Id);
            Interrupt(run);
            return null;
        }
    }

    /// <summary>Ends a run whose next step will not come, and closes the recording.</summary>
    public void Interrupt(PlanRun? run)
    {
        if (run is { Stage: not PlanStage.Ended })
            log.End(run.Record.AsInterrupted(time.GetUtcNow()), "repair.end");
        Close();
    }

    PlanRun? Follow(RunStep step, PlanInputs inputs, ClusterSnapshot snapshot, CancellationToken stop)
    {
        var unsaved = WriteDown(step.Records, inputs.Recording);
        foreach (var entry in step.Entries)
            TryWrite(snapshot, entry);
        var run = step.Run is { } next && !unsaved.Contains(next.Record.Id) ? next : null;
        if (inputs.Result is not null)
        {
            _effect?.Cancellation.Dispose();
            _effect = null;
        }
        if (run is not { Stage: not PlanStage.Ended } || run.Record.Id != _active?.Run.Id)
            Close();
        if (run?.AbortReason is not null)
            _ = _effect?.Cancellation.CancelAsync();
        if (run is not null && step.Effect is { } effect)
            Begin(run, effect, snapshot, stop);
        return run;
    }

    void TryWrite(ClusterSnapshot snapshot, RepairLogEntry entry)
    {
        try
        {
            log.Write(snapshot, entry);
        }
        // It only informs about a step that is written down already.
        catch (JournalException) { }
    }

    /// <summary>Returns the IDs of the runs that have ended because the journal has failed.</summary>
    HashSet<string> WriteDown(IEnumerable<RunEntry> records, PlanRecording? recording)
    {
        HashSet<string> unsaved = [];
        foreach (var (run, action, text) in records.Where(one => !unsaved.Contains(one.Run.Id)))
        {
            try
            {
                if (run.State is RepairRunState.Running)
                    log.Write(run, action, text);
                else
                    log.End(run, action);
            }
            catch (JournalException fault)
            {
                var why = $"Stopped because the run could not be saved. {fault.Message}";
                log.End(run.AsFinished(RepairRunState.Stopped, time.GetUtcNow(), why, recording), "repair.end");
                unsaved.Add(run.Id);
            }
        }
        return unsaved;
    }

    void Begin(PlanRun run, PlanEffect effect, ClusterSnapshot snapshot, CancellationToken stop)
    {
        var (actions, cancellation) = (
            (_active ??= new(run.Record, createActions())).Actions,
            new CancellationTokenSource()
        );
        var result = Task.Run(
            () => actions.RunAsync(run, effect, snapshot, cancellation.Token, stop),
            CancellationToken.None
        );
        _effect = new(result, cancellation);
        result.ConfigureAwait(false).GetAwaiter().OnCompleted(approved.Signal);
    }

    void Close()
    {
        if (_active is not null)
            Closing = Task.WhenAll(Closing, CloseAsync(_active, _effect));
        (_active, _effect) = (null, null);
    }

    async Task CloseAsync(Active ended, Effect? effect)
    {
        try
        {
            if (effect is not null)
            {
                using var cancellation = effect.Cancellation;
                await cancellation.CancelAsync();
                await ((Task)effect.Result).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
            await ended.Actions.DisposeAsync();
        }
        // Only the end of the service awaits this, so the error would be lost otherwise.
        catch (Exception error)
        {
            log.LogFailed(error, ended.Run.Cluster, ended.Run.Id);
        }
    }

    sealed record Active(RepairRun Run, PlanActions Actions);

    sealed record Effect(Task<StepResult> Result, CancellationTokenSource Cancellation);
}
