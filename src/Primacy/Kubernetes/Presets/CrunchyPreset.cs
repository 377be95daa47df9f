using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Presets;

/// <summary>
/// Crunchy Data's PGO from version 5, and Percona's operator, which is based on it. Each instance is a StatefulSet with
/// one pod that runs Patroni. See https://access.crunchydata.com/documentation/postgres-operator/latest.
/// </summary>
internal sealed class CrunchyPreset : IPatroniPreset
{
    const string Prefix = "postgres-operator.crunchydata.com/";

    public string Name => "crunchy";

    public EquatableArray<ObjectSelector> Selectors { get; } =
        ObjectSelector.WithLabels(Prefix + "cluster", ObjectKind.StatefulSet, ObjectKind.ConfigMap);

    public IReadOnlyList<string> RoleLabels { get; } = [Prefix + "role"];

    public string? GetClusterName(KubernetesObject item) => item.Meta.Label(Prefix + "cluster");

    public string? GetSkipReason(Pod pod) =>
        pod.Meta.Label(Prefix + "role") is ("pgbouncer" or "pgadmin") and var role ? $"runs {role}"
        : pod.Meta.Label(Prefix + "pgbackrest") is not null ? "belongs to pgBackRest"
        : pod.Meta.Label(Prefix + "pgupgrade") is not null ? "runs an upgrade"
        : pod.Meta.Label(Prefix + "instance") is null ? $"has no label {Prefix}instance"
        : null;

    public bool HasInstances(StatefulSet set) =>
        set.Meta.Label(Prefix + "instance") is not null && set.Meta.Label(Prefix + "pgbackrest") is null;

    /// <summary>
    /// Patroni records the leader in the Endpoints of this Service; the "-primary" Service only refers to its address.
    /// </summary>
    public bool IsPrimaryService(string service, string cluster) => service == $"{cluster}-ha";

    /// <summary>
    /// The superuser has a Secret if the manifest lists it; without a list, one user is named after the cluster. The
    /// exporter's role may only connect from within the pod.
    /// </summary>
    public EquatableArray<SecretReference> GetSecrets(string cluster, IReadOnlyList<StatefulSet> statefulSets) =>
        [
            new($"{cluster}-pguser-postgres", "user", ["password"]) { IsLastResort = true },
            new($"{cluster}-pguser-{cluster}", "user", ["password"]) { IsLastResort = true },
        ];
}
