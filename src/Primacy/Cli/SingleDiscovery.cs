using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Configuration;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Discovery;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary>Discovers the clusters in Kubernetes once, for a command.</summary>
internal static class SingleDiscovery
{
    const string ChartFile = "/etc/primacy/primacy.yaml";

    public static TimeSpan TimeoutDefault { get; } = TimeSpan.FromSeconds(30);

    /// <summary>Returns the configuration file in a pod of the chart; null elsewhere.</summary>
    public static string? FindChartFile(ProcessEnvironment environment) =>
        environment.FileExists(ChartFile) && environment.GetVariable("POD_NAMESPACE") is not null ? ChartFile : null;

    /// <summary>Runs until the Secrets of all clusters are read. Returns null after the timeout.</summary>
    public static async Task<(DiscoveryResult Found, EquatableArray<ClusterTarget> Targets)?> RunAsync(
        CommandCall call,
        KubernetesOptions options,
        KubernetesConnection connection,
        TimeSpan timeout
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(call.Cancellation);
        var seen = new TaskCompletionSource<EquatableArray<ClusterTarget>>(
            TaskCreationOptions.RunContinuationsAsynchronously
        );
        var finder = new ClusterDiscovery(options, connection, new NoMembers(), call.Time, NullLoggerFactory.Instance);
        var running = finder.RunAsync(OnChanged, stop.Token);
        try
        {
            await await Task.WhenAny(seen.Task, running).WaitAsync(timeout, call.Time, call.Cancellation);
            return (finder.Result, await seen.Task);
        }
        catch (TimeoutException)
        {
            return null;
        }
        finally
        {
            await stop.CancelAsync();
            await running.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        void OnChanged(EquatableArray<ClusterTarget> targets)
        {
            if (targets.Count == finder.Keys?.Count)
                seen.TrySetResult(targets);
        }
    }

    sealed class NoMembers : IMembershipStore
    {
        public EquatableArray<ExpectedCluster> Load() => [];

        public void Save(IReadOnlyCollection<ExpectedCluster> changed, IReadOnlyCollection<ClusterKey> gone) { }
    }
}
