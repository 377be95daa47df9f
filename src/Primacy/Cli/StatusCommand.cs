using System.CommandLine;
using System.Text.Json.Serialization.Metadata;
using System.Text.RegularExpressions;
using Primacy.Analysis;
using Primacy.Failovers;
using Primacy.Notifications;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy status</c> lists the clusters of a running service with their verdicts.</summary>
internal static partial class StatusCommand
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
        if (await AddAsync("receivers/failing", ApiJson.Compact.IReadOnlyListFailingReceiver) is { } receivers)
            call.Screen.Section("Undelivered alerts", [.. receivers.Select(Describe)]);
        if (await AddAsync("leadership", ApiJson.Compact.LeadershipReport) is { Sentence: { } sentence })
            call.Screen.Line(sentence);
        return code;

        // The clusters are shown, so an error of an addition is not reported.
        Task<T?> AddAsync<T>(string path, JsonTypeInfo<T> type)
            where T : class =>
            call.Api.RequestAsync(ServiceRequest.Get($"/api/v1/{path}") with { Errors = TextWriter.Null }, type);
    }

    static string Describe(FailingReceiver one) =>
        $"{one.Receiver}: {HumanReadable.Count(one.Waiting, "notification")} could not be delivered since "
        + $"{HumanReadable.Utc(one.Since)}. The receiver {one.Fault.TrimEnd('.')}.";

    static void Write(ConsoleOutput screen, IReadOnlyList<ClusterReport> clusters)
    {
        if (clusters.Count == 0)
            screen.Line("The service has not probed any cluster yet.");
        else
            screen.Table(["CLUSTER", "VERDICT", "PRIMARY", "UP", "PROTECTION", "STATE"], clusters.Select(Row));
        screen.Section("Addresses", Combine(DescribeAddresses(clusters)));
        screen.Section("Partly protected", Combine(DescribeGaps(clusters)));
        screen.Section("HA manager", Combine(DescribeStoppedManagers(clusters)));
        screen.Section("Hooks", Combine(DescribeHooks(clusters)));
        screen.Section("Guard", Combine([.. DescribeMissingGuards(clusters), .. DescribeRunningGuards(clusters)]));
        var steps =
            from cluster in clusters
            where cluster.State.Next is not null
            group cluster by (
                Generalize(new(cluster.Cluster, cluster.State.Next!)),
                Generalize(new(cluster.Cluster, cluster.State.DeferredLoss?.Next ?? ""))
            );
        foreach (var same in steps)
        {
            if (clusters.Count > 1)
            {
                screen.Line();
                screen.Paragraph($"For {string.Join(", ", same.Select(one => one.Cluster))}:");
            }
            screen.Section("Details", DescribeDetails([.. same]));
            WriteStep(screen, "Next: ", [.. same.Select(one => (one.Cluster, one.State.Next, one.State.Command))]);
            WriteStep(
                screen,
                "Then: ",
                [.. same.Select(one => (one.Cluster, one.State.DeferredLoss?.Next, one.State.DeferredLoss?.Command))]
            );
        }
    }

    /// <summary>Writes a step that several clusters share once, with the command of each.</summary>
    static void WriteStep(ConsoleOutput screen, string label, (string Cluster, string? Next, string? Command)[] steps)
    {
        if (steps[0].Next is null)
            return;
        string[] commands = [.. steps.Select(one => one.Command).OfType<string>().Distinct()];
        screen.Next(CommonText([.. steps.Select(one => new Note(one.Cluster, one.Next!))]), commands, label);
    }

    /// <summary>Returns the sentences that are particular to each cluster, and then once those of all.</summary>
    static string[] DescribeDetails(ClusterReport[] clusters)
    {
        var details = Array.ConvertAll(
            clusters,
            one => new[] { one.State.Detail, one.State.DeferredLoss?.Detail }.OfType<string>().ToArray()
        );
        if (Array.TrueForAll(details, one => one.SequenceEqual(details[0])))
            return details[0];
        var sentences = Array.ConvertAll(details, one => one.SelectMany(text => SentenceEnd().Split(text)).ToArray());
        var shared = Array.FindAll(
            sentences[0],
            sentence => Array.TrueForAll(sentences, one => one.Contains(sentence))
        );
        var own = clusters
            .Zip(sentences, (cluster, all) => new Note(cluster.Cluster, string.Join(' ', all.Except(shared))))
            .Where(note => note.Text.Length > 0);
        return shared is [] ? Combine(own) : [.. Combine(own), $"Each of them: {string.Join(' ', shared)}"];
    }

    /// <summary>Returns one line for all clusters with the same note.</summary>
    static string[] Combine(IEnumerable<Note> notes) =>
        [
            .. from note in notes
            group note by Generalize(note) into same
            select $"{string.Join(", ", same.Select(one => one.Cluster).Distinct())}: {CommonText([.. same])}",
        ];

    static string CommonText(Note[] same) =>
        Array.TrueForAll(same, one => one.Text == same[0].Text) ? same[0].Text : Generalize(same[0]);

    /// <summary>Replaces the cluster's name in the quoted commands of a note.</summary>
    static string Generalize(Note note) =>
        note
            .Text.Replace($" {note.Cluster}'", " CLUSTER'", StringComparison.Ordinal)
            .Replace($" {note.Cluster} --", " CLUSTER --", StringComparison.Ordinal);

    /// <summary>Those that do not work come first.</summary>
    static IEnumerable<Note> DescribeAddresses(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        from address in cluster.Addresses ?? []
        orderby address.State is "works"
        select new Note(cluster.Cluster, address.Summary);

    /// <summary>An outage or a split has its own next step.</summary>
    static IEnumerable<Note> DescribeGaps(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        where cluster is { Protection.Level: "partly" } and ({ Severity: not "critical" } or { Primaries.Count: 1 })
        select new Note(cluster.Cluster, cluster.Protection!.Advice ?? "");

    static IEnumerable<Note> DescribeStoppedManagers(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        from obstacle in cluster.Failover.Obstacles
        where obstacle.Code is FailoverObstacles.ManagerStopped
        select new Note(cluster.Cluster, $"{obstacle.Problem} {obstacle.Fix}");

    static IEnumerable<Note> DescribeHooks(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        where cluster.Severity is not "critical"
        from member in cluster.Protection?.Hooks ?? []
        from hook in new[] { (Name: "rewind", State: member.Rewind), (Name: "catch-up", State: member.CatchUp) }
        where hook.State is "installed"
        group member.Instance by (cluster.Cluster, hook.Name) into same
        select new Note(same.Key.Cluster, $"the {same.Key.Name} hook is installed on {string.Join(", ", same)}.");

    /// <summary>Leaves out what <see cref="DescribeGaps"/> has printed.</summary>
    static IEnumerable<Note> DescribeMissingGuards(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        where cluster is { Protection.UnguardedPods: not null, Instances.Count: > 1, Severity: not "critical" }
        let advice = PlatformAdvice.InstallGuard(
            ClusterPlatform.Pods,
            cluster.Protection!.UnguardedPods!,
            cluster.Cluster
        )
        where advice != cluster.Protection!.Advice
        select new Note(cluster.Cluster, advice);

    static IEnumerable<Note> DescribeRunningGuards(IReadOnlyList<ClusterReport> clusters) =>
        from cluster in clusters
        let guarded = cluster.Instances.Where(one => one.Guard is not null).ToArray()
        where guarded is not []
        from text in guarded
            .Select(one => one.Guard!.LastHold)
            .OfType<string>()
            .Prepend($"the guard runs on {string.Join(", ", guarded.Select(one => one.Name))}.")
        select new Note(cluster.Cluster, text);

    static string[] Row(ClusterReport cluster) =>
        [
            cluster.Cluster,
            cluster.State.Verdict ?? cluster.Verdict,
            cluster.Primaries.Count == 0 ? "none" : string.Join(", ", cluster.Primaries),
            $"{cluster.Instances.Count(i => i.Role is { })}/{cluster.Instances.Count}",
            cluster.Protection?.Level ?? "unknown",
            cluster.State.Headline,
        ];

    [GeneratedRegex(@"(?<=\.) (?=[A-Z])")]
    private static partial Regex SentenceEnd();

    sealed record Note(string Cluster, string Text);
}
