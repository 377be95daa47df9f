using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy ack</c> acknowledges an incident.</summary>
internal static class AckCommand
{
    static readonly Argument<string> Incident = new("INCIDENT")
    {
        Description = "The name of a cluster, for all its open incidents, or the key of one incident.",
    };

    static readonly Option<string?> Comment = new("--comment", "-m")
    {
        Description = "Describe what is being done about the incident.",
        HelpName = "TEXT",
    };

    static readonly Option<bool> Undo = new("--undo") { Description = "Remove the acknowledgement." };

    const string Examples = """
        primacy ack orders --for 2h --comment 'shutting db2 down'
            Mute the open incidents of orders for two hours, unless one gets worse. New incidents are notified.
        primacy ack orders/no-primary/20260301T031200.000Z --until 06:00 -m 'waiting for the provider'
            Acknowledge one of several incidents by its key, which 'primacy incidents -o json' shows.
        primacy ack orders --undo
            Remove the acknowledgements.
        """;

    public static Command Create(CliServices services)
    {
        var times = new MuteTimeOptions(services.Time);
        return new CliCommand("ack", "Acknowledge an incident.", Examples)
        {
            Arguments = { Incident },
            Options = { times.For, times.Until, Comment, Undo, ServiceConnection.Options, SharedOptions.Output },
            Validators = { result => Validate(result, times) },
            Action = new CommandAction(call => RunAsync(call, times), services),
        };
    }

    static void Validate(CommandResult result, MuteTimeOptions times)
    {
        if (result.GetValue(Undo))
            return;
        times.RequireEnd(result);
        if (string.IsNullOrWhiteSpace(result.GetValue(Comment)))
            result.AddError("--comment TEXT is required: describe what is being done about the incident");
    }

    static async Task<int> RunAsync(CommandCall call, MuteTimeOptions times)
    {
        var worst = ExitCodes.Success;
        var keys = await KeysAsync(call);
        foreach (var key in keys)
            worst = Math.Max(worst, await RunAsync(call, times, key));
        return keys.Count == 0 ? ExitCodes.Failed : worst;
    }

    static Task<int> RunAsync(CommandCall call, MuteTimeOptions times, string key)
    {
        var path = $"/api/v1/incidents/{Uri.EscapeDataString(key)}/acknowledgement";
        var isUndone = call.GetValue(Undo);
        var request = isUndone
            ? ServiceRequest.Delete(path, call.GetValue(Comment))
            : ServiceRequest.Send(
                HttpMethod.Put,
                path,
                new AcknowledgementBody { Why = call.GetRequiredValue(Comment)!, Until = times.GetEnd(call) },
                ApiJson.Compact.AcknowledgementBody
            );
        return call.Api.ShowAsync(
            request,
            ApiJson.Readable.AcknowledgementReport,
            (screen, acknowledgement) =>
                screen.Line(
                    isUndone
                        ? $"{acknowledgement.Incident} is no longer acknowledged"
                        : $"{acknowledgement.Incident} is acknowledged by {acknowledgement.By} until "
                            + $"{IncidentsCommand.Time(acknowledgement.Until)} UTC"
                )
        );
    }

    /// <summary>
    /// Returns the key that was given, or those of the cluster's open incidents; none after printing an error.
    /// </summary>
    static async Task<IReadOnlyList<string>> KeysAsync(CommandCall call)
    {
        var name = call.GetRequiredValue(Incident);
        if (name.Contains('/', StringComparison.Ordinal))
            return [name];
        var path = $"/api/v1/incidents?cluster={Uri.EscapeDataString(name)}";
        if (await call.Api.GetAsync(path, ApiJson.Compact.IReadOnlyListIncidentReport) is not { } open)
            return [];
        var isUndone = call.GetValue(Undo);
        string[] keys =
        [
            .. open.Where(incident => incident.Cluster == name)
                .Where(incident => !isUndone || incident.Acknowledgement is { })
                .Select(incident => incident.Key),
        ];
        if (keys.Length == 0)
            call.Report($"cluster '{name}' has no {(isUndone ? "acknowledged" : "open")} incident");
        return keys;
    }
}
