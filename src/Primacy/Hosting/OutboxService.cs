using Microsoft.Extensions.Hosting;
using Primacy.Configuration;
using Primacy.Kubernetes.Events;
using Primacy.Notifications;

namespace Primacy.Hosting;

/// <summary>Runs the outbox as a background service.</summary>
internal sealed class OutboxService(Outbox outbox, IHostApplicationLifetime lifetime) : DeferredService(lifetime)
{
    protected override Task RunAsync(CancellationToken stoppingToken) => outbox.RunAsync(stoppingToken);
}

/// <summary>Adds the built-in notification receivers to the configured ones.</summary>
internal static class BuiltInReceivers
{
    public static NotificationOptions With(WatchOptions options, IServiceProvider provider)
    {
        if (options.Kubernetes is not { WritesEvents: true })
            return options.Notifications;
        var discovery = provider.GetRequiredService<DiscoveryService>();
        var events = new PodEventOptions(discovery.FindPod, () => discovery.Connection);
        return options.Notifications with { BuiltIn = [events.ToReceiver()] };
    }
}
