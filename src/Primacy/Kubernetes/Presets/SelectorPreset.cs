using System.Globalization;
using Primacy.Kubernetes.Api;

namespace Primacy.Kubernetes.Presets;

internal sealed class SelectorPreset(SelectorOptions options) : IPreset
{
    public string Name => options.Name;

    public string Manager => "Kubernetes";

    public EquatableArray<ObjectSelector> Selectors { get; } =
        ObjectSelector.WithLabels(options.Pods, ObjectKind.StatefulSet);

    public IReadOnlyList<string> RoleLabels { get; } = options.RoleLabel is { } label ? [label] : [];

    public string? GetClusterName(KubernetesObject item) => FindValue(item.Meta, options.Cluster);

    public string? GetSkipReason(Pod pod) =>
        options.Port is { } key && FindValue(pod.Meta, key) is { } text && ParsePort(text) is null
            ? $"has the invalid port '{text}'"
            : null;

    public int GetPort(ObjectMeta meta, EquatableArray<NamedPort> ports) =>
        (options.Port is { } key && FindValue(meta, key) is { } text ? ParsePort(text) : null)
        ?? PostgresPorts.Named(ports, "postgresql", "postgres")
        ?? PostgresPorts.Default;

    static string? FindValue(ObjectMeta meta, string key) => meta.Label(key) ?? meta.Annotation(key);

    static int? ParsePort(string text) =>
        int.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out var port) && port is > 0 and < 65536
            ? port
            : null;
}
