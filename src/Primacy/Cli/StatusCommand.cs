using System.CommandLine;
using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy status</c> lists the clusters of a running service with their verdicts.</summary>
internal static class StatusCommand
{
    const string Examples = """
        primacy status
            Show the clusters that the local service monitors.
        primacy status orders
            Show only the cluster orders.
        primacy status --url http://watcher:9432 --output json
            Show the clusters of another service as JSON.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("status", "Show the state of all clusters of a running service.", Examples)
        {
            Arguments = { ClusterSelection.Cluster },
            Options = { ServiceConnection.Options, SharedOptions.Output },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var code = await ClusterSelection.ShowAsync(call, Write);
        if (code != ExitCodes.Success || call.IsJson)
            return code;
        // The clusters are shown, so an error of this addition is not reported.
        var request = new ServiceRequest(HttpMethod.Get, "/api/v1/leadership") { Errors = TextWriter.Null };
        if (await call.Api.RequestAsync(request, ApiJson.Compact.LeadershipReport) is { Sentence: { } sentence })
            call.Screen.Line(sentence);
        return code;
    }

    static void Write(ConsoleOutput screen, IReadOnlyList<ClusterReport> clusters)
    {
        if (clusters.Count == 0)
            screen.Line("The service has not probed any cluster yet.");
        else
            screen.Table(["CLUSTER", "VERDICT", "PRIMARY", "UP", "PROTECTION", "STATE"], clusters.Select(Row));
        screen.Section("Addresses", [.. DescribeAddresses(clusters)]);
        screen.Section("Partly protected", [.. DescribeGaps(clusters)]);
        screen.Section("HA manager", [.. DescribeStoppedManagers(clusters)]);
        screen.Section("Hooks", [.. DescribeHooks(clusters)]);
        screen.Section("Guard", [.. DescribeMissingGuards(clusters)]);
        WriteNextSteps(screen, clusters);
    }

    static void WriteNextSteps(ConsoleOutput screen, IReadOnlyList<ClusterReport> clusters)
    {
        var steps =
            from cluster in clusters
            let state = cluster.State
            where state.Next is not null
            group cluster.Cluster by (state.Detail, state.Next, state.Command, state.DeferredLoss);
        foreach (var same in steps)
        {
            var (detail, next, command, loss) = same.Key;
            if (clusters.Count > 1)
            {
                screen.Line();
                screen.Paragraph($"For {string.Join(", ", same)}:");
            }
            screen.Section("Details", [.. new[] { detail, loss?.Detail }.OfType<string>()]);
            screen.Next(next, command);
            screen.Next(loss?.Next, loss?.Command, "Then: ");
        }
    }

    /// <summary>Those that do not work come first.</summary>
    static IEnumerable<string> DescribeAddresses(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        from address in cluster.Addresses ?? []
        orderby address.State is "works"
        select $"{cluster.Cluster}: {address.Summary}";

    /// <summary>Clusters with the same advice share a line. An outage or a split has its own next step.</summary>
    static IEnumerable<string> DescribeGaps(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        where cluster is { Protection.Level: "partly" } and ({ Severity: not "critical" } or { Primaries.Count: 1 })
        group cluster.Cluster by cluster.Protection!.Advice into same
        select $"{string.Join(", ", same)}: {same.Key}";

    static IEnumerable<string> DescribeStoppedManagers(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        from obstacle in cluster.Failover.Obstacles
        where obstacle.Code is FailoverObstacles.ManagerStopped
        select $"{cluster.Cluster}: {obstacle.Problem} {obstacle.Fix}";

    static IEnumerable<string> DescribeHooks(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        where cluster.Severity is not "critical"
        from member in cluster.Protection?.Hooks ?? []
        from hook in new[] { (Name: "rewind", State: member.Rewind), (Name: "catch-up", State: member.CatchUp) }
        where hook.State is "installed"
        group member.Instance by (cluster.Cluster, hook.Name) into same
        select $"{same.Key.Cluster}: the {same.Key.Name} hook is installed on {string.Join(", ", same)}.";

    /// <summary>Leaves out what <see cref="DescribeGaps"/> has printed.</summary>
    static IEnumerable<string> DescribeMissingGuards(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        where cluster is { Protection.UnguardedPods: not null, Instances.Count: > 1, Severity: not "critical" }
        let advice = PlatformAdvice.InstallGuard(
            ClusterPlatform.Pods,
            cluster.Protection!.UnguardedPods!,
            cluster.Cluster
        )
        where advice != cluster.Protection!.Advice
        select $"{cluster.Cluster}: {advice}";

    static string[] Row(ClusterReport cluster) =>
        [
            cluster.Cluster,
            cluster.State.Verdict ?? cluster.Verdict,
            cluster.Primaries.Count == 0 ? "none" : string.Join(", ", cluster.Primaries),
            $"{cluster.Instances.Count(i => i.Role is { })}/{cluster.Instances.Count}",
            cluster.Protection?.Level ?? "unknown",
            cluster.State.Headline,
        ];
}
