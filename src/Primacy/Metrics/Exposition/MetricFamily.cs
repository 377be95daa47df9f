namespace Primacy.Metrics.Exposition;

/// <summary>
/// A metric family: name, type, help text and label names of its samples. Create it once and reuse it; two instances
/// are different families even if their names are equal.
/// </summary>
internal sealed class MetricFamily(string name, MetricType kind, string help, string[] labels)
{
    public string Name { get; } = name;

    public MetricType Kind => kind;

    public string Help => help;

    /// <summary>The names of its own labels, without those that all samples have.</summary>
    public IReadOnlyList<string> Labels { get; } = labels;

    /// <summary>True if its name and its labels' names are valid for readers without UTF-8 support.</summary>
    public bool HasLegacyNames { get; } =
        MetricNames.IsLegacyName(name) && Array.TrueForAll(labels, label => MetricNames.IsLegacyLabelName(label));

    public static MetricFamily Gauge(string name, string help, params string[] labels) =>
        new(name, MetricType.Gauge, help, labels);

    public static MetricFamily Counter(string name, string help, params string[] labels) =>
        new(name, MetricType.Counter, help, labels);

    public static MetricFamily Unknown(string name, string help, params string[] labels) =>
        new(name, MetricType.Unknown, help, labels);

    public static MetricFamily Histogram(string name, string help, params string[] labels) =>
        new(name, MetricType.Histogram, help, labels);

    public override string ToString() => Name;
}

internal enum MetricType
{
    Unknown,
    Gauge,
    Counter,
    Histogram,
}
