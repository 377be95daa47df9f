using Primacy.Postgres;

namespace Primacy.Metrics.Scraping;

/// <summary>
/// Scrapes targets that a request names and that are not configured, or that are configured with other credentials.
/// Their number is limited, and they are dropped when idle.
/// </summary>
internal sealed class AdHocTargets(
    ConfiguredTargets configuredTargets,
    TargetResolver resolveTarget,
    AdmissionControl admissionControl,
    TimeProvider time,
    ILogger<AdHocTargets> logger
) : IAsyncDisposable
{
    public const int MaxTargets = 100;

    readonly Lock _gate = new();
    readonly Dictionary<ScrapeTarget, Entry> _targets = [];
    readonly List<Task> _disposing = [];
    ScrapePlan? _plan;

    /// <summary>Decides whether a target may be scraped, and with which connection settings.</summary>
    /// <param name="configured">The matching configured server; null if there is none.</param>
    /// <param name="module">The requested auth module; empty for none.</param>
    public TargetAdmission Admit(string requested, ScrapeTarget? configured, string module)
    {
        if (configuredTargets.Plan is not { Options: var options } plan)
            return Reject("no 'exporter' is configured");
        // Without configured modules the parameter is ignored, as scrape configurations often still carry it.
        var isNamed = module.Length > 0 && options.AuthModules.Count > 0;
        var authModule = isNamed ? options.AuthModules.FirstOrDefault(one => one.Name == module) : null;
        if (isNamed && authModule is null)
            return Reject($"auth_module '{module}' is not configured in 'authModules'");
        if (configured is { } && authModule is null)
            return new(configured);
        if (configured is null && !options.AllowsUnconfiguredTargets)
            return Reject("it is not a configured server, and 'allowUnconfiguredTargets' is not set");
        var (settings, error) = resolveTarget(requested, configured?.Connection, authModule);
        if (settings is null)
            return Reject(error!);
        var target = configured is { }
            ? configured with
            {
                Connection = settings,
            }
            : new ScrapeTarget("", settings.HostAndPort, settings.Host, settings);
        return Add(target, plan);
    }

    /// <summary>Scrapes a target that was admitted; null if it is not, or no longer, an ad hoc target.</summary>
    public async Task<ScrapeResult?> ScrapeAsync(ScrapeTarget target, TimeSpan? timeout)
    {
        Scraper scraper;
        ScrapePlan plan;
        lock (_gate)
        {
            if (_plan is null || !_targets.TryGetValue(target, out var entry))
                return null;
            (scraper, plan) = (entry.Scraper, _plan);
        }
        return new ScrapeResult(plan, [await scraper.ScrapeAsync(timeout ?? plan.Options.Times.Scrape)]);
    }

    public async ValueTask DisposeAsync()
    {
        Task[] disposing;
        lock (_gate)
        {
            Remove(_ => true);
            disposing = [.. _disposing];
        }
        await Task.WhenAll(disposing);
    }

    TargetAdmission Add(ScrapeTarget target, ScrapePlan plan)
    {
        lock (_gate)
        {
            // The exporter's configuration has changed.
            if (_plan != plan)
                Remove(_ => true);
            _plan = plan;
            var idle = plan.Options.Times.Idle;
            Remove(one => time.GetElapsedTime(one.RequestedAt) > idle);
            if (!_targets.TryGetValue(target, out var entry) && _targets.Count >= MaxTargets)
                return new(
                    null,
                    $"cannot be scraped: the limit of {MaxTargets} targets that are not configured is reached. "
                        + $"A target is removed {idle.TotalMinutes:0.#} minutes after its last request",
                    IsLimitReached: true
                );
            var scraper = entry?.Scraper ?? new Scraper(target, plan, admissionControl, logger, time);
            _targets[target] = new Entry(scraper, time.GetTimestamp());
            return new(target);
        }
    }

    void Remove(Func<Entry, bool> isObsolete)
    {
        _disposing.RemoveAll(one => one.IsCompletedSuccessfully);
        foreach (var (target, entry) in _targets.Where(one => isObsolete(one.Value)).ToArray())
        {
            _targets.Remove(target);
            _disposing.Add(entry.Scraper.DisposeAsync().AsTask());
        }
    }

    static TargetAdmission Reject(string reason) => new(null, $"cannot be scraped: {reason}");

    sealed record Entry(Scraper Scraper, long RequestedAt);
}

/// <summary>The decision on a scrape target that a request names.</summary>
/// <param name="Target">The target to scrape; null if it is refused.</param>
/// <param name="Refusal">The reason for a refusal, to be appended to the target's name.</param>
/// <param name="IsLimitReached">Whether the refusal is temporary, because too many targets are in use.</param>
internal sealed record TargetAdmission(ScrapeTarget? Target, string Refusal = "", bool IsLimitReached = false);

/// <summary>Determines the connection settings of a target that a request names.</summary>
/// <param name="configured">The settings of the matching configured server; null if there is none.</param>
/// <param name="module">The requested credentials; null to use those of the target.</param>
/// <returns>The settings, or the reason for which the target is refused.</returns>
internal delegate (ConnectionSettings? Settings, string? Objection) TargetResolver(
    string target,
    ConnectionSettings? configured,
    AuthModule? module
);
