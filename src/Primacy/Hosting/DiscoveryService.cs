using System.Collections.Immutable;
using Primacy.Configuration;
using Primacy.Evidence;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Hosting;

/// <summary>Runs the discovery of clusters in Kubernetes while it is configured.</summary>
internal sealed partial class DiscoveryService(
    IMembershipStore store,
    SnapshotFeed feed,
    IHostApplicationLifetime lifetime,
    TimeProvider time,
    ILoggerFactory loggers,
    ILogger<DiscoveryService> logger
) : DeferredService(lifetime), IManagerReportFeed, IPodDiscovery
{
    static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(10);

    static readonly TimeSpan LoginInterval = TimeSpan.FromSeconds(5);

    readonly ChangeSignal _changed = new();
    readonly Lock _gate = new();
    KubernetesOptions? _options;
    ClusterDiscovery? _discovery;
    KubernetesConnection? _connection;
    ImmutableDictionary<string, ClusterKey> _keys = ImmutableDictionary<string, ClusterKey>.Empty;

    public KubernetesConnection? Connection => Volatile.Read(ref _connection);

    public PodName? FindPod(string cluster, InstanceId instance) =>
        FindCluster(cluster) is { } found && found.Instances.Any(one => one.Name == instance.Name)
            ? new PodName(found.Key.Namespace, instance.Name)
            : null;

    public EquatableArray<PgpoolAddress> FindPgpools(string cluster) => FindCluster(cluster)?.Pgpools ?? [];

    public EquatableArray<ReadyMember> FindReadyMembers(string cluster) =>
        Volatile.Read(ref _discovery) is { } discovery && Volatile.Read(ref _keys).TryGetValue(cluster, out var key)
            ?
            [
                .. from found in discovery.Result.Clusters
                where found.Key == key
                from pod in found.Instances
                where pod.ReadySince is not null
                select new ReadyMember(new(pod.Name), pod.ReadySince!.Value),
            ]
            : [];

    /// <summary>The discovered clusters; empty until the first result.</summary>
    public EquatableArray<ClusterTarget> Clusters { get; private set; }

    public Action Changed { get; set; } = () => { };

    /// <summary>Sets the discovery options; null turns discovery off.</summary>
    public void Use(KubernetesOptions? options)
    {
        if (options == Volatile.Read(ref _options))
            return;
        Volatile.Write(ref _options, options);
        _changed.Set();
    }

    /// <summary>Sets the names under which manager reports are requested.</summary>
    public void SetNames(IEnumerable<KeyValuePair<string, ClusterTarget>> named) =>
        Volatile.Write(ref _keys, named.ToImmutableDictionary(entry => entry.Key, entry => entry.Value.Key));

    public EquatableArray<ManagerReport> GetReports(string cluster) =>
        Volatile.Read(ref _discovery) is { } discovery && Volatile.Read(ref _keys).TryGetValue(cluster, out var key)
            ? discovery.GetManagerReports(key)
            : [];

    public void RequestQuorum(string cluster, DateTimeOffset since, CancellationToken stop)
    {
        if (Volatile.Read(ref _keys).TryGetValue(cluster, out var key))
            Volatile.Read(ref _discovery)?.ConfirmLocks(key, since, stop);
    }

    /// <summary>Checks whether a cluster is in Kubernetes, or whether that is still unknown.</summary>
    public bool MayHave(string cluster) =>
        Volatile.Read(ref _options) is not null
        && Volatile.Read(ref _discovery)?.Keys?.SelectMany(DiscoveredClusterOptions.NamesOf).Contains(cluster)
            is not false;

    protected override ILogger Logger => logger;

    protected override async Task RunAsync(CancellationToken stoppingToken)
    {
        while (true)
        {
            using var stop = CancellationTokenSource.CreateLinkedTokenSource(stoppingToken);
            var discovery = DiscoverAsync(Volatile.Read(ref _options), stop.Token);
            var change = _changed.WaitAsync(stop.Token);
            var logins = SwitchLoginsAsync(stop.Token);
            var done = await Task.WhenAny(discovery, change, logins);
            await stop.CancelAsync();
            await Task.WhenAll(discovery, change, logins).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            stoppingToken.ThrowIfCancellationRequested();
            // Only the wait for new options may complete; if the discovery has ended, this throws its exception.
            await done;
        }
    }

    ClusterTarget? FindCluster(string name) =>
        Volatile.Read(ref _keys).TryGetValue(name, out var key) ? Clusters.FirstOrDefault(one => one.Key == key) : null;

    async Task DiscoverAsync(KubernetesOptions? options, CancellationToken cancellation)
    {
        if (options is null)
        {
            ApplyResult([]);
            await Task.Delay(Timeout.InfiniteTimeSpan, time, cancellation);
            return;
        }
        while (true)
        {
            try
            {
                using var connection = KubernetesConnection.Open(options);
                LogDiscovering(connection.Server);
                Volatile.Write(ref _connection, connection);
                var discovery = new ClusterDiscovery(options, connection, store, time, loggers);
                Volatile.Write(ref _discovery, discovery);
                await discovery.RunAsync(ApplyResult, cancellation);
            }
            catch (KubernetesAccessException exception)
            {
                LogUnreachable(exception.Message);
                await Task.Delay(RetryDelay, time, cancellation);
            }
            finally
            {
                Volatile.Write(ref _connection, null);
            }
        }
    }

    void ApplyResult(EquatableArray<ClusterTarget> found)
    {
        lock (_gate)
        {
            var switched = Clusters
                .Where(one => one.UsesOtherLogin)
                .Select(one => (one.Key, one.Credentials))
                .ToHashSet();
            found =
            [
                .. found.Select(one => one with { UsesOtherLogin = switched.Contains((one.Key, one.Credentials)) }),
            ];
            if (found == Clusters)
                return;
            Clusters = found;
            var instances = found.Sum(cluster => cluster.Instances.Count);
            LogDiscovered(found.Count, instances);
            Changed();
        }
    }

    /// <summary>
    /// Changes between the login of a Secret and the configured one while no member accepts that in use.
    /// </summary>
    async Task SwitchLoginsAsync(CancellationToken cancellation)
    {
        while (true)
        {
            await Task.Delay(LoginInterval, time, cancellation);
            var rejected = Volatile
                .Read(ref _keys)
                .Where(one =>
                    feed.Newest.GetValueOrDefault(one.Key)?.View.Members is { } members
                    && members.All(member => member.State is null)
                    && members.Any(member => member.Newest?.Failure is ProbeFailure.Authentication)
                )
                .Select(one => one.Value)
                .ToHashSet();
            lock (_gate)
            {
                if (!Clusters.Any(CanSwitch))
                    continue;
                Clusters =
                [
                    .. Clusters.Select(one => CanSwitch(one) ? one with { UsesOtherLogin = !one.UsesOtherLogin } : one),
                ];
                Changed();
            }

            bool CanSwitch(ClusterTarget cluster) => cluster.Credentials is not null && rejected.Contains(cluster.Key);
        }
    }

    [LoggerMessage(Level = LogLevel.Information, Message = "Kubernetes: discovering clusters through {Server}")]
    partial void LogDiscovering(Uri server);

    [LoggerMessage(Level = LogLevel.Error, Message = "Kubernetes: {Error}")]
    partial void LogUnreachable(string error);

    [LoggerMessage(
        Level = LogLevel.Information,
        Message = "Kubernetes: discovered {Clusters} clusters with {Instances} instances"
    )]
    partial void LogDiscovered(int clusters, int instances);
}
