using Primacy.Kubernetes.Api;
using Primacy.Wal;

namespace Primacy.Kubernetes.Presets;

/// <summary>
/// Zalando's Postgres Operator: a StatefulSet with Spilo, which includes Patroni. Pods of the connection pooler have
/// the role label too. See https://postgres-operator.readthedocs.io/en/latest/reference/operator_parameters/.
/// </summary>
internal sealed class ZalandoPreset : IPatroniPreset
{
    const string ClusterLabel = "cluster-name";

    public string Name => "zalando";

    public EquatableArray<ObjectSelector> Selectors { get; } =
        ObjectSelector.WithLabels(
            $"{ClusterLabel},application in (spilo,db-connection-pooler,spilo-logical-backup)",
            ObjectKind.StatefulSet,
            ObjectKind.ConfigMap
        );

    public IReadOnlyList<string> RoleLabels { get; } = ["spilo-role"];

    /// <summary>Spilo runs its script post_init.sh in every database.</summary>
    public OperatorWrites OperatorWrites => OperatorWrites.Roles | OperatorWrites.Definitions;

    public int? PatroniPort => 8008;

    public string? GetClusterName(KubernetesObject item) => item.Meta.Label(ClusterLabel);

    public string? GetSkipReason(Pod pod) =>
        pod.Meta.Label("application") switch
        {
            "spilo" when pod.Meta.Label("connection-pooler") is null => null,
            "spilo-logical-backup" => "runs a logical backup",
            _ => "belongs to the connection pooler",
        };

    public bool HasInstances(StatefulSet set) => set.Meta.Label("application") == "spilo";

    public EquatableArray<SecretReference> GetSecrets(string cluster, IReadOnlyList<StatefulSet> statefulSets) =>
        [new($"postgres.{cluster}.credentials.postgresql.acid.zalan.do", "username", ["password"])];
}
