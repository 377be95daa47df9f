using System.CommandLine;
using System.Globalization;
using System.Text.Json;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy incidents</c> lists the incidents of a running service.</summary>
internal static class IncidentsCommand
{
    /// <summary>On a narrower terminal, the other columns of the table leave no room for the summary.</summary>
    const int TableColumnsMin = 160;

    /// <summary>Hidden, because the help of a subcommand would list it as an argument of its own.</summary>
    static readonly Argument<string?> Cluster = new("CLUSTER")
    {
        Arity = ArgumentArity.ZeroOrOne,
        Hidden = true,
        Validators = { SharedOptions.RejectOptions },
    };

    static readonly Option<bool> All = new("--all") { Description = "Include resolved incidents." };

    const string Examples = """
        primacy incidents
            List open incidents.
        primacy incidents orders
            List the open incidents of the cluster orders.
        primacy incidents --all --output json
            List all incidents as JSON.
        primacy incidents show orders
            Show the timeline of an incident of orders.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("incidents", "List the incidents of a running service.", Examples)
        {
            Arguments = { Cluster },
            Options = { ServiceConnection.Options, All, SharedOptions.Output },
            Subcommands = { IncidentsShowCommand.Create(services) },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var path = call.GetValue(All) ? "/api/v1/incidents?all=true" : "/api/v1/incidents";
        var name = call.GetValue(Cluster);
        if (name is not null)
            path += $"{(call.GetValue(All) ? '&' : '?')}cluster={Uri.EscapeDataString(name)}";
        if (await call.Api.GetAsync(path, ApiJson.Compact.IReadOnlyListIncidentReport) is not { } incidents)
            return ExitCodes.Failed;
        // "No incidents" would be a false all-clear for a misspelt name. A removed cluster may still have some.
        if (incidents is [] && name is not null && await ClusterSelection.ReadAsync(call, name, call.Error) is null)
            return ExitCodes.Failed;
        call.Show(incidents, ApiJson.Readable.IReadOnlyListIncidentReport, Write);
        return ExitCodes.Success;
    }

    public static void Write(ConsoleOutput screen, IReadOnlyList<IncidentReport> incidents)
    {
        if (incidents.Count == 0)
            screen.Line("No incidents.");
        else if (screen.Columns < TableColumnsMin)
            WriteList(screen, incidents);
        else
            screen.Table(
                ["PHASE", "CLUSTER", "VERDICT", "SINCE (UTC)", "RESOLVED (UTC)", "MUTED", "SUMMARY"],
                incidents.Select(Row)
            );
    }

    static void WriteList(ConsoleOutput screen, IReadOnlyList<IncidentReport> incidents)
    {
        foreach (var (index, incident) in incidents.Index())
        {
            if (index > 0)
                screen.Line();
            WriteHeading(screen, incident);
            screen.Paragraph(incident.Summary, "  ");
            if (incident.Muted is { } mute)
                screen.Paragraph($"Muted: {mute.Kind} by {mute.By} until {Time(mute.Until)} UTC.", "  ");
        }
    }

    static void WriteHeading(ConsoleOutput screen, IncidentReport incident)
    {
        screen.Headline(incident.Phase, $" - {incident.Cluster}: {incident.Verdict}");
        var end = incident.ResolvedAt is { } resolved ? $" until {Time(resolved)}" : "";
        screen.Line($"  Since {Time(incident.Since)}{end} UTC.");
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

    static readonly Option<string> Output = SharedOptions.OutputOption("text", "markdown", "json");

    const string Examples = """
        primacy incidents show orders
            Show the timeline of the most severe open incident of orders, or else of its latest.
        primacy incidents show orders/multiple-primaries/20260301T031200.000Z --output markdown > report.md
            Write a post-mortem report. 'primacy incidents --all -o json' shows the keys.
        primacy explain orders --at 2026-03-01T03:12:05Z
            Show the evidence at a time in the timeline.
        """;

    public static Command Create(CliServices services) =>
        new CliCommand("show", "Show the timeline of an incident, open or resolved.", Examples)
        {
            Arguments = { Incident },
            Options = { ServiceConnection.Options, Output },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        if (await KeyAsync(call) is not { } key)
            return ExitCodes.Failed;
        var path = $"/api/v1/incidents/{Uri.EscapeDataString(key)}/report";
        var format = call.GetValue(Output);
        if (format == "markdown")
        {
            var text = await call.Api.RequestTextAsync(ServiceRequest.Get($"{path}.md"));
            call.Output.Write(text);
            return text is null ? ExitCodes.Failed : ExitCodes.Success;
        }
        if (await call.Api.GetAsync(path, ApiJson.Compact.IncidentTimelineReport) is not { } timeline)
            return ExitCodes.Failed;
        if (format == "json")
            call.Output.WriteLine(JsonSerializer.Serialize(timeline, ApiJson.Readable.IncidentTimelineReport));
        else
            Write(call.Screen, timeline);
        return ExitCodes.Success;
    }

    /// <summary>Returns the key of the incident; null after printing an error, when there is none.</summary>
    static async Task<string?> KeyAsync(CommandCall call)
    {
        var name = call.GetRequiredValue(Incident);
        if (name.Contains('/', StringComparison.Ordinal))
            return name;
        // The open incidents first; only if there are none, the latest resolved one.
        var path = $"/api/v1/incidents?cluster={Uri.EscapeDataString(name)}";
        foreach (var filter in (string[])["", "&state=all&limit=1"])
        {
            if (await call.Api.GetAsync(path + filter, ApiJson.Compact.IReadOnlyListIncidentReport) is not { } found)
                return null;
            // A split brain usually comes with warnings, which matter less.
            var candidates = found
                .OrderByDescending(one => one.Severity == "critical")
                .ThenByDescending(one => one.Phase == "firing");
            if (candidates.FirstOrDefault() is { } one)
                return one.Key;
        }
        call.Report($"no incident of a cluster '{name}' is recorded");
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
        screen.Sentences(ConsoleOutput.Sanitize(timeline.Headline ?? incident.Summary));
        screen.Section("Summary:", [.. (timeline.Summary ?? []).Select(line => $"{line.Name}: {line.Text}")]);
        screen.Commands("To list each lost row, and what became of it:", timeline.ReportCommands ?? []);
        screen.Commands("Other incidents of this event:", [.. (timeline.Incidents ?? []).Except([incident.Key])]);
        screen.Line();
        screen.Table(["TIME (UTC)", "KIND", "EVENT"], timeline.Moments.Select(Row));
        foreach (var gap in timeline.Gaps)
            screen.Sentences(gap);
    }

    static string[] Row(TimelineEntryReport entry) =>
        [
            entry.At.UtcDateTime.ToString("yyyy-MM-dd HH:mm:ss.fff", CultureInfo.InvariantCulture),
            entry.Kind,
            ConsoleOutput.MultilineCell(entry.Details.Prepend(entry.Text)),
        ];

    static string Time(DateTimeOffset at) => IncidentsCommand.Time(at);
}
