using System.Collections.Concurrent;
using Microsoft.Extensions.Logging;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Discovery;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Runs the discovery and keeps its result.</summary>
sealed class RunningDiscovery : IAsyncDisposable, IMembershipStore
{
    readonly KubernetesConnection _connection;
    readonly CancellationTokenSource _stop = new();
    readonly ClusterDiscovery _discovery;
    readonly Task _running;
    EquatableArray<ClusterTarget> _clusters;
    int _changes;

    RunningDiscovery(KubernetesOptions options, EquatableArray<ExpectedCluster> known)
    {
        Known = known.ToDictionary(cluster => cluster.Key);
        _connection = KubernetesConnection.Open(options, Requests);
        _discovery = new ClusterDiscovery(options, _connection, this, TimeProvider.System, Logs);
        _running = _discovery.RunAsync(Update, _stop.Token);
    }

    public ApiRequestCounter Requests { get; } = new();

    public LogLines Logs { get; } = new();

    /// <summary>The expected membership that would be persisted.</summary>
    public Dictionary<ClusterKey, ExpectedCluster> Known { get; }

    public EquatableArray<ClusterTarget> Clusters
    {
        get
        {
            Assert.False(_running.IsFaulted, _running.Exception?.ToString());
            return _clusters;
        }
    }

    /// <summary>The number of times the result has changed.</summary>
    public int Changes => Volatile.Read(ref _changes);

    /// <summary>Starts the discovery in one namespace.</summary>
    public static RunningDiscovery Start(
        ControlPlane plane,
        string ns,
        Func<KubernetesOptions, KubernetesOptions>? adapt = null,
        EquatableArray<ExpectedCluster> known = default
    )
    {
        var options = new KubernetesOptions { Kubeconfig = plane.Kubeconfig, Namespaces = [ns] };
        return new RunningDiscovery(adapt?.Invoke(options) ?? options, known);
    }

    /// <summary>The instances of the only cluster as "name=address".</summary>
    public string Text =>
        Clusters is [var cluster]
            ? string.Join(' ', cluster.Instances.Select(instance => $"{instance.Name}={instance.Address}"))
            : $"{Clusters.Count} clusters";

    public EquatableArray<ManagerReport> Reports =>
        Clusters is [var cluster] ? _discovery.GetManagerReports(cluster.Key) : [];

    public async Task ShowsAsync(string text)
    {
        try
        {
            await Eventually.Holds(() => Text == text, $"it sees {text}");
        }
        catch (Xunit.Sdk.XunitException timeout)
        {
            Assert.Fail($"{timeout.Message}, but {Text}:\n{string.Join('\n', Logs.All)}");
        }
    }

    public EquatableArray<ExpectedCluster> Load() => [.. Known.Values];

    public void Save(IReadOnlyCollection<ExpectedCluster> changed, IReadOnlyCollection<ClusterKey> gone)
    {
        foreach (var key in gone)
            Known.Remove(key);
        foreach (var cluster in changed)
            Known[cluster.Key] = cluster;
    }

    public async ValueTask DisposeAsync()
    {
        await _stop.CancelAsync();
        await _running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _connection.Dispose();
        Requests.Dispose();
        Logs.Dispose();
        _stop.Dispose();
    }

    void Update(EquatableArray<ClusterTarget> found)
    {
        _clusters = found;
        Interlocked.Increment(ref _changes);
    }
}

/// <summary>
/// Counts the requests to the API server, except for EndpointSlices: the API server of the tests is too old for them.
/// </summary>
sealed class ApiRequestCounter : DelegatingHandler
{
    readonly ConcurrentQueue<string> _asked = [];

    /// <summary>The number of list and get requests.</summary>
    public int Lists => _asked.Count(path => !IsWatch(path));

    /// <summary>The number of watch requests.</summary>
    public int Watches => _asked.Count(IsWatch);

    protected override Task<HttpResponseMessage> SendAsync(
        HttpRequestMessage request,
        CancellationToken cancellationToken
    )
    {
        if (!request.RequestUri!.PathAndQuery.Contains("/endpointslices", StringComparison.Ordinal))
            _asked.Enqueue(request.RequestUri.PathAndQuery);
        return base.SendAsync(request, cancellationToken);
    }

    static bool IsWatch(string path) => path.Contains("watch=true", StringComparison.Ordinal);
}
