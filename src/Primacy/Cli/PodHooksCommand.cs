using System.CommandLine;
using System.Net;
using System.Text.Json.Nodes;
using Primacy.Configuration;
using Primacy.Hooks;
using Primacy.Hooks.Pods;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Discovery;

namespace Primacy.Cli;

/// <summary><c>primacy hooks install</c> and <c>remove</c> for Kubernetes, where they only print.</summary>
internal sealed class PodHooksCommand(CommandCall call, KubernetesOptions options, KubernetesConnection connection)
{
    public static Argument<string?> Cluster { get; } =
        new("CLUSTER")
        {
            Description = "A cluster in Kubernetes, as NAMESPACE.NAME. Its change is printed, and not made.",
            Arity = ArgumentArity.ZeroOrOne,
        };

    public static Option[] Options { get; } = [DiscoverCommand.Kubeconfig, DiscoverCommand.Context];

    /// <summary>Keeps the options for a host apart from those for Kubernetes.</summary>
    public static void Validate(System.CommandLine.Parsing.CommandResult result)
    {
        var hasCluster = result.GetValue(Cluster) is not null;
        foreach (var option in result.Command.Options.Where(one => result.GetResult(one) is { Implicit: false }))
        {
            if (Options.Contains(option) != hasCluster)
                result.AddError($"{option.Name} {(hasCluster ? "cannot be combined with" : "requires")} CLUSTER");
        }
    }

    public static async Task<int> RunAsync(CommandCall call, string name, bool removes)
    {
        if (name.Split('.') is not [[_, ..], [_, ..], ..])
            return call.Fail(
                $"CLUSTER must be NAMESPACE.NAME, got '{ConsoleOutput.Sanitize(name)}'. On a host, leave it out"
            );
        var problems = new Problems();
        var options = DiscoverCommand.ReadOptions(call, problems);
        foreach (var problem in problems.Errors)
            call.Report($"{problem}");
        if (options is null)
            return ExitCodes.Failed;
        try
        {
            using var connection = KubernetesConnection.Open(options);
            var lines = await new PodHooksCommand(call, options, connection).WriteAsync(name, removes);
            await call.Output.WriteLineAsync(string.Join('\n', lines));
            call.Report("nothing is changed yet. Read the output, and apply it. That can restart the database pods");
            return ExitCodes.Success;
        }
        catch (Exception fault)
            when (fault is HookException or KubernetesAccessException || ApiServerFaults.Include(fault))
        {
            return call.Fail(ConsoleOutput.Sanitize(fault.Message));
        }
    }

    async Task<IEnumerable<string>> WriteAsync(string name, bool removes)
    {
        var cluster = await FindAsync(name);
        var image = call.Services.Environment.GetVariable(GuardSidecar.ImageVariable);
        var platform =
            PodPlatform.Find(cluster.Key.Preset, image is "" ? null : image)
            ?? throw new HookException(
                $"there is no hook for the preset {cluster.Key.Preset}, only for CloudNativePG, Zalando's operator, "
                    + "Crunchy PGO and Bitnami's chart"
            );
        var (collection, resourceName) = platform.Locate(cluster);
        var resource = await ReadAsync(collection, resourceName);
        var router = await platform.WriteRouterAsync(cluster, ReadAsync, removes);
        if (removes)
            return platform.WriteRemoval(cluster, resource).Concat(router);
        if (resource is null)
            throw new HookException(
                $"{collection} has no {resourceName}, so another tool manages these pods. "
                    + $"To do without the hook: primacy hooks remove {name}"
            );
        var isInChart = SingleDiscovery.FindChartFile(call.Services.Environment) is not null;
        var usesOperatorSecret = options.Secret is { Reference: null };
        var hasOwnLogin = isInChart && !usesOperatorSecret;
        return platform.WriteInstallation(cluster, resource, addsLogin: !hasOwnLogin).Concat(router);
    }

    async Task<DiscoveredCluster> FindAsync(string name)
    {
        var search = options with { Secret = null, Namespaces = [name.Split('.')[0]] };
        var (found, _) =
            await SingleDiscovery.RunAsync(call, search, connection, SingleDiscovery.TimeoutDefault)
            ?? throw TimedOut();
        return found.Clusters.FirstOrDefault(one => DiscoveredClusterOptions.NamesOf(one.Key).Contains(name))
            ?? throw new HookException($"the cluster '{name}' was not found; 'primacy discover' shows why");
    }

    /// <summary>Lists the object, because the chart's role may not get one. Returns null if there is none.</summary>
    async Task<JsonObject?> ReadAsync(string collection, string name)
    {
        var path = $"{collection}?fieldSelector=metadata.name%3D{Uri.EscapeDataString(name)}";
        using var deadline = new Deadline(SingleDiscovery.TimeoutDefault, call.Time, call.Cancellation);
        try
        {
            var list = await connection.SendAsync(HttpMethod.Get, path, null, deadline.Token);
            return (list["items"] as JsonArray)?.FirstOrDefault() as JsonObject;
        }
        catch (ApiStatusException fault) when (fault.Status is HttpStatusCode.NotFound)
        {
            return null;
        }
        catch (ApiStatusException fault)
        {
            throw new HookException(
                $"listing {collection} failed with {fault.Message}: upgrade Primacy's chart, or use your own kubeconfig",
                fault
            );
        }
        catch (OperationCanceledException) when (!call.Cancellation.IsCancellationRequested)
        {
            throw TimedOut();
        }
    }

    HookException TimedOut() => new($"the API server {connection.Server} did not respond in time: check the network");
}
