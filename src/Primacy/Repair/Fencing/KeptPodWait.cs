using System.Net;
using System.Net.Sockets;
using Primacy.Kubernetes.Api;

namespace Primacy.Repair.Fencing;

/// <summary>
/// Waits until new pods would find the kept primary, since they start as primaries otherwise. DNS only has ready pods,
/// and remembers for a while that one was missing, as after a restart of its container.
/// </summary>
internal sealed class KeptPodWait(ServerLookup lookup, TimeProvider time)
{
    /// <summary>The CoreDNS of kubeadm caches for 30 s.</summary>
    static readonly TimeSpan CacheTime = TimeSpan.FromSeconds(35);

    /// <summary>Time for enough lookups to reach each replica of the DNS server.</summary>
    static readonly TimeSpan LookupTime = TimeSpan.FromSeconds(3);

    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(2);
    static readonly TimeSpan Pause = TimeSpan.FromMilliseconds(250);

    /// <summary>Returns null when they would, and otherwise the reason as a sentence.</summary>
    public async Task<string?> WaitAsync(RepairTarget keep, CancellationToken cancellation)
    {
        var name = lookup
            .FindCluster(keep.Cluster)
            ?.Managers.HostAliases.FirstOrDefault(one => one.Host == keep.Host)
            ?.Full;
        var started = time.GetTimestamp();
        for (
            var missedAt = started;
            time.GetElapsedTime(started) < Timeout;
            await Task.Delay(Pause, time, cancellation)
        )
        {
            var readyFor = time.GetUtcNow() - await FindReadyTimeAsync(keep, cancellation);
            if (readyFor >= CacheTime)
                return null;
            if (name is null || !await ResolvesAsync(name, keep.Host, cancellation))
                missedAt = time.GetTimestamp();
            // A Service may also publish pods that are not ready.
            else if (time.GetElapsedTime(missedAt) >= (readyFor >= LookupTime ? LookupTime : CacheTime))
                return null;
        }
        return $"The pod of {keep.Instance} was not ready within {Timeout.TotalMinutes:0} min, so a new pod would not find it.";
    }

    /// <summary>Returns null if the pod is not ready, or if that is unknown.</summary>
    public async Task<DateTimeOffset?> FindReadyTimeAsync(RepairTarget member, CancellationToken cancellation)
    {
        if (lookup.Kubernetes is not { } api || lookup.FindPod(member) is not { } pod)
            return null;
        try
        {
            var conditions = (await new PodClient(api, pod).FindAsync(cancellation))?.Status?.Conditions;
            return conditions?.FirstOrDefault(one => one is { Type: "Ready", Status: "True" }) is { } ready
                ? ready.LastTransitionTime ?? DateTimeOffset.UnixEpoch
                : null;
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && PodFence.IsExpected(fault))
        {
            return null;
        }
    }

    static async Task<bool> ResolvesAsync(string name, string address, CancellationToken cancellation)
    {
        try
        {
            return (await Dns.GetHostAddressesAsync(name, cancellation)).Any(one => one.ToString() == address);
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
