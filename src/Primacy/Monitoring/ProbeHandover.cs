namespace Primacy.Monitoring;

/// <summary>
/// The connected probes of a cluster between two of its watchers, as when one pod gets a new address. A server that is
/// full or in a smart shutdown would refuse a new connection, while its clients go on committing. Not thread-safe.
/// </summary>
internal sealed class ProbeHandover
{
    readonly Dictionary<(InstanceOptions, TimeSpan, bool), InstanceProbe> _probes = [];

    public bool TryKeep(ClusterOptions cluster, InstanceOptions instance, InstanceProbe probe) =>
        probe.IsConnected && _probes.TryAdd(KeyOf(cluster, instance), probe);

    /// <summary>Returns the probe with the same settings, without its last result; null if there is none.</summary>
    public InstanceProbe? Take(ClusterOptions cluster, InstanceOptions instance)
    {
        _probes.Remove(KeyOf(cluster, instance), out var probe);
        probe?.TryTakeResult();
        return probe;
    }

    /// <summary>Closes the probes that were not taken.</summary>
    public async Task CloseAsync()
    {
        foreach (var (key, probe) in _probes)
        {
            _probes.Remove(key);
            await probe.DisposeAsync();
        }
    }

    static (InstanceOptions, TimeSpan, bool) KeyOf(ClusterOptions cluster, InstanceOptions instance) =>
        (instance, cluster.Timeout, cluster.EntersFullServers);
}
