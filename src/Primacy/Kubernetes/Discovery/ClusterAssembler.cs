using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Presets;
using Primacy.Topology;

namespace Primacy.Kubernetes.Discovery;

/// <summary>
/// Assembles clusters from Kubernetes objects. A pure function, so presets can be tested without an API server.
/// </summary>
internal static class ClusterAssembler
{
    /// <summary>Applies all presets. A pod that several presets match belongs to the first one.</summary>
    /// <param name="objectsByPreset">Each preset with the objects that it watches.</param>
    public static DiscoveryResult Assemble(
        IEnumerable<(IPreset Preset, IReadOnlyCollection<KubernetesObject> Objects)> objectsByPreset
    )
    {
        var assigned = new HashSet<(string, string)>();
        var skipped = new List<SkippedPod>();
        var clusters = new List<ClusterObjects>();
        foreach (var (preset, objects) in objectsByPreset)
            clusters.AddRange(Group(preset, objects, assigned, skipped));
        return new DiscoveryResult(
            [.. clusters.Select(cluster => cluster.ToCluster()).Where(cluster => cluster.Instances.Count > 0)],
            [
                .. clusters
                    .Where(cluster => cluster is { IsDeclared: true, DeclaredCount: not 0 })
                    .Select(cluster => cluster.Key)
                    .Distinct(),
            ],
            [.. skipped.Where(pod => !assigned.Contains((pod.Namespace, pod.Name)))]
        );
    }

    static ClusterObjects[] Group(
        IPreset preset,
        IReadOnlyCollection<KubernetesObject> objects,
        HashSet<(string, string)> assigned,
        List<SkippedPod> skipped
    )
    {
        var clusters = new SortedDictionary<(string Namespace, string Name), ClusterObjects>();
        foreach (var item in objects)
        {
            if (preset.GetClusterName(item) is not { Length: > 0 } name)
            {
                if (item is Pod unlabelled)
                    skipped.Add(Skip(preset, unlabelled, "has no label with a cluster name"));
                continue;
            }
            var key = (item.Namespace, name);
            if (!clusters.TryGetValue(key, out var cluster))
                clusters[key] = cluster = new ClusterObjects(preset, new ClusterKey(preset.Name, item.Namespace, name));
            if (item is not Pod pod)
                cluster.Add(item);
            else if (GetSkipReason(preset, pod) is { } reason)
            {
                skipped.Add(Skip(preset, pod, reason));
                if (pod is { IsCompleted: false, IsTerminating: false } && preset.GetPgpoolPort(pod) is not null)
                    cluster.Pgpools.Add(pod);
            }
            else if (assigned.Add((pod.Namespace, pod.Name)))
                cluster.Pods.Add(pod);
        }
        return [.. clusters.Values];
    }

    static string? GetSkipReason(IPreset preset, Pod pod) =>
        pod.IsCompleted ? "has completed, like the pod of a job" : preset.GetSkipReason(pod);

    static SkippedPod Skip(IPreset preset, Pod pod, string reason) => new(pod.Namespace, pod.Name, preset.Name, reason);
}

/// <summary>All objects of one cluster, as the preset groups them.</summary>
internal sealed class ClusterObjects(IPreset preset, ClusterKey key)
{
    public ClusterKey Key => key;

    public List<Pod> Pods { get; } = [];

    /// <summary>Pods that run pgpool instead of PostgreSQL.</summary>
    public List<Pod> Pgpools { get; } = [];

    public List<StatefulSet> StatefulSets { get; } = [];

    public List<Service> Services { get; } = [];

    public List<Endpoints> Endpoints { get; } = [];

    public List<EndpointSlice> EndpointSlices { get; } = [];

    /// <summary>Objects that may record the current leader.</summary>
    public List<KubernetesObject> LeaderObjects { get; } = [];

    /// <inheritdoc cref="DiscoveredCluster.IsDeclared"/>
    /// <remarks>Patroni creates the Service "-config" itself, so it may outlast the cluster.</remarks>
    public bool IsDeclared => Services.Exists(one => one.Name != $"{key.Name}-config") || DeclaredCount is not null;

    /// <inheritdoc cref="DiscoveredCluster.DeclaredCount"/>
    public int? DeclaredCount =>
        StatefulSets.Count > 0
            ? StatefulSets.Sum(set => set.Replicas)
            : LeaderObjects.OfType<CnpgCluster>().FirstOrDefault()?.Instances;

    DateTimeOffset? CreatedAt =>
        Pods.Concat<KubernetesObject>(StatefulSets).Concat(Services).Min(one => one.Meta.CreatedAt);

    public void Add(KubernetesObject item)
    {
        if (item is StatefulSet set && preset.HasInstances(set))
            StatefulSets.Add(set);
        else if (item is Service service)
            Services.Add(service);
        else if (item is Endpoints endpoints)
            Endpoints.Add(endpoints);
        else if (item is EndpointSlice slice)
            EndpointSlices.Add(slice);
        else
            LeaderObjects.Add(item);
    }

    /// <summary>Returns the role of the servers behind a Service; null if it does not select by role.</summary>
    public ServerRole? FindServiceRole(string name)
    {
        if (preset.IsPrimaryService(name, key.Name))
            return ServerRole.Primary;
        var service = Services.Find(service => service.Name == name);
        foreach (var pair in service?.Selector ?? [])
        {
            if (preset.RoleLabels.Contains(pair.Key))
                return preset.ParseRole(pair.Value);
        }
        return null;
    }

    public DiscoveredCluster ToCluster() =>
        new(key)
        {
            Instances = ListInstances(),
            StatefulSets =
            [
                .. StatefulSets
                    .OrderBy(set => set.Name, StringComparer.Ordinal)
                    .Select(set => new DiscoveredCluster.StatefulSetRange(set.Name, set.FirstOrdinal, set.Replicas)),
            ],
            WriteServices =
            [
                .. from service in Services
                let isPgpool = preset.IsPgpoolService(service)
                where service.Ports.Count > 0 && (isPgpool || FindServiceRole(service.Name) is ServerRole.Primary)
                orderby service.Name
                select new WriteService(
                    $"{service.Name}.{key.Namespace}.svc",
                    PostgresPorts.Named(service.Ports, "postgresql", "postgres") ?? service.Ports[0].Number,
                    isPgpool
                ),
            ],
            SplitTolerance = StatefulSets.Min(preset.GetSplitTolerance),
            HasGuardSidecar = Pods.Any(pod => pod.HasGuardSidecar),
            UnguardedPods = [.. Pods.Where(preset.LacksGuard).Select(pod => pod.Name).Order(PodNames.ByOrdinal)],
            Pgpools =
            [
                .. from pod in Pgpools
                where pod.Address is not null
                orderby pod.Name
                select new PgpoolAddress(pod.Address!, preset.GetPgpoolPort(pod)!.Value)
                {
                    Pod = pod.Name,
                    IsReady = !pod.IsNotReady,
                    CreatedAt = pod.Meta.CreatedAt,
                },
            ],
            Secrets = preset.GetSecrets(key.Name, StatefulSets),
            PcpSecret = Pgpools.Where(pod => pod.Pcp is not null).MaxBy(pod => pod.Meta.CreatedAt)?.Pcp is { } pcp
                ? new(pcp.Secret, null, ["admin-password"]) { User = pcp.User, IsForPcp = true }
                : null,
            CreatedAtIfNotReady =
                Pods.Count < (DeclaredCount ?? 1) || Pods.Concat(Pgpools).Any(pod => pod.IsNotReady) ? CreatedAt : null,
            CreatedAt = IsDeclared ? CreatedAt : null,
            IsDeclared = IsDeclared,
            DeclaredCount = DeclaredCount,
            Phase = PlannedRestarts.PhaseOf(LeaderObjects.OfType<CnpgCluster>().FirstOrDefault()),
            IsTerminating = Pods.TrueForAll(pod => pod.IsTerminating),
            Reports = [.. new ManagerReportBuilder(preset, this).Build()],
        };

    /// <summary>Lists the existing pods and those that a StatefulSet declares but that do not exist yet.</summary>
    EquatableArray<DiscoveredInstance> ListInstances()
    {
        var instances = Pods.Select(pod => new DiscoveredInstance(pod.Name, preset.GetPort(pod.Meta, pod.Ports))
            {
                Address = pod.Address,
                DnsName = pod.DnsName,
                CreatedAt = pod.Meta.CreatedAt,
                ReadySince = pod.IsTerminating ? null : pod.ReadySince,
                StatefulSet = pod.Meta.Owner is { Kind: "StatefulSet", Name: var name } ? name : null,
            })
            .ToDictionary(instance => instance.Name);
        foreach (var set in StatefulSets)
        {
            foreach (var name in set.PodNames)
                instances.TryAdd(
                    name,
                    new DiscoveredInstance(name, preset.GetPort(set.Meta, set.Ports))
                    {
                        DnsName = set.ServiceName is { } service ? $"{name}.{service}.{set.Namespace}.svc" : null,
                        StatefulSet = set.Name,
                    }
                );
        }
        return [.. instances.Values.OrderBy(instance => instance.Name, PodNames.ByOrdinal)];
    }
}

/// <summary>The result of one discovery pass.</summary>
/// <param name="Clusters">Clusters with at least one instance, ordered by key.</param>
/// <param name="RemainingClusters">Clusters that are declared and meant to run, also those without pods.</param>
/// <param name="SkippedPods">Pods that match a preset's labels but are not PostgreSQL instances.</param>
internal sealed record DiscoveryResult(
    EquatableArray<DiscoveredCluster> Clusters,
    EquatableArray<ClusterKey> RemainingClusters,
    EquatableArray<SkippedPod> SkippedPods
)
{
    /// <summary>
    /// Presets that lack permission to list pods, StatefulSets or Services. For these, a missing cluster does not mean
    /// that it was deleted.
    /// </summary>
    public EquatableArray<string> UnreadablePresets { get; init; }

    public static DiscoveryResult Empty { get; } = new([], [], []);
}

/// <summary>A pod that matches the labels of a preset but is not a PostgreSQL instance.</summary>
/// <param name="Reason">The reason, phrased to follow the pod's name.</param>
internal sealed record SkippedPod(string Namespace, string Name, string Preset, string Reason);
