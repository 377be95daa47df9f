using System.Collections.Concurrent;
using Primacy.Metrics.Collectors;
using Primacy.Metrics.Exposition;
using Primacy.Postgres;

namespace Primacy.Metrics.CustomQueries;

internal sealed class CustomQueryCollector : ICollector
{
    const string DurationSuffix = "_milliseconds";

    static readonly string[] HistogramSuffixes = ["_bucket", "_sum", "_count"];

    readonly CustomQuery _query;
    readonly MetricNameRegistry _names;
    readonly ConcurrentDictionary<string, MetricFamily?> _unconfigured = [];
    readonly IReadOnlyList<string> _conflictingLabels;

    public CustomQueryCollector(CustomQuery query, MetricNameRegistry metricNames, LabelNames labels)
    {
        (_query, _names) = (query, metricNames);
        Labels = [.. query.Columns.Where(column => column.Usage is ColumnUsage.Label).Select(column => column.Name)];
        _conflictingLabels = labels.Conflicting(
            Labels,
            query.Columns.Any(column => column.Usage is ColumnUsage.Histogram)
        );
        Metrics =
        [
            .. query.Columns.Where(IsMetric).Select(column => new CustomMetric(column, Reserve(FamilyOf(column)))),
        ];
        // Including the family's own name, because the server may be too old for a column that is a metric elsewhere.
        NonMetricColumns =
        [
            .. query.Columns.Where(column => !IsMetric(column)).Select(column => column.Name),
            .. query
                .Columns.Where(column => column.Usage is ColumnUsage.Histogram)
                .SelectMany(column => HistogramSuffixes.Select(suffix => column.Name + suffix)),
        ];
    }

    /// <summary>The prefix keeps it distinct from the names of built-in collectors.</summary>
    public string Name => $"custom.{_query.Name}";

    public string Title => $"the query {_query.Name} ({_query.Origin})";

    public TimeSpan CacheDuration => _query.CacheFor;

    public bool UsesRolePath => true;

    public IReadOnlyList<MetricFamily> Families => [.. Metrics.Select(metric => metric.Family).OfType<MetricFamily>()];

    public string[] Labels { get; }

    public IReadOnlyList<CustomMetric> Metrics { get; }

    public HashSet<string> NonMetricColumns { get; }

    /// <summary>Metric names that belong to another source, with their owner.</summary>
    public IReadOnlyList<(string Family, string Owner)> NameConflicts => _nameConflicts;

    readonly List<(string Family, string Owner)> _nameConflicts = [];

    public void Collect(CollectorContext context)
    {
        if (_query.Versions?.Contains(context.Server.Version) is false)
            return;
        foreach (var label in _conflictingLabels)
            context.AddFault(label, CollectorFault.UnusableLabel);
        if (_conflictingLabels.Count > 0)
            return;
        foreach (var database in _query.IsForMaster ? [context.Server.Databases[0]] : context.Server.Databases)
        {
            CustomQueryRowReader? rows = null;
            context.QueryAtomically(
                database,
                _query.Sql,
                row => (rows ??= new CustomQueryRowReader(this, row, context)).Take(row)
            );
        }
    }

    /// <summary>
    /// Returns the family of a column that is not configured; null if its name belongs to another source.
    /// </summary>
    public MetricFamily? GetUnconfiguredFamily(string column) =>
        _unconfigured.GetOrAdd(column, static (name, self) => self.Reserve(self.UnknownFamilyOf(name)), this);

    MetricFamily UnknownFamilyOf(string column) =>
        MetricFamily.Unknown($"{_query.Name}_{column}", $"Unknown metric from {_query.Name}", Labels);

    static bool IsMetric(CustomColumn column) => column.Usage is not (ColumnUsage.Discard or ColumnUsage.Label);

    MetricFamily FamilyOf(CustomColumn column)
    {
        var name = $"{_query.Name}_{column.Name}";
        return column.Usage switch
        {
            ColumnUsage.Counter => MetricFamily.Counter(name, column.Description, Labels),
            ColumnUsage.Histogram => MetricFamily.Histogram(name, column.Description, Labels),
            ColumnUsage.Duration => MetricFamily.Gauge(name + DurationSuffix, column.Description, Labels),
            _ => MetricFamily.Gauge(name, column.Description, Labels),
        };
    }

    MetricFamily? Reserve(MetricFamily family)
    {
        string[] suffixes = family.Kind is MetricType.Histogram ? ["", .. HistogramSuffixes] : [""];
        var owner = suffixes
            .Select(suffix => _names.Reserve(family.Name, Title, suffix))
            .FirstOrDefault(other => other is { });
        if (owner is null)
            return family;
        lock (_nameConflicts)
            _nameConflicts.Add((family.Name, owner));
        return null;
    }
}

/// <summary>A column that is exported as a metric.</summary>
/// <param name="Family">The metric family; null if its name belongs to another source.</param>
internal sealed record CustomMetric(CustomColumn Column, MetricFamily? Family);

/// <summary>Exports the rows of one result. The columns are resolved once, with the first row.</summary>
internal sealed class CustomQueryRowReader
{
    readonly CollectorContext _context;
    readonly int[] _labelColumns;
    readonly string?[] _labels;
    readonly List<(int Index, CustomMetric Metric)> _metrics = [];

    public CustomQueryRowReader(CustomQueryCollector query, ResultRow row, CollectorContext context)
    {
        _context = context;
        _labelColumns = [.. query.Labels.Select(name => FindColumn(row, name))];
        _labels = new string?[_labelColumns.Length];
        var configured = new HashSet<string>(query.NonMetricColumns);
        foreach (var metric in query.Metrics)
        {
            configured.Add(metric.Column.Name);
            if (metric.Column.Versions?.Contains(context.Server.Version) is not false)
                Add(FindColumn(row, metric.Column.Name), metric);
        }
        for (var index = 0; index < row.Count; index++)
        {
            var name = row.Name(index);
            if (!configured.Contains(name))
                Add(index, Unknown(name, query.GetUnconfiguredFamily(name)));
        }
    }

    public void Take(ResultRow row)
    {
        for (var i = 0; i < _labels.Length; i++)
            _labels[i] = _labelColumns[i] < 0 ? "" : row.Label(_labelColumns[i]);
        foreach (var (index, metric) in _metrics)
        {
            if (metric.Column.Usage is ColumnUsage.Histogram)
                TakeHistogram(row, index, metric);
            else if (Value(row, index, metric.Column) is { } value)
                _context.Add(metric.Family!, value, _labels);
            else if (metric.Family!.Kind is not MetricType.Unknown)
                _context.AddFault(metric.Column.Name, CollectorFault.NotANumber);
        }
    }

    static CustomMetric Unknown(string name, MetricFamily? family) =>
        new(new CustomColumn { Name = name, Usage = ColumnUsage.Gauge }, family);

    static double? Value(ResultRow row, int index, CustomColumn column) =>
        column.Usage switch
        {
            ColumnUsage.MappedMetric => MapText(row.Text(index), column) ?? row.Number(index),
            ColumnUsage.Duration => row.Number(index) ?? GoDuration.Milliseconds(row.Text(index) ?? ""),
            _ => row.Number(index),
        };

    static double? MapText(string? text, CustomColumn column)
    {
        foreach (var mapped in column.Mapping)
        {
            if (mapped.Text == text)
                return mapped.Value;
        }
        return null;
    }

    void TakeHistogram(ResultRow row, int index, CustomMetric metric)
    {
        var name = metric.Column.Name;
        var buckets = FindColumn(row, name + "_bucket");
        var sum = FindColumn(row, name + "_sum");
        var count = FindColumn(row, name + "_count");
        if (buckets < 0 || sum < 0 || count < 0)
            return;
        if (
            PgArray.Numbers(row.Text(index)) is { } bounds
            && PgArray.Numbers(row.Text(buckets)) is { } counts
            && row.Number(sum) is { } total
            && row.WholeNumber(count) is { } observations
        )
            _context.AddHistogram(
                metric.Family!,
                [.. bounds.Zip(counts, KeyValuePair.Create).OrderBy(bucket => bucket.Key)],
                total,
                observations,
                _labels
            );
        else
            _context.AddFault(name, CollectorFault.NotANumber);
    }

    void Add(int index, CustomMetric metric)
    {
        if (metric.Family is null)
            _context.AddFault(metric.Column.Name, CollectorFault.Taken);
        else if (index >= 0)
            _metrics.Add((index, metric));
    }

    int FindColumn(ResultRow row, string name)
    {
        var index = row.Find(name);
        if (index < 0)
            _context.AddFault(name, CollectorFault.Missing);
        return index;
    }
}
