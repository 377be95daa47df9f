using System.Globalization;

namespace Primacy.Kubernetes.Discovery;

/// <summary>A cluster as Kubernetes shows it at one moment.</summary>
internal sealed record DiscoveredCluster(ClusterKey Key)
{
    /// <summary>Ordered by name.</summary>
    public EquatableArray<DiscoveredInstance> Instances { get; init; }

    /// <summary>The cluster's StatefulSets with the range of pods that each declares.</summary>
    public EquatableArray<StatefulSetRange> StatefulSets { get; init; }

    /// <summary>True if a StatefulSet, a Service or a Cluster declares it, not only its pods.</summary>
    public bool IsDeclared { get; init; }

    /// <summary>The number of instances that are meant to run; null if no object states it.</summary>
    public int? DeclaredCount { get; init; }

    /// <summary>True if all its pods are being deleted.</summary>
    public bool IsTerminating { get; init; }

    /// <inheritdoc cref="Api.CnpgCluster.Phase"/>
    public string? Phase { get; init; }

    /// <summary>Ordered by pod name.</summary>
    public EquatableArray<PgpoolAddress> Pgpools { get; init; }

    /// <summary>Ordered by name.</summary>
    public EquatableArray<WriteService> WriteServices { get; init; }

    /// <summary>The login at the pcp port of the pgpools; null while that port is closed to other pods.</summary>
    public SecretReference? PcpSecret { get; init; }

    /// <inheritdoc cref="Presets.IPreset.GetSplitTolerance"/>
    public TimeSpan? SplitTolerance { get; init; }

    /// <inheritdoc cref="Repair.RepairOptions.UnguardedPods"/>
    public EquatableArray<string> UnguardedPods { get; init; }

    /// <inheritdoc cref="Repair.RepairOptions.HasGuardSidecar"/>
    public bool HasGuardSidecar { get; init; }

    /// <summary>The logins of its operator, the best one first.</summary>
    public EquatableArray<SecretReference> Secrets { get; init; }

    /// <summary>The creation of its oldest object; null if it has only pods, which come and go.</summary>
    public DateTimeOffset? CreatedAt { get; init; }

    /// <summary>The creation of its oldest object, if a pod is missing or not ready; otherwise null.</summary>
    public DateTimeOffset? CreatedAtIfNotReady { get; init; }

    /// <summary>Roles reported by Kubernetes and by the HA manager.</summary>
    public EquatableArray<UndatedReport> Reports { get; init; }

    internal sealed record StatefulSetRange(string Name, int First, int Count)
    {
        /// <summary>Returns true if the StatefulSet declares a pod with this ordinal.</summary>
        public bool Declares(int ordinal) => ordinal >= First && ordinal < First + Count;
    }
}

internal readonly record struct ClusterKey(string Preset, string Namespace, string Name)
{
    public override string ToString() => $"{Namespace}/{Name} ({Preset})";
}

/// <summary>A PostgreSQL instance that a pod or a StatefulSet declares.</summary>
internal sealed record DiscoveredInstance(string Name, int Port)
{
    /// <summary>The pod's IP address; null until one is assigned.</summary>
    public string? Address { get; init; }

    public string? DnsName { get; init; }

    /// <summary>The creation of the pod; null while there is none.</summary>
    public DateTimeOffset? CreatedAt { get; init; }

    /// <summary>The time since which a headless Service publishes its name; null while the pod is not ready.</summary>
    public DateTimeOffset? ReadySince { get; init; }

    /// <summary>The StatefulSet that controls the pod; null if another controller does.</summary>
    public string? StatefulSet { get; init; }
}

/// <summary>Orders and parses the names of StatefulSet pods.</summary>
internal static class PodNames
{
    /// <summary>Sorts ordinals numerically: "pg-2" before "pg-10".</summary>
    public static IComparer<string> ByOrdinal { get; } =
        Comparer<string>.Create(
            (one, other) =>
            {
                var ((a, i), (b, j)) = (Split(one), Split(other));
                var byName = string.CompareOrdinal(a, b);
                var byNumber = byName != 0 ? byName : Nullable.Compare(i, j);
                return byNumber != 0 ? byNumber : string.CompareOrdinal(one, other);
            }
        );

    /// <summary>
    /// Returns the ordinal of a StatefulSet's pod; null if the name does not belong to the StatefulSet.
    /// </summary>
    public static int? Ordinal(string pod, string set) =>
        Split(pod) is var (name, number) && name == set ? number : null;

    static (string Name, int? Number) Split(string pod)
    {
        var dash = pod.LastIndexOf('-');
        return
            dash > 0
            && int.TryParse(pod.AsSpan(dash + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var number)
            ? (pod[..dash], number)
            : (pod, null);
    }
}

/// <summary>The address of a pgpool, which reports its own view of the primary.</summary>
internal sealed record PgpoolAddress(string Address, int Port)
{
    public string Pod { get; init; } = "";

    /// <summary>True if its Service sends clients there.</summary>
    public bool IsReady { get; init; }

    public DateTimeOffset? CreatedAt { get; init; }
}

/// <summary>A Service through which applications write.</summary>
/// <param name="Host">Its name in the DNS of Kubernetes.</param>
/// <param name="IsPgpool">True if it leads to pgpool, which knows only the application's login.</param>
internal sealed record WriteService(string Host, int Port, bool IsPgpool);
