using Primacy.Metrics.Exposition;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// Reads one kind of statistics from a server and exports them as metrics. Stateless with regard to servers: one
/// instance serves all of them. To add one, implement it in this folder and register it in <see
/// cref="BuiltInCollectors"/>.
/// </summary>
internal interface ICollector
{
    /// <summary>The name in the configuration and in the label <c>collector</c>.</summary>
    string Name { get; }

    /// <summary>The name in log messages.</summary>
    string Title => $"the collector {Name}";

    /// <summary>The metric families that it may export. Custom queries cannot use these names.</summary>
    IReadOnlyList<MetricFamily> Families { get; }

    /// <summary>A prefix of further metric names that depend on the server; null for none.</summary>
    string? Prefix => null;

    /// <summary>The time for which a result is reused instead of running the queries again.</summary>
    TimeSpan CacheDuration => TimeSpan.Zero;

    /// <inheritdoc cref="Primacy.Postgres.Pipelining.PipelinedQuery.UsesRolePath"/>
    bool UsesRolePath => false;

    /// <summary>
    /// Adds the collector's queries and exports their rows. An exception fails only this collector; samples that were
    /// added before are kept. The caller enforces the time limit.
    /// </summary>
    void Collect(CollectorContext context);
}
