using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Restores as much of a plan as its last step needs. That step only waits for the result, so it is safe to repeat.
/// It deletes no pods of pgpool, because the pods that were approved are not stored.
/// </summary>
internal static class ResumedPlan
{
    /// <summary>Returns the plan of a stored run; null if one of its servers is no longer a known member.</summary>
    public static RepairPlan? Of(RepairRun run, ClusterView view)
    {
        if (FindServer(run, view, run.Keep) is not { } keep || FindServer(run, view, run.Loser) is not { } loser)
            return null;
        var effect = $"{run.Keep} is the only primary, and {run.Loser} streams from it.";
        EquatableArray<PlanStep> steps =
        [
            .. run.Steps.Select(step => new PlanStep(KindOf(step), step.Method, "", step.Action, effect)),
        ];
        return new()
        {
            Case = new()
            {
                Incident = run.Incident,
                Keep = keep,
                Loser = loser,
                Fork = default,
                Decision = run.Reason,
                IsOperatorDecision = !run.IsAutomatic,
                LoserSide = new() { Instance = loser.Instance, Lsn = default },
            },
            Steps = steps,
            Loss = [],
            RemainingWork = steps.Any(step => step.Kind is PlanStepKind.Rejoin)
                ? []
                : [$"Rejoin {run.Loser}. For the steps: primacy plan {run.Cluster}"],
            Basis = [],
        };
    }

    static PlanStepKind KindOf(RepairRunStep step) =>
        Enum.GetValues<PlanStepKind>().FirstOrDefault(kind => new PlanStep(kind, null, "", "", "").Slug == step.Slug);

    /// <summary>A postmaster that has appeared since the approval is not the one in the plan.</summary>
    static RepairTarget? FindServer(RepairRun run, ClusterView view, string name)
    {
        if (view[new(name)] is not { LastKnown: { } known, Instance: var (id, host, port) })
            return null;
        var started = known.StartObservedAt <= run.StartedAt ? known.StartedAt : null;
        return new(run.Cluster, id, host, port, known.System, known.Timeline ?? default, started ?? default);
    }
}
