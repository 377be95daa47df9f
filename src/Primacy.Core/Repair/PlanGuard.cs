using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Checks whether the current step of a run may change a server. The state machine asks before the step, and its effect
/// again before each change. Each method returns the objection as a sentence, or null.
/// </summary>
internal sealed class PlanGuard(
    PlanRun run,
    RepairContext context,
    ClusterView view,
    Assessment assessment,
    EquatableArray<Incident> incidents,
    PlanInputs inputs
)
{
    RepairPlan Plan => run.Plan;

    public string NotChecked => $"{view.Cluster} was not checked for {inputs.Timeouts.Observation.TotalSeconds:F0} s.";

    /// <summary>
    /// Checks whether the approval still holds. That of automation also ends with a maintenance window, or a split of
    /// another cluster. A veto still counts after its incident has ended.
    /// </summary>
    public string? FindVeto()
    {
        var veto = context.LastVeto?.Incident == Plan.Case.Incident ? context.LastVeto : null;
        if (run.Approval.AutomaticAction is not { } action)
            return veto?.Number > run.Approval.EarlierVetoes ? $"{veto.By} vetoed it." : null;
        RepairEffect start = new(action, RepairAuthority.Automation, Plan.Case.Loser, Plan.Case.Keep) { Plan = Plan };
        return RepairGate.Recheck(start, context with { VetoedBy = veto?.By ?? context.VetoedBy }, view)?.Reason;
    }

    /// <summary>Returns why the run may change nothing more, whatever the state of the servers.</summary>
    public string? FindProhibition() => FindMissingPermission() ?? FindVeto();

    /// <summary>
    /// Checks with the newest poll: an action needs time to prepare, and the process may have been frozen since.
    /// </summary>
    public string? FindCurrentObjection() =>
        FindGeneralObjection() ?? (context.IsViewOutdated ? NotChecked : FindVeto() ?? FindChange());

    /// <summary>Checks the configuration, the lease, the earlier steps and the recording.</summary>
    public string? FindGeneralObjection() =>
        FindMissingPermission()
        ?? run.Record.FailedStep?.Outcome
        ?? (
            run.Step.Kind is not PlanStepKind.Rejoin && inputs.Recording?.Fault is { } fault
                ? $"Saving the WAL has stopped: {fault}"
                : null
        );

    /// <summary>Compares the servers with the plan.</summary>
    public string? FindChange()
    {
        if (run.Step.Kind is PlanStepKind.Rejoin)
            return PlanValidator.BeforeRejoin(Plan, view);
        var changed = PlanValidator.BeforeFence(Plan, view, assessment, incidents);
        return changed.Count == 0
            ? null
            : $"The plan is no longer valid. {string.Join(" ", changed)} To see the current one, run "
                + $"'primacy plan {view.Cluster}'.";
    }

    string? FindMissingPermission() => RepairGate.CheckPermission(view.Cluster, context)?.Reason;
}
