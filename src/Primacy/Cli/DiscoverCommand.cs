using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Serialization;
using Microsoft.Extensions.Logging.Abstractions;
using Primacy.Configuration;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Discovery;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary>
/// <c>primacy discover</c> lists the clusters found in Kubernetes, and the pods that were ignored with the reason.
/// </summary>
internal static class DiscoverCommand
{
    static readonly Option<string?> Kubeconfig = new("--kubeconfig")
    {
        Description = "Use this kubeconfig file. Default: as kubectl.",
        HelpName = "FILE",
    };

    static readonly Option<string?> Context = new("--context")
    {
        Description = "Use this context of the kubeconfig. Default: its current context.",
        HelpName = "NAME",
    };

    static readonly Option<string[]> Namespace = new("--namespace")
    {
        Description = "Search only this namespace. May be repeated.",
        HelpName = "NAME",
    };

    static readonly Option<string?> Timeout = new("--timeout")
    {
        Description = "Set the timeout for the API server, 1s to 5m. Default: 30s.",
        HelpName = "TIME",
    };

    /// <summary>The configuration in a pod of the chart, whose role may be limited to the namespaces in it.</summary>
    const string ChartFile = "/etc/primacy/primacy.yaml";

    static readonly TimeSpan TimeoutDefault = TimeSpan.FromSeconds(30);

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy discover
            List the clusters that a service with 'kubernetes: true' monitors.
        primacy discover --config primacy.yaml --output json
            List the clusters that a service with this configuration monitors, as JSON.
        """
    );

    public static Command Create(CliServices services)
    {
        var command = new CliCommand("discover", "List the PostgreSQL clusters found in Kubernetes.", Examples)
        {
            SharedOptions.Config,
            Kubeconfig,
            Context,
            Namespace,
            Timeout,
            SharedOptions.Output,
        };
        command.SetAction((arguments, cancellation) => RunAsync(arguments, services, cancellation));
        return command;
    }

    static async Task<int> RunAsync(ParseResult arguments, CliServices services, CancellationToken cancellation)
    {
        var error = arguments.InvocationConfiguration.Error;
        var problems = new Problems();
        var options = Options(arguments, services, problems);
        var timeout = DurationSyntax.Read(
            "--timeout",
            arguments.GetValue(Timeout) is { } text ? new Setting(text, new SourceLocation("--timeout")) : null,
            TimeSpan.FromSeconds(1),
            TimeSpan.FromMinutes(5),
            problems
        );
        foreach (var problem in problems.Errors)
            error.WriteLine($"primacy: {problem}");
        if (problems.Any)
            return ExitCodes.Failed;
        return await ShowAsync(arguments, options!, timeout ?? TimeoutDefault, services.Time, cancellation);
    }

    static async Task<int> ShowAsync(
        ParseResult arguments,
        KubernetesOptions options,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        var (output, error) = (arguments.InvocationConfiguration.Output, arguments.InvocationConfiguration.Error);
        try
        {
            using var connection = KubernetesConnection.Open(options);
            if (await SingleDiscovery.RunAsync(options, connection, timeout, time, cancellation) is not { } found)
            {
                error.WriteLine(
                    $"primacy: the API server {connection.Server} did not list all objects within "
                        + $"{timeout.TotalSeconds:0} s: check the network, or set a longer --timeout"
                );
                return ExitCodes.Failed;
            }
            var report = DiscoveryReport.Of(found);
            if (SharedOptions.IsJson(arguments))
                output.WriteLine(JsonSerializer.Serialize(report, DiscoveryJson.Default.DiscoveryReport));
            else
                Write(new ConsoleOutput(output), report);
            if (found.UnreadablePresets.Count == 0)
                return ExitCodes.Success;
            error.WriteLine(
                "primacy: clusters may be missing, because listing pods, Services or StatefulSets is denied in "
                    + (options.Namespaces.Count == 0 ? "all namespaces" : string.Join(" or ", options.Namespaces))
                    + ": set --namespace, or --config to the file of the service"
            );
            return ExitCodes.Failed;
        }
        catch (KubernetesAccessException fault)
        {
            error.WriteLine($"primacy: {fault.Message}");
            return ExitCodes.Failed;
        }
    }

    static KubernetesOptions? Options(ParseResult arguments, CliServices services, Problems problems)
    {
        var configured = new KubernetesOptions();
        var inChart = File.Exists(ChartFile) && Environment.GetEnvironmentVariable("POD_NAMESPACE") is not null;
        if ((arguments.GetValue(SharedOptions.Config) ?? (inChart ? ChartFile : null)) is { } file)
        {
            var loaded = new ConfigurationSource(
                new CommandLineSettings { ConfigFile = file },
                services.Environment
            ).Load();
            if (loaded is not LoadedConfiguration.Valid { Options.Kubernetes: { } fromFile })
            {
                foreach (var problem in (loaded as LoadedConfiguration.Invalid)?.Errors ?? [])
                    problems.Add(new SourceLocation(problem.Source, problem.Line, problem.Column), problem.Message);
                if (!problems.Any)
                    problems.Add(new SourceLocation(file), "discovery is off: add 'kubernetes: true' to the file");
                return null;
            }
            configured = fromFile;
        }
        return configured with
        {
            Kubeconfig = arguments.GetValue(Kubeconfig) ?? configured.Kubeconfig,
            Context = arguments.GetValue(Context) ?? configured.Context,
            Namespaces = arguments.GetValue(Namespace) is { Length: > 0 } named ? [.. named] : configured.Namespaces,
        };
    }

    static void Write(ConsoleOutput screen, DiscoveryReport report)
    {
        if (report.Clusters.Count == 0)
            screen.Line("No clusters found.");
        else
            screen.Table(
                ["PRESET", "NAMESPACE", "CLUSTER", "INSTANCE", "ADDRESS", "REPORTED ROLE"],
                report.Clusters.SelectMany(cluster => cluster.Instances.Select(instance => Row(cluster, instance)))
            );
        if (report.Passed.Count == 0)
            return;
        screen.Line();
        screen.Table(
            ["PRESET", "NAMESPACE", "IGNORED POD", "REASON"],
            report.Passed.Select(pod => (string[])[pod.Preset, pod.Namespace, pod.Name, pod.Why])
        );
    }

    static string[] Row(DiscoveryReport.Cluster cluster, DiscoveryReport.Instance instance) =>
        [
            cluster.Preset,
            cluster.Namespace,
            cluster.Name,
            instance.Name,
            instance.Address is null ? "none" : $"{instance.Address}:{instance.Port}",
            instance.Believed.Count == 0 ? "-" : string.Join(", ", instance.Believed),
        ];
}

[JsonSourceGenerationOptions(PropertyNamingPolicy = JsonKnownNamingPolicy.CamelCase, WriteIndented = true)]
[JsonSerializable(typeof(DiscoveryReport))]
internal sealed partial class DiscoveryJson : JsonSerializerContext;

/// <summary>The output of <c>primacy discover</c>.</summary>
internal sealed record DiscoveryReport(
    IReadOnlyList<DiscoveryReport.Cluster> Clusters,
    IReadOnlyList<DiscoveryReport.Pod> Passed
)
{
    public static DiscoveryReport Of(DiscoveryResult found) =>
        new(
            [
                .. found.Clusters.Select(cluster => new Cluster(
                    cluster.Key.Preset,
                    cluster.Key.Namespace,
                    cluster.Key.Name,
                    [.. cluster.Instances.Select(instance => Of(cluster, instance))]
                )),
            ],
            [.. found.SkippedPods.Select(pod => new Pod(pod.Preset, pod.Namespace, pod.Name, pod.Reason))]
        );

    static Instance Of(DiscoveredCluster cluster, DiscoveredInstance instance) =>
        new(
            instance.Name,
            instance.Address,
            instance.Port,
            [
                .. from stated in cluster.Reports
                from member in stated.Report.Members
                where member.Name == instance.Name && member.Role is not null
                select $"{(member.Role is ServerRole.Primary ? "primary" : "standby")} by {stated.Report.Source}",
            ]
        );

    internal sealed record Cluster(string Preset, string Namespace, string Name, IReadOnlyList<Instance> Instances);

    /// <param name="Name">The name of its pod.</param>
    /// <param name="Address">The address of the pod; null until it has one.</param>
    /// <param name="Believed">The roles that Kubernetes labels and the HA manager report, each with its source.</param>
    internal sealed record Instance(string Name, string? Address, int Port, IReadOnlyList<string> Believed);

    internal sealed record Pod(string Preset, string Namespace, string Name, string Why);
}

/// <summary>Runs the Kubernetes discovery once.</summary>
internal static class SingleDiscovery
{
    /// <summary>Returns the discovered clusters; null after the timeout.</summary>
    public static async Task<DiscoveryResult?> RunAsync(
        KubernetesOptions options,
        KubernetesConnection connection,
        TimeSpan timeout,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        var seen = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        // Credentials are not needed here, so the command also works without the right to read Secrets.
        var finder = new ClusterDiscovery(
            options with
            {
                Secret = null,
            },
            connection,
            new NoRoll(),
            time,
            NullLoggerFactory.Instance
        );
        var running = finder.RunAsync(_ => seen.TrySetResult(), stop.Token);
        try
        {
            await await Task.WhenAny(seen.Task, running).WaitAsync(timeout, time, cancellation);
            return finder.Result;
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
    }

    sealed class NoRoll : IMembershipStore
    {
        public EquatableArray<ExpectedCluster> Load() => [];

        public void Save(IReadOnlyCollection<ExpectedCluster> changed, IReadOnlyCollection<ClusterKey> gone) { }
    }
}
