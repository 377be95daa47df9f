using System.Diagnostics;
using Primacy.Topology;
using static Primacy.Assertions;

namespace Primacy.Repair;

/// <summary>
/// The invariants of docs/design/repair.md that a step shows by itself, with their numbers. A step that violates one
/// has no effect.
/// </summary>
internal static class RepairInvariants
{
    /// <exception cref="UnreachableException">The step violates an invariant.</exception>
    public static RepairStep Assert(RepairStep step, RepairInputs inputs)
    {
        foreach (var effect in step.Effects)
            AssertAllowed(effect, inputs);
        var changed = step.State.Pending.Where(one => one.IsChangeOfFence).Select(one => one.Server.Instance).ToList();
        Require(changed.Distinct().Count() == changed.Count, "A server gets two changes of its fence at once.");
        return step;
    }

    /// <param name="changing">The servers whose fence another effect is changing.</param>
    /// <exception cref="UnreachableException">The step violates an invariant.</exception>
    public static void Assert(RunStep step, IEnumerable<InstanceId> changing)
    {
        if (step is not { Effect: PlanEffect.CarryOut, Run: { } run })
            return;
        Require(!changing.Any(run.Claims), "A plan changes a server together with another effect.");
        AssertPrepared(run);
    }

    static void AssertAllowed(RepairEffect effect, RepairInputs inputs)
    {
        var context = inputs.Context;
        Require(
            effect is { IsVerified: false, Plan: null }
                || (
                    effect.Keep is { } keep
                    && keep.Instance != effect.Server.Instance
                    && PlanValidator.IsWritablePrimary(inputs.View, keep.Instance, keep.Timeline)
                ),
            "Invariant 2: the last writable primary is fenced."
        );
        Require(
            context is { IsDisabled: false, IsFollower: false, Mode: not RepairMode.Observe },
            "Invariant 5: an effect begins without permission."
        );
        Require(
            effect is not { Authority: RepairAuthority.Automation, Action: not RepairAction.Export }
                || context is { VetoedBy: null, IsInMaintenance: false, Options.IsShadow: false },
            "Invariant 5: automation changes a server although a person has stopped it."
        );
        Require(
            effect is not { Authority: RepairAuthority.Automation, Plan: { Rejoins: true, NeedsRows: false } },
            "Invariant 6: automation rejoins a server without its rows."
        );
        Require(
            effect.Action is not RepairAction.AttachStandby
                || inputs.View[effect.Server.Instance]?.State
                    is { Role: ServerRole.Standby, Upstream.IsStreaming: true },
            "Invariant 12: a member that does not stream is attached."
        );
    }

    static void AssertPrepared(PlanRun run)
    {
        var steps = run.Record.Steps;
        Require(steps[run.Index].State is RepairStepState.Begun, "A step begins before it is written down.");
        Require(
            !run.Step.IsGuarded || steps.Take(run.Index).All(one => one.State is RepairStepState.Done),
            "Invariant 6: a server is changed although an earlier step has not succeeded."
        );
        Require(
            run.Step.Kind is not PlanStepKind.Rejoin || run.Record.Fences.Any(),
            "Invariant 7: a server is rejoined without a verified fence."
        );
    }
}
