using Primacy.Monitoring;
using Primacy.Notifications.Http;

namespace Primacy.Notifications;

/// <summary>
/// Requests a URL with GET while all clusters are watched, as Healthchecks and Uptime Kuma expect. See
/// https://healthchecks.io/docs/http_api/.
/// </summary>
internal sealed partial class Heartbeat(WatcherLiveness liveness, TimeProvider time, ILogger<Heartbeat> logger)
{
    const string PageError = "responded with a web page instead of accepting the request";

    static readonly TimeSpan Tick = TimeSpan.FromSeconds(1);

    /// <summary>The pause after a failure. One lost request must not raise an alert.</summary>
    static readonly TimeSpan RetryInterval = TimeSpan.FromSeconds(10);

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(10);

    volatile HeartbeatOptions? _options;
    (HeartbeatOptions Options, long At)? _last;
    bool _hasStopped;
    bool _retriesSoon;

    /// <summary>Sends one request. Returns the reason for a failure, without the URL; null after a success.</summary>
    public static async Task<string?> TryAsync(HeartbeatOptions options, TimeProvider time)
    {
        if (SecretUrl.Read(options.Url, out var error) is not { } target)
            return $"its receiver {error}";
        using var sender = new HttpSender(Timeout, options.Tls, new("heartbeat", null, time));
        using var request = new HttpRequestMessage(HttpMethod.Get, target.Url);
        request.Headers.Authorization = BasicLogin.Of(target.Url);
        return await sender.SendAsync(request, target.Secrets, FindError) is DeliveryOutcome.Undelivered failure
            ? $"its receiver {failure.Reason}"
            : null;
    }

    public void Use(HeartbeatOptions? options) => _options = options;

    public async Task RunAsync(CancellationToken stop)
    {
        using var timer = new PeriodicTimer(Tick, time);
        while (await timer.WaitForNextTickAsync(stop))
            await SendIfDueAsync().WaitAsync(stop);
    }

    public async Task SendIfDueAsync()
    {
        if (_options is not { } options || !IsDue(options))
            return;
        var lapse = liveness.FindLapse();
        // In the first seconds, the members have not responded yet.
        if (lapse is not null && _last is null && liveness.PendingClusters().Count > 0)
            return;
        _last = (options, time.GetTimestamp());
        var fault = lapse ?? await TryAsync(options, time);
        // A URL that returns a page keeps doing so, and its server may count each request.
        _retriesSoon = fault is not null && !fault.EndsWith(PageError, StringComparison.Ordinal);
        Log(fault);
    }

    bool IsDue(HeartbeatOptions options) =>
        _last is not { } last
        || last.Options != options
        || time.GetElapsedTime(last.At) >= (_retriesSoon ? RetryInterval : options.Interval);

    /// <summary>
    /// For an unknown URL, Uptime Kuma returns its web page and the hosted Healthchecks a fixed text, both with status
    /// 200. A check that has never got a request raises no alert.
    /// </summary>
    static string? FindError(ResponseBody body) =>
        body.IsPage ? PageError
        : body.Text.Trim() is "OK (not found)" ? "has no check with this URL"
        : null;

    /// <summary>Logs only the start and the end of a series of failures.</summary>
    void Log(string? fault)
    {
        if (fault is not null && !_hasStopped)
            LogMissed(fault);
        else if (fault is null && _hasStopped)
            LogResumed();
        _hasStopped = fault is not null;
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "The heartbeat has stopped: {Reason}")]
    partial void LogMissed(string reason);

    [LoggerMessage(Level = LogLevel.Information, Message = "The heartbeat works again")]
    partial void LogResumed();
}
