using Primacy.Files;

namespace Primacy.Notifications;

/// <summary>A URL to request regularly. Its owner raises an alert when the requests stop.</summary>
internal sealed record HeartbeatOptions(ReceiverSecret Url, TimeSpan Interval, ClientTls Tls)
{
    /// <summary>Healthchecks records at most five requests a minute.</summary>
    static readonly TimeSpan IntervalLeast = TimeSpan.FromSeconds(15);

    /// <summary>Half of the minute after which Uptime Kuma expects a request by default.</summary>
    static readonly TimeSpan IntervalDefault = TimeSpan.FromSeconds(30);

    public static HeartbeatOptions? Read(IReceiverSettings settings, ClientTls tls)
    {
        var interval = settings.Duration("interval", IntervalLeast, TimeSpan.FromHours(1)) ?? IntervalDefault;
        return settings.RequiredUrl("url") is { } url ? new(url, interval, tls) : null;
    }
}
