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
    /// <summary>Enough for a readiness probe, and for DNS to forget that the name was missing.</summary>
    static readonly TimeSpan NameTime = TimeSpan.FromSeconds(45);

    static readonly TimeSpan AttachInterval = TimeSpan.FromSeconds(1);

    readonly DateTimeOffset _since = time.GetUtcNow();
    long _checkedAt = time.GetTimestamp();
    DateTimeOffset? _incidentEndedAt;
    DateTimeOffset? _firstAttachAt;
    DateTimeOffset? _lastAttachAt;
    bool _wereServersWhole;

    /// <summary>What is still missing, one sentence each.</summary>
    public EquatableArray<string> Missing { get; private set; } = ["The cluster was not checked."];

    /// <summary>Returns the result of the repair; null if it is not decided yet.</summary>
    public async Task<StepResult?> CheckAsync(ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        if (snapshot.View.At < _since)
            return null;
        Missing = PlanValidator.Missing(plan, snapshot.View, snapshot.Assessment);
        _wereServersWhole |= Missing.Count == 0;
        var isOpen = snapshot.Incidents.Any(incident => incident.Key == plan.Case.Incident);
        // A failover during the wait for pgpool is a new event, and must not disarm automation for it.
        if (_wereServersWhole && !isOpen && snapshot.View.Primaries.Any(IsPromotedSince))
            return StepResult.Done(
                $"{plan.Case.Loser.Instance} has rejoined. Another failover followed before pgpool was checked."
            );
        if (routerPods is not null)
            Missing = [.. Missing, .. await routerPods.CheckAsync(snapshot.View, Missing.Count == 0, cancellation)];
        if (Missing.Count == 0)
            return await AttachAsync(snapshot.View, cancellation) is { } attached
                ? StepResult.Done(plan.Steps[^1].Effect + attached)
                : null;
        if (PlanValidator.FindReversal(plan, snapshot.View) is { } reversal)
            return StepResult.Failed(reversal);
        if (PlanValidator.FindRelapse(plan, snapshot.View) is { } relapse)
            return StepResult.Failed($"{relapse} Request a new plan.");
        if (await FindBreachAsync(snapshot, cancellation) is { } breach)
            return StepResult.Failed($"{breach} Request a new plan.");
        if (isOpen)
            _incidentEndedAt = null;
        else if (snapshot.View.At - (_incidentEndedAt ??= snapshot.View.At) >= timeouts.Verify)
        {
            return StepResult.Failed(
                $"Not confirmed within {timeouts.Verify.TotalMinutes:F0} min after the incident. {string.Join(" ", Missing)}"
            );
        }
        return null;
    }

    bool IsPromotedSince(Member primary) =>
        primary.LastKnown is { RoleChanged: true } known && known.RoleSince > _since;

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
