using System.Collections.Concurrent;

namespace Primacy.Metrics.Exposition;

/// <summary>
/// Assigns each metric name to one source, because a page with a family in two places is invalid. Probes take
/// precedence, then enabled built-in collectors, then custom queries in their order.
/// </summary>
internal sealed class MetricNameRegistry
{
    public const string Exporter = "the exporter itself";

    const string Probes = "the probes";

    /// <summary>By escaped name, as readers without UTF-8 support receive it.</summary>
    readonly ConcurrentDictionary<string, (string Owner, string Family)> _owners = new()
    {
        // Always exported from the probes, see InstanceMetrics.
        ["pg_replication_is_replica"] = (Probes, "pg_replication_is_replica"),
        ["pg_replication_lag"] = (Probes, "pg_replication_lag"),
    };

    readonly List<(string Prefix, string Owner)> _prefixes = [];

    /// <summary>Reserves all names with a prefix. Must be called before names are reserved one by one.</summary>
    public void ReservePrefix(string prefix, string owner) => _prefixes.Add((prefix, owner));

    /// <summary>
    /// Reserves a name for a metric family. Returns null if it is free or already reserved for this family, otherwise
    /// the owner that has it, which may be the same one with another family.
    /// </summary>
    /// <param name="suffix">The suffix of a series of the family, such as "_count"; empty for the name itself.</param>
    public string? Reserve(string family, string owner, string suffix = "")
    {
        var name = MetricNames.EscapeName(family + suffix);
        if (owner != Exporter && (HasPrefix(name, "primacy_") || HasPrefix(name, "process_")))
            return Exporter;
        foreach (var (prefix, other) in _prefixes)
        {
            if (other != owner && HasPrefix(name, prefix))
                return other;
        }
        var first = _owners.GetOrAdd(name, (owner, family));
        return first == (owner, family) ? null : first.Owner;
    }

    static bool HasPrefix(string family, string prefix) => family.StartsWith(prefix, StringComparison.Ordinal);
}
