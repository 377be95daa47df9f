using Primacy.Topology;

namespace Primacy.Repair.Routers;

/// <summary>Carries out <see cref="PlanEffect.RestoreRouters"/>.</summary>
/// <param name="routerPods">Null unless the plan replaces pods.</param>
internal sealed class RouterRestoration(RepairPlan plan, PgpoolRouter? router, PgpoolPods? routerPods)
{
    /// <summary>Enough for a readiness probe, and for DNS to forget that the name was missing.</summary>
    static readonly TimeSpan NameTime = TimeSpan.FromSeconds(45);

    static readonly TimeSpan AttachInterval = TimeSpan.FromSeconds(1);

    DateTimeOffset? _firstAttachAt;
    DateTimeOffset? _lastAttachAt;

    public async Task<StepResult> RunAsync(ClusterView view, bool isContinued, CancellationToken cancellation)
    {
        var missing = routerPods is null ? [] : await routerPods.CheckAsync(view, isContinued, cancellation);
        return missing is [] && await AttachAsync(view, cancellation) is { } attached
            ? new(true, attached)
            : new(false, string.Join(' ', missing)) { IsPassing = true };
    }

    /// <summary>
    /// Gives the router back the backends that moving it has detached. Returns the result after a space; null while
    /// the name of a new pod is not in DNS.
    /// </summary>
    async Task<string?> AttachAsync(ClusterView view, CancellationToken cancellation)
    {
        var wasMoved = plan.Case.Pods is null
            ? plan.Steps.Any(step => step.Kind is PlanStepKind.MoveRouter)
            : view.Evidence.ManagerReports.Any(report => report.CanBeMoved);
        if (router is null || !wasMoved)
            return "";
        if ((view.At - _lastAttachAt)?.Duration() < AttachInterval)
            return null;
        _lastAttachAt = view.At;
        List<StepResult> results = [];
        foreach (var standby in (plan.Case.Pods?.Members ?? []).Prepend(plan.Case.Loser).Select(one => one.Instance))
        {
            if (view[standby]?.State is null)
                continue;
            results.Add(
                routerPods?.IsReady(standby) is false
                    ? new(false, $"The pod {standby} is not ready, so Primacy has not attached it in pgpool.")
                    {
                        IsPassing = true,
                    }
                    : await router.AttachAsync(view, standby, cancellation)
            );
        }
        var waits =
            results.Exists(one => one.IsPassing) && (view.At - (_firstAttachAt ??= view.At)).Duration() < NameTime;
        return waits ? null : string.Concat(results.Select(one => $" {one.Outcome}"));
    }
}
