using Microsoft.Extensions.Logging.Abstractions;
using Microsoft.Extensions.Time.Testing;
using Primacy.Incidents;
using Primacy.Kubernetes.Leadership;
using Primacy.Tests.Storage;
using Xunit;

namespace Primacy.Tests.Kubernetes.Leadership;

/// <summary>
/// Tests replicas that claim the same notification at the same moment, with a real API server. Their clock stands
/// still, so no claim times out on a busy machine.
/// </summary>
public sealed class ConcurrentClaimTests(ControlPlaneFixture kube) : IAsyncDisposable
{
    const int Rounds = 20;
    const string Receiver = "hook";

    static readonly TimeSpan Duration = TimeSpan.FromMinutes(1);

    /// <summary>The client writes whole seconds without a fraction, which the API server rejects in a Lease.</summary>
    readonly FakeTimeProvider _time = new(TestIncidents.Start.AddSeconds(30.123456));
    readonly CancellationTokenSource _stop = new();
    readonly List<Task> _running = [];

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await Task.WhenAll(_running);
        _stop.Dispose();
    }

    [Fact]
    public async Task First_notification_is_granted_to_one_replica()
    {
        var replicas = await StartAsync();
        for (var round = 0; round < Rounds; round++)
        {
            var fired = TestIncidents.FiredEvent(TestIncidents.Firing($"orders-{round}"));

            Assert.Single(await ClaimAsync(replicas, fired), isGranted => isGranted);
        }
    }

    [Fact]
    public async Task Resolution_is_granted_to_either_the_leader_or_the_replica_that_notified()
    {
        var replicas = await StartAsync();
        for (var round = 0; round < Rounds; round++)
        {
            var incident = TestIncidents.Firing($"orders-{round}");
            Assert.True(await replicas[1].ClaimAsync(Receiver, TestIncidents.FiredEvent(incident)));
            replicas[1].MarkDelivered(Receiver, incident);
            // The next claim writes the delivery to the Lease.
            await replicas[1].ClaimAsync(Receiver, TestIncidents.FiredEvent(TestIncidents.Firing($"stock-{round}")));
            var resolved = TestIncidents.ResolvedEvent(TestIncidents.Resolved(incident));

            Assert.Single(await ClaimAsync(replicas, resolved), isGranted => isGranted);
        }
    }

    [Theory]
    [InlineData("orders", false)]
    [InlineData("partitioned", true)]
    public async Task Follower_notifies_at_once_only_if_the_leader_misses_a_member(string cluster, bool isGranted)
    {
        var replicas = await StartAsync();
        var incident = TestIncidents.Firing(cluster) with { FiredAt = _time.GetUtcNow() };

        Assert.Equal(isGranted, await replicas[2].ClaimAsync(Receiver, TestIncidents.FiredEvent(incident)));
    }

    static Task<bool[]> ClaimAsync(List<LeaseReplicaCoordinator> replicas, IncidentEvent claimed) =>
        Task.WhenAll(replicas.Select(one => one.ClaimAsync(Receiver, claimed)))
            .WaitAsync(Duration, TimeProvider.System);

    /// <summary>Starts three replicas, of which the first one leads.</summary>
    async Task<List<LeaseReplicaCoordinator>> StartAsync()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        var replicas = new List<LeaseReplicaCoordinator>();
        foreach (var name in new[] { "primacy-0", "primacy-1", "primacy-2" })
        {
            var log = new NotificationLogCache();
            var elector = new LeaderElector(
                new LeaseStore(plane.Admin, "primacy", ns, Duration),
                new LeaseState(name, Duration),
                log,
                _time,
                NullLogger<LeaderElector>.Instance
            )
            {
                FindUnreachableClusters = () => ["partitioned"],
            };
            replicas.Add(new LeaseReplicaCoordinator(name, Duration, elector, log, _time));
            elector.Grant = replicas[^1].Grant;
            _running.Add(elector.RunAsync(_stop.Token));
            await Eventually.Holds(() => elector.Status.Holder == "primacy-0", $"{name} knows the leader");
        }
        return replicas;
    }
}
