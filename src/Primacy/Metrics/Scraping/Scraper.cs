using Primacy.Metrics.Collectors;
using Primacy.Metrics.Exposition;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Metrics.Scraping;

/// <summary>
/// Scrapes one server on request, never twice at once: requests during a scrape share its result. It uses its own
/// connections, so that a probe never waits behind a slow query, and closes them when idle.
/// </summary>
/// <remarks>When a scrape ends early, the server may still run one or two of the remaining queries.</remarks>
internal sealed class Scraper : IAsyncDisposable
{
    readonly ScrapePlan _plan;
    readonly ScrapedServer _server;
    readonly CommonLabels _labels;
    readonly ScrapeLog _log;
    readonly TimeProvider _time;
    readonly CollectorResult?[] _runs;
    readonly SampleBatchBuilder[] _builders;
    readonly SampleBatchBuilder _scrapeMetrics;
    readonly ITimer _idle;
    readonly Lock _gate = new();
    Task<ServerScrape>? _current;
    Task _closing = Task.CompletedTask;
    long _scrapeCount;
    bool _isDisposed;

    public Scraper(ScrapeTarget target, ScrapePlan plan, AdmissionControl admission, ILogger logger, TimeProvider time)
    {
        (Target, _plan, _time) = (target, plan, time);
        _runs = new CollectorResult?[plan.Collectors.Count];
        _server = new ScrapedServer(target, plan.Options, admission, time);
        _labels = new CommonLabels([
            .. target.Labels,
            .. plan.Options.ConstantLabels.Select(label => (label.Name, label.Value)),
        ]);
        _builders = [.. plan.Collectors.Select(_ => new SampleBatchBuilder(_labels))];
        _scrapeMetrics = new SampleBatchBuilder(_labels);
        _log = new ScrapeLog(target, logger);
        _idle = time.CreateTimer(
            static scraper => ((Scraper)scraper!).CloseIdle(),
            this,
            Timeout.InfiniteTimeSpan,
            Timeout.InfiniteTimeSpan
        );
    }

    public ScrapeTarget Target { get; }

    /// <summary>The monotonic timestamp of the last attempt to connect; 0 if there was none.</summary>
    public long LastConnectAttempt => _server.LastConnectAttempt;

    ScrapeTimeouts Times => _plan.Options.Times;

    /// <summary>Scrapes the server. Never throws.</summary>
    /// <param name="timeout">
    /// The time limit; collectors that have not completed by then are missing from the result.
    /// </param>
    public Task<ServerScrape> ScrapeAsync(TimeSpan timeout)
    {
        lock (_gate)
        {
            // A request that arrives just after the configuration has changed.
            if (_isDisposed)
                return Task.FromResult(new ServerScrape(SampleBatch.Empty, []));
            if (_current is not { IsCompleted: false })
            {
                var closing = _closing;
                return _current = Task.Run(() => RunAsync(closing, timeout));
            }
            return JoinRunningAsync(_current, timeout);
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _idle.DisposeAsync();
        lock (_gate)
            _isDisposed = true;
        if (_current is { } running)
            await running;
        await _closing;
        await _server.DisposeAsync();
    }

    /// <summary>Waits for a running scrape, whose time limit may be longer than that of this request.</summary>
    async Task<ServerScrape> JoinRunningAsync(Task<ServerScrape> running, TimeSpan timeout)
    {
        try
        {
            return await running.WaitAsync(timeout, _time);
        }
        catch (TimeoutException)
        {
            // Without pg_up, because the running scrape has not determined it yet.
            var builder = new SampleBatchBuilder(_labels);
            builder.Add(ScrapeFamilies.Error, 1);
            return new ServerScrape(builder.Build(), []);
        }
    }

    /// <summary>An unexpected error costs this server its metrics, not the whole page.</summary>
    async Task<ServerScrape> RunAsync(Task closing, TimeSpan timeout)
    {
        var startTimestamp = _time.GetTimestamp();
        try
        {
            await closing;
            return await RunAsync(startTimestamp, timeout);
        }
        catch (Exception e)
        {
            _log.ScrapeFailed(e);
            return new ServerScrape(BuildScrapeMetrics(isUp: false, _time.GetElapsedTime(startTimestamp)), []);
        }
    }

    async Task<ServerScrape> RunAsync(long startTimestamp, TimeSpan timeout)
    {
        using var deadline = new CancellationTokenSource(timeout, _time);
        _scrapeCount++;
        var failure = await _server.IdentifyAsync(deadline.Token);
        _log.Connected(failure);
        if (failure is null)
            await CollectAsync(deadline.Token);
        _idle.Change(Times.Idle, Timeout.InfiniteTimeSpan);
        return new ServerScrape(
            BuildScrapeMetrics(failure is null, _time.GetElapsedTime(startTimestamp)),
            failure is null ? [.. _runs.Select(run => run?.Batch ?? SampleBatch.Empty)] : []
        );
    }

    /// <summary>Runs collectors that timed out or returned too much the last time after all others.</summary>
    async Task CollectAsync(CancellationToken deadline)
    {
        var due = Enumerable.Range(0, _runs.Length).Where(IsDue).ToLookup(index => _runs[index] is { IsHeavy: true });
        await CollectAsync(due[false], deadline);
        // One by one, because the server would still execute the queries behind one that is given up.
        foreach (var index in due[true])
            await CollectAsync([index], deadline);
    }

    async Task CollectAsync(IEnumerable<int> indexes, CancellationToken deadline)
    {
        var startTimestamp = _time.GetTimestamp();
        var contexts = indexes.Select(index => (Index: index, Context: PrepareQueries(index))).ToArray();
        await _server.QueryAsync(contexts.SelectMany(one => one.Context.Queries), deadline);
        foreach (var (index, context) in contexts)
        {
            var previous = _runs[index];
            var run = _runs[index] = context.Complete(startTimestamp);
            _log.CollectorCompleted(_plan.Collectors[index], previous?.Problem ?? "", run.Problem);
        }
    }

    bool IsDue(int index) =>
        !IsFresh(_runs[index], _plan.Collectors[index].CacheDuration) && !MayStillRun(_runs[index]);

    bool IsFresh(CollectorResult? run, TimeSpan cacheDuration) =>
        run is { Failure: null }
        && cacheDuration > TimeSpan.Zero
        && _time.GetElapsedTime(run.StartTimestamp) <= cacheDuration;

    /// <summary>
    /// True if the server may still execute a query that was given up. Until that has ended, the collector is skipped
    /// and its failure stays visible.
    /// </summary>
    bool MayStillRun(CollectorResult? run) =>
        run is { MayStillRun: true } && _time.GetElapsedTime(run.StartTimestamp) < Times.Collector;

    /// <summary>Lets a collector add its queries.</summary>
    CollectorContext PrepareQueries(int index)
    {
        var collector = _plan.Collectors[index];
        // Discards samples of a run that was aborted.
        _builders[index].Truncate(0);
        var context = new CollectorContext(collector, _server, _builders[index], Times.Collector);
        try
        {
            collector.Collect(context);
        }
        catch (Exception e)
        {
            // Any exception fails this collector only.
            context.Fail(e);
        }
        return context;
    }

    SampleBatch BuildScrapeMetrics(bool isUp, TimeSpan duration)
    {
        _scrapeMetrics.Truncate(0);
        var isSuccess = isUp && Array.TrueForAll(_runs, run => run is { Failure: null });
        _scrapeMetrics.Add(ScrapeFamilies.Up, isUp ? 1 : 0);
        _scrapeMetrics.Add(ScrapeFamilies.Duration, duration.TotalSeconds);
        _scrapeMetrics.Add(ScrapeFamilies.Error, isSuccess ? 0 : 1);
        _scrapeMetrics.Add(ScrapeFamilies.Total, _scrapeCount);
        if (isUp && !Target.IsConfigured)
            _scrapeMetrics.Add(ScrapeFamilies.IsReplica, _server.Role is ServerRole.Standby ? 1 : 0);
        for (var i = 0; isUp && i < _runs.Length; i++)
        {
            if (_runs[i] is not { } run)
                continue;
            var name = _plan.Collectors[i].Name;
            _scrapeMetrics.Add(ScrapeFamilies.CollectorDuration, run.Duration.TotalSeconds, name);
            _scrapeMetrics.Add(ScrapeFamilies.CollectorSuccess, run.Failure is null ? 1 : 0, name);
            foreach (var fault in run.Faults)
                _scrapeMetrics.Add(ScrapeFamilies.Fault, 1, name, fault.Where, fault.Reason);
        }
        return _scrapeMetrics.Build();
    }

    void CloseIdle()
    {
        lock (_gate)
        {
            if (_current is { IsCompleted: true } && _closing.IsCompleted)
                _closing = CloseAsync();
        }
    }

    /// <summary>Closes the connections. The next scrape waits for this and must not fail with it.</summary>
    async Task CloseAsync()
    {
        try
        {
            await _server.DisconnectAsync();
        }
        catch (Exception e)
        {
            _log.CloseFailed(e);
        }
    }
}

/// <summary>The metrics of one server from one scrape.</summary>
/// <param name="Batches">The samples of each collector, in the order of the plan.</param>
internal sealed record ServerScrape(SampleBatch ScrapeMetrics, IReadOnlyList<SampleBatch> Batches);
