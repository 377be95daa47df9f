using System.Collections.Concurrent;
using Primacy.Metrics.Exposition;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// Base class of collectors that run one query whose rows consist of labels and numbers. Its metrics are named
/// <c>pg_</c>, the collector's name and the column.
/// </summary>
internal abstract class ViewCollector : ICollector
{
    readonly string _from;
    readonly ViewLabel[] _labels;
    readonly (ViewMetric Metric, MetricFamily Family)[] _measures;
    readonly ConcurrentDictionary<int, ViewQuery> _views = [];

    /// <param name="from">The part of the query after FROM.</param>
    /// <param name="labels">The columns that identify a row.</param>
    /// <param name="measures">The metrics of each row.</param>
    protected ViewCollector(string name, string from, ViewLabel[] labels, params ViewMetric[] measures)
    {
        (Name, _from, _labels) = (name, from, labels);
        string[] names = [.. labels.Select(label => label.Name)];
        _measures = [.. measures.Select(measure => (measure, measure.ToFamily(name, names)))];
    }

    public string Name { get; }

    /// <summary>The first major version that has the view; the collector exports nothing on older ones.</summary>
    protected virtual int Since => 0;

    /// <summary>The value exported for NULL; null to leave the sample out.</summary>
    protected virtual double? WhereNull => 0;

    public IReadOnlyList<MetricFamily> Families => [.. _measures.Select(one => one.Family)];

    /// <summary>Adds to the query what depends on the server, besides its version.</summary>
    protected virtual string Complete(string sql, CollectorContext context) => sql;

    public void Collect(CollectorContext context)
    {
        if (!context.Server.Version.IsAtLeast(Since))
            return;
        var view = _views.GetOrAdd(context.Server.Version.Major, static (major, self) => self.CreateView(major), this);
        var labels = new string?[_labels.Length];
        context.Query(
            Complete(view.Sql, context),
            row =>
            {
                for (var i = 0; i < labels.Length; i++)
                    labels[i] = row.Label(i);
                for (var i = 0; i < view.Numbers.Count; i++)
                {
                    var column = labels.Length + i;
                    context.Add(view.Numbers[i], row.IsNull(column) ? WhereNull : row.Number(column), labels);
                }
            }
        );
    }

    ViewQuery CreateView(int major)
    {
        var measures = Array.FindAll(_measures, one => one.Metric.IsAvailableIn(major));
        var columns = _labels.Select(label => label.Expression).Concat(measures.Select(one => one.Metric.Expression));
        return new($"SELECT {string.Join(", ", columns)} FROM {_from}", [.. measures.Select(one => one.Family)]);
    }
}

/// <summary>A numeric column of a view and the metric that it becomes.</summary>
/// <param name="Name">The metric's name after the collector's prefix; empty if the prefix is the whole name.</param>
/// <param name="Help">The HELP text, one sentence.</param>
/// <param name="Sql">The SQL expression; null for the column of the metric's name.</param>
internal sealed record ViewMetric(string Name, MetricType Kind, string Help, string? Sql)
{
    public string Expression => Sql ?? Name;

    /// <summary>The first major version that has the column.</summary>
    int First { get; init; }

    /// <summary>The last major version that has the column.</summary>
    int Last { get; init; } = int.MaxValue;

    public static ViewMetric Gauge(string name, string help, string? sql = null) =>
        new(name, MetricType.Gauge, help, sql);

    public static ViewMetric Counter(string name, string help, string? sql = null) =>
        new(name, MetricType.Counter, help, sql);

    /// <summary>A counter with the name of its column and the suffix "_total".</summary>
    public static ViewMetric Total(string column, string help) => Counter($"{column}_total", help, column);

    /// <summary>A metric of unknown type, where postgres_exporter exports it as untyped.</summary>
    public static ViewMetric Unknown(string name, string help, string? sql = null) =>
        new(name, MetricType.Unknown, help, sql);

    /// <summary>Limits the metric to a major version and later ones.</summary>
    public ViewMetric Since(int major) => this with { First = major };

    /// <summary>Limits the metric to a major version and earlier ones.</summary>
    public ViewMetric Until(int major) => this with { Last = major };

    public bool IsAvailableIn(int major) => major >= First && major <= Last;

    public MetricFamily ToFamily(string collector, string[] labels) =>
        new(Name.Length == 0 ? $"pg_{collector}" : $"pg_{collector}_{Name}", Kind, Help, labels);
}

/// <summary>The query of a <see cref="ViewCollector"/> for one major version.</summary>
/// <param name="Sql">The SQL text, which selects the labels first and then the numbers.</param>
internal sealed record ViewQuery(string Sql, IReadOnlyList<MetricFamily> Numbers);

/// <summary>A label and its SQL expression; without one, the column of the label's name.</summary>
internal sealed record ViewLabel(string Name, string? Sql = null)
{
    public string Expression => Sql ?? Name;
}
