using Primacy.Configuration;
using Primacy.Kubernetes;
using Primacy.Monitoring;
using Primacy.Web.Api;

namespace Primacy.Hosting;

/// <summary>
/// Implements <c>primacy watch</c>: starts the service, reloads it on SIGHUP and stops it on SIGTERM.
/// </summary>
internal static class WatchService
{
    public const int ExitStopped = 0;

    /// <summary>The service could not start, for a reason that may end, such as a port in use.</summary>
    public const int ExitCannotStart = 1;

    /// <summary>
    /// The configuration is invalid, so that a restart fails as well. systemd shows 78 as CONFIG. Elsewhere the code of
    /// the first release stays.
    /// </summary>
    public static int ExitInvalidConfiguration =>
        Environment.GetEnvironmentVariable("NOTIFY_SOCKET") is null ? ExitCannotStart : 78;

    /// <param name="reload">The signal that reloads it; null if the process does not handle it.</param>
    public static async Task<int> RunAsync(
        ConfigurationSource source,
        ReloadSignal? reload,
        CancellationToken cancellation
    )
    {
        if (ConfigurationMessages.Print(source.Load(), ServiceLogging.Print) is not { } options)
            return ExitInvalidConfiguration;
        try
        {
            if (await StartAsync(source, options, cancellation) is not { } started)
                return ExitCannotStart;
            await using var host = started;
            reload?.Use(host);
            if (host.Address is { } address)
                ServiceLogging.Print(LogLevel.Information, $"primacy: page, API and metrics at {address}");
            await using var stop = cancellation.Register(() => _ = host.StopAsync());
            await host.Stopped;
            return ExitStopped;
        }
        catch (OperationCanceledException)
        {
            // Cancelled during startup.
            return ExitStopped;
        }
    }

    /// <summary>Starts the service; prints the reason and returns null if that fails.</summary>
    static async Task<WatchHost?> StartAsync(
        ConfigurationSource source,
        WatchOptions options,
        CancellationToken cancellation
    )
    {
        try
        {
            return await WatchHost.StartAsync(
                options,
                started => ReloaderFor(source, started, options),
                ServiceLogging.Configure,
                cancellation
            );
        }
        catch (Exception exception) when (exception is JournalException or IOException or KubernetesAccessException)
        {
            ServiceLogging.Print(LogLevel.Error, $"primacy: cannot start: {exception.Message}");
            return null;
        }
    }

    static Reload ReloaderFor(ConfigurationSource source, WatchHost host, WatchOptions started)
    {
        var reloader = new ConfigurationReloader(source, host, started, host.Logger<ConfigurationReloader>());
        return cancellation => Task.Run(reloader.Reload, cancellation);
    }
}
