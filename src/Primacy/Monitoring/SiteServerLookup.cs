using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>
/// Also finds the members of other sites, so that their WAL and rows can be saved. Repairs use the lookup without
/// them, and so cannot reach another site.
/// </summary>
internal sealed class SiteServerLookup(IServerLookup own) : IServerLookup
{
    public ClusterOptions? FindCluster(string name) => own.FindCluster(name);

    public InstanceOptions? FindInstance(string cluster, InstanceId instance) =>
        own.FindInstance(cluster, instance)
        ?? (
            RemoteMembers.Split(instance) is var (site, member) && own.FindInstance(site, member) is { } remote
                ? remote with
                {
                    Instance = remote.Instance with { Id = instance },
                }
                : null
        );

    public ConnectionSettings? FindConnection(RepairTarget target) =>
        FindInstance(target.Cluster, target.Instance) is { } found && target.IsAt(found.Instance)
            ? found.Connection
            : null;
}
