using System.CommandLine;
using Primacy.DataDirectory;
using Primacy.Export.RowComparison;
using Primacy.Notifications.Http;
using Primacy.Topology;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary>Reports the result of a rescue to a service. A rewind waits for it, so errors are only warnings.</summary>
internal sealed class RescueReport(CommandCall call) : IRescueReport
{
    const int TablesMax = 100;
    const int GapsMax = 20;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    /// <summary>Unlike the shared option, it has no default, and a wrong URL does not stop the command.</summary>
    static readonly Option<string?> Url = new("--url")
    {
        Description = "Report the result to the Primacy service at this URL. Default: $PRIMACY_URL, else none.",
        HelpName = "URL",
    };

    public static IReadOnlyList<Option> Options { get; } =
    [Url, .. ServiceConnection.Options.Except([SharedOptions.Url])];

    public ControlData? Server { get; set; }

    public Lsn? Fork { get; set; }

    public Task SendAsync(RescueResult result, string path)
    {
        Fork ??= result.Fork;
        return SendAsync(
            new(
                Path: path,
                Commits: result.Commits,
                Tables: [.. result.Tables.Take(TablesMax)],
                Gaps: [.. Gap.Describe(result.Gaps).Take(GapsMax)],
                Databases: result.Databases.Count <= TablesMax ? [.. result.Databases] : null,
                OnlyMerges: result.HasOnlyMergesOfRival ? true : null,
                Prepared: result.Prepared is [] ? null : [.. result.Prepared.Take(TablesMax)]
            )
        );
    }

    public Task SendFailureAsync(string error, string? directory) => SendAsync(new(Path: directory, Error: error));

    async Task SendAsync(RescueRequest result)
    {
        if (
            (call.GetValue(Url) ?? Environment.GetEnvironmentVariable("PRIMACY_URL")) is not [_, ..] url
            || Server is null
        )
            return;
        var body = result with
        {
            System = Server.System,
            Timeline = Server.Timeline.Value,
            Fork = Fork?.ToString(),
            Host = Environment.MachineName,
        };
        call.Report(
            await TrySendAsync(url, body)
                ? "the result is reported to the service"
                : "warning: the result is not reported to the service: check its URL and the token"
        );
    }

    async Task<bool> TrySendAsync(string url, RescueRequest body)
    {
        if (HttpUrl.Parse(url) is not { } service || service.UserInfo.Contains(':', StringComparison.Ordinal))
        {
            call.Report("the URL of the service must start with http:// or https://, and contain no password");
            return false;
        }
        // An interruption is a result, too.
        var client = new ServiceClient(new(call.Arguments, call.Services, CancellationToken.None), service);
        var request = ServiceRequest.Send(HttpMethod.Post, "/api/v1/rescues", body, ApiJson.Compact.RescueRequest);
        try
        {
            return await client.RequestTextAsync(request with { Timeout = Timeout }) is not null;
        }
        catch (Exception fault) when (fault is IOException or FormatException)
        {
            call.Report(ConsoleOutput.Sanitize(fault.Message));
            return false;
        }
    }
}
