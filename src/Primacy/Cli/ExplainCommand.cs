using System.CommandLine;
using System.Globalization;
using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Storage;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy explain</c> shows the evidence for a verdict, now or at an earlier time.</summary>
internal static class ExplainCommand
{
    static readonly Option<string?> State = new("--state")
    {
        Description = "Read the journal in this directory instead of querying a service.",
        HelpName = "DIR",
    };

    /// <summary>The journal stores a snapshot at least this often; an older one is explained to the user.</summary>
    static readonly TimeSpan JournalInterval = TimeSpan.FromSeconds(45);

    static readonly TimeSpan AgeShownFrom = TimeSpan.FromSeconds(1);

    const string Examples = """
        primacy explain orders
            Show the present observations of orders, the conclusions from them, and missing evidence.
        primacy explain orders --at 03:12
            Analyze the observations of 03:12 UTC today again.
        primacy explain orders --at -15m --output json
            Print those of 15 minutes ago as JSON.
        primacy explain orders --at 2026-03-01T03:12:00Z --state /var/lib/primacy
            Read them from the journal, without a running service.
        """;

    public static Command Create(CliServices services)
    {
        var at = AtOption(services.Time);
        return new CliCommand("explain", "Explain the verdict on a cluster, now or at an earlier time.", Examples)
        {
            Arguments = { SharedOptions.Cluster },
            Options = { at, ServiceConnection.Options, State, SharedOptions.Output },
            Action = new CommandAction(call => RunAsync(call, call.GetValue(at)), services),
        };
    }

    static Option<DateTimeOffset?> AtOption(TimeProvider time) =>
        new("--at")
        {
            Description = $"Explain the verdict at this time: {Instant.Forms}.",
            HelpName = "TIME",
            CustomParser = result =>
            {
                var text = result.Tokens[0].Value;
                var parsed = Instant.Parse(text, time.GetUtcNow());
                if (parsed is null)
                    result.AddError($"--at must be a time such as {Instant.Forms}, got '{text}'");
                return parsed;
            },
        };

    static Task<int> RunAsync(CommandCall call, DateTimeOffset? at)
    {
        var cluster = call.GetRequiredValue(SharedOptions.Cluster);
        if (call.GetValue(State) is { } directory)
            return Task.FromResult(Read(call, directory, cluster, at ?? call.Time.GetUtcNow()));
        var query = at is { } then
            ? $"?at={then.UtcDateTime.ToString("yyyy-MM-dd'T'HH:mm:ss.fffffff'Z'", CultureInfo.InvariantCulture)}"
            : "";
        var path = $"/api/v1/clusters/{Uri.EscapeDataString(cluster)}/explanation{query}";
        return call.Api.ShowAsync(path, ApiJson.Readable.ExplanationReport, Write);
    }

    /// <summary>Explains a verdict from the journal, without a service.</summary>
    static int Read(CommandCall call, string directory, string cluster, DateTimeOffset at)
    {
        try
        {
            var past = JournalReader.ViewAt(directory, cluster, at);
            if (past.View is not { } view)
                return call.Fail(past.ExplainMissing(cluster, at));
            var report = ExplanationReport.From(view, ClusterPolicy.Default.Analysis, at);
            call.Show(report, ApiJson.Readable.ExplanationReport, Write);
            return ExitCodes.Success;
        }
        catch (JournalException fault)
        {
            return call.Fail(fault.Message);
        }
    }

    static void Write(ConsoleOutput screen, ExplanationReport report)
    {
        screen.Paragraph($"{report.Cluster}: {report.State.Headline}");
        screen.Headline(
            report.State.Severity ?? report.Severity,
            $" - {report.State.Verdict ?? report.Verdict} at {Utc(report.At)}"
        );
        if (report.AskedFor - report.At is { } age && age > AgeShownFrom)
            screen.Paragraph(
                $"Stored {HumanReadable.Elapsed(age)} before {Utc(report.AskedFor!.Value)}"
                    + (age > JournalInterval ? ": the service was down, or could not write the journal." : ".")
            );
        screen.Tree("Conclusions", report.Follows);
        if (report.Missing.Count > 0)
            screen.Tree("Missing evidence", report.Missing);
        screen.Tree("Observations", report.Seen);
        if (report is { AskedFor: null, State: { } state })
            screen.Next(state.Next, state.Command);
    }

    static string Utc(DateTimeOffset time) =>
        time.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss.fff 'UTC'", CultureInfo.InvariantCulture);
}
