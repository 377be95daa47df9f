using Primacy.Monitoring;

namespace Primacy.Kubernetes.Discovery;

/// <summary>
/// Determines the expected members of each cluster. Pods and StatefulSets declare members. A member that Kubernetes no
/// longer shows stays expected, because its server may still be running: a pod that was force-deleted on an isolated
/// node disappears from the API but can continue to accept writes. This class is a pure function.
/// </summary>
internal static class ExpectedMembership
{
    /// <summary>Updates the expected membership.</summary>
    /// <param name="known">The previously expected clusters.</param>
    /// <param name="forget">How long an undeclared instance stays expected.</param>
    public static EquatableArray<ExpectedCluster> Reconcile(
        EquatableArray<ExpectedCluster> known,
        DiscoveryResult found,
        DateTimeOffset now,
        TimeSpan forget
    )
    {
        var previous = known.ToDictionary(cluster => cluster.Key);
        var remaining = found.RemainingClusters.ToHashSet();
        var updated = new List<ExpectedCluster>();
        foreach (var cluster in found.Clusters)
        {
            previous.Remove(cluster.Key, out var old);
            updated.Add(Update(old, cluster, now, forget));
        }
        updated.AddRange(
            from old in previous.Values
            // A cluster that we lack permission to see may still exist.
            let isUnreadable = found.UnreadablePresets.Contains(old.Key.Preset)
            // To hibernate a cluster, or to delete it with its StatefulSets and Services, is deliberate. Bare pods can
            // disappear for other reasons.
            where isUnreadable || remaining.Contains(old.Key) || !old.WasDeclared
            let remainingInstances = isUnreadable ? old.Instances : RemoveExpired(old.Instances, now, forget)
            where remainingInstances.Count > 0
            select old with
            {
                Instances = remainingInstances,
            }
        );
        return ClearReusedAddresses([.. updated.OrderBy(c => c.Key.ToString(), StringComparer.Ordinal)], found);
    }

    static ExpectedCluster Update(ExpectedCluster? old, DiscoveredCluster cluster, DateTimeOffset now, TimeSpan forget)
    {
        var previous = (old?.Instances ?? []).ToDictionary(instance => instance.Name);
        var instances = new List<ExpectedInstance>();
        foreach (var found in cluster.Instances)
        {
            previous.Remove(found.Name, out var known);
            instances.Add(
                new ExpectedInstance(found.Name, found.Port)
                {
                    // A pod that is being recreated has no address yet, so keep the previous one.
                    Address = found.Address ?? known?.Address,
                    DnsName = found.DnsName ?? known?.DnsName,
                    StatefulSet = found.StatefulSet,
                }
            );
        }
        EquatableArray<ExpectedInstance> missing = [.. previous.Values.Where(known => !IsScaledDown(known, cluster))];
        instances.AddRange(RemoveExpired(missing, now, forget));
        return new ExpectedCluster(
            cluster.Key,
            [.. instances.OrderBy(instance => instance.Name, PodNames.ByOrdinal)],
            cluster.IsDeclared || old is { WasDeclared: true }
        );
    }

    /// <summary>
    /// Scaling down removes members deliberately: from a StatefulSet, with their own StatefulSet (PGO), or as pods that
    /// were too many when they went (CloudNativePG). A pod that is replaced later may have been deleted by force.
    /// </summary>
    static bool IsScaledDown(ExpectedInstance known, DiscoveredCluster cluster)
    {
        if (known.StatefulSet is { } name && cluster.StatefulSets.FirstOrDefault(set => set.Name == name) is { } set)
            return PodNames.Ordinal(known.Name, name) is { } ordinal && !set.Declares(ordinal);
        return known.GoneSince is null && cluster.Instances.Count >= cluster.DeclaredCount;
    }

    static EquatableArray<ExpectedInstance> RemoveExpired(
        EquatableArray<ExpectedInstance> missing,
        DateTimeOffset now,
        TimeSpan forget
    ) =>
        [
            .. missing
                .Select(known => known with { GoneSince = known.GoneSince is { } since && since < now ? since : now })
                .Where(known => now - known.GoneSince < forget),
        ];

    /// <summary>
    /// Clears an address that now belongs to another pod. Pods in the host network share an address but not a port.
    /// </summary>
    static EquatableArray<ExpectedCluster> ClearReusedAddresses(
        EquatableArray<ExpectedCluster> clusters,
        DiscoveryResult found
    )
    {
        var owners = new Dictionary<(string, int), (ClusterKey, string)>();
        foreach (var cluster in found.Clusters)
        {
            foreach (var instance in cluster.Instances.Where(instance => instance.Address is not null))
                owners[(instance.Address!, instance.Port)] = (cluster.Key, instance.Name);
        }
        return [.. clusters.Select(cluster => cluster with { Instances = [.. ClearIn(cluster)] })];

        IEnumerable<ExpectedInstance> ClearIn(ExpectedCluster cluster)
        {
            foreach (var instance in cluster.Instances)
            {
                var isReused =
                    instance.Address is { } address
                    && owners.TryGetValue((address, instance.Port), out var owner)
                    && owner != (cluster.Key, instance.Name);
                yield return isReused ? instance with { Address = null } : instance;
            }
        }
    }
}

/// <summary>Persists the expected membership across restarts.</summary>
internal interface IMembershipStore
{
    EquatableArray<ExpectedCluster> Load();

    /// <summary>Saves changed clusters and deletes removed ones.</summary>
    /// <exception cref="JournalException">The journal cannot be written.</exception>
    void Save(IReadOnlyCollection<ExpectedCluster> changed, IReadOnlyCollection<ClusterKey> gone);
}

/// <summary>A cluster with all its expected instances, as persisted across restarts.</summary>
/// <param name="Instances">The expected instances, ordered by name.</param>
/// <param name="WasDeclared">True if a StatefulSet or Service has ever declared the cluster.</param>
internal sealed record ExpectedCluster(ClusterKey Key, EquatableArray<ExpectedInstance> Instances, bool WasDeclared);

/// <summary>An instance that is expected to exist, whether Kubernetes currently shows it or not.</summary>
internal sealed record ExpectedInstance(string Name, int Port)
{
    /// <summary>The last known address; null if it never had one or another pod uses it now.</summary>
    public string? Address { get; init; }

    public string? DnsName { get; init; }

    /// <summary>The StatefulSet that controls the pod; null if another controller does.</summary>
    public string? StatefulSet { get; init; }

    /// <summary>The time since which nothing in Kubernetes declares the instance; null while something does.</summary>
    public DateTimeOffset? GoneSince { get; init; }
}
