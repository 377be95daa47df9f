using System.CommandLine;
using System.Globalization;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy status</c> lists the clusters of a running service with their verdicts.</summary>
internal static class StatusCommand
{
    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy status
            Show the clusters that the local service monitors.
        primacy status --url http://watcher:9432 --output json
            Show those of another service as JSON.
        """
    );

    public static Command Create()
    {
        var command = new CliCommand("status", "Show the state of all clusters of a running service.", Examples)
        {
            ServiceConnection.Options,
            SharedOptions.Output,
        };
        command.SetAction(RunAsync);
        return command;
    }

    static async Task<int> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        var code = await ServiceClient.ShowAsync(
            arguments,
            "/api/v1/clusters",
            json => json.IReadOnlyListClusterReport,
            Write,
            cancellation
        );
        if (code != ExitCodes.Success || SharedOptions.IsJson(arguments))
            return code;
        // Earlier versions do not have this route. Other errors were already reported for the first request.
        var request = ServiceRequest.Get("/api/v1/leadership") with
        {
            Errors = TextWriter.Null,
        };
        var type = ApiJson.Compact.LeadershipReport;
        var leadership = await ServiceClient.RequestAsync(arguments, request, type, cancellation);
        if (leadership?.Sentence is { } sentence)
            new ConsoleOutput(arguments.InvocationConfiguration.Output).Line(sentence);
        return code;
    }

    static void Write(ConsoleOutput screen, IReadOnlyList<ClusterReport> clusters)
    {
        if (clusters.Count == 0)
            screen.Line("The service has not probed any cluster yet.");
        else
            screen.Table(["CLUSTER", "VERDICT", "PRIMARY", "UP", "STATE"], clusters.Select(Row));
        foreach (var state in clusters.Select(one => one.State).Where(state => state?.Command is not null))
        {
            screen.Section("Repair", state!.Detail is { } detail ? [detail] : []);
            screen.Next(state.Next, state.Command);
        }
    }

    static string[] Row(ClusterReport cluster) =>
        [
            cluster.Cluster,
            cluster.Verdict,
            cluster.Primaries.Count == 0 ? "none" : string.Join(", ", cluster.Primaries),
            string.Create(
                CultureInfo.InvariantCulture,
                $"{cluster.Instances.Count(i => i.Role is { })}/{cluster.Instances.Count}"
            ),
            cluster.State?.Headline ?? cluster.Summary,
        ];
}
