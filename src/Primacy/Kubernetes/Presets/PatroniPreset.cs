using System.Text.Json;
using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Presets;

/// <summary>
/// Patroni as deployed by its own examples and by charts based on them: the label cluster-name contains the scope, the
/// label role the role. See https://patroni.readthedocs.io/en/latest/kubernetes.html.
/// </summary>
internal sealed class PatroniPreset : IPatroniPreset
{
    const string Scope = "cluster-name";

    public string Name => "patroni";

    public EquatableArray<ObjectSelector> Selectors { get; } =
        ObjectSelector.WithLabels(
            $"{Scope},application notin (spilo,db-connection-pooler,spilo-logical-backup),!stackgres.io/cluster-name",
            ObjectKind.StatefulSet,
            ObjectKind.ConfigMap
        );

    public IReadOnlyList<string> RoleLabels { get; } = ["role"];

    public int? PatroniPort => 8008;

    /// <summary>The groups of Citus share the scope, but each has its own primary. Patroni names them alike.</summary>
    public string? GetClusterName(KubernetesObject item) =>
        (item.Meta.Label(Scope), item.Meta.Label("citus-group")) switch
        {
            ({ } scope, { Length: > 0 } group) => $"{scope}-{group}",
            var (scope, _) => scope,
        };

    /// <summary>
    /// The label cluster-name is common, so a Patroni member must also have a role or belong to a StatefulSet.
    /// </summary>
    public string? GetSkipReason(Pod pod)
    {
        if (pod.Meta.Label("role") is { } role)
            return RoleNames.Parse(role) is null ? $"has the role {role}, which Patroni does not use" : null;
        var isMember = pod.Meta.Label("application") == "patroni" || pod.Meta.Owner?.Kind == "StatefulSet";
        return isMember ? null : "has no role label and does not belong to a StatefulSet";
    }

    /// <summary>The Secret of the variable by which Patroni gets the password, with the key of its examples.</summary>
    public EquatableArray<SecretReference> GetSecrets(string cluster, IReadOnlyList<StatefulSet> statefulSets) =>
        statefulSets is [var set] && KeyValue.Find(set.Secrets, "PATRONI_SUPERUSER_PASSWORD") is { } name
            ?
            [
                new(name, null, ["superuser-password", "PATRONI_SUPERUSER_PASSWORD"])
                {
                    User = "postgres",
                    IsLastResort = true,
                },
            ]
            : [];
}

/// <summary>
/// A preset whose clusters run Patroni with Kubernetes as its DCS, which keeps its state in annotations of Endpoints or
/// ConfigMaps. See https://patroni.readthedocs.io/en/latest/kubernetes.html.
/// </summary>
internal interface IPatroniPreset : IPreset
{
    const string ConfigAnnotation = "config";

    string IPreset.Manager => "Patroni";

    bool IPreset.IsPrimaryService(string service, string cluster) => service == cluster;

    /// <summary>
    /// The renewal time is from the leader's clock, so it is only compared with its previous value. The keys for
    /// synchronous replication and for switchovers name a leader too, but have no such time.
    /// </summary>
    LeaderRecord? IPreset.GetLeader(KubernetesObject item) =>
        item.Meta.Annotation("leader") is { Length: > 0 } leader && item.Meta.Annotation("renewTime") is { } renewed
            ? new LeaderRecord(leader, "the holder of the leader key", renewed)
            : null;

    /// <summary>See https://patroni.readthedocs.io/en/latest/standby_cluster.html.</summary>
    bool IPreset.IsStandbyCluster(KubernetesObject item) => HasSetting(item, "standby_cluster", NamesSource);

    bool IPreset.IsPaused(KubernetesObject item) => HasSetting(item, "pause", IsTrue);

    /// <summary>Patroni ignores the section unless it says where the WAL comes from.</summary>
    private static bool NamesSource(JsonElement section) =>
        section.ValueKind is JsonValueKind.Object
        && section.EnumerateObject().Any(key => key.Name is "host" or "port" or "restore_command" && IsSet(key.Value));

    private static bool IsSet(JsonElement value) => value.GetRawText() is not ("null" or "false" or "0" or "\"\"");

    /// <summary>Patroni also accepts texts and numbers as Booleans.</summary>
    private static bool IsTrue(JsonElement value) =>
        value.ToString().ToUpperInvariant() is "TRUE" or "ON" or "YES" or "1";

    private static bool HasSetting(KubernetesObject item, string name, Func<JsonElement, bool> isEnabled)
    {
        if (item.Meta.Annotation(ConfigAnnotation) is not { } text)
            return false;
        try
        {
            using var configuration = JsonDocument.Parse(text);
            return configuration.RootElement.ValueKind is JsonValueKind.Object
                && configuration.RootElement.TryGetProperty(name, out var value)
                && isEnabled(value);
        }
        catch (Exception e) when (e is JsonException or InvalidOperationException)
        {
            // Other objects may have an annotation with the same name. Invalid escapes fail only when read.
            return false;
        }
    }
}
