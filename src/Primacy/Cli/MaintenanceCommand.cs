using System.CommandLine;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy maintenance</c> manages maintenance windows.</summary>
internal static class MaintenanceCommand
{
    const string Path = "/api/v1/maintenance";

    const string Examples = """
        primacy maintenance add orders --for 2h --comment 'minor upgrade'
            Start a window now. Alerts for multiple primaries are still sent, as these are never planned.
        primacy maintenance add orders --from 2026-03-01T02:00:00Z --until 2026-03-01T04:00:00Z -m patches
            Schedule a window.
        primacy maintenance list
            List windows, including the recurring ones of the configuration.
        primacy maintenance end orders
            End the windows of a cluster now; 'maintenance list' shows the ID of each one.
        """;

    static readonly MuteSubcommands<MaintenanceReport> Subcommands = new(Path, Examples)
    {
        ItemType = json => json.MaintenanceReport,
        ListType = json => json.IReadOnlyListMaintenanceReport,
        IdOf = window => window.Id,
        // Recurring windows have other IDs and are changed in the configuration.
        IsOf = (window, cluster) => window.Cluster == cluster && Guid.TryParse(window.Id, out _),
        Columns =
        [
            ("ID", window => window.Id),
            ("STATE", window => window.State),
            ("CLUSTER", window => window.Cluster),
            ("FROM (UTC)", window => IncidentsCommand.Time(window.From)),
            ("UNTIL (UTC)", window => IncidentsCommand.Time(window.Until)),
            ("BY", window => window.By),
            ("REASON", window => window.Reason),
        ],
    };

    public static Command Create(CliServices services) =>
        new CliCommand("maintenance", "Schedule maintenance windows, which mute notifications.", Examples)
        {
            Subcommands.Add(services, "Schedule a maintenance window for a cluster.", SharedOptions.Cluster, AddAsync),
            Subcommands.List(services, "List maintenance windows.", "No maintenance windows."),
            Subcommands.End(
                services,
                "end",
                "End maintenance windows now.",
                "The IDs of the windows, or names of clusters."
            ),
        };

    static Task<int> AddAsync(CommandCall call, MuteTimeOptions times)
    {
        var body = new MaintenanceBody
        {
            Cluster = call.GetRequiredValue(SharedOptions.Cluster),
            From = times.GetStart(call),
            Until = times.GetEnd(call),
            Reason = call.GetRequiredValue(SharedOptions.MuteComment),
        };
        return call.Api.ShowAsync(
            ServiceRequest.Send(HttpMethod.Post, Path, body, ApiJson.Compact.MaintenanceBody),
            ApiJson.Readable.MaintenanceReport,
            (screen, window) => screen.Line($"{window.Id} until {IncidentsCommand.Time(window.Until)} UTC")
        );
    }
}
