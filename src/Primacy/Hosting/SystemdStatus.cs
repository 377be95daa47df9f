using System.Globalization;
using System.Net.Sockets;
using Microsoft.Extensions.Hosting.Systemd;
using Primacy.Monitoring;

namespace Primacy.Hosting;

/// <summary>
/// Reports to systemd that the service is ready, alive and stopping. A monitoring loop that hangs is not alive, so that
/// the watchdog restarts the service. Does nothing outside of a unit with <c>Type=notify</c>. See
/// https://www.freedesktop.org/software/systemd/man/latest/sd_notify.html.
/// </summary>
internal sealed partial class SystemdStatus(
    ISystemdNotifier systemd,
    WatcherLiveness liveness,
    IHostApplicationLifetime lifetime,
    TimeProvider time,
    ILogger<SystemdStatus> logger
) : DeferredService(lifetime)
{
    /// <summary>Without a watchdog, only the readiness is reported.</summary>
    static readonly ServiceState Alive = new("WATCHDOG=1");

    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50);

    /// <summary>The time after which it is ready even if some members have not been probed.</summary>
    public TimeSpan StartTimeMax { get; init; } = TimeSpan.FromSeconds(10);

    /// <summary>The interval of the watchdog; null if the unit has none.</summary>
    public TimeSpan? WatchdogInterval { get; init; } =
        long.TryParse(
            Environment.GetEnvironmentVariable("WATCHDOG_USEC"),
            NumberStyles.None,
            CultureInfo.InvariantCulture,
            out var microseconds
        )
        && microseconds > 0
            ? TimeSpan.FromMicroseconds(microseconds)
            : null;

    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        Notify(ServiceState.Stopping);
        await base.StopAsync(cancellationToken);
    }

    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stoppingToken)
    {
        if (!systemd.IsEnabled)
            return;
        await WaitForFirstProbesAsync(stoppingToken);
        Notify(ServiceState.Ready);
        if (WatchdogInterval is not { } interval)
            return;
        // Half of the interval, as sd_watchdog_enabled(3) recommends.
        using var timer = new PeriodicTimer(interval / 2, time);
        do
        {
            var stalled = string.Join("; ", liveness.StalledClusters());
            if (stalled.Length > 0)
                LogStalled(stalled);
            else
                Notify(Alive);
        } while (await timer.WaitForNextTickAsync(stoppingToken));
    }

    /// <summary>A command right after the start would otherwise show all members as unreachable.</summary>
    async Task WaitForFirstProbesAsync(CancellationToken stoppingToken)
    {
        var started = time.GetTimestamp();
        while (time.GetElapsedTime(started) < StartTimeMax && liveness.PendingClusters().Count > 0)
            await Task.Delay(PollInterval, time, stoppingToken);
    }

    /// <summary>Monitoring must not depend on systemd.</summary>
    void Notify(ServiceState state)
    {
        try
        {
            if (systemd.IsEnabled)
                systemd.Notify(state);
        }
        catch (SocketException exception)
        {
            LogNotNotified(exception.Message);
        }
    }

    [LoggerMessage(Level = LogLevel.Critical, Message = "Not reporting to the watchdog of systemd: {Stalled}")]
    partial void LogStalled(string stalled);

    [LoggerMessage(Level = LogLevel.Warning, Message = "Notifying systemd failed: {Error}")]
    partial void LogNotNotified(string error);
}
