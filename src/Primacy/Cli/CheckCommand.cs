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

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy check 'host=db1,db2,db3 user=primacy'
            Check a cluster.
        primacy check postgresql://primacy@db1:5432,db2:5433/ --output json
            Print the result as JSON.
        primacy check --config /etc/primacy/primacy.yaml --cluster orders
            Check one cluster of a configuration file; without --cluster, check all of them.
        """
    );

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  healthy
        1  warning: the cluster is degraded, or a switchover is in progress
        2  critical: several primaries, no primary, or a primary of another cluster
        3  unknown: too few servers answer, or the command line is invalid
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

    public static Command Create(CliServices services)
    {
        var command = new CliCommand(
            "check",
            "Check once whether a cluster has exactly one primary.",
            Examples,
            Exits,
            Formats,
            SharedOptions.Connections
        )
        {
            Connections,
            SharedOptions.Config,
            Cluster,
            Ready,
            SharedOptions.Name,
            SharedOptions.Patroni,
            SharedOptions.Timeout,
            SharedOptions.Output,
        };
        command.SetAction((arguments, cancellation) => RunAsync(arguments, services, cancellation));
        return command;
    }

    static async Task<int> RunAsync(ParseResult arguments, CliServices services, CancellationToken cancellation)
    {
        var error = arguments.InvocationConfiguration.Error;
        var settings = Settings(arguments);
        if (services.Load(settings, error) is not { } options)
            return ExitCodes.CheckUnknown;
        var only = arguments.GetValue(Cluster);
        var clusters = options.Clusters.Where(c => only is null || c.Name == only).ToArray();
        if (clusters.Length == 0)
        {
            error.WriteLine($"primacy: {(options.Clusters is [] ? NoCluster : NoSuchCluster(only!, options))}");
            return ExitCodes.CheckUnknown;
        }
        void Warn(string text) => error.WriteLine($"primacy: warning: {text}");
        ClearTextLogins.Found += Warn;
        var checks = clusters.Select(cluster => services.Check(cluster, services.Time, cancellation));
        var reports = (await Task.WhenAll(checks)).Select(Report).ToArray();
        ClearTextLogins.Found -= Warn;
        Print(arguments, reports, isList: clusters.Length > 1 || (only is null && settings.ConfigFile is { }));
        return ExitCodes.Worst(
            arguments.GetValue(Ready)
                ? reports.Select(FailoverReadinessOutput.ExitCodeOf)
                : reports.Select(ExitCodes.ForCheck)
        );
    }

    /// <summary>No later check completes the evidence, so nothing may be announced as pending.</summary>
    static ClusterReport Report(ClusterSnapshot snapshot) =>
        ClusterReport.From(snapshot with { Assessment = snapshot.Assessment.Conclude() });

    static void Print(ParseResult arguments, ClusterReport[] reports, bool isList)
    {
        var output = arguments.InvocationConfiguration.Output;
        if (!SharedOptions.IsJson(arguments) && arguments.GetValue(Ready))
            FailoverReadinessOutput.Write(new ConsoleOutput(output), reports);
        else if (!SharedOptions.IsJson(arguments))
            new CheckOutput(new ConsoleOutput(output)).Write(reports);
        else if (isList)
            output.WriteLine(JsonSerializer.Serialize(reports, ApiJson.Readable.IReadOnlyListClusterReport));
        else
            output.WriteLine(JsonSerializer.Serialize(reports[0], ApiJson.Readable.ClusterReport));
    }

    static CommandLineSettings Settings(ParseResult arguments) =>
        new()
        {
            Connections = arguments.GetValue(Connections) ?? [],
            Names = arguments.GetValue(SharedOptions.Name) ?? [],
            ConfigFile = arguments.GetValue(SharedOptions.Config),
            Patroni = arguments.GetValue(SharedOptions.Patroni) ?? [],
            Timeout = arguments.GetValue(SharedOptions.Timeout),
        };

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
        var counts = states.CountBy(s => s).Select(c => Invariant($"{c.Value} {c.Key}"));
        screen.Headline(
            worst,
            Invariant($" - {reports.Count} clusters: {string.Join(", ", counts)}{PerformanceData(reports)}")
        );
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
            $" - {report.Cluster}: {VerdictOf(report)}: {WithoutBars(report.State!.Headline)}{performanceData}"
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
        foreach (var fact in facts.Concat(report.Failover?.ArchivingProblems() ?? []))
            screen.Paragraph(WithoutBars(fact));
        screen.Next(report.State!.Next is { } next ? WithoutBars(next) : null, report.State.Command);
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
        return Invariant($" | primaries={primaries};;; answering={answering};;;0;{instances.Length}");
    }

    static string Cell<T>(T? value)
        where T : struct, IFormattable => value?.ToString(null, CultureInfo.InvariantCulture) ?? "-";

    /// <summary>Replaces bars, which separate the text from the performance data.</summary>
    public static string WithoutBars(string text) => text.Replace('|', '/');

    static string Invariant(FormattableString text) => FormattableString.Invariant(text);
}
