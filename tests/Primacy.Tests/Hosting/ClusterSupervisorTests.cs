using Microsoft.Extensions.Hosting.Internal;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Hosting;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Hosting;

/// <summary>Tests that the service stops with an error if a watcher ends unexpectedly.</summary>
public sealed class ClusterSupervisorTests : IDisposable
{
    static readonly ClusterOptions Cluster = new() { Name = "orders", Instances = [] };

    readonly SnapshotFeed _feed = new();
    readonly ApplicationLifetime _lifetime = new(NullLogger<ApplicationLifetime>.Instance);
    readonly JournalWriterRegistry _keepers;
    readonly ClusterSupervisor _supervisor;
    Func<Exception> _fault = () => new JournalException("It is broken.");

    public ClusterSupervisorTests()
    {
        _keepers = new JournalWriterRegistry(
            new FailingJournal(() => _fault()),
            _ => { },
            TimeProvider.System,
            NullLogger<JournalWriter>.Instance
        );
        _supervisor = new ClusterSupervisor(Create, _keepers, _feed, _lifetime, NullLogger<ClusterSupervisor>.Instance);
    }

    public void Dispose() => _supervisor.Dispose();

    [Fact]
    public async Task A_failed_watcher_stops_the_service_with_its_exception()
    {
        await Assert.ThrowsAsync<JournalException>(RunAsync);
    }

    [Fact]
    public async Task An_unexpectedly_cancelled_watcher_stops_the_service_with_an_error()
    {
        _fault = () => new OperationCanceledException();

        await Assert.ThrowsAsync<InvalidOperationException>(RunAsync);
    }

    async Task RunAsync()
    {
        _supervisor.SetClusters([Cluster]);
        await _supervisor.StartAsync(TestContext.Current.CancellationToken);
        _lifetime.NotifyStarted();
        await _supervisor.ExecuteTask!.WaitAsync(
            TimeSpan.FromSeconds(30),
            TimeProvider.System,
            TestContext.Current.CancellationToken
        );
    }

    ClusterWatcher Create(ClusterOptions cluster) =>
        new(
            cluster,
            _keepers.Get(cluster.Name),
            _feed,
            new(TimeProvider.System),
            TimeProvider.System,
            NullLogger<ClusterWatcher>.Instance
        );
}

/// <summary>A journal that throws the given exception on every call.</summary>
sealed class FailingJournal(Func<Exception> fault) : IJournal
{
    public ClusterState Load(string cluster) => throw fault();

    public void Append(
        string cluster,
        LastKnownCluster memory,
        EquatableArray<Incident> open,
        EquatableArray<IncidentEvent> events,
        ClusterView? view = null
    ) => throw fault();
}
