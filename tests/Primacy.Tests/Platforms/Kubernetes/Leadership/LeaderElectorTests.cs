using System.Collections.Concurrent;
using k8s;
using k8s.Models;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Leadership;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>Tests leader election with a real API server and repeated network failures.</summary>
public sealed class LeaderElectorTests(ControlPlaneFixture kube) : IAsyncDisposable
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>Long enough for renewals on a busy machine.</summary>
    static readonly TimeSpan Duration = TimeSpan.FromSeconds(6);

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(2);

    readonly TemporaryDirectory _directory = new();
    readonly CancellationTokenSource _stop = new();
    readonly List<TcpProxy> _proxies = [];
    readonly List<LeaderElector> _electors = [];
    readonly List<KubernetesConnection> _connections = [];
    readonly List<Task> _running = [];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running);
        foreach (var connection in _connections)
            connection.Dispose();
        foreach (var proxy in _proxies)
            await proxy.DisposeAsync();
        _stop.Dispose();
        _directory.Dispose();
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task There_is_never_more_than_one_leader_when_replicas_are_disconnected()
    {
        var plane = await kube.StartedAsync();
        var ns = await kube.NamespaceAsync();
        for (var number = 0; number < 3; number++)
            Start(plane, ns, number, 2 * Duration, Cancellation);
        var leader = await LeaderAsync();
        for (var round = 0; round < 3; round++)
        {
            var former = leader;
            _proxies[former].Close();
            leader = await LeaderAsync(except: former);
            _proxies[former].Open();
            await Eventually.Holds(
                () => _electors[former].Status.Role is LeadershipRole.Follower,
                "the former leader follows"
            );
        }
        Assert.Equal(3, _electors[leader].Transitions);
    }

    [Fact]
    public async Task A_deleted_Lease_is_recreated_by_its_holder()
    {
        var plane = await kube.StartedAsync();
        var ns = await kube.NamespaceAsync();
        for (var number = 0; number < 3; number++)
            Start(plane, ns, number, TimeSpan.FromMinutes(5), Cancellation);
        var leader = await LeaderAsync();
        await Eventually.Holds(
            () => _electors.Count(one => one.Status.Role is LeadershipRole.Follower) == 2,
            "two follow"
        );
        for (var round = 0; round < 5; round++)
        {
            var leases = plane.Client.CoordinationV1;
            await leases.DeleteNamespacedLeaseAsync("primacy", ns, cancellationToken: Cancellation);
            await Eventually.Holds(
                async () => (await leases.ListNamespacedLeaseAsync(ns)).Items.Any(one => one.Name() == "primacy"),
                "there is a lease again"
            );
            Assert.Equal(leader, Leader());
            var lease = await leases.ReadNamespacedLeaseAsync("primacy", ns, cancellationToken: Cancellation);
            Assert.Equal($"primacy-{leader}", lease.Spec.HolderIdentity);
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Changed_is_raised_at_the_beginning_and_the_end_of_an_outage()
    {
        var plane = await kube.StartedAsync();
        Start(plane, await kube.NamespaceAsync(), 0, leave: Cancellation);
        var leader = await LeaderAsync();
        var changes = new ConcurrentQueue<bool>();
        _electors[leader].Changed += () => changes.Enqueue(_electors[leader].Status.IsLeaseCurrent);

        _proxies[leader].Close();
        await Eventually.Holds(() => changes.Contains(false), "the outage is reported");
        _proxies[leader].Open();
        await Eventually.Holds(
            () => changes.SkipWhile(isInTouch => isInTouch).Contains(true),
            "the end of the outage is reported"
        );
    }

    [Fact]
    public async Task A_released_Lease_is_acquired_before_it_expires()
    {
        var plane = await kube.StartedAsync();
        var ns = await kube.NamespaceAsync();
        using var leave = new CancellationTokenSource();
        Start(plane, ns, 0, TimeSpan.FromMinutes(5), leave.Token);
        await LeaderAsync();
        Start(plane, ns, 1, TimeSpan.FromMinutes(5), Cancellation);
        await Eventually.Holds(() => _electors[1].Status.Role is LeadershipRole.Follower, "the other follows");

        await leave.CancelAsync();
        await _running[0];
        await _electors[0].ReleaseAsync(TestContext.Current.CancellationToken);

        await Eventually.Holds(() => _electors[1].IsLeader, "the other replica is the leader");
        Assert.False(_electors[0].IsLeader);
    }

    [Fact]
    public async Task A_stopping_follower_removes_its_heartbeat_and_leaves_the_holder()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        var store = new LeaseStore(plane.Admin, "primacy", ns, TimeSpan.FromMinutes(1));
        using var leave = new CancellationTokenSource();
        Start(plane, ns, 0, TimeSpan.FromMinutes(5), Cancellation);
        await LeaderAsync();
        Start(plane, ns, 1, TimeSpan.FromMinutes(5), leave.Token);
        await Eventually.Holds(
            async () => (await store.ReadAsync(Cancellation))!.Replicas.Count == 2,
            "both are listed"
        );

        await leave.CancelAsync();
        await _running[1];
        await _electors[1].ReleaseAsync(Cancellation);

        var lease = await store.ReadAsync(Cancellation);
        Assert.Equal(("primacy-0", "primacy-0"), (lease!.Holder, Assert.Single(lease.Replicas.Keys)));
    }

    [Fact]
    public async Task Leadership_ends_on_release_even_if_the_API_server_is_unreachable()
    {
        var plane = await kube.StartedAsync();
        var ns = await kube.NamespaceAsync();
        using var leave = new CancellationTokenSource();
        Start(plane, ns, 0, TimeSpan.FromMinutes(5), leave.Token);
        await LeaderAsync();
        await leave.CancelAsync();
        await _running[0];

        _proxies[0].Close();
        await _electors[0].ReleaseAsync(Cancellation);

        Assert.False(_electors[0].IsLeader);
    }

    [Fact]
    public async Task A_rejected_request_for_the_Lease_is_reported()
    {
        var plane = await kube.StartedAsync();
        Start(plane, "no-such-namespace", 0, leave: Cancellation);

        await Eventually.Holds(() => _electors[0].Error is not null, "the reason is reported");

        Assert.Contains("no-such-namespace/primacy", _electors[0].Error, StringComparison.Ordinal);
        Assert.False(_electors[0].IsLeader);
    }

    /// <summary>Waits for a leader and returns it, because a second query could return another one.</summary>
    async Task<int> LeaderAsync(int? except = null)
    {
        int? leader = null;
        await Eventually.Holds(
            () => (leader = Leader()) is not null && leader != except,
            except is null ? "there is a leader" : "there is another leader"
        );
        return leader!.Value;
    }

    /// <summary>Returns the leader; fails if there are two.</summary>
    int? Leader()
    {
        int[] leaders = [.. Enumerable.Range(0, _electors.Count).Where(number => _electors[number].IsLeader)];
        // The replicas are checked one after another, and the lease may change hands in between. There are two leaders
        // only if an earlier one is still leading after the last check.
        leaders = [.. leaders.SkipLast(1).Where(number => _electors[number].IsLeader), .. leaders.TakeLast(1)];
        Assert.InRange(leaders.Length, 0, 1);
        return leaders.Length == 0 ? null : leaders[0];
    }

    void Start(ControlPlane plane, string ns, int number, TimeSpan? duration = null, CancellationToken leave = default)
    {
        var proxy = TcpProxy.To(plane.Admin.Server.Port);
        _proxies.Add(proxy);
        var kubeconfig = proxy.Kubeconfig(plane, _directory[$"kubeconfig-{number}"]);
        var connection = KubernetesConnection.Open(new KubernetesOptions { Kubeconfig = kubeconfig });
        _connections.Add(connection);
        var leaseDuration = duration ?? Duration;
        var elector = new LeaderElector(
            new LeaseStore(connection, "primacy", ns, Timeout),
            new LeaseState($"primacy-{number}", leaseDuration),
            new NotificationLogCache(),
            TimeProvider.System,
            NullLogger<LeaderElector>.Instance
        );
        _electors.Add(elector);
        var stop = CancellationTokenSource.CreateLinkedTokenSource(_stop.Token, leave);
        _running.Add(Task.Run(() => elector.RunAsync(stop.Token), CancellationToken.None));
    }
}
