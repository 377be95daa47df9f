using System.CommandLine;
using System.Text.Json.Serialization;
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
    public static readonly Option<string?> Kubeconfig = new("--kubeconfig")
    {
        Description = "Use this kubeconfig file. Default: as kubectl.",
        HelpName = "FILE",
    };

    public static readonly Option<string?> Context = new("--context")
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

    const string Examples = """
        primacy discover
            List the clusters that a service with 'kubernetes: true' monitors.
        primacy discover --config primacy.yaml --output json
            List the clusters that a service with this configuration monitors, as JSON.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("discover", "List the PostgreSQL clusters found in Kubernetes.", Examples)
        {
            Options = { SharedOptions.Config, Kubeconfig, Context, Namespace, Timeout, SharedOptions.Output },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var problems = new Problems();
        var options = ReadOptions(call, problems);
        var given = Setting.From("--timeout", call.GetValue(Timeout));
        var timeout = DurationSyntax.Read(
            "--timeout",
            given,
            TimeSpan.FromSeconds(1),
            TimeSpan.FromMinutes(5),
            problems
        );
        foreach (var problem in problems.Errors)
            call.Report($"{problem}");
        return problems.Any
            ? ExitCodes.Failed
            : await ShowAsync(call, options!, timeout ?? SingleDiscovery.TimeoutDefault);
    }

    static async Task<int> ShowAsync(CommandCall call, KubernetesOptions options, TimeSpan timeout)
    {
        try
        {
            using var connection = KubernetesConnection.Open(options);
            // Credentials are not needed here, so the command also works without the right to read Secrets.
            var withoutSecrets = options with
            {
                Secret = null,
            };
            if (await SingleDiscovery.RunAsync(call, withoutSecrets, connection, timeout) is not var (found, _))
                return call.Fail(
                    $"the API server {connection.Server} did not list all objects within "
                        + $"{timeout.TotalSeconds:0} s: check the network, or set a longer --timeout"
                );
            call.Show(DiscoveryReport.Of(found), DiscoveryJson.Default.DiscoveryReport, Write);
            if (found.UnreadablePresets.Count == 0)
                return ExitCodes.Success;
            return call.Fail(
                "clusters may be missing, because listing pods, Services or StatefulSets is denied in "
                    + (options.Namespaces.Count == 0 ? "all namespaces" : string.Join(" or ", options.Namespaces))
                    + ": set --namespace, or --config to the file of the service"
            );
        }
        catch (KubernetesAccessException fault)
        {
            return call.Fail(fault.Message);
        }
    }

    public static KubernetesOptions? ReadOptions(CommandCall call, Problems problems)
    {
        var configured = new KubernetesOptions();
        // The role of the chart's pod may be limited to the namespaces in its file.
        if (
            (call.GetValue(SharedOptions.Config) ?? SingleDiscovery.FindChartFile(call.Services.Environment)) is
            { } file
        )
        {
            var loaded = new ConfigurationSource(new() { ConfigFile = file }, call.Services.Environment).Load();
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
            Kubeconfig = call.GetValue(Kubeconfig) ?? configured.Kubeconfig,
            Context = call.GetValue(Context) ?? configured.Context,
            Namespaces = call.GetValue(Namespace) is { Length: > 0 } named ? [.. named] : configured.Namespaces,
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
