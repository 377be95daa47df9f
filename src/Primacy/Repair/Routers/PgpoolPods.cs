using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Repair.Fencing;
using Primacy.Topology;

namespace Primacy.Repair.Routers;

/// <summary>
/// Waits at the end of a repair until clients reach the kept primary through the discovered pgpools, and deletes the
/// pods of those that do not follow. That also works without pcp, because a new pgpool searches for the primary.
/// </summary>
/// <param name="beforeDeletion">Receives the intent; returns why nothing may be done, or else null.</param>
internal sealed class PgpoolPods(ServerLookup lookup, RepairTarget keep, Func<string, string?> beforeDeletion)
{
    /// <summary>A pod that is being replaced is missing for a moment.</summary>
    readonly int _expected = Math.Min(1, lookup.FindPgpools(keep.Cluster).Count);

    readonly HashSet<string> _deleted = [];
    readonly Dictionary<string, RouterRecovery> _recoveries = [];
    int _deletionsMax;

    /// <summary>
    /// Returns what is still missing, one sentence each. Call it once the servers are repaired: until then, a new
    /// pgpool would choose the loser or wait for it.
    /// </summary>
    /// <param name="isContinued">True if they have stayed so since the last call.</param>
    public async Task<List<string>> CheckAsync(ClusterView view, bool isContinued, CancellationToken cancellation)
    {
        if (!isContinued)
            _recoveries.Clear();
        var pgpools = lookup.FindPgpools(keep.Cluster);
        _deletionsMax = Math.Max(_deletionsMax, pgpools.Count);
        List<string> missing = pgpools.Count < _expected ? ["No pod of pgpool is running."] : [];
        foreach (var pgpool in pgpools)
        {
            var before = _recoveries.GetValueOrDefault(pgpool.Pod) ?? new(view.At);
            var recovery = before.Next(view, $"{pgpool.Address}:{pgpool.Port}", pgpool.IsReady, keep.Instance);
            _recoveries[pgpool.Pod] = recovery;
            if (recovery.Missing is null)
                continue;
            var reason = $"pgpool in {pgpool.Pod} {recovery.Missing}.";
            missing.Add(reason);
            if (recovery.NeedsRestart && _deleted.Count < _deletionsMax)
                missing.AddRange(await DeleteAsync(pgpool, reason, cancellation) is { } error ? [error] : []);
        }
        return missing;
    }

    /// <summary>Checks whether the headless Service publishes the name of a member.</summary>
    public bool IsReady(InstanceId member) => lookup.FindPodStates(keep.Cluster).Members.Any(one => one.Id == member);

    /// <summary>Deletes a pod once. Returns why that was not done, or has failed.</summary>
    public async Task<string?> DeleteAsync(PgpoolAddress pgpool, string reason, CancellationToken cancellation)
    {
        if (_deleted.Contains(pgpool.Pod) || lookup.Kubernetes is not { } api || lookup.FindPod(keep) is not { } member)
            return null;
        var client = new PodClient(api, member with { Name = pgpool.Pod });
        try
        {
            if (await client.FindAsync(cancellation) is not { Metadata: { OwnerReferences: not null, Uid: { } uid } })
                return "It has no controller that would create it again.";
            if (beforeDeletion($"Deleting the pod {pgpool.Pod}: {reason}") is { } objection)
                return objection;
            _deleted.Add(pgpool.Pod);
            return await client.DeleteAsync(uid, cancellation);
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && PodFence.IsExpected(fault))
        {
            return $"The request to the Kubernetes API failed: {fault.Message}.";
        }
    }
}
