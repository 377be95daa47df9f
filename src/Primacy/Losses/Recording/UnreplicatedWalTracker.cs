using System.Collections.Concurrent;
using Primacy.Monitoring;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Losses.Recording;

/// <summary>Keeps the <see cref="UnreplicatedWal"/> of the primaries whose rows may be exported.</summary>
internal sealed class UnreplicatedWalTracker
{
    readonly ConcurrentDictionary<(string, InstanceId), (DateTimeOffset StartedAt, UnreplicatedWal? Wal)> _servers = [];

    /// <summary>Returns null unless the member answers, and was a primary with standbys at the last update.</summary>
    public UnreplicatedWal? Find(string cluster, Member member) =>
        _servers.TryGetValue((cluster, member.Id), out var known) && known.StartedAt == member.State?.StartedAt
            ? known.Wal
            : null;

    public UnreplicatedWal? Update(ClusterSnapshot snapshot, Member primary)
    {
        if (!snapshot.IsComplete || primary.State is not { } state)
            return null;
        var wal = UnreplicatedWal.Step(Find(snapshot.Cluster, primary), snapshot.View, state);
        _servers[(snapshot.Cluster, primary.Id)] = (state.StartedAt, wal);
        return wal;
    }

    /// <summary>Forgets the servers that are not monitored any more.</summary>
    public void Prune(SnapshotFeed feed)
    {
        foreach (var (cluster, instance) in _servers.Keys)
        {
            if (feed.Newest.GetValueOrDefault(cluster)?.View[instance] is null)
                _servers.TryRemove((cluster, instance), out _);
        }
    }
}
