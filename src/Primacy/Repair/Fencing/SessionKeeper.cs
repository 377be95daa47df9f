using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair.Fencing;

/// <summary>Selects the servers of <see cref="KeptSessions"/>: the primaries that may have to be fenced.</summary>
internal sealed class SessionKeeper(
    KeptSessions sessions,
    SnapshotFeed feed,
    ServerLookup lookup,
    RepairPolicy policy,
    TimeProvider time
)
{
    static readonly TimeSpan Interval = TimeSpan.FromMilliseconds(500);

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            // A primary that returns gets its session while its WAL is compared.
            var primary = feed.NextPrimary();
            await UpdateAsync(stop);
            await primary.WaitAsync(Interval, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
    }

    Task UpdateAsync(CancellationToken stop)
    {
        HashSet<(RepairTarget, ConnectionSettings)> primaries = [];
        // A server that misses a probe may answer the next one, and refuse new sessions by that time.
        HashSet<(string, InstanceId)> slow = [];
        foreach (
            var cluster in lookup.Clusters.Where(one => one.Repair is not RepairMode.Observe && !policy.IsDisabled)
        )
        {
            if (feed.Newest.GetValueOrDefault(cluster.Name)?.View is not { } view)
                continue;
            foreach (var options in cluster.Instances)
            {
                var member = view[options.Instance.Id];
                if (member is { Newest: null or { Failure: ProbeFailure.TimedOut } })
                    slow.Add((cluster.Name, member.Id));
                if (member is not { State.Role: ServerRole.Primary })
                    continue;
                var server = RepairCaseFinder.TargetOnAnyTimeline(view, member);
                var login = cluster.RepairLogin?.ApplyTo(options.Connection) ?? options.Connection;
                primaries.Add((server, login));
                sessions.Keep(server, login, stop);
            }
        }
        return sessions.ReleaseAllButAsync(
            (server, login) => primaries.Contains((server, login)) || slow.Contains((server.Cluster, server.Instance))
        );
    }
}
