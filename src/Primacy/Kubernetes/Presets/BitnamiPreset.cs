using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Presets;

/// <summary>
/// Bitnami's postgresql-ha chart: a StatefulSet with repmgr behind pgpool. No Service leads to the primary, because
/// pgpool routes writes. See https://github.com/bitnami/charts/tree/main/bitnami/postgresql-ha.
/// </summary>
internal sealed class BitnamiPreset : IPreset
{
    const string Component = "app.kubernetes.io/component";
    const string Chart = "postgresql-ha";
    const string LivenessScript = "/liveness-probe.sh";

    /// <summary>Older charts may have it too, but without the check for a split.</summary>
    const string ReadinessScript = "/readiness-probe.sh";

    public string Name => "bitnami";

    public string Manager => "repmgr";

    /// <summary>The default of the chart value <c>postgresql.repmgrDatabase</c>.</summary>
    public string? RepmgrDatabase => "repmgr";

    /// <summary>Does not match by chart name, which can differ if the chart is a dependency of another one.</summary>
    public EquatableArray<ObjectSelector> Selectors { get; } =
        ObjectSelector.WithLabels(
            $"app.kubernetes.io/instance,{Component} in (postgresql,pgpool)",
            ObjectKind.StatefulSet
        );

    /// <summary>
    /// The release name. If the release contains a second instance of the chart, its name is appended.
    /// </summary>
    public string? GetClusterName(KubernetesObject item) =>
        item.Meta.Label("app.kubernetes.io/instance") is not { } release || !IsOfChart(item.Meta) ? null
        : item.Meta.Label("app.kubernetes.io/name") is { } name and not Chart ? $"{release}-{name}"
        : release;

    public string? GetSkipReason(Pod pod) =>
        pod.Meta.Label(Component) switch
        {
            "pgpool" => "runs pgpool",
            "postgresql" when pod.Meta.Label("role") == "witness" =>
                "is a repmgr witness, which is not a member of the cluster",
            "postgresql" => null,
            null => $"has no label {Component}",
            var other => $"belongs to the component {other}",
        };

    public int? GetPgpoolPort(Pod pod) =>
        pod.Meta.Label(Component) == "pgpool"
            ? PostgresPorts.Named(pod.Ports, "postgresql") ?? PostgresPorts.Default
            : null;

    public bool IsPgpoolService(Service service) => service.Meta.Label(Component) == "pgpool";

    /// <summary>
    /// From chart 16.3.0 on, both probes fail on a primary that finds a promoted standby or waits for a silent member.
    /// One restarts its container, and the other takes its name out of DNS.
    /// </summary>
    public TimeSpan? GetSplitTolerance(StatefulSet set) =>
        set.Probes.Any(probe => probe.Program is LivenessScript)
            ? set
                .Probes.Where(probe => probe.Program is LivenessScript or ReadinessScript)
                .Min(probe => probe.Tolerance)
            : null;

    public bool LacksGuard(Pod pod) => !pod.HasGuard;

    public bool HasInstances(StatefulSet set) =>
        set.Meta.Label(Component) == "postgresql" && set.Meta.Label("role") != "witness";

    /// <summary>
    /// repmgr's role is a superuser in every release, while postgres may have no password. pgpool only knows the role
    /// of the application. Older versions of the chart use other keys, and variables instead of a volume.
    /// </summary>
    public EquatableArray<SecretReference> GetSecrets(string cluster, IReadOnlyList<StatefulSet> statefulSets)
    {
        if (statefulSets is not [var set])
            return [];
        var name =
            KeyValue.Find(set.Secrets, "REPMGR_PASSWORD") ?? KeyValue.Find(set.Secrets, "postgresql-creds") ?? set.Name;
        return
        [
            new(name, null, ["repmgr-password"]) { User = KeyValue.Find(set.Users, "REPMGR_USERNAME") ?? "repmgr" },
            new(name, null, ["password", "postgresql-password"])
            {
                User = KeyValue.Find(set.Users, "POSTGRES_USER") ?? "postgres",
                IsForPgpool = true,
            },
        ];
    }

    static bool IsOfChart(ObjectMeta meta) =>
        meta.Label("app.kubernetes.io/name") == Chart
        || (meta.Label("helm.sh/chart") is { } chart && chart.StartsWith($"{Chart}-", StringComparison.Ordinal));
}
