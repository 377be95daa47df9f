using Primacy.Kubernetes.Api;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Kubernetes.Presets;

/// <summary>
/// Describes how an operator or Helm chart labels the objects of its clusters. Implementations are pure functions of
/// Kubernetes objects. To add a preset, implement this interface and register it in BuiltInPresets.
/// </summary>
internal interface IPreset
{
    /// <summary>The name used in the configuration.</summary>
    string Name { get; }

    /// <summary>The display name of the HA manager.</summary>
    string Manager { get; }

    /// <summary>The objects to watch. The other members only receive objects that match one of these.</summary>
    EquatableArray<ObjectSelector> Selectors { get; }

    /// <summary>Pod labels that contain the role, in order of preference.</summary>
    IReadOnlyList<string> RoleLabels => [];

    /// <summary>
    /// The port of Patroni's REST API; null if Patroni is not used or its API is not reachable from other pods.
    /// </summary>
    int? PatroniPort => null;

    /// <summary>The database that contains repmgr's metadata; null if repmgr is not used.</summary>
    string? RepmgrDatabase => null;

    OperatorWrites OperatorWrites => OperatorWrites.None;

    int? GetPgpoolPort(Pod pod) => null;

    bool IsPgpoolService(Service service) => false;

    /// <summary>Returns how long the probes of its pods tolerate a split; null if they do not notice one.</summary>
    TimeSpan? GetSplitTolerance(StatefulSet set) => null;

    /// <summary>Checks whether a pod may start as a second primary, although Primacy has a guard for it.</summary>
    bool LacksGuard(Pod pod) => false;

    /// <summary>
    /// Returns the name of the cluster that an object belongs to; null if it does not belong to a cluster of this
    /// preset.
    /// </summary>
    string? GetClusterName(KubernetesObject item);

    /// <summary>
    /// Returns the reason why a pod is not a PostgreSQL instance, phrased to follow the pod's name; null if it is an
    /// instance.
    /// </summary>
    string? GetSkipReason(Pod pod);

    /// <summary>Returns true if the pods of the StatefulSet are PostgreSQL instances.</summary>
    bool HasInstances(StatefulSet set) => true;

    /// <summary>Returns the port of PostgreSQL itself, not that of a connection pooler.</summary>
    int GetPort(ObjectMeta meta, EquatableArray<NamedPort> ports) =>
        PostgresPorts.Named(ports, "postgresql", "postgres") ?? PostgresPorts.Default;

    ServerRole? ParseRole(string value) => RoleNames.Parse(value);

    /// <summary>
    /// Returns true if this Service leads to the primary although it has no selector, as with Patroni, which writes the
    /// Endpoints itself.
    /// </summary>
    bool IsPrimaryService(string service, string cluster) => false;

    LeaderRecord? GetLeader(KubernetesObject item) => null;

    /// <inheritdoc cref="ManagerReport.RebuildCommand"/>
    string? GetRebuildCommand(string ns) => null;

    /// <summary>
    /// Returns true if the object declares a standby cluster, which replicates from another one and has no primary.
    /// </summary>
    bool IsStandbyCluster(KubernetesObject item) => false;

    /// <summary>Returns true if the object makes the manager leave the servers alone.</summary>
    bool IsPaused(KubernetesObject item) => false;

    /// <summary>Returns the logins that the operator may have stored for its instances, the best one first.</summary>
    EquatableArray<SecretReference> GetSecrets(string cluster, IReadOnlyList<StatefulSet> statefulSets) => [];
}

/// <summary>Selects the objects of one kind to watch.</summary>
/// <param name="Labels">A label selector in kubectl's syntax; null selects all objects of the kind.</param>
internal sealed record ObjectSelector(ObjectKind Kind, string? Labels)
{
    /// <summary>Selects pods, Services with their endpoints, and any further kinds, by one label selector.</summary>
    public static EquatableArray<ObjectSelector> WithLabels(string labels, params ReadOnlySpan<ObjectKind> more)
    {
        ObjectKind[] kinds =
        [
            ObjectKind.Pod,
            ObjectKind.Service,
            ObjectKind.Endpoints,
            ObjectKind.EndpointSlice,
            .. more,
        ];
        return [.. kinds.Select(kind => new ObjectSelector(kind, labels))];
    }
}

/// <summary>The leader of a cluster as recorded by its HA manager in a Kubernetes object.</summary>
/// <param name="Description">The state to show for the leader, such as "the holder of the leader key".</param>
/// <param name="RenewalToken">
/// A value that changes as long as the manager renews its record; null if it only writes when the leader changes.
/// </param>
internal sealed record LeaderRecord(string Pod, string Description, string? RenewalToken)
{
    /// <summary>False if the manager has given up this leader, and has not chosen the next one.</summary>
    public bool IsLock { get; init; } = true;
}

internal static class PostgresPorts
{
    public const int Default = 5432;

    /// <summary>Returns the port with the first of these names that is declared; null if none is.</summary>
    public static int? Named(EquatableArray<NamedPort> ports, params string[] names) =>
        names.SelectMany(name => ports.Where(port => port.Name == name)).FirstOrDefault()?.Number;
}

internal static class RoleNames
{
    /// <summary>Returns the role for a manager's name of it; null if the name is not known.</summary>
    public static ServerRole? Parse(string name) =>
        name switch
        {
            "primary" or "master" or "leader" => ServerRole.Primary,
            // A standby leader heads a standby cluster; to PostgreSQL it is a standby.
            "replica" or "standby" or "secondary" or "sync_standby" or "quorum_standby" or "standby_leader" =>
                ServerRole.Standby,
            _ => null,
        };
}

/// <summary>All built-in presets. More specific ones come first, because the first match takes a pod.</summary>
internal static class BuiltInPresets
{
    public static IReadOnlyList<IPreset> All { get; } =
    [
        CloudNativePgPreset.CloudNativePg,
        CloudNativePgPreset.Edb,
        new CrunchyPreset(),
        new ZalandoPreset(),
        new StackGresPreset(),
        new BitnamiPreset(),
        new PatroniPreset(),
    ];

    public static IReadOnlyList<string> Annotations { get; } = ["leader", "renewTime", IPatroniPreset.ConfigAnnotation];
}
