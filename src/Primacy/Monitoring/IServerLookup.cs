using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Monitoring;

/// <summary>The current configuration of the monitored servers, which a reload may change.</summary>
internal interface IServerLookup
{
    ClusterOptions? FindCluster(string name);

    InstanceOptions? FindInstance(string cluster, InstanceId instance);

    /// <summary>Returns null if the server is no longer monitored at its address.</summary>
    ConnectionSettings? FindConnection(RepairTarget target);
}
