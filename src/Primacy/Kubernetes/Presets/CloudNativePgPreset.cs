using Primacy.Kubernetes.Api;
using Primacy.Wal;

namespace Primacy.Kubernetes.Presets;

/// <summary>
/// CloudNativePG, and EDB Postgres for Kubernetes, which has the same objects with another prefix. The operator manages
/// pods directly, without StatefulSets. See https://cloudnative-pg.io/documentation/current/labels_annotations/.
/// </summary>
/// <remarks>
/// Repairs do not use the annotation fencedInstances. A former primary that can read it stops anyway, and the
/// annotation would keep it down afterwards.
/// </remarks>
/// <param name="manager">The display name of the operator.</param>
/// <param name="prefix">The prefix of its labels.</param>
/// <param name="resource">The kind of its Cluster resource.</param>
internal sealed class CloudNativePgPreset(string name, string manager, string prefix, ObjectKind resource) : IPreset
{
    public static CloudNativePgPreset CloudNativePg { get; } =
        new("cloudnative-pg", "CloudNativePG", "cnpg.io", ObjectKind.CnpgCluster);

    public static CloudNativePgPreset Edb { get; } =
        new("edb", "EDB Postgres for Kubernetes", "k8s.enterprisedb.io", ObjectKind.EdbCluster);

    public string Name => name;

    public string Manager => manager;

    public OperatorWrites OperatorWrites => OperatorWrites.Roles;

    public EquatableArray<ObjectSelector> Selectors { get; } =
    [.. ObjectSelector.WithLabels($"{prefix}/cluster", ObjectKind.Lease), new ObjectSelector(resource, null)];

    /// <summary>Versions before 1.22 only set the second label.</summary>
    public IReadOnlyList<string> RoleLabels { get; } = [$"{prefix}/instanceRole", "role"];

    /// <summary>The Cluster resource has the cluster's name but not its label.</summary>
    public string? GetClusterName(KubernetesObject item) =>
        item is CnpgCluster ? item.Name : item.Meta.Label($"{prefix}/cluster");

    public string? GetSkipReason(Pod pod) =>
        pod.Meta.Label($"{prefix}/poolerName") is { } pooler ? $"belongs to the pooler {pooler}"
        : pod.Meta.Label($"{prefix}/jobRole") is { } job ? $"runs a job ({job})"
        : pod.Meta.Label($"{prefix}/podRole") is { } role and not "instance" ? $"has the role {role}, not instance"
        : pod.Meta.Label($"{prefix}/podRole") is null && pod.Meta.Label($"{prefix}/instanceName") is null
            ? $"has neither the label {prefix}/podRole nor {prefix}/instanceName"
        : null;

    /// <summary>
    /// Every primary but the target is stopped and rewound. The current primary changes only after the promotion, and
    /// the target is "pending" while the operator chooses one.
    /// </summary>
    public LeaderRecord? GetLeader(KubernetesObject item) =>
        item switch
        {
            CnpgCluster { CurrentPrimary: { Length: > 0 } current } cluster => cluster.TargetPrimary switch
            {
                null or "" or "pending" => new(current, "the current primary", null) { IsLock = false },
                var target => new(target, target == current ? "the current primary" : "the target primary", null),
            },
            Lease { Holder: { Length: > 0 } holder } lease => new LeaderRecord(
                holder,
                "the holder of the lease",
                lease.RenewedAt ?? ""
            ),
            _ => null,
        };

    /// <summary>The label also selects the claims for WAL and tablespaces. A new copy follows.</summary>
    public string? GetRebuildCommand(string ns) => $"kubectl delete pvc,pod -n {ns} -l {prefix}/instanceName=";

    public bool IsStandbyCluster(KubernetesObject item) => item is CnpgCluster { IsReplicaCluster: true };

    /// <summary>Exists only if enableSuperuserAccess is set, which is not the default.</summary>
    public EquatableArray<SecretReference> GetSecrets(string cluster, IReadOnlyList<StatefulSet> statefulSets) =>
        [
            new($"{cluster}-superuser", "username", ["password"]),
            new($"{cluster}-app", "username", ["password"]) { IsLastResort = true },
        ];
}
