using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy incidents</c> lists the incidents of a running service.</summary>
internal static class IncidentsCommand
{
    static readonly Option<bool> All = new("--all") { Description = "Include resolved incidents." };

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy incidents
            List open incidents.
        primacy incidents --all --output json
            List all incidents as JSON.
        primacy incidents show orders
            Show the timeline of an incident of orders.
        """
    );

    public static Command Create()
    {
        var command = new CliCommand("incidents", "List the incidents of a running service.", Examples)
        {
            ServiceConnection.Options,
            All,
            SharedOptions.Output,
            IncidentsShowCommand.Create(),
        };
        command.SetAction(RunAsync);
        return command;
    }

    static Task<int> RunAsync(ParseResult arguments, CancellationToken cancellation) =>
        ServiceClient.ShowAsync(
            arguments,
            arguments.GetValue(All) ? "/api/v1/incidents?all=true" : "/api/v1/incidents",
            json => json.IReadOnlyListIncidentReport,
            Write,
            cancellation
        );

    static void Write(ConsoleOutput screen, IReadOnlyList<IncidentReport> incidents)
    {
        if (incidents.Count == 0)
            screen.Line("No incidents.");
        else
            screen.Table(
                ["PHASE", "CLUSTER", "VERDICT", "SINCE (UTC)", "RESOLVED (UTC)", "MUTED", "SUMMARY"],
                incidents.Select(Row)
            );
    }

    static string[] Row(IncidentReport incident) =>
        [
            incident.Phase,
            incident.Cluster,
            incident.Verdict,
            Time(incident.Since),
            incident.ResolvedAt is { } resolved ? Time(resolved) : "-",
            incident.Muted is { } mute ? $"{mute.Kind} by {mute.By} until {Time(mute.Until)}" : "-",
            incident.Summary,
        ];

    public static string Time(DateTimeOffset at) =>
        at.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss", CultureInfo.InvariantCulture);
}

/// <summary><c>primacy incidents show</c> prints the timeline of an incident.</summary>
internal static class IncidentsShowCommand
{
    static readonly Argument<string> Incident = new("INCIDENT")
    {
        Description = "The key of an incident, or a cluster: its most severe open incident, else its latest.",
    };

    static readonly Option<string> Output = SharedOptions.OneOf(
        "Select the output format.",
        "text",
        "markdown",
        "json"
    );

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy incidents show orders
            Show the timeline of the most severe open incident of orders, or else of its latest.
        primacy incidents show orders/multiple-primaries/20260301T031200.000Z --output markdown > report.md
            Write a post-mortem report. 'primacy incidents --all -o json' shows the keys.
        primacy explain orders --at 2026-03-01T03:12:05Z
            Show the evidence at a time in the timeline.
        """
    );

    public static Command Create()
    {
        var command = new CliCommand("show", "Show the timeline of an incident, open or resolved.", Examples)
        {
            Incident,
            ServiceConnection.Options,
            Output,
        };
        command.SetAction(RunAsync);
        return command;
    }

    static async Task<int> RunAsync(ParseResult arguments, CancellationToken cancellation)
    {
        if (await KeyAsync(arguments, cancellation) is not { } key)
            return ExitCodes.Failed;
        var path = $"/api/v1/incidents/{Uri.EscapeDataString(key)}/report";
        var output = arguments.InvocationConfiguration.Output;
        var format = arguments.GetValue(Output);
        if (format == "markdown")
        {
            var text = await ServiceClient.RequestTextAsync(arguments, ServiceRequest.Get($"{path}.md"), cancellation);
            output.Write(text);
            return text is null ? ExitCodes.Failed : ExitCodes.Success;
        }
        var (request, type) = (ServiceRequest.Get(path), ApiJson.Compact.IncidentTimelineReport);
        if (await ServiceClient.RequestAsync(arguments, request, type, cancellation) is not { } timeline)
            return ExitCodes.Failed;
        if (format == "json")
            output.WriteLine(JsonSerializer.Serialize(timeline, ApiJson.Readable.IncidentTimelineReport));
        else
            Write(new ConsoleOutput(output), timeline);
        return ExitCodes.Success;
    }

    /// <summary>Returns the key of the incident; null after printing an error, when there is none.</summary>
    static async Task<string?> KeyAsync(ParseResult arguments, CancellationToken cancellation)
    {
        var name = arguments.GetRequiredValue(Incident);
        if (name.Contains('/', StringComparison.Ordinal))
            return name;
        // The open incidents first; only if there are none, the latest resolved one.
        var path = $"/api/v1/incidents?cluster={Uri.EscapeDataString(name)}";
        var type = ApiJson.Compact.IReadOnlyListIncidentReport;
        foreach (var filter in (string[])["", "&state=all&limit=1"])
        {
            var request = ServiceRequest.Get(path + filter);
            if (await ServiceClient.RequestAsync(arguments, request, type, cancellation) is not { } found)
                return null;
            // A split brain usually comes with warnings, which matter less.
            var candidates = found
                .OrderByDescending(one => one.Severity == "critical")
                .ThenByDescending(one => one.Phase == "firing");
            if (candidates.FirstOrDefault() is { } one)
                return one.Key;
        }
        arguments.InvocationConfiguration.Error.WriteLine($"primacy: no incident of a cluster '{name}' is recorded");
        return null;
    }

    static void Write(ConsoleOutput screen, IncidentTimelineReport timeline)
    {
        var incident = timeline.Incident;
        screen.Headline(
            incident.Phase,
            $" - {incident.Cluster}: {incident.Verdict}, {incident.Severity}, since {Time(incident.Since)} UTC"
                + (incident.ResolvedAt is { } end ? $" until {Time(end)} UTC" : "")
        );
        screen.Line(ConsoleOutput.Sanitize(incident.Summary));
        screen.Line();
        screen.Table(["TIME (UTC)", "KIND", "EVENT"], timeline.Moments.Select(Row));
        foreach (var gap in timeline.Gaps)
            screen.Line(gap);
    }

    static string[] Row(TimelineEntryReport entry) =>
        [
            entry.At.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss.fff", CultureInfo.InvariantCulture),
            entry.Kind,
            ConsoleOutput.MultilineCell(entry.Details.Prepend(entry.Text)),
        ];

    static string Time(DateTimeOffset at) => IncidentsCommand.Time(at);
}
