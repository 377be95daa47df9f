using System.Runtime.CompilerServices;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Kubernetes.Presets;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Finds the current configuration of the servers in a plan, which a reload may have changed.</summary>
/// <param name="user">The user of the configured commands; null for that of this process.</param>
internal sealed class ServerLookup(WatchedClusters clusters, IPodDiscovery? discovery = null, CommandUser? user = null)
    : IServerLookup
{
    /// <summary>An index of each version of the list, because a scrape looks up every cluster.</summary>
    readonly ConditionalWeakTable<IReadOnlyList<ClusterOptions>, ILookup<string, ClusterOptions>> _byName = [];

    /// <inheritdoc cref="IPodDiscovery.Connection"/>
    public KubernetesConnection? Kubernetes => discovery?.Connection;

    public IReadOnlyList<ClusterOptions> Clusters => clusters();

    public ClusterOptions? FindCluster(string name) =>
        _byName.GetValue(clusters(), all => all.ToLookup(one => one.Name))[name].FirstOrDefault();

    public RepairMode ModeOf(string cluster) => FindCluster(cluster)?.Repair ?? RepairMode.Observe;

    public RepairOptions OptionsOf(string cluster) => FindCluster(cluster)?.RepairOptions ?? RepairOptions.Default;

    /// <summary>Returns the preset that a cluster was discovered by; null for a selector or a static cluster.</summary>
    public IPreset? FindPreset(string cluster) =>
        FindCluster(cluster) is { Managers.ReportFeed: not null } found
            ? BuiltInPresets.All.FirstOrDefault(one => found.Labels.Contains(new("preset", one.Name)))
            : null;

    public ManagerStatement ManagersOf(string cluster)
    {
        if (FindCluster(cluster) is not { Managers: var managers } found)
            return default;
        var listed =
            (managers.Patroni is null ? HaManagers.None : HaManagers.Patroni)
            | (managers.Repmgr is null ? HaManagers.None : HaManagers.Repmgr)
            | (managers.PgAutoFailover is null ? HaManagers.None : HaManagers.PgAutoFailover);
        var reports =
            managers.Pgpools.Count
            + (managers.Patroni is null ? 0 : 1)
            + (managers.PgAutoFailover is null ? 0 : 1)
            + (managers.Repmgr is null ? 0 : found.Instances.Count);
        // A preset reads its manager through the objects of Kubernetes.
        return FindPreset(cluster) is not { } preset
            ? new(managers.IsNone || reports > 0, listed, reports)
            : new(true, HaManagers.Patroni | HaManagers.Repmgr | HaManagers.PgAutoFailover, reports)
            {
                InPods = preset.RepmgrDatabase is not null,
            };
    }

    /// <summary>Returns the databases without which the HA managers of a server fail.</summary>
    public IReadOnlyList<string> FindManagedDatabases(RepairTarget server) =>
        FindCluster(server.Cluster)?.Managers switch
        {
            { Repmgr: { } repmgr } => [repmgr.Database],
            { Patroni: not null } or { PgAutoFailover: not null } => ["postgres"],
            _ => FindPreset(server.Cluster) is null ? [] : ["postgres"],
        };

    public InstanceOptions? FindInstance(string cluster, InstanceId instance) =>
        FindCluster(cluster)?.Instances.FirstOrDefault(one => one.Instance.Id == instance);

    public PodName? FindPod(RepairTarget target) => discovery?.FindPod(target.Cluster, target.Instance);

    /// <summary>Returns the discovered pods of pgpool, if they are queried.</summary>
    public EquatableArray<PgpoolAddress> FindPgpools(string cluster) =>
        FindCluster(cluster) is { Managers.Pgpools.Count: > 0 } ? discovery?.FindPgpools(cluster) ?? [] : [];

    /// <summary>Returns the state of the pods of a cluster; empty if it has no discovered pgpool.</summary>
    public PodStates FindPodStates(string cluster) =>
        FindPgpools(cluster) is { Count: > 0 } pgpools
            ? new(
                [
                    .. pgpools.Select(one => new RouterPod(
                        one.Pod,
                        $"{one.Address}:{one.Port}",
                        one.IsReady,
                        one.CreatedAt
                    )),
                ],
                discovery!.FindReadyMembers(cluster)
            )
            : default;

    /// <summary>
    /// Returns the connection settings of a server; null if it is no longer monitored at its address.
    /// </summary>
    public ConnectionSettings? FindConnection(RepairTarget target) =>
        FindInstance(target.Cluster, target.Instance) is { } found && target.IsAt(found.Instance)
            ? found.Connection
            : null;

    /// <summary>Returns the same settings with the role for repairs, if there is one.</summary>
    public ConnectionSettings? FindConnectionForChanges(RepairTarget target) =>
        FindConnection(target) is { } connection
            ? FindCluster(target.Cluster)?.RepairLogin?.ApplyTo(connection) ?? connection
            : null;

    /// <summary>Returns one of the configured commands for a server.</summary>
    public RepairCommand GetCommand(
        Func<RepairOptions, EquatableArray<string>> select,
        string cluster,
        Instance server,
        Instance? primary = null
    ) =>
        new(select(OptionsOf(cluster)), cluster, discovery?.FindPod(cluster, server.Id)?.Namespace, server, primary)
        {
            User = user,
        };
}

/// <summary>Finds the pods of the servers that were discovered in Kubernetes.</summary>
internal interface IPodDiscovery
{
    /// <summary>The connection to the API server; null if it is unreachable or not configured.</summary>
    KubernetesConnection? Connection { get; }

    /// <summary>Returns the pod of an instance; null if the instance was not discovered in Kubernetes.</summary>
    PodName? FindPod(string cluster, InstanceId instance);

    EquatableArray<PgpoolAddress> FindPgpools(string cluster) => [];

    EquatableArray<ReadyMember> FindReadyMembers(string cluster) => [];
}
