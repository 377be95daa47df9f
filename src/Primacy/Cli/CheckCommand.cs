using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Primacy.Analysis;
using Primacy.Configuration;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy check</c> probes clusters once, for operators and for monitoring plugins.</summary>
internal static class CheckCommand
{
    static readonly Argument<string[]> Connections = SharedOptions.Connection(
        "A libpq connection string that lists the servers of a cluster."
    );

    static readonly Option<string?> Cluster = new("--cluster")
    {
        Description = "Check only this cluster of the configuration file.",
        HelpName = "NAME",
    };

    static readonly Option<bool> Ready = new("--ready") { Description = "Check the readiness for a failover instead." };

    const string Examples = """
        primacy check 'host=db1,db2,db3 user=primacy'
            Check a cluster.
        primacy check postgresql://primacy@db1:5432,db2:5433/ --output json
            Print the result as JSON.
        primacy check --config /etc/primacy/primacy.yaml --cluster orders
            Check one cluster of a configuration file; without --cluster, check all of them.
        """;

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  healthy
        1  warning: the cluster is degraded, or a switchover is in progress
        2  critical: several primaries, no primary, or a primary of another cluster
        3  unknown: too few servers respond, or the command line is invalid
        With --ready: 0 ready, 1 at risk, 2 not ready, 3 unknown.
        The first line has the format of Nagios and Icinga plugins.
        """
    );

    static readonly HelpSection Formats = new(
        "JSON",
        """
        An object for one CONNINFO or --cluster, an array for a whole file or several CONNINFO.
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand(
            "check",
            "Check once whether a cluster has exactly one primary.",
            Examples,
            Exits,
            Formats,
            SharedOptions.Connections
        )
        {
            Arguments = { Connections },
            Options =
            {
                SharedOptions.Config,
                Cluster,
                Ready,
                SharedOptions.Name,
                SharedOptions.Patroni,
                SharedOptions.Timeout,
                SharedOptions.Output,
            },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var settings = SharedOptions.ReadSettings(call, Connections);
        if (call.GetValue(Connections) is [var word] && IsClusterName(word))
            return call.Fail(
                $"'{word}' is not a connection string, such as 'host=db1,db2 user=primacy'. To query the running "
                    + $"service, use 'primacy status {word}'. To check a cluster of a configuration file, use "
                    + $"--config FILE --cluster {word}.",
                ExitCodes.CheckUnknown
            );
        if (call.Load(settings) is not { } options)
            return ExitCodes.CheckUnknown;
        var only = call.GetValue(Cluster);
        var clusters = options.Clusters.Where(c => only is null || c.Name == only).ToArray();
        if (clusters.Length == 0)
            return call.Fail(
                options.Clusters is [] ? NoCluster : NoSuchCluster(only!, options),
                ExitCodes.CheckUnknown
            );
        void Warn(string text) => call.Report($"warning: {text}");
        ClearTextLogins.Found += Warn;
        var checks = clusters.Select(cluster => call.Services.Check(cluster, call.Time, call.Cancellation));
        var reports = (await Task.WhenAll(checks)).Select(Report).ToArray();
        ClearTextLogins.Found -= Warn;
        Print(call, reports, isList: clusters.Length > 1 || (only is null && settings.ConfigFile is { }));
        return ExitCodes.Worst(
            call.GetValue(Ready)
                ? reports.Select(FailoverReadinessOutput.ExitCodeOf)
                : reports.Select(ExitCodes.ForCheck)
        );
    }

    static bool IsClusterName(string word) =>
        ClusterSelection.IsPlainName(word) && Path.GetExtension(word) is not (".yaml" or ".yml");

    /// <summary>No later check completes the evidence, so nothing may be announced as pending.</summary>
    static ClusterReport Report(ClusterSnapshot snapshot) =>
        ClusterReport.From(snapshot with { Assessment = snapshot.Assessment.Conclude() });

    static void Print(CommandCall call, ClusterReport[] reports, bool isList)
    {
        if (!call.IsJson && call.GetValue(Ready))
            FailoverReadinessOutput.Write(call.Screen, reports);
        else if (!call.IsJson)
            new CheckOutput(call.Screen).Write(reports);
        else if (isList)
            call.Output.WriteLine(JsonSerializer.Serialize(reports, ApiJson.Readable.IReadOnlyListClusterReport));
        else
            call.Output.WriteLine(JsonSerializer.Serialize(reports[0], ApiJson.Readable.ClusterReport));
    }

    const string NoCluster =
        "the configuration declares no clusters, and 'check' does not discover them in Kubernetes: use 'primacy status' "
        + "to query the running service";

    static string NoSuchCluster(string name, WatchOptions options)
    {
        var names = options.Clusters.Select(c => c.Name).ToArray();
        return $"unknown cluster '{name}'.{Spelling.Suggest(name, names)} Configured clusters: {string.Join(", ", names)}.";
    }
}

/// <summary>
/// Prints the result of <c>check</c>. The first line follows the plugin guidelines of Nagios: the state, a sentence
/// and, after a bar, the performance data. See https://nagios-plugins.org/doc/guidelines.html#PLUGOUTPUT.
/// </summary>
internal sealed class CheckOutput(ConsoleOutput screen)
{
    public void Write(IReadOnlyList<ClusterReport> reports)
    {
        if (reports is [var only])
        {
            WriteState(only, PerformanceData(reports));
            WriteDetails(only);
            return;
        }
        var states = reports.Select(r => ExitCodes.StatusWord(ExitCodes.ForCheck(r))).ToArray();
        var worst = ExitCodes.StatusWord(ExitCodes.Worst(reports.Select(ExitCodes.ForCheck)));
        var counts = states.CountBy(s => s).Select(c => $"{c.Value} {c.Key}");
        screen.Headline(worst, $" - {reports.Count} clusters: {string.Join(", ", counts)}{PerformanceData(reports)}");
        foreach (var report in reports)
        {
            screen.Line();
            WriteState(report, "");
            WriteDetails(report);
        }
    }

    void WriteState(ClusterReport report, string performanceData) =>
        screen.Headline(
            ExitCodes.StatusWord(ExitCodes.ForCheck(report)),
            $" - {report.Cluster}: {VerdictOf(report)}: {WithoutBars(report.State.Headline)}{performanceData}"
        );

    static string VerdictOf(ClusterReport report) =>
        report.SubKind is { } kind ? $"{report.Verdict} ({kind})" : report.Verdict;

    void WriteDetails(ClusterReport report)
    {
        screen.Table(["INSTANCE", "STATE", "TL", "LSN", "UPSTREAM", "CLIENTS", "LAG"], report.Instances.Select(Row));
        screen.Line();
        // The evidence for a split is only needed where it has not led to a recommendation.
        var facts = report is { Split: { } split, Keep: { } keep }
            ? split
                .Sides.Select(side =>
                    $"{side.Instance} ({(side.Instance == keep ? "keep" : "stop")}): {side.Written()}."
                )
                .Append($"Why {keep}: {report.KeepReason}.")
            : report.Evidence.Concat(report.Split is null ? [] : [$"Undecided: {report.KeepReason}."]);
        foreach (var fact in facts.Concat(report.Failover.ArchivingProblems()))
            screen.Paragraph(WithoutBars(fact));
        screen.Next(report.State.Next is { } next ? WithoutBars(next) : null, report.State.Command);
    }

    static string[] Row(InstanceReport instance) =>
        [
            instance.Name,
            instance.Failure is { } failure ? $"{instance.State}: {failure}" : instance.State,
            Cell(instance.Timeline),
            instance.Lsn ?? "-",
            instance.Upstream ?? "-",
            Cell(instance.Clients),
            instance.LagBytes is { } lag ? HumanReadable.Bytes(lag) : "-",
        ];

    static string PerformanceData(IReadOnlyList<ClusterReport> reports)
    {
        var instances = reports.SelectMany(r => r.Instances).ToArray();
        var answering = instances.Count(i => i.Role is { });
        var primaries = reports.Sum(r => r.Primaries.Count);
        return $" | primaries={primaries};;; answering={answering};;;0;{instances.Length}";
    }

    static string Cell<T>(T? value)
        where T : struct, IFormattable => value?.ToString(null, CultureInfo.InvariantCulture) ?? "-";

    /// <summary>Replaces bars, which separate the text from the performance data.</summary>
    public static string WithoutBars(string text) => text.Replace('|', '/');
}
