using Primacy.Failovers;
using Primacy.Incidents;
using Primacy.Repair;
using Primacy.Simulation.Model;
using Primacy.Simulation.Monitoring;

namespace Primacy.Simulation.Protection;

/// <summary>
/// Runs the state machine of repairs for one cluster in one service, and applies its effects to the simulated servers.
/// They take time and may fail. A restart ends them, and keeps only what the journal has.
/// </summary>
sealed partial class SimulatedWorker : IWatchObserver
{
    static readonly ActionAvailability Possible = new ActionAvailability.Possible("", "");

    readonly ProtectionHistory _history;
    readonly WatcherClock _clock;
    readonly ProtectionChecks _checks;
    readonly List<EffectResult> _results = [];
    RepairState _state = RepairState.Initial;
    PrimarySuccession _succession = PrimarySuccession.None;
    ClusterStep? _newest;
    string? _vetoed;
    int _generation;

    public SimulatedWorker(ProtectionHistory history, SimulatedService service, ProtectedCluster cluster)
    {
        (_history, Service, Cluster, _clock) = (history, service, cluster, new(history.Scheduler));
        var collector = new SimulatedEvidenceCollector(Scheduler, cluster.Model, _clock, cluster.Managers);
        if (cluster.Address is { } route)
            collector.WatchAddress(route);
        var noise = Scheduler.Chance(0.5) ? new ProbeNoise(0, 0) : new ProbeNoise(Lost: 0.01, Late: 0.05);
        Watcher = new(Scheduler, cluster.Model, _clock, collector, this, noise) { InPods = cluster.HasPgpoolPod };
        _checks = new(Scheduler, this);
    }

    public SimulatedService Service { get; }

    public ProtectedCluster Cluster { get; }

    public SimulatedWatcher Watcher { get; }

    /// <summary>True if no request for evidence fails at random.</summary>
    public bool HasReliableEvidence { get; private set; }

    /// <summary>The key of the firing split; null if there is none.</summary>
    public string? Incident => _newest?.State.Incidents.FirstOrDefault(one => one.IsFiringSplit)?.Key;

    public RepairContext Context =>
        Cluster.Configuration with
        {
            Pods = Cluster.HasPgpoolPod ? Cluster.Pgpool!.ReadPods(_clock.Now) : default,
            IsFollower = !Service.IsLeader,
            Incident = Incident,
            VetoedBy = _vetoed is not null && _vetoed == Incident ? "the operator" : null,
            LastVeto = _vetoed is null ? null : new(_vetoed, "the operator", 1),
            Approved = ApprovedRepair.Of(_runs.LastOrDefault(), Incident),
            Running = RunningPlan.Of(_runs.LastOrDefault()),
            LastRun = LastRun,
            OtherCluster = Service.Workers.FirstOrDefault(one => one != this && one.Incident is not null)?.Cluster.Name,
        };

    EventScheduler Scheduler => _history.Scheduler;

    AvailableActions Actions => Cluster.Stack is SimulatedStack.Pods ? ActionsInPods : ActionsOnMachines;

    AvailableActions ActionsInPods =>
        new(
            Possible,
            [new("sql", FenceEffect.BlocksWrites, Possible), new("pod", FenceEffect.RestartsServer, Possible)]
        )
        {
            Rejoins =
            [
                new("pod", "pod", Possible)
                {
                    IsPassive = true,
                    ReplacesPods = true,
                    WaitReason = Cluster.Episode.IsPartitioned ? "It is cut off." : null,
                },
            ],
        };

    AvailableActions ActionsOnMachines =>
        new(
            Possible,
            [
                new("sql", FenceEffect.BlocksWrites, Possible),
                new(
                    "command",
                    FenceEffect.EndsServer,
                    Cluster.HasStopCommand ? Possible : ActionAvailability.NotApplicable
                ),
            ]
        )
        {
            Rejoins = [new("command", null, Possible)],
        };

    /// <summary>Occurs after each poll.</summary>
    public event Action<ClusterStep>? Polled;

    public void StepClock(long milliseconds) => _clock.Step(milliseconds);

    public void Veto() => _vetoed = Incident;

    public void Restarted()
    {
        _generation++;
        (_plan, _unfinished) = (PlanInputs.None, _runs.FindLast(one => one.State is RepairRunState.Running));
        _succession = PrimarySuccession.From(_newest?.State ?? ClusterState.Initial);
        _state = RepairState.Initial;
        _results.Clear();
        _checks.Restarted();
    }

    public void Check(ClusterStep step, WatcherInput seen)
    {
        (_newest, _succession) = (step, _succession.After(step).Next);
        _history.Fired += step.Events.Count(one => one.Kind is IncidentEventKind.Fired);
        _history.Splits += step.Assessment.Split is null ? 0 : 1;
        foreach (var change in step.Events.Where(one => one.Incident.Verdict.Split is not null))
            Cluster.Trace($"{Service.Name}: {change.Kind}: {change.Incident.Verdict.Summary}");
        HasReliableEvidence = seen.HasReliableEvidence;
        _checks.CheckPoll(step, _succession, seen.HasReliableEvidence);
        Polled?.Invoke(step);
        RestoreRun(step.View);
        StepRepairs(step);
    }

    public bool Export(SimulatedServer loser, SimulatedServer keep)
    {
        if (Scheduler.Chance(0.1))
        {
            Cluster.Episode.FailedExports++;
            return false;
        }
        Cluster.Episode.SavedCommits[loser] = loser.CountCommitsNotIn(keep);
        return true;
    }

    void StepRepairs(ClusterStep step)
    {
        var inputs = new RepairInputs(step.View, step.Assessment, step.State.Incidents, Context, _ => Actions)
        {
            Results = [.. _results],
            Plan = _plan,
            IsAnnouncementDelivered = true,
        };
        var run = RepairStateMachine.StepRun(_state, inputs, _clock.Now);
        (_state, var entries, var effects) = RepairStateMachine.Step(_state with { Run = run.Run }, inputs, _clock.Now);
        _results.Clear();
        _history.Phases.UnionWith(_state.Servers.Select(server => server.Phase));
        foreach (var entry in entries)
        {
            Cluster.Trace($"{Service.Name}: {entry.Text}");
            if (entry is { Phase: RepairPhase.Fenced, Subject: { } fenced })
                Watcher.Report(new(new(fenced), _clock.Now));
            Notify(entry, step);
        }
        _checks.CheckStep(_state, entries, effects);
        FollowRun(run);
        foreach (var effect in effects)
            Later(effect.Action is RepairAction.Export ? 2000 : 200, () => Complete(effect));
    }

    /// <summary>Sends an entry with the incident that it is about, as the service does.</summary>
    void Notify(RepairLogEntry entry, ClusterStep step)
    {
        var key = entry.Alert ?? RepairMessages.SelectIncident(step.State.Incidents);
        if (entry.Next is null || step.State.Incidents.FirstOrDefault(one => one.Key == key) is not { } incident)
            return;
        incident = ReportedFence.Apply(incident, Watcher.Fences, step.View) with
        {
            Repair = new(entry.Report, entry.Next, entry.Phase, entry.Subject),
        };
        Watcher.Receiver.Receive(new(IncidentEventKind.Changed, _clock.Now, CurrentAdvice.Of(incident, step.View)));
    }

    void Complete(RepairEffect effect)
    {
        var status = MayAct(effect) ? Execute(effect, Cluster[effect.Server.Instance]) : EffectStatus.Withheld;
        var isInspected = (effect.Action, status) is (RepairAction.InspectRouter, EffectStatus.Done);
        _results.Add(
            new(effect, status, $"{status}.")
            {
                Inspections = isInspected ? [Cluster.Pgpool!.Inspect(Cluster[effect.Server.Instance])] : [],
            }
        );
    }

    /// <summary>As in the service, the gate is asked again, and the server is identified on the connection.</summary>
    bool MayAct(RepairEffect effect)
    {
        var server = Cluster[effect.Server.Instance];
        return _newest is { View: var view }
            && RepairGate.Recheck(effect, Context, view) is null
            && (effect.Action is RepairAction.DetachStandby || SimulatedWalReader.Answers(server))
            && Scenarios.ObservationBuilder.ServerTime(server.StartedAtMilliseconds) == effect.Server.StartedAt;
    }

    EffectStatus Execute(RepairEffect effect, SimulatedServer server)
    {
        _history.Actions.Add(effect.Action);
        if (effect.Authority is not RepairAuthority.Approval || Cluster.Configuration.IsAutomatic)
            _checks.CheckAction(effect.Action, server);
        switch (effect)
        {
            case { Plan: { } plan }:
                return Start(plan, PlanApproval.Of(effect, plan, hash: "")) ? EffectStatus.Done : EffectStatus.Failed;
            case { Action: RepairAction.UrgentFence or RepairAction.Fence, Keep: { } keep }:
                return Fence(server, Cluster[keep.Instance]);
            case { Action: RepairAction.MoveRouter, Keep: { } keep }:
                return Move(Cluster[keep.Instance]);
            case { Action: RepairAction.AttachStandby, Keep: { } keep }:
                return Cluster.Pgpool!.Attach(server, Cluster[keep.Instance]) ? EffectStatus.Done : EffectStatus.Failed;
            case { Action: RepairAction.DetachStandby }:
                Cluster.Pgpool!.DetachSilent(server);
                return EffectStatus.Done;
            case { Action: RepairAction.ReplaceRouter }:
                Cluster.Pgpool!.Replace(server);
                return EffectStatus.Done;
            case { Action: RepairAction.Tighten }:
                server.Fence = Cluster.CanClose ? SimulatedFence.Closed : server.Fence;
                return Cluster.CanClose ? EffectStatus.Done : EffectStatus.Unavailable;
            case { Action: RepairAction.Lift }:
                server.Fence = SimulatedFence.None;
                return EffectStatus.Done;
            case { Action: RepairAction.Export, Keep: { } keep }:
                return Export(server, Cluster[keep.Instance]) ? EffectStatus.Done : EffectStatus.Failed;
            default:
                return EffectStatus.Done;
        }
    }

    EffectStatus Fence(SimulatedServer loser, SimulatedServer keep)
    {
        if (Cluster.Episode.FailingFences-- > 0)
            return EffectStatus.Failed;
        if (loser.Fence is SimulatedFence.None)
            loser.Fence = SimulatedFence.Settings;
        Cluster.Episode.AfterFence?.Invoke(loser);
        return Cluster.Stack is SimulatedStack.Pgpool ? Move(keep) : EffectStatus.Done;
    }

    EffectStatus Move(SimulatedServer keep)
    {
        if (Cluster.Pgpool is { } pod)
            return pod.Move(keep) ? EffectStatus.Done : EffectStatus.Failed;
        if (Cluster.Stack is SimulatedStack.Pgpool && Cluster.Target != keep && Scheduler.Chance(0.6))
            return EffectStatus.Failed;
        Cluster.Target = keep;
        return EffectStatus.Done;
    }

    void Later(long millisecondsMax, Action action)
    {
        var generation = _generation;
        Scheduler.Within(
            10,
            millisecondsMax,
            () =>
            {
                if (generation == _generation)
                    action();
            }
        );
    }
}
