using Primacy.Metrics.Collectors;

namespace Primacy.Metrics.Scraping;

/// <summary>Logs the problems of scraping a server when they begin and when they end, not at every scrape.</summary>
internal sealed partial class ScrapeLog(ScrapeTarget target, ILogger logger)
{
    readonly string _cluster = target.IsConfigured ? target.Cluster : "(not configured)";
    string? _failure;

    public void Connected(string? failure)
    {
        if (failure is { } && failure != _failure)
            LogUnreachable(_cluster, target.Server, failure);
        else if (failure is null && _failure is { })
            LogReachable(_cluster, target.Server);
        _failure = failure;
    }

    /// <summary>Logs a change of a collector's problem; empty for none.</summary>
    public void CollectorCompleted(ICollector collector, string previous, string current)
    {
        if (previous == current)
            return;
        if (current.Length > 0)
            LogProblem(_cluster, target.Server, collector.Title, current);
        else
            LogRecovered(_cluster, target.Server, collector.Title);
    }

    public void ScrapeFailed(Exception failure) => LogUnexpectedFailure(_cluster, target.Server, failure);

    public void CloseFailed(Exception failure) => LogCloseFailure(_cluster, target.Server, failure);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: {Server} cannot be scraped, only pg_up is exported: {Failure}"
    )]
    partial void LogUnreachable(string cluster, string server, string failure);

    [LoggerMessage(
        Level = LogLevel.Error,
        Message = "{Cluster}: {Server}: the scrape failed unexpectedly, only pg_up is exported"
    )]
    partial void LogUnexpectedFailure(string cluster, string server, Exception failure);

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: {Server}: closing the exporter's idle connection failed"
    )]
    partial void LogCloseFailure(string cluster, string server, Exception failure);

    [LoggerMessage(Level = LogLevel.Information, Message = "{Cluster}: {Server} can be scraped again")]
    partial void LogReachable(string cluster, string server);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: {Server}: {Collector}: {Problem}")]
    partial void LogProblem(string cluster, string server, string collector, string problem);

    [LoggerMessage(Level = LogLevel.Information, Message = "{Cluster}: {Server}: {Collector} has recovered")]
    partial void LogRecovered(string cluster, string server, string collector);
}
