namespace Primacy.Topology;

/// <summary>The way in which the members of a cluster are run, which decides the operator's commands.</summary>
internal enum ClusterPlatform
{
    /// <summary>Hosts without Patroni and repmgr.</summary>
    Hosts,
    Patroni,
    Repmgr,

    /// <summary>Pods of Kubernetes, under any HA manager. Primacy is not installed in them.</summary>
    Pods,
}
