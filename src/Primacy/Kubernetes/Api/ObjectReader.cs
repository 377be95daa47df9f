using System.Text.Json;

namespace Primacy.Kubernetes.Api;

/// <summary>Converts API objects to the reduced form that discovery uses.</summary>
internal sealed class ObjectReader(IReadOnlySet<string> annotations)
{
    /// <summary>Converts an object; returns null if its name or namespace is missing.</summary>
    public KubernetesObject? Read(ObjectKind kind, RawObject raw)
    {
        if (raw.Metadata is not { Name: { } name, Namespace: { } ns } metadata)
            return null;
        var meta = new ObjectMeta
        {
            Namespace = ns,
            Name = name,
            Labels = Select(metadata.Labels, _ => true),
            Annotations = Select(metadata.Annotations, annotations.Contains),
            Owner = FindController(metadata),
            CreatedAt = metadata.CreationTimestamp,
        };
        return kind switch
        {
            ObjectKind.Pod => ReadPod(meta, raw),
            ObjectKind.StatefulSet => ReadStatefulSet(meta, raw.Spec),
            ObjectKind.Service => new Service(meta)
            {
                Selector = ReadStrings(raw.Spec?.Selector),
                Ports = ServicePorts(raw.Spec),
            },
            ObjectKind.Endpoints => new Endpoints(meta) { Ready = ReadTargets(raw.Subsets) },
            ObjectKind.EndpointSlice => new EndpointSlice(meta) { Ready = ReadTargets(raw.Endpoints) },
            ObjectKind.ConfigMap => new ConfigMap(meta),
            ObjectKind.Lease => new Lease(meta) { Holder = raw.Spec?.HolderIdentity, RenewedAt = raw.Spec?.RenewTime },
            ObjectKind.Secret => new KubernetesSecret(meta) { Data = ReadStrings(raw.Data) },
            ObjectKind.CnpgCluster or ObjectKind.EdbCluster => new CnpgCluster(meta, kind)
            {
                CurrentPrimary = raw.Status?.CurrentPrimary,
                TargetPrimary = raw.Status?.TargetPrimary,
                Phase = raw.Status?.Phase,
                Instances = raw.Status?.Conditions?.Exists(IsHibernation) is true ? 0 : raw.Spec?.Instances,
                IsReplicaCluster = IsReplicaCluster(name, raw.Spec?.Replica),
            },
            _ => throw new System.Diagnostics.UnreachableException(),
        };
    }

    /// <summary>
    /// Without an explicit setting, the name of the primary cluster decides. See
    /// https://cloudnative-pg.io/documentation/current/replica_cluster/.
    /// </summary>
    static bool IsReplicaCluster(string name, RawObject.ReplicaPart? replica) =>
        replica is not null
        && (replica.Enabled ?? (replica.Self is { Length: > 0 } self ? self : name) != replica.Primary);

    /// <summary>The annotation alone is only a request, which waits for as long as the cluster is unhealthy.</summary>
    static bool IsHibernation(RawObject.Condition condition) =>
        condition is { Type: { } type, Reason: "DeletingPods" or "WaitingPodsDeletion" or "Hibernated" }
        && type.EndsWith("/hibernation", StringComparison.Ordinal);

    static Pod ReadPod(ObjectMeta meta, RawObject raw) =>
        new(meta)
        {
            Address = raw.Status?.PodIp is { Length: > 0 } address ? address : null,
            DnsName = raw.Spec is { Hostname: { Length: > 0 } host, Subdomain: { Length: > 0 } domain }
                ? $"{host}.{domain}.{meta.Namespace}.svc"
                : null,
            IsTerminating = raw.Metadata!.DeletionTimestamp is not null,
            IsNotReady = raw.Status?.Conditions?.Find(one => one.Type is "Ready") is { } ready
                ? ready.Status is not "True"
                : raw.Status?.Phase is "Pending" && raw.Status.PodIp is null,
            ReadySince = raw
                .Status?.Conditions?.Find(one => one is { Type: "Ready", Status: "True" })
                ?.LastTransitionTime,
            IsCompleted = raw.Status?.Phase is "Succeeded" or "Failed",
            Ports = Ports(raw.Spec),
            HasGuardSidecar = raw.Spec?.Containers?.Exists(one => one.Name is Pod.GuardName) is true,
            HasGuard = raw.Spec?.Containers?.Exists(one => one.Command?.Contains(Pod.GuardName) is true) is true,
            Pcp = ReadPcp(raw.Spec),
        };

    /// <summary>The password is in a variable, or in a volume whose name depends on the chart's version.</summary>
    static PcpAccess? ReadPcp(RawObject.SpecPart? pod)
    {
        if (pod?.Containers?.Find(one => one.Args?.Contains(PcpAccess.ScriptName) is true)?.Env is not { } variables)
            return null;
        var user = variables.Find(one => one.Name is "PGPOOL_ADMIN_USERNAME")?.Value;
        var secret =
            variables.Find(one => one.Name is "PGPOOL_ADMIN_PASSWORD")?.ValueFrom?.SecretKeyRef?.Name
            ?? pod.Volumes?.Find(one => one.Name is "pgpool-creds" or "pgpool-password")?.Secret?.SecretName;
        return user is null || secret is null ? null : new(user, secret);
    }

    static StatefulSet ReadStatefulSet(ObjectMeta meta, RawObject.SpecPart? spec) =>
        new(meta)
        {
            Replicas = spec?.Replicas ?? 1,
            FirstOrdinal = spec?.Ordinals?.Start ?? 0,
            ServiceName = spec?.ServiceName is { Length: > 0 } service ? service : null,
            Ports = Ports(spec?.Template?.Spec),
            Probes = Probes(spec?.Template?.Spec),
            Users = Present(
                Variables(spec)
                    .Where(one => one.Name is "POSTGRES_USER" or "REPMGR_USERNAME")
                    .Select(one => (one.Name, one.Value))
            ),
            Secrets = Present(
                Variables(spec)
                    .Select(one => (one.Name, one.ValueFrom?.SecretKeyRef?.Name))
                    .Concat((spec?.Template?.Spec?.Volumes ?? []).Select(one => (one.Name, one.Secret?.SecretName)))
            ),
        };

    static EquatableArray<ContainerProbe> Probes(RawObject.SpecPart? pod) =>
        [
            .. from container in pod?.Containers ?? []
            from probe in new[] { container.LivenessProbe, container.ReadinessProbe }.OfType<RawObject.Probe>()
            let program = probe.Exec?.Command?.FirstOrDefault()
            where program is not null
            let seconds = ((probe.FailureThreshold ?? 3) - 1L) * (probe.PeriodSeconds ?? 10)
            select new ContainerProbe(program, TimeSpan.FromSeconds(Math.Clamp(seconds, 0, int.MaxValue))),
        ];

    static IEnumerable<RawObject.Variable> Variables(RawObject.SpecPart? set) =>
        (set?.Template?.Spec?.Containers ?? []).SelectMany(container => container.Env ?? []);

    static EquatableArray<KeyValue> Present(IEnumerable<(string? Key, string? Value)> pairs) =>
        [.. pairs.Where(pair => pair is (not null, not null)).Select(pair => new KeyValue(pair.Key!, pair.Value!))];

    static ControllerReference? FindController(RawMetadata metadata) =>
        metadata.OwnerReferences?.Find(owner => owner.Controller is true) is { Kind: { } kind, Name: { } name }
            ? new ControllerReference(kind, name)
            : null;

    static EquatableArray<NamedPort> ServicePorts(RawObject.SpecPart? spec) =>
        [
            .. from port in spec?.Ports ?? []
            where port?.Number is > 0 and <= ushort.MaxValue
            select new NamedPort(port.Name ?? "", port.Number!.Value),
        ];

    static EquatableArray<NamedPort> Ports(RawObject.SpecPart? spec) =>
        [
            .. (spec?.Containers ?? [])
                .SelectMany(container => container.Ports ?? [])
                .Where(port => port is { Name: { }, ContainerPort: { } })
                .Select(port => new NamedPort(port.Name!, port.ContainerPort!.Value)),
        ];

    static EquatableArray<Endpoints.Target> ReadTargets(List<RawObject.Subset>? subsets) =>
        SortTargets(
            (subsets ?? [])
                .SelectMany(subset => subset.Addresses ?? [])
                .Select(address => (address.Ip, address.TargetRef))
        );

    /// <summary>Without a condition, an endpoint counts as ready.</summary>
    static EquatableArray<Endpoints.Target> ReadTargets(List<RawObject.Endpoint>? endpoints) =>
        SortTargets(
            (endpoints ?? [])
                .Where(endpoint => endpoint.Conditions?.Ready is not false)
                .SelectMany(endpoint => (endpoint.Addresses ?? []).Select(address => (address, endpoint.TargetRef)))
        );

    static EquatableArray<Endpoints.Target> SortTargets(
        IEnumerable<(string? Address, RawObject.Reference? TargetRef)> targets
    ) =>
        [
            .. targets
                .Where(target => target.Address is not null)
                .Select(t => new Endpoints.Target(
                    t.Address!,
                    t.TargetRef is { Kind: "Pod", Name: { } pod } ? pod : null
                ))
                .Distinct()
                .OrderBy(target => target.Address, StringComparer.Ordinal),
        ];

    static EquatableArray<KeyValue> ReadStrings(JsonElement? element) =>
        element is { ValueKind: JsonValueKind.Object } map
            ? Sort(
                map.EnumerateObject()
                    .Where(entry => entry.Value.ValueKind is JsonValueKind.String)
                    .Select(entry => new KeyValue(entry.Name, entry.Value.GetString()!))
            )
            : [];

    static EquatableArray<KeyValue> Select(Dictionary<string, string>? metadata, Func<string, bool> isWanted) =>
        metadata is null ? [] : Sort(metadata.Where(p => isWanted(p.Key)).Select(p => new KeyValue(p.Key, p.Value)));

    static EquatableArray<KeyValue> Sort(IEnumerable<KeyValue> pairs) =>
        [.. pairs.OrderBy(pair => pair.Key, StringComparer.Ordinal)];
}
