using Primacy.Monitoring;

namespace Primacy.Repair.Automation;

/// <summary>Returns true if a notification of an incident that was created since a time has reached people.</summary>
internal delegate bool DeliveryCheck(string incident, DateTimeOffset since);

/// <summary>Runs <see cref="RepairStateMachine"/> for one cluster: step, write down, and then act.</summary>
internal sealed class RepairWorker(
    RepairContextReader contexts,
    AvailableActionsProvider actions,
    EffectExecutor executor,
    PlanWorker plans,
    RepairLog log,
    DeliveryCheck isDelivered,
    TimeProvider time
)
{
    readonly List<Task<EffectResult>> _effects = [];
    readonly Lock _gate = new();
    bool _isRearmed;

    public RepairState State { get; private set; } = RepairState.Initial;

    /// <summary>The decision of automation in the last step, also if that could not be written down.</summary>
    public AutomationDecision? Decision { get; private set; }

    /// <summary>The poll of the last step; null before the first one.</summary>
    public ClusterSnapshot? Snapshot { get; private set; }

    /// <summary>Completes when no effect is in progress.</summary>
    public Task Idle
    {
        get
        {
            lock (_gate)
                return Task.WhenAll(_effects.Append(plans.Closing));
        }
    }

    /// <summary>Starts over with the current incident, after an operator has re-armed automation.</summary>
    public void Rearm()
    {
        lock (_gate)
            _isRearmed = true;
    }

    /// <summary>Takes one step without waiting for its effects.</summary>
    /// <exception cref="JournalException">It cannot be written down, so the next call repeats it.</exception>
    public void Step(ClusterSnapshot snapshot, CancellationToken stop)
    {
        lock (_gate)
        {
            (Decision, Snapshot) = (null, snapshot);
            var ended = _effects.FindAll(effect => effect.IsCompleted);
            var inputs = ReadInputs(snapshot, ended);
            State = State with { Run = plans.Step(State, inputs, snapshot, stop) };
            var step = RepairStateMachine.Step(State, inputs, time.GetUtcNow());
            Decision = step.State.Split?.Countdown.Decision;
            foreach (var entry in step.Entries)
                log.Write(snapshot, entry, RepairInstructions.FindChange(entry));
            (State, _isRearmed) = (step.State, false);
            _effects.RemoveAll(ended.Contains);
            foreach (var effect in step.Effects)
                _effects.Add(Task.Run(() => executor.RunAsync(effect, snapshot, stop), CancellationToken.None));
        }
    }

    /// <summary>
    /// Takes a step of the run in a cluster that is no longer monitored. A change that is under way comes to its end,
    /// and then the run stops.
    /// </summary>
    public void StepRemoved(ClusterSnapshot last, CancellationToken stop)
    {
        lock (_gate)
        {
            var inputs = ReadInputs(last, _effects.FindAll(effect => effect.IsCompleted));
            var run = plans.Step(State, inputs with { Plan = inputs.Plan with { IsRemoved = true } }, last, stop);
            State = State with { Run = run is { Stage: PlanStage.Ended } ? null : run };
        }
    }

    /// <summary>Interrupts the run at the end of the service. The next start resumes one that only waits.</summary>
    public void End()
    {
        lock (_gate)
        {
            plans.Interrupt(State.Run is { Record.IsVerifying: false } run ? run : null);
            State = State with { Run = null };
        }
    }

    RepairInputs ReadInputs(ClusterSnapshot snapshot, List<Task<EffectResult>> ended) =>
        new(snapshot.View, snapshot.Assessment, snapshot.Incidents, contexts.Read(snapshot), actions.GetCached)
        {
            Results = [.. ended.Select(effect => effect.Result)],
            Plan = plans.Read(snapshot.Cluster),
            Losses = snapshot.Losses,
            IsRearmed = _isRearmed,
            IsAnnouncementDelivered =
                State.Split is { AwaitsDelivery: true } split && isDelivered(split.Incident, split.AnnouncedAt),
        };
}
