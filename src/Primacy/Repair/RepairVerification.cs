using Primacy.Monitoring;
using Primacy.Repair.Routers;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// Checks after the last fence whether the cluster has one primary again, clients can commit there, and the loser
/// streams from it.
/// </summary>
internal sealed class RepairVerification(
    RepairPlan plan,
    IReadOnlyList<IFence> fences,
    PgpoolRouter? router,
    PgpoolPods? routerPods,
    RepairTimeouts timeouts,
    TimeProvider time
)
{
    readonly DateTimeOffset _since = time.GetUtcNow();
    long _checkedAt = time.GetTimestamp();
    DateTimeOffset? _incidentEndedAt;

    /// <summary>What is still missing, one sentence each.</summary>
    public EquatableArray<string> Missing { get; private set; } = ["The cluster was not checked."];

    /// <summary>Returns the result of the repair; null if it is not decided yet.</summary>
    public async Task<StepResult?> CheckAsync(ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        if (snapshot.View.At < _since)
            return null;
        Missing = PlanValidator.Missing(plan, snapshot.View, snapshot.Assessment);
        if (routerPods is not null)
            Missing = [.. Missing, .. await routerPods.CheckAsync(snapshot.View, Missing.Count == 0, cancellation)];
        if (Missing.Count == 0)
            return StepResult.Done(plan.Steps[^1].Effect + await AttachAsync(snapshot.View, cancellation));
        if (PlanValidator.FindReversal(plan, snapshot.View) is { } reversal)
            return StepResult.Failed(reversal);
        if (PlanValidator.FindRelapse(plan, snapshot.View) is { } relapse)
            return StepResult.Failed($"{relapse} Request a new plan.");
        if (await FindBreachAsync(snapshot, cancellation) is { } breach)
            return StepResult.Failed($"{breach} Request a new plan.");
        if (snapshot.Incidents.Any(incident => incident.Key == plan.Case.Incident))
            _incidentEndedAt = null;
        else if (snapshot.View.At - (_incidentEndedAt ??= snapshot.View.At) >= timeouts.Verify)
        {
            return StepResult.Failed(
                $"Not confirmed within {timeouts.Verify.TotalMinutes:F0} min after the incident. {string.Join(" ", Missing)}"
            );
        }
        return null;
    }

    /// <summary>
    /// Gives the router back the backend that moving it has detached. Returns the result after a space.
    /// </summary>
    async Task<string> AttachAsync(ClusterView view, CancellationToken cancellation) =>
        router is not null && plan.Steps.Any(step => step.Kind is PlanStepKind.MoveRouter)
            ? $" {(await router.AttachAsync(view, plan.Case.Loser.Instance, cancellation)).Outcome}"
            : "";

    async Task<string?> FindBreachAsync(ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        if (
            snapshot.View[plan.Case.Loser.Instance]?.State is not { Role: ServerRole.Primary }
            || time.GetElapsedTime(_checkedAt) < timeouts.BreachCheck
        )
            return null;
        foreach (var fence in fences)
        {
            if (await fence.FindBreachAsync(plan.Case.Loser, cancellation) is { } breach)
                return breach;
        }
        _checkedAt = time.GetTimestamp();
        return null;
    }
}
