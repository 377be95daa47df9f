using Primacy.Metrics.Exposition;
using Primacy.Postgres;

namespace Primacy.Metrics.Scraping;

/// <summary>Scrapes the configured servers; idle if no exporter is configured.</summary>
internal sealed partial class ConfiguredTargets(
    AdmissionControl admission,
    TimeProvider time,
    ILogger<ConfiguredTargets> logger
) : IAsyncDisposable
{
    readonly Lock _gate = new();

    /// <summary>Written under the lock, read without it.</summary>
    volatile State? _state;
    Task _disposing = Task.CompletedTask;

    /// <summary>The collectors to run; null if no exporter is configured.</summary>
    public ScrapePlan? Plan => _state?.Plan;

    /// <summary>Applies a new configuration. Servers with unchanged settings keep their connections.</summary>
    public void Configure(ExporterOptions? options, IReadOnlyList<ScrapeTarget> targets)
    {
        lock (_gate)
        {
            var previous = _state;
            if (options is null)
                _state = null;
            else if (previous?.Plan.Options == options)
                _state = CreateState(previous.Plan, targets, previous.Scrapers);
            else
                _state = CreateState(CreatePlan(options), targets, []);
            var removed = previous?.Scrapers.Except(_state?.Scrapers ?? []) ?? [];
            _disposing = Task.WhenAll([_disposing, .. removed.Select(scraper => scraper.DisposeAsync().AsTask())]);
        }
    }

    /// <summary>
    /// Returns the configured servers that a name or an address refers to; a full name with cluster matches exactly
    /// one.
    /// </summary>
    public IReadOnlyList<ScrapeTarget> Find(string target)
    {
        ScrapeTarget[] matches =
        [
            .. (_state?.Scrapers ?? []).Select(scraper => scraper.Target).Where(existing => existing.Matches(target)),
        ];
        return Array.Find(matches, existing => existing.FullName == target) is { } exact ? [exact] : matches;
    }

    /// <summary>
    /// Scrapes the servers concurrently; null if no exporter is configured. Never throws, because the page also
    /// contains the metrics of the probes.
    /// </summary>
    /// <param name="only">The only server to scrape; null for all.</param>
    /// <param name="timeout">The time limit; null for the configured one.</param>
    public async Task<ScrapeResult?> ScrapeAsync(ScrapeTarget? only, TimeSpan? timeout)
    {
        if (_state is not { } state)
            return null;
        var limit = timeout ?? state.Plan.Options.Times.Scrape;
        Scraper[] matches = [.. state.Scrapers.Where(scraper => only is null || scraper.Target == only)];
        var scrapes = new Task<ServerScrape>[matches.Length];
        // The least recently tried server first, so that each gets its turn if there is not enough time to connect to
        // all.
        foreach (var (i, scraper) in matches.Index().OrderBy(one => one.Item.LastConnectAttempt))
            scrapes[i] = scraper.ScrapeAsync(limit);
        try
        {
            return new ScrapeResult(state.Plan, await Task.WhenAll(scrapes)) { FailedFiles = state.FailedFiles };
        }
        catch (Exception e)
        {
            LogFailure(e);
            return null;
        }
    }

    /// <summary>Marks the files of custom queries because of which a new configuration was rejected.</summary>
    /// <param name="hasErrors">Whether the file with this configured name has errors.</param>
    public void MarkFailedFiles(Func<string, bool> hasErrors)
    {
        lock (_gate)
        {
            if (_state is { } state)
                _state = state with
                {
                    FailedFiles = [.. state.Plan.Options.Files.Select(file => file.Name).Where(hasErrors)],
                };
        }
    }

    public async ValueTask DisposeAsync()
    {
        Configure(null, []);
        await _disposing;
    }

    ScrapePlan CreatePlan(ExporterOptions options)
    {
        var plan = ScrapePlan.Create(options);
        foreach (var (query, family, owner) in plan.NameConflicts)
            LogNameConflict(query, family, owner);
        return plan;
    }

    State CreateState(ScrapePlan plan, IReadOnlyList<ScrapeTarget> targets, IReadOnlyList<Scraper> existing)
    {
        var byTarget = existing.ToDictionary(scraper => scraper.Target);
        return new State(
            plan,
            [.. targets.Select(t => byTarget.GetValueOrDefault(t) ?? new Scraper(t, plan, admission, logger, time))]
        );
    }

    sealed record State(ScrapePlan Plan, IReadOnlyList<Scraper> Scrapers)
    {
        /// <summary>Files of custom queries that could not be reloaded.</summary>
        public IReadOnlyList<string> FailedFiles { get; init; } = [];
    }

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Query}: metric {Family} is not exported, because the name belongs to {Owner}"
    )]
    partial void LogNameConflict(string query, string family, string owner);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "Scraping failed unexpectedly, no metrics of scraped servers are exported"
    )]
    partial void LogFailure(Exception failure);
}

/// <summary>The result of scraping one or several servers.</summary>
/// <param name="Scrapes">The metrics of each server, in the order of the configuration.</param>
internal sealed record ScrapeResult(ScrapePlan Plan, IReadOnlyList<ServerScrape> Scrapes)
{
    /// <summary>Files of custom queries that could not be reloaded, so that their previous content is in use.</summary>
    public IReadOnlyList<string> FailedFiles { get; init; } = [];

    /// <summary>
    /// Groups the batches that share metric families: those of the scrapes themselves, then one group for each
    /// collector.
    /// </summary>
    public IEnumerable<SampleBatch[]> BatchesBySource()
    {
        yield return [.. Scrapes.Select(scrape => scrape.ScrapeMetrics)];
        for (var i = 0; i < Plan.Collectors.Count; i++)
            yield return [.. Scrapes.Where(scrape => i < scrape.Batches.Count).Select(scrape => scrape.Batches[i])];
    }
}
