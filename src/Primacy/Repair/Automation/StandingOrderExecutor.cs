using Primacy.Incidents;
using Primacy.Monitoring;

namespace Primacy.Repair.Automation;

/// <summary>Carries out standing orders. A plan does the rest.</summary>
internal sealed class StandingOrderExecutor(SnapshotFeed feed, RepairLog log, RepairPolicy policy, DirectFence fence)
{
    const string Action = "repair.order";

    /// <summary>Evaluates the newest observations without waiting. Returns true while there is an order.</summary>
    public bool Evaluate(CancellationToken stop)
    {
        var hasOrders = false;
        foreach (var cluster in log.Instructions.Keys)
        {
            if (
                log.InstructionsFor(cluster).Order is not { } order
                || feed.Newest.GetValueOrDefault(cluster) is not { } snapshot
            )
                continue;
            hasOrders = true;
            if (fence.IsBusy(cluster))
                continue;
            if (order.FindEnd(snapshot.View) is { } end)
                End(snapshot, order, new(Action, $"The standing order has ended: {end}"));
            else if (order.FindTarget(snapshot.View) is { } target && policy.FindObjection(cluster) is null)
                fence.Start(snapshot, CreateRequest(snapshot, order, target), stop);
        }
        return hasOrders;
    }

    DirectFenceRequest CreateRequest(ClusterSnapshot snapshot, StandingOrder order, RepairTarget target) =>
        new(
            target,
            RepairCaseFinder.Target(snapshot.View, snapshot.View[order.Keep]!)!,
            new(Action, $"{order.Loser} answers as a primary. Closing it by order of {order.By}."),
            () => log.InstructionsFor(target.Cluster).Order == order ? null : "The order was withdrawn.",
            (newest, result) => Report(newest, order, result)
        );

    void Report(ClusterSnapshot snapshot, StandingOrder order, StepResult result)
    {
        if (!result.IsDone)
        {
            var failure = $"Closing {order.Loser} failed, will retry: {result.Outcome}";
            log.Write(snapshot, new(Action, failure, "Stop it by other means."));
            return;
        }
        var text = $"{order.Loser} is closed by order of {order.By}. {result.Outcome}";
        var next = $"Complete the repair: primacy plan {snapshot.Cluster}";
        End(snapshot, order, new(Action, text, next, RepairPhase.Fenced, order.Loser.Name));
    }

    void End(ClusterSnapshot snapshot, StandingOrder order, RepairLogEntry entry) =>
        log.Write(snapshot, entry, known => known.Order == order ? known with { Order = null } : known);
}
