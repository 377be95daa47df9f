using Primacy.Incidents;
using Primacy.Repair;
using Primacy.Simulation.Model;
using Primacy.Topology;
using static Primacy.Simulation.Checks.Invariant;

namespace Primacy.Simulation.Protection;

/// <summary>The runs of approved plans: their journal, and their effects.</summary>
sealed partial class SimulatedWorker
{
    static readonly Actor Operator = new("the operator", "token", "");

    /// <summary>The newest state of each run, oldest first.</summary>
    readonly List<RepairRun> _runs = [];

    PlanInputs _plan = PlanInputs.None;
    SimulatedRun? _effects;
    RepairRun? _unfinished;

    /// <summary>Occurs before and after a step of a plan is carried out, with true for the latter.</summary>
    public event Action<PlanRun, bool>? Stepping;

    public IReadOnlyList<RepairRun> Runs => _runs;

    public AutomaticRun? LastRun =>
        _runs.FindAll(one => one.IsAutomatic) is [.. var earlier, var last]
            ? AutomaticRun.Of(last, earlier.AsEnumerable().Reverse())
            : null;

    /// <summary>Starts an operator's plan. Returns false if there is none at the moment.</summary>
    /// <param name="rejoins">False if Primacy can only fence by SQL.</param>
    public bool Approve(SimulatedServer keep, bool rejoins)
    {
        var actions = rejoins ? Actions : Actions with { Fences = [Actions.Fences[0]], Rejoins = [] };
        return _newest is { } step
            && RepairCaseFinder.Find(
                step.View,
                step.Assessment,
                step.State.Incidents,
                keep.Name,
                Cluster.Configuration.Managers.InPods
            )
                is RepairCaseResult.Open open
            && Planner.Plan(open.Case, actions) is PlanResult.Ready { Plan: var plan }
            && Start(plan, new(Cluster.Name, Hash: "", keep.Name, "a test", Operator));
    }

    public void RejoinByHand(SimulatedServer loser, SimulatedServer keep)
    {
        _checks.CheckOverwrite(loser, keep, limit: null);
        Cluster.Trace($"the operator rejoins {loser.Name}");
        // The rewind copies the primary's postgresql.auto.conf.
        loser.Fence = SimulatedFence.None;
        Cluster.Rebuild(loser, keep);
    }

    public PlanGuard GuardOf(PlanRun run) =>
        new(run, Context, _newest!.View, _newest.Assessment, _newest.State.Incidents, _plan);

    public RepairPlan WithCurrentPods(RepairPlan plan) =>
        PlanValidator.WithCurrentPods(plan, _newest!.View, _newest.Assessment);

    /// <summary>The service notifies the receivers of the fence of a plan, too.</summary>
    public void ReportFence(PlanRun run)
    {
        var loser = run.Record.Loser;
        Watcher.Report(new(new(loser), _clock.Now));
        Notify(new("repair.step", $"{loser} is fenced.", "Wait for the repair", RepairPhase.Fenced, loser), _newest!);
    }

    bool Start(RepairPlan plan, PlanApproval approval)
    {
        var last = _runs.LastOrDefault();
        if (last is { State: RepairRunState.Running, IsVerifying: false })
            return false;
        var run = PlanRun.Start($"{_runs.Count}", plan, approval, last, _clock.Now);
        Save(run.Record, $"plan {run.Record.Id} stops {run.Record.Loser}");
        _plan = _plan with { Approved = run };
        return true;
    }

    void Save(RepairRun run, string text)
    {
        Cluster.Trace($"{Service.Name}: {text}");
        var index = _runs.FindIndex(one => one.Id == run.Id);
        if (index < 0)
            _runs.Add(run);
        else
            _runs[index] = run with { WasReplaced = index < _runs.Count - 1 };
    }

    /// <summary>Ends the run that a restart has interrupted, unless it only waits for its result.</summary>
    void RestoreRun(ClusterView view)
    {
        if (_unfinished is { } run && _runs[^1].Id == run.Id && PlanRun.Resume(run, view, _clock.Now) is { } resumed)
            _plan = _plan with { Approved = resumed };
        else if (_unfinished is not null)
            Save(_unfinished.AsInterrupted(_clock.Now), "the run was interrupted");
        _unfinished = null;
    }

    void FollowRun(RunStep step)
    {
        foreach (var record in step.Records)
            Save(record.Run, record.Text);
        if (_plan.Approved is { } approved)
            _effects = new(this, _checks, DrawFailingStep(approved));
        _plan = PlanInputs.None;
        if ((step.Run, step.Effect) is not ({ } run, { } effect))
            return;
        var isStep = effect is PlanEffect.CarryOut;
        Require(
            !isStep || _runs[^1].Steps[run.Index].State is RepairStepState.Begun,
            $"a step was not written down first"
        );
        Require(
            !isStep || !_state.Pending.Any(one => one.IsChangeOfFence && run.Claims(one.Server.Instance)),
            $"a server gets two changes at once"
        );
        Later(isStep ? 500 : 50, () => Complete(run, effect));
    }

    void Complete(PlanRun run, PlanEffect effect)
    {
        var generation = _generation;
        if (!ReferenceEquals(_state.Run?.Pending, effect) || IsKilledAt(isDone: false))
            return;
        var result = _state.Run.AbortReason is null ? _effects!.Apply(run, effect) : new(false);
        if (IsKilledAt(isDone: true))
            return;
        _plan = _plan with { Result = result };
        StepRepairs(_newest!);

        bool IsKilledAt(bool isDone)
        {
            if (effect is PlanEffect.CarryOut or PlanEffect.RestoreRouters)
                Stepping?.Invoke(run, isDone);
            return generation != _generation;
        }
    }

    /// <summary>Returns one of the steps up to the one that overwrites the loser; null if the run is lucky.</summary>
    int? DrawFailingStep(PlanRun run)
    {
        var fails =
            run.Plan.NeedsRows
            && (Cluster.Episode.FailingPlans is null ? Scheduler.Chance(0.3) : Cluster.Episode.FailingPlans-- > 0);
        return fails ? Scheduler.Random.Next(run.Plan.Steps.Index().Last(one => one.Item.IsGuarded).Index + 1) : null;
    }
}
