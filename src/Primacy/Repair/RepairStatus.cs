using System.Security.Cryptography;
using System.Text;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The current plan for a cluster, whether it may be carried out, and the last run.</summary>
/// <param name="At">The time of the observation on which it is based.</param>
/// <param name="Proposal">The plan, or why there is none.</param>
/// <param name="Objection">The reason why it may not be carried out now; null if it may.</param>
/// <param name="Run">The run that is in progress, or the last one.</param>
internal sealed record RepairStatus(
    string Cluster,
    DateTimeOffset At,
    PlanResult Proposal,
    RepairMode Mode,
    string? Objection,
    RepairRun? Run
)
{
    /// <summary>The prefix of SHA-256: short enough to compare by eye, long enough to avoid collisions.</summary>
    const int HashBytes = 8;

    public RepairPlan? Plan => (Proposal as PlanResult.Ready)?.Plan;

    /// <summary>The hash by which the plan is approved; null without a plan.</summary>
    public string? Hash => Plan is { } plan ? HashOf(plan) : null;

    /// <summary>Computes the hash by which a plan is approved. It changes with the facts of the plan.</summary>
    public static string HashOf(RepairPlan plan) =>
        Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(string.Join('\n', plan.Basis))), 0, HashBytes);
}

/// <summary>
/// The facts behind recently shown plans, to explain what has changed when an outdated one is approved.
/// </summary>
internal sealed class RecentPlans
{
    const int KeptMax = 256;

    readonly Lock _gate = new();
    readonly Dictionary<string, (InstanceId Keep, EquatableArray<string> Basis)> _basis = [];
    readonly Queue<string> _order = [];

    public void Add(string hash, RepairPlan plan)
    {
        lock (_gate)
        {
            if (!_basis.TryAdd(hash, (plan.Case.Keep.Instance, plan.Basis)))
                return;
            _order.Enqueue(hash);
            if (_order.Count > KeptMax)
                _basis.Remove(_order.Dequeue());
        }
    }

    /// <summary>
    /// Returns the differences between the current facts and those of an earlier plan, a sentence each.
    /// </summary>
    public EquatableArray<string> DescribeChanges(string hash, RepairPlan plan)
    {
        (InstanceId Keep, EquatableArray<string> Basis) then;
        lock (_gate)
        {
            if (!_basis.TryGetValue(hash, out then))
                return [$"No plan with the hash {hash} is known."];
        }
        var keep = plan.Case.Keep.Instance;
        string[] switched = keep == then.Keep ? [] : [$"The server to keep has switched from {then.Keep} to {keep}."];
        return
        [
            .. switched,
            .. then.Basis.Except(plan.Basis).Select(line => $"Before: {line}"),
            .. plan.Basis.Except(then.Basis).Select(line => $"Now: {line}"),
        ];
    }
}
