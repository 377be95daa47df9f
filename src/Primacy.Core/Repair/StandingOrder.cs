using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>
/// An operator's order to close an unreachable server for clients as soon as it responds as a primary.
/// </summary>
/// <param name="Keep">The only reachable primary when the order was given.</param>
/// <param name="Timeline">The timeline of that primary.</param>
/// <param name="By">The operator.</param>
internal sealed record StandingOrder(InstanceId Loser, InstanceId Keep, TimelineId Timeline, string By)
{
    public string Description =>
        $"By order of {By}, {Loser} is closed as soon as it responds as a primary beside {Keep}.";

    /// <summary>Returns the order for a member, or the reason why there can be none.</summary>
    public static (StandingOrder? Order, string? Refusal) Create(ClusterView view, InstanceId loser, string by)
    {
        if (view[loser] is not { } member)
            return (null, $"'{loser}' is not a member of {view.Cluster}.");
        if (member.State is not null)
            return (null, $"{loser} responds. If it is a second primary, request a plan.");
        if (view.Primaries is not [{ State.Timeline: { } timeline } keep])
            return (null, $"Exactly one primary must respond, got {view.Primaries.Count}.");
        var order = new StandingOrder(loser, keep.Id, timeline, by);
        return order.FindObjection(view) is { } objection ? (null, objection) : (order, null);
    }

    /// <summary>Returns the server if it is to be closed now; otherwise null.</summary>
    public RepairTarget? FindTarget(ClusterView view) =>
        FindObjection(view) is null && view.Primaries.FirstOrDefault(member => member.Id == Loser) is { } loser
            ? RepairCaseFinder.Target(view, loser)
            : null;

    /// <summary>Returns why the server must stay open at the moment; null if it may be closed.</summary>
    public string? FindObjection(ClusterView view) =>
        RepairGate.CheckPair(view, Keep, Timeline, Loser, RepairAuthority.StandingOrder)?.Reason;

    /// <summary>Returns why the order is obsolete; null if it still applies.</summary>
    public string? FindEnd(ClusterView view) =>
        view[Loser]?.State is { Role: ServerRole.Standby } ? $"{Loser} has returned as a standby."
        : view[Keep]?.State is { } kept && (kept.Role is ServerRole.Standby || kept.Timeline != Timeline)
            ? $"{Keep} is no longer the primary on timeline {Timeline}."
        : null;
}
