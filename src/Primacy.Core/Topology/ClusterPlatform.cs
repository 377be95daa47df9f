namespace Primacy.Topology;

/// <summary>The way in which the members of a cluster are run, which decides the operator's commands.</summary>
internal enum ClusterPlatform
{
    /// <summary>Hosts without Patroni and repmgr.</summary>
    Hosts,
    Patroni,
    Repmgr,

    /// <summary>Pods of Kubernetes, not known to run Patroni. Primacy is not installed in them.</summary>
    Pods,
    PatroniPods,
}

/// <summary>The groups of platforms.</summary>
internal static class ClusterPlatforms
{
    public static bool IsPods(this ClusterPlatform platform) =>
        platform is ClusterPlatform.Pods or ClusterPlatform.PatroniPods;
}
