using Primacy.Metrics.Collectors;
using Primacy.Metrics.CustomQueries;
using Primacy.Metrics.Exposition;

namespace Primacy.Metrics.Scraping;

/// <summary>The collectors to run on every server, created once for each configuration.</summary>
/// <param name="Collectors">The enabled collectors: built-in ones first, then custom queries.</param>
internal sealed record ScrapePlan(ExporterOptions Options, IReadOnlyList<ICollector> Collectors)
{
    public static ScrapePlan Create(ExporterOptions options)
    {
        var metricNames = new MetricNameRegistry();
        foreach (var family in ScrapeFamilies.All)
            metricNames.Reserve(family.Name, MetricNameRegistry.Exporter);
        var collectors = new List<ICollector>();
        foreach (var collector in BuiltInCollectors.All.Where(collector => IsOn(collector, options)))
        {
            collectors.Add(collector);
            foreach (var family in collector.Families)
                metricNames.Reserve(family.Name, collector.Title);
            if (collector.Prefix is { } prefix)
                metricNames.ReservePrefix(prefix, collector.Title);
        }
        var labels = new LabelNames(options.LabelNames);
        collectors.AddRange(options.Queries.Select(query => new CustomQueryCollector(query, metricNames, labels)));
        return new ScrapePlan(options, collectors);
    }

    /// <summary>Metrics of custom queries whose names belong to another source.</summary>
    public IEnumerable<(string Query, string Family, string Owner)> NameConflicts =>
        from query in Collectors.OfType<CustomQueryCollector>()
        from conflict in query.NameConflicts
        select (query.Title, conflict.Family, conflict.Owner);

    static bool IsOn(ICollector collector, ExporterOptions options) =>
        options.Collectors.FirstOrDefault(one => one.Name == collector.Name)?.IsOn
        ?? BuiltInCollectors.Default.Contains(collector);
}
