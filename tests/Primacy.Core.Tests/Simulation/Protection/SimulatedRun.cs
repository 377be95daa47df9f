using Primacy.Repair;
using Primacy.Simulation.Model;
using Primacy.Simulation.Monitoring;

namespace Primacy.Simulation.Protection;

/// <summary>Applies the effects of one run to the simulated servers. The state machine decides their order.</summary>
/// <param name="failingStep">The index of the step that fails without a change; null if none does.</param>
sealed class SimulatedRun(SimulatedWorker worker, ProtectionChecks checks, int? failingStep)
{
    static readonly StepResult Done = new(true);

    ProtectedCluster Cluster => worker.Cluster;

    public StepResult Apply(PlanRun run, PlanEffect effect)
    {
        var loser = Cluster[run.Plan.Case.Loser.Instance];
        return effect switch
        {
            PlanEffect.CheckRejoin => StepResult.Of(Cluster.Episode.IsPartitioned ? "It is cut off." : null),
            PlanEffect.CheckFences(var methods) => StepResult.Of(
                methods.Contains("sql") && IsOpen(loser) && IsSamePostmaster(run, loser) ? "Clients can write." : null
            ),
            PlanEffect.RestoreRouters => RestoreRouters(run),
            _ when run.Index == failingStep => new(false, "It has failed."),
            _ when run.Step.IsGuarded && worker.GuardOf(run).FindCurrentObjection() is { } objection => new(
                false,
                objection
            ),
            _ => CarryOut(run, loser, Cluster[run.Plan.Case.Keep.Instance]),
        };
    }

    static bool IsSamePostmaster(PlanRun run, SimulatedServer loser) =>
        SimulatedWalReader.Answers(loser)
        && Scenarios.ObservationBuilder.ServerTime(loser.StartedAtMilliseconds) == run.Plan.Case.Loser.StartedAt;

    bool IsOpen(SimulatedServer loser) =>
        loser.Fence is SimulatedFence.None
        || (
            loser.Fence is SimulatedFence.Settings
            && Cluster.Episode is { Overrides: true, StrayClient: var stray }
            && stray == loser
        );

    StepResult CarryOut(PlanRun run, SimulatedServer loser, SimulatedServer keep)
    {
        switch (run.Step)
        {
            case { Kind: PlanStepKind.KeepBranch or PlanStepKind.Fence } when !IsSamePostmaster(run, loser):
                return new(false, "Another server has answered, or none.");
            case { FenceEffect: FenceEffect.BlocksWrites }:
                Check(run, RepairAction.Fence, loser);
                return Fence(run, loser);
            case { FenceEffect: FenceEffect.EndsServer }:
                Check(run, RepairAction.Stop, loser);
                loser.Mode = ServerMode.Down;
                return Done;
            case { FenceEffect: FenceEffect.RestartsServer } or { Kind: PlanStepKind.Rejoin, IsPassive: false }:
                return Rejoin(run, loser, keep);
            case { Kind: PlanStepKind.CountRows } when run.StoppedAt is not null && loser.CountCommitsNotIn(keep) > 0:
                return new(worker.Export(loser, keep) || !run.Plan.NeedsRows, "The rows were exported, or not.");
            // A person accepts that the rows have to be decoded from the WAL.
            case { Kind: PlanStepKind.CompleteBranch } when !run.Plan.NeedsRows:
                Cluster.Episode.SavedCommits[loser] = loser.CountCommitsNotIn(keep);
                return Done;
            default:
                return Done;
        }
    }

    StepResult Fence(PlanRun run, SimulatedServer loser)
    {
        if (loser.Fence is SimulatedFence.None)
            loser.Fence = SimulatedFence.Settings;
        loser.IsFenceChosen |= !run.Record.IsAutomatic;
        if (IsOpen(loser))
            return new(false, "Its WAL advances.");
        worker.ReportFence(run);
        return Done with { StoppedAt = new(loser.Lsn) };
    }

    StepResult Rejoin(PlanRun run, SimulatedServer loser, SimulatedServer keep)
    {
        if (keep.Mode is not ServerMode.Primary)
            return new(false, "The primary does not respond.") { IsPassing = true };
        Check(run, RepairAction.Rejoin, loser);
        checks.CheckOverwrite(loser, keep, run.Plan.LossLimit);
        var plan = worker.WithCurrentPods(run.Plan);
        Cluster.Trace($"{worker.Service.Name} rejoins {loser.Name}");
        Cluster.Rebuild(loser, keep);
        foreach (var companion in plan.Case.Pods?.Members ?? [])
            Cluster.Rebuild(Cluster[companion.Instance], keep);
        return Done with { Plan = plan };
    }

    /// <summary>A pgpool in a pod that does not follow is replaced, and then finds the only primary.</summary>
    StepResult RestoreRouters(PlanRun run)
    {
        if (run.Plan.Case.Pods is not null && Cluster.Pgpool is null)
            Cluster.Target = Cluster[run.Plan.Case.Keep.Instance];
        return Done;
    }

    /// <summary>The invariants about the choice of a loser bind automation, and not an operator.</summary>
    void Check(PlanRun run, RepairAction action, SimulatedServer loser)
    {
        if (run.Record.IsAutomatic)
            checks.CheckAction(action, loser);
    }
}
