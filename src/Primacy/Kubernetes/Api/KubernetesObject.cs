using System.Text;

namespace Primacy.Kubernetes.Api;

/// <summary>
/// The part of a Kubernetes object that discovery uses. Objects are equal if this part is equal, so heartbeats do not
/// count as changes.
/// </summary>
internal abstract record KubernetesObject(ObjectMeta Meta)
{
    public string Namespace => Meta.Namespace;

    public string Name => Meta.Name;
}

/// <summary>The Cluster resource of CloudNativePG, reduced to its primary and size.</summary>
/// <param name="Kind">The kind, which differs between CloudNativePG and EDB Postgres for Kubernetes.</param>
internal sealed record CnpgCluster(ObjectMeta Meta, ObjectKind Kind) : KubernetesObject(Meta)
{
    /// <summary>The primary according to the operator.</summary>
    public string? CurrentPrimary { get; init; }

    /// <summary>The intended primary; differs from the current one during a switchover.</summary>
    public string? TargetPrimary { get; init; }

    /// <summary>The operator's current activity, as in "Switchover in progress".</summary>
    public string? Phase { get; init; }

    /// <summary>The number of instances that are meant to run: 0 from the start of a hibernation.</summary>
    public int? Instances { get; init; }

    /// <summary>True if it replicates from another cluster.</summary>
    public bool IsReplicaCluster { get; init; }
}

/// <summary>A ConfigMap in which Patroni records the leader as annotations. Its data is not read.</summary>
internal sealed record ConfigMap(ObjectMeta Meta) : KubernetesObject(Meta);

/// <summary>Some or all of the pods behind a Service.</summary>
internal sealed record EndpointSlice(ObjectMeta Meta) : KubernetesObject(Meta)
{
    /// <summary>Addresses that are ready to receive connections.</summary>
    public EquatableArray<Endpoints.Target> Ready { get; init; }

    public string? Service => Meta.Label("kubernetes.io/service-name");
}

/// <summary>
/// The pods behind a Service, in clusters without EndpointSlices. Patroni also records the leader here.
/// </summary>
internal sealed record Endpoints(ObjectMeta Meta) : KubernetesObject(Meta)
{
    /// <summary>Addresses that are ready to receive connections.</summary>
    public EquatableArray<Target> Ready { get; init; }

    /// <param name="Pod">The pod with that address; null if the entry does not reference one.</param>
    internal sealed record Target(string Address, string? Pod);
}

internal sealed record Lease(ObjectMeta Meta) : KubernetesObject(Meta)
{
    public string? Holder { get; init; }

    public string? RenewedAt { get; init; }
}

internal sealed record NamedPort(string Name, int Number);

/// <summary>The kinds of Kubernetes objects that describe PostgreSQL clusters.</summary>
internal enum ObjectKind
{
    Pod,
    StatefulSet,
    Service,
    Endpoints,

    /// <summary>Replaces Endpoints, which are deprecated since Kubernetes 1.33.</summary>
    EndpointSlice,
    ConfigMap,
    Lease,
    Secret,

    /// <summary>CloudNativePG's custom resource, whose status names the primary.</summary>
    CnpgCluster,

    /// <summary>The same resource in EDB Postgres for Kubernetes.</summary>
    EdbCluster,
}

internal static class ObjectKinds
{
    extension(ObjectKind kind)
    {
        /// <summary>Returns the path of a resource collection, in one namespace or in all of them.</summary>
        public string PathIn(string? ns)
        {
            var (group, resource) = kind.Location;
            return ns is null ? $"{group}/{resource}" : $"{group}/namespaces/{ns}/{resource}";
        }

        /// <summary>The plural resource name, as used in RBAC rules.</summary>
        public string Resource => kind.Location.Resource;

        (string Group, string Resource) Location =>
            kind switch
            {
                ObjectKind.Pod => ("api/v1", "pods"),
                ObjectKind.StatefulSet => ("apis/apps/v1", "statefulsets"),
                ObjectKind.Service => ("api/v1", "services"),
                ObjectKind.Endpoints => ("api/v1", "endpoints"),
                ObjectKind.EndpointSlice => ("apis/discovery.k8s.io/v1", "endpointslices"),
                ObjectKind.ConfigMap => ("api/v1", "configmaps"),
                ObjectKind.Lease => ("apis/coordination.k8s.io/v1", "leases"),
                ObjectKind.Secret => ("api/v1", "secrets"),
                ObjectKind.CnpgCluster => ("apis/postgresql.cnpg.io/v1", "clusters"),
                ObjectKind.EdbCluster => ("apis/postgresql.k8s.enterprisedb.io/v1", "clusters"),
                _ => throw new System.Diagnostics.UnreachableException(),
            };
    }
}

/// <summary>The metadata of an object: name, labels, annotations and controller.</summary>
internal sealed record ObjectMeta
{
    public required string Namespace { get; init; }

    public required string Name { get; init; }

    public EquatableArray<KeyValue> Labels { get; init; }

    /// <summary>Limited to annotations that record the leader, because others change too often.</summary>
    public EquatableArray<KeyValue> Annotations { get; init; }

    public DateTimeOffset? CreatedAt { get; init; }

    /// <summary>The controller that manages the object and recreates it.</summary>
    public ControllerReference? Owner { get; init; }

    /// <summary>Returns the value of a label; null if the label is not set.</summary>
    public string? Label(string key) => KeyValue.Find(Labels, key);

    public string? Annotation(string key) => KeyValue.Find(Annotations, key);
}

internal sealed record ControllerReference(string Kind, string Name);

/// <summary>A label, an annotation or an entry of a Secret.</summary>
internal readonly record struct KeyValue(string Key, string Value)
{
    public static string? Find(EquatableArray<KeyValue> pairs, string key) =>
        pairs.FirstOrDefault(pair => pair.Key == key).Value;
}

internal sealed record Pod(ObjectMeta Meta) : KubernetesObject(Meta)
{
    /// <summary>The name of the guard's script in the command of Bitnami's container, and of its sidecar.</summary>
    public const string GuardName = "primacy-guard";

    /// <summary>The IP address; null until the kubelet reports one.</summary>
    public string? Address { get; init; }

    /// <summary>The DNS name, if a headless Service provides one.</summary>
    public string? DnsName { get; init; }

    /// <summary>True if the pod is being deleted; its containers may still be running.</summary>
    public bool IsTerminating { get; init; }

    /// <summary>True if the kubelet reports that the pod is not ready, or has not started it yet.</summary>
    public bool IsNotReady { get; init; }

    /// <summary>The time at which it became ready; null while it is not.</summary>
    public DateTimeOffset? ReadySince { get; init; }

    /// <summary>True if all containers have terminated for good, as in the pod of a finished job.</summary>
    public bool IsCompleted { get; init; }

    public EquatableArray<NamedPort> Ports { get; init; }

    /// <summary>True if a container starts with the guard.</summary>
    public bool HasGuard { get; init; }

    /// <summary>True if a container keeps the guard running.</summary>
    public bool HasGuardSidecar { get; init; }

    /// <summary>Set for a pgpool whose pcp port Primacy's values have opened.</summary>
    public PcpAccess? Pcp { get; init; }
}

/// <summary>The administrator of a pgpool in Bitnami's chart, and the name of the Secret with its password.</summary>
internal sealed record PcpAccess(string User, string Secret)
{
    /// <summary>The name of the script that opens the port, among the arguments of the container.</summary>
    public const string ScriptName = "open-pcp";
}

/// <summary>A Secret with its values in Base64. Only its name is printed.</summary>
internal sealed record KubernetesSecret(ObjectMeta Meta) : KubernetesObject(Meta)
{
    public EquatableArray<KeyValue> Data { get; init; }

    /// <summary>Returns a decoded value; null if the key is missing or the value is not valid Base64.</summary>
    public string? Value(string key) => KeyValue.Find(Data, key) is { } text ? Decode(text) : null;

    public override string ToString() => $"Secret {Namespace}/{Name}";

    static string? Decode(string text)
    {
        var bytes = new byte[text.Length];
        return Convert.TryFromBase64String(text, bytes, out var length)
            ? Encoding.UTF8.GetString(bytes, 0, length)
            : null;
    }
}

internal sealed record Service(ObjectMeta Meta) : KubernetesObject(Meta)
{
    /// <summary>The labels of the pods behind the Service; empty if its Endpoints are managed by other means.</summary>
    public EquatableArray<KeyValue> Selector { get; init; }

    public EquatableArray<NamedPort> Ports { get; init; }
}

internal sealed record StatefulSet(ObjectMeta Meta) : KubernetesObject(Meta)
{
    public int Replicas { get; init; } = 1;

    public int FirstOrdinal { get; init; }

    /// <summary>The headless Service that provides DNS names for the pods.</summary>
    public string? ServiceName { get; init; }

    public EquatableArray<NamedPort> Ports { get; init; }

    /// <summary>The liveness and readiness probes of the pod template that run a command.</summary>
    public EquatableArray<ContainerProbe> Probes { get; init; }

    /// <summary>The variables of the pod template that name a user.</summary>
    public EquatableArray<KeyValue> Users { get; init; }

    /// <summary>The Secrets of the pod template, by the name of the variable or volume.</summary>
    public EquatableArray<KeyValue> Secrets { get; init; }

    public IEnumerable<string> PodNames =>
        Enumerable.Range(FirstOrdinal, Replicas).Select(ordinal => $"{Name}-{ordinal}");
}

/// <summary>A probe of the kubelet.</summary>
/// <param name="Tolerance">The time from its first failure until the kubelet acts.</param>
internal sealed record ContainerProbe(string Program, TimeSpan Tolerance);
