using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Presets;

/// <summary>
/// StackGres: a StatefulSet with Patroni. With Envoy, other pods reach PostgreSQL at port 7433 and PgBouncer at port
/// 7432; without it, PostgreSQL at port 5432. Without PgBouncer, only the port "pgport" is named. See
/// https://stackgres.io/doc/latest/.
/// </summary>
internal sealed class StackGresPreset : IPatroniPreset
{
    const string Cluster = "stackgres.io/cluster-name";

    const int PortDefault = 7433;

    public string Name => "stackgres";

    public EquatableArray<ObjectSelector> Selectors { get; } =
        ObjectSelector.WithLabels(Cluster, ObjectKind.StatefulSet, ObjectKind.ConfigMap);

    public IReadOnlyList<string> RoleLabels { get; } = ["role"];

    public string? GetClusterName(KubernetesObject item) => item.Meta.Label(Cluster);

    public string? GetSkipReason(Pod pod) =>
        pod.Meta.Label("stackgres.io/cluster") == "true" && pod.Meta.Owner is null or { Kind: "StatefulSet" }
            ? null
            : "does not belong to the cluster's StatefulSet";

    public bool HasInstances(StatefulSet set) => set.Meta.Label("stackgres.io/cluster") == "true";

    public int GetPort(ObjectMeta meta, EquatableArray<NamedPort> ports) =>
        PostgresPorts.Named(ports, "pgreplication", "pgport") ?? PortDefault;

    public EquatableArray<SecretReference> GetSecrets(string cluster, IReadOnlyList<StatefulSet> statefulSets) =>
        [new(cluster, "superuser-username", ["superuser-password"]) { User = "postgres" }];
}
