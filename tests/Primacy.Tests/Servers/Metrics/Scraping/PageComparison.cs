using System.Globalization;

namespace Primacy.Tests.Metrics.Scraping;

/// <summary>
/// Compares a page of postgres_exporter with two pages of Primacy, one scraped before it and one after it: a value that
/// changes over time lies between the two.
/// </summary>
internal sealed class PageComparison
{
    /// <summary>
    /// Prefixes of metrics that depend on the scrape itself: on its session, its locks and its queries.
    /// </summary>
    static readonly string[] ScrapeDependent =
    [
        "pg_exporter_",
        "pg_scrape_collector_",
        "pg_stat_activity_count",
        "pg_stat_activity_max_tx_duration",
        "pg_locks_count",
        "pg_stat_database_numbackends",
    ];

    /// <summary>
    /// Metrics whose series change with every scrape, because the fastest tenth of all statements is left out.
    /// </summary>
    const string Unstable = "pg_stat_statements_";

    readonly Dictionary<string, Series> _before;
    readonly Dictionary<string, Series> _after;
    readonly Dictionary<string, Series> _reference;

    public PageComparison(IEnumerable<Series> before, IEnumerable<Series> reference, IEnumerable<Series> after)
    {
        (_before, _after) = (ByLabels(before, DifferenceKind.Extra), ByLabels(after, DifferenceKind.Extra));
        _reference = ByLabels(reference, DifferenceKind.Missing);
    }

    /// <summary>Returns one line for each series that is missing, extra or different.</summary>
    public IReadOnlyList<string> Findings()
    {
        var (reference, actual) = (Shapes(_reference.Values), Shapes(_before.Values.Concat(_after.Values)));
        return
        [
            .. reference.Except(actual).Order().Select(shape => $"missing: {shape}"),
            .. actual.Except(reference).Order().Select(shape => $"extra: {shape}"),
            .. Values().Order(),
        ];
    }

    IEnumerable<string> Values()
    {
        foreach (var (key, reference) in _reference.Where(one => !DependsOnScrape(one.Value)))
        {
            var (before, after) = (_before.GetValueOrDefault(key), _after.GetValueOrDefault(key));
            if ((before ?? after) is null && IsUnstable(reference))
                continue;
            if ((before ?? after) is null)
                yield return $"different: {key} is {reference.Value} in postgres_exporter, and missing in Primacy";
            else if (!IsBetween(Number(reference), Number(before ?? after!), Number(after ?? before!)))
                yield return $"different: {key} is {reference.Value} in postgres_exporter, {before?.Value} and {after?.Value} in Primacy";
        }
        foreach (var (key, actual) in _before.Where(one => !DependsOnScrape(one.Value)))
        {
            if (_after.ContainsKey(key) && !_reference.ContainsKey(key) && !IsUnstable(actual))
                yield return $"different: {key} is {actual.Value} in Primacy, and missing in postgres_exporter";
        }
    }

    static bool IsUnstable(Series series) => series.Name.StartsWith(Unstable, StringComparison.Ordinal);

    static bool IsBetween(double value, double one, double other) =>
        double.IsNaN(value)
            ? double.IsNaN(one) || double.IsNaN(other)
            : value >= Math.Min(one, other) && value <= Math.Max(one, other);

    /// <summary>
    /// Sessions and locks in the database <see cref="CollectorLab.Elsewhere"/> do not depend on the scrape.
    /// </summary>
    static bool DependsOnScrape(Series series) =>
        KnownDifference.Covers(series.Name, DifferenceKind.Other)
        || (
            ScrapeDependent.Any(prefix => series.Name.StartsWith(prefix, StringComparison.Ordinal))
            && !series.Labels.Split(',').Contains($"datname={CollectorLab.Elsewhere}")
        );

    static double Number(Series series) => double.Parse(series.Value, CultureInfo.InvariantCulture);

    static HashSet<string> Shapes(IEnumerable<Series> all) =>
        [.. all.Select(one => $"{one.Name} {one.Type} ({string.Join(", ", LabelNames(one))})")];

    static IEnumerable<string> LabelNames(Series series) =>
        series.Labels.Split(',').Where(label => label.Contains('=')).Select(label => label.Split('=')[0]).Distinct();

    /// <summary>Removes the labels that identify a server, which the two exporters name differently.</summary>
    static Dictionary<string, Series> ByLabels(IEnumerable<Series> page, DifferenceKind kind) =>
        page.Where(series => !KnownDifference.Covers(series.Name, kind))
            .Select(series => series.Without("cluster").Without("server"))
            .ToDictionary(series => $"{series.Name}{{{series.Labels}}}");
}

/// <summary>The kind of a difference between the two exporters.</summary>
internal enum DifferenceKind
{
    /// <summary>Only postgres_exporter exports the metric.</summary>
    Missing,

    /// <summary>Only Primacy exports the metric.</summary>
    Extra,

    /// <summary>The series or values of the metric differ.</summary>
    Other,
}

/// <summary>
/// An intended difference between the two exporters. docs/reference/metrics.md describes each of them.
/// </summary>
/// <param name="Name">The metric's name, or its prefix followed by a star.</param>
/// <param name="Kind">The kind of the difference.</param>
internal sealed record KnownDifference(string Name, DifferenceKind Kind)
{
    public static IReadOnlyList<KnownDifference> All { get; } =
    [
        new("pg_replication_is_replica", DifferenceKind.Missing),
        new("pg_replication_lag", DifferenceKind.Missing),
        new("go_*", DifferenceKind.Missing),
        new("process_*", DifferenceKind.Missing),
        new("promhttp_*", DifferenceKind.Missing),
        new("postgres_exporter_*", DifferenceKind.Missing),
        new("primacy_collector_fault", DifferenceKind.Extra),
        new("pg_replication_slots_slot_*", DifferenceKind.Extra),
        new("pg_replication_slots_safe_wal_size_bytes", DifferenceKind.Extra),
        new("pg_replication_slots_wal_status", DifferenceKind.Extra),
        new("pg_process_idle_seconds*", DifferenceKind.Other),
        new("pg_settings_default_transaction_read_only", DifferenceKind.Other),
        new("pg_settings_extra_float_digits", DifferenceKind.Other),
        new("pg_settings_statement_timeout_seconds", DifferenceKind.Other),
        new("pg_settings_transaction_read_only", DifferenceKind.Other),
    ];

    public static bool Covers(string metric, DifferenceKind kind) =>
        All.Any(one =>
            one.Kind == kind
            && (one.Name[^1] == '*' ? metric.StartsWith(one.Name[..^1], StringComparison.Ordinal) : metric == one.Name)
        );
}
