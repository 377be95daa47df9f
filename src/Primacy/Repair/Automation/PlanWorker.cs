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
    Task<PlanEffectResult>? _effect;

    /// <summary>Completes when the runs that have ended have closed their recordings.</summary>
    public Task Closing { get; private set; } = Task.CompletedTask;

    public PlanInputs Read(string cluster) =>
        new()
        {
            Timeouts = timeouts,
            Approved = approved.Find(cluster),
            // One that the end of the service has cancelled has no result.
            Result = _effect is { IsCompletedSuccessfully: true } ? _effect.Result : null,
            Recording = _active?.Actions.Recording,
        };

    /// <summary>Returns the run after a step; null if there is none, or if it could not be written down.</summary>
    public PlanRun? Follow(RepairStep step, PlanInputs inputs, ClusterSnapshot snapshot, CancellationToken stop)
    {
        var unsaved = WriteDown(step.Records, inputs.Recording);
        var run = step.State.Run is { } next && !unsaved.Contains(next.Record.Id) ? next : null;
        if (inputs.Approved is not null)
            approved.Remove(inputs.Approved);
        if (inputs.Result is not null)
            _effect = null;
        if (run is not { Stage: not PlanStage.Ended } || run.Record.Id != _active?.Run.Id)
            Close();
        if (run?.AbortReason is not null)
            _active?.Cancellation.Cancel();
        if (run is not null && step.PlanEffect is { } effect)
            Begin(run, effect, snapshot, stop);
        return run;
    }

    /// <summary>Ends the runs whose next step will not come. The next start resumes one that only waits.</summary>
    public void Interrupt(string cluster, PlanRun? current, bool isResumed)
    {
        foreach (var run in ((PlanRun?[])[current, approved.Find(cluster)]).OfType<PlanRun>())
        {
            approved.Remove(run);
            if (run.Stage is not PlanStage.Ended && !(isResumed && run.Record.IsVerifying))
                log.End(run.Record.AsInterrupted(time.GetUtcNow()), "repair.end");
        }
        Close();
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
        var (_, actions, cancellation) = _active ??= new(run.Record, createActions(), new());
        _effect = Task.Run(
            () => actions.RunAsync(run, effect, snapshot, cancellation.Token, stop),
            CancellationToken.None
        );
        _effect.ConfigureAwait(false).GetAwaiter().OnCompleted(approved.Signal);
    }

    void Close()
    {
        if (_active is not null)
            Closing = Task.WhenAll(Closing, CloseAsync(_active, _effect ?? Task.CompletedTask));
        (_active, _effect) = (null, null);
    }

    async Task CloseAsync(Active ended, Task effect)
    {
        using var cancellation = ended.Cancellation;
        try
        {
            await cancellation.CancelAsync();
            await effect.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            await ended.Actions.DisposeAsync();
        }
        // Only the end of the service awaits this, so the error would be lost otherwise.
        catch (Exception error)
        {
            log.LogFailed(error, ended.Run.Cluster, ended.Run.Id);
        }
    }

    sealed record Active(RepairRun Run, PlanActions Actions, CancellationTokenSource Cancellation);
}
