using Primacy.Metrics.Exposition;
using Primacy.Postgres;
using Primacy.Postgres.Pipelining;

namespace Primacy.Metrics.Collectors;

/// <summary>
/// The context of one run of a collector on one server: takes its queries and the samples that it exports.
/// </summary>
internal sealed class CollectorContext(
    ICollector collector,
    IScrapedServer server,
    SampleBatchBuilder builder,
    TimeSpan limit
)
{
    readonly List<CollectorFault> _faults = [];
    readonly List<(string Database, PipelinedQuery Query)> _queries = [];
    readonly TimeBudget _budget = new(limit);
    QueryFailure? _failure;

    public IScrapedServer Server => server;

    public IReadOnlyList<(string Database, PipelinedQuery Query)> Queries => _queries;

    /// <summary>Adds a query to the configured database. The callback is invoked for each row of its result.</summary>
    public void Query(string sql, Action<ResultRow> onRow) => AddQuery(server.Databases[0], sql, onRow, null);

    /// <summary>
    /// Returns the call of an extension's function, with the schema in which the extension is installed.
    /// </summary>
    public string Call(string extension, string function) => $"{server.SchemaOf(extension)}.{function}";

    /// <summary>
    /// Adds a query to a database whose samples are all discarded if it fails, because a part of a sum would be
    /// misleading.
    /// </summary>
    public void QueryAtomically(string database, string sql, Action<ResultRow> onRow)
    {
        (int Samples, int Faults)? start = null;
        AddQuery(database, sql, OnRow, OnFailure);

        void OnRow(ResultRow row)
        {
            start ??= (builder.Count, _faults.Count);
            onRow(row);
        }

        void OnFailure()
        {
            if (start is not var (samples, faults))
                return;
            builder.Truncate(samples);
            _faults.RemoveRange(faults, _faults.Count - faults);
        }
    }

    /// <summary>Records that the collector failed before its queries ran.</summary>
    public void Fail(Exception failure) => _failure = QueryFailure.Of(failure, limit);

    /// <summary>Adds a sample. A second sample with the same labels is dropped and recorded as a fault.</summary>
    public void Add(MetricFamily family, double value, params ReadOnlySpan<string?> labels)
    {
        if (!builder.Add(family, value, labels))
            AddFault(family.Name, CollectorFault.Duplicate);
    }

    /// <summary>Adds a sample unless the value is null.</summary>
    public void Add(MetricFamily family, double? value, params ReadOnlySpan<string?> labels)
    {
        if (value is { } number)
            Add(family, number, labels);
    }

    /// <inheritdoc cref="SampleBatchBuilder.AddHistogram"/>
    public void AddHistogram(
        MetricFamily family,
        ReadOnlySpan<KeyValuePair<double, double>> buckets,
        double sum,
        double count,
        params ReadOnlySpan<string?> labels
    )
    {
        if (!builder.AddHistogram(family, buckets, sum, count, labels))
            AddFault(family.Name, CollectorFault.Duplicate);
    }

    /// <summary>Builds the result after all queries have run.</summary>
    public CollectorResult Complete(long startTimestamp)
    {
        var failure = _failure ?? _queries.Select(one => one.Query.Failure).FirstOrDefault(found => found is { });
        var batch = builder.Build();
        if (failure is { IsTooLarge: true })
            AddFault(collector.Name, CollectorFault.TooLong);
        return new CollectorResult
        {
            StartTimestamp = startTimestamp,
            Duration = _budget.Spent,
            Batch = failure is { IsTooLarge: true } ? SampleBatch.Empty : batch,
            Failure = failure?.Message,
            IsHeavy = failure is { IsTimeout: true } or { IsTooLarge: true },
            MayStillRun = failure is { MayStillRun: true },
            Faults = _faults,
        };
    }

    /// <summary>Records a fault, once for each place and reason.</summary>
    public void AddFault(string where, string reason)
    {
        var fault = new CollectorFault(where, reason);
        if (!_faults.Contains(fault))
            _faults.Add(fault);
    }

    void AddQuery(string database, string sql, Action<ResultRow> onRow, Action? onFailure)
    {
        var query = new PipelinedQuery(collector.Name, sql, onRow, _budget)
        {
            UsesRolePath = collector.UsesRolePath,
            OnFailure = onFailure,
        };
        _queries.Add((database, query));
    }
}

/// <summary>A value that a collector read but could not export.</summary>
/// <param name="Where">The metric family or the column.</param>
internal sealed record CollectorFault(string Where, string Reason)
{
    /// <summary>Two rows have the same labels; only the first is exported.</summary>
    public const string Duplicate = "duplicate";

    public const string NotANumber = "not-a-number";

    /// <summary>The result has no column of this name.</summary>
    public const string Missing = "missing";

    /// <summary>The result exceeds the size limit and is not exported.</summary>
    public const string TooLong = "too-long";

    /// <summary>The label's name conflicts with another label, so the query is not run.</summary>
    public const string UnusableLabel = "unusable-label";

    /// <summary>The metric name belongs to another source.</summary>
    public const string Taken = "taken";
}

internal sealed record CollectorResult
{
    /// <summary>The monotonic timestamp of its start.</summary>
    public required long StartTimestamp { get; init; }

    public required TimeSpan Duration { get; init; }

    public required SampleBatch Batch { get; init; }

    /// <summary>The error message; null if the run succeeded.</summary>
    public string? Failure { get; init; }

    /// <summary>True if the run timed out or returned too much. Such collectors run last in the next scrape.</summary>
    public bool IsHeavy { get; init; }

    /// <summary>
    /// True if the server may still execute the query: it only notices a closed connection when it sends data.
    /// </summary>
    public bool MayStillRun { get; init; }

    public IReadOnlyList<CollectorFault> Faults { get; init; } = [];

    /// <summary>
    /// The failure and the faults for the log; empty if there are none. Metric names that belong to another source are
    /// logged when the plan is created.
    /// </summary>
    public string Problem =>
        string.Join(
            "; ",
            (Failure is null ? [] : new[] { Failure }).Concat(
                Faults.Where(f => f.Reason is not CollectorFault.Taken).Select(f => $"{f.Where}: {f.Reason}")
            )
        );
}
