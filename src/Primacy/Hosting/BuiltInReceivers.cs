using Primacy.Configuration;
using Primacy.Kubernetes.Events;
using Primacy.Notifications;

namespace Primacy.Hosting;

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
