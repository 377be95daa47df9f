using k8s;
using Primacy.Kubernetes.Leadership;
using Primacy.Lab.Networking;
using Primacy.Peers;
using Primacy.Tests.Hosting;
using Primacy.Tests.Notifications;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Watchers that share a Lease, each with its own connection to the API server.</summary>
sealed class ReplicaProcesses(ControlPlane plane, string ns, ServiceLab lab, RecordingReceiver receiver)
    : IAsyncDisposable
{
    readonly TemporaryDirectory _directory = new();
    readonly List<WatchProcess> _all = [];
    readonly List<TcpProxy> _proxies = [];

    public IReadOnlyList<WatchProcess> All => _all;

    /// <summary>Further settings of each cluster, each after a comma.</summary>
    public string ClusterSettings { get; init; } = "";

    public string PathOf(string name) => _directory[name];

    /// <summary>Starts three replicas that monitor the lab as the cluster "orders".</summary>
    public static async Task<ReplicaProcesses> StartAsync(
        ControlPlane plane,
        string ns,
        ServiceLab lab,
        RecordingReceiver receiver,
        int leaseSeconds = 5
    )
    {
        var replicas = new ReplicaProcesses(plane, ns, lab, receiver);
        for (var number = 0; number < 3; number++)
            replicas.Add($"duration: {leaseSeconds}s", ("orders", lab.Lab.Conninfo()));
        try
        {
            foreach (var replica in replicas._all)
                await replica.ReadyAsync();
            return replicas;
        }
        catch
        {
            await replicas.DisposeAsync();
            throw;
        }
    }

    /// <summary>Starts another replica with further settings of <c>leadership</c>.</summary>
    public WatchProcess Add(string leadership, params (string Name, string Conninfo)[] monitored)
    {
        var number = _all.Count;
        _proxies.Add(TcpProxy.To(plane.Admin.Server.Port));
        var kubeconfig = _proxies[number].Kubeconfig(plane, _directory[$"kubeconfig-{number}"]);
        var clusters = monitored.Select(one =>
            $$"""{ name: {{one.Name}}, connection: "{{one.Conninfo}}", interval: 200ms{{ClusterSettings}} }"""
        );
        File.WriteAllText(_directory[$"anna-{number}.token"], WatchProcess.Token);
        File.WriteAllText(
            Configuration(number),
            $$"""
            listen: 127.0.0.1:0
            state: state-{{number}}
            notify: [{ webhook: "{{receiver.Url}}" }]
            kubernetes: { kubeconfig: "{{kubeconfig}}", namespaces: [{{ns}}], presets: [patroni], events: false }
            leadership: { namespace: {{ns}}, {{leadership}} }
            clusters: [{{string.Join(", ", clusters)}}]
            web: { tokens: [{ name: anna, file: anna-{{number}}.token, may: approve }] }
            """
        );
        _all.Add(Start(number));
        return _all[number];
    }

    /// <summary>Waits until the Lease lists exactly these clusters as not fully reachable for the leader.</summary>
    public Task LeaderMissesAsync(params string[] clusters)
    {
        var store = new LeaseStore(plane.Admin, "primacy", ns, TimeSpan.FromMinutes(1));
        return Eventually.Holds(
            async () =>
                await store.ReadAsync(default) is { } lease && lease.UnreachableClusters.SequenceEqual(clusters),
            $"the leader misses members of {clusters.Length} clusters"
        );
    }

    /// <summary>
    /// Waits until exactly one replica reports itself as the leader and returns it, because a second query could return
    /// another one.
    /// </summary>
    public async Task<int> GetLeaderAsync(params int[] except)
    {
        int? leader = null;
        await Eventually.Holds(async () => (leader = await LeaderAsync(except)) is not null, "one of them leads");
        return leader!.Value;
    }

    /// <summary>Returns the replica that reports itself as the leader; null unless there is exactly one.</summary>
    async Task<int?> LeaderAsync(params int[] except)
    {
        var leaders = new List<int>();
        foreach (var number in Enumerable.Range(0, _all.Count).Except(except))
        {
            if (await _all[number].GetAsync("/metrics") is { } page && page.Contains("\nprimacy_leader 1"))
                leaders.Add(number);
        }
        return leaders is [var one] ? one : null;
    }

    /// <summary>
    /// Returns true once all replicas have sent heartbeats since the last one joined, so that they know of each other.
    /// </summary>
    public static async Task<bool> HaveCountedAsync(ControlPlane plane, string ns, int count)
    {
        var lease = await plane.Client.CoordinationV1.ReadNamespacedLeaseAsync("primacy", ns);
        var names = lease.Metadata.Annotations?.TryGetValue("primacy/replicas", out var text) is true ? text : null;
        var beats = ReplicaRegistryJson.Read(names);
        return beats.Count == count && beats.Values.All(beat => beat >= 3);
    }

    /// <summary>Returns true once the Lease shows that a replica has notified of a split-brain.</summary>
    public static async Task<bool> HaveNotifiedAsync(ControlPlane plane, string ns)
    {
        var lease = await plane.Client.CoordinationV1.ReadNamespacedLeaseAsync("primacy", ns);
        var log = lease.Metadata.Annotations?.TryGetValue("primacy/told", out var text) is true ? text : null;
        return NotificationLogJson
            .Read(log)
            .Entries.Values.Any(entry =>
                entry
                    is {
                        Verdict: "multiple-primaries",
                        State: NotificationState.Delivered,
                        Kind: NotificationKind.Firing
                    }
            );
    }

    /// <summary>Drops all traffic between a replica and the API server without closing connections.</summary>
    public void Cut(int number) => _proxies[number].Close();

    public void Reconnect(int number) => _proxies[number].Open();

    public async ValueTask DisposeAsync()
    {
        foreach (var replica in _all)
        {
            replica.Resume();
            replica.Dispose();
        }
        foreach (var proxy in _proxies)
            await proxy.DisposeAsync();
        _directory.Dispose();
    }

    /// <summary>Restarts a stopped replica with its journal.</summary>
    public async Task StartAgainAsync(int number)
    {
        _all[number].Dispose();
        _all[number] = Start(number);
        await _all[number].ReadyAsync();
    }

    WatchProcess Start(int number) =>
        TestService.StartProgramIn(
            [("PGPASSWORD", lab.Lab.Password), ("POD_NAME", $"primacy-{number}")],
            "--config",
            Configuration(number)
        );

    string Configuration(int number) => _directory[$"primacy-{number}.yaml"];
}

/// <summary>A local TCP proxy that can drop all traffic.</summary>
sealed class TcpProxy : IAsyncDisposable
{
    readonly ProxyLink _link;
    readonly int _target;

    TcpProxy(int port, int target)
    {
        (Port, _target) = (port, target);
        _link = new ProxyLink(port);
    }

    public int Port { get; }

    public static TcpProxy To(int target)
    {
        var proxy = new TcpProxy(FreePort.Take(), target);
        proxy.Open();
        proxy._link.MirrorAsync([target]).GetAwaiter().GetResult();
        return proxy;
    }

    public void Open() => _link.Route(_target, isCutOff: false);

    public void Close() => _link.Route(_target, isCutOff: true);

    /// <summary>Writes a kubeconfig that connects through this proxy.</summary>
    public string Kubeconfig(ControlPlane plane, string file)
    {
        var text = File.ReadAllText(plane.Kubeconfig);
        File.WriteAllText(file, text.Replace($"127.0.0.1:{_target}", $"127.0.0.1:{Port}", StringComparison.Ordinal));
        return file;
    }

    public ValueTask DisposeAsync() => _link.DisposeAsync();
}
