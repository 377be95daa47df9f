using System.CommandLine;
using Primacy.Configuration;
using Primacy.Notifications;
using Primacy.Web.Api;

namespace Primacy.Cli;

/// <summary><c>primacy notify test</c> sends a test incident to notification receivers.</summary>
internal static class NotifyCommand
{
    /// <summary>Receivers may take up to 2 minutes for each of the two notifications.</summary>
    static readonly TimeSpan Timeout = TimeSpan.FromMinutes(5);

    static readonly Argument<string?> Receiver = new("RECEIVER")
    {
        Description = "The name of a receiver. Default: all receivers.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    static readonly Option<string?> Config = new("--config", "-c")
    {
        Description = "Send from here to the receivers of this configuration file, without a running service.",
        HelpName = "FILE",
    };

    const string Examples = """
        primacy notify test on-call
            Send a critical test incident, firing and resolved, from the service to one receiver. It may page.
        primacy notify test --config primacy.yaml
            Test all receivers of a file before the service uses it.
        """;

    static readonly HelpSection ExitStatus = new(
        "Exit status",
        """
        0 if every receiver accepted both notifications, otherwise 1. Silences and routes do not apply.
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand("notify", "Test notification receivers.", Examples)
        {
            new CliCommand("test", "Send a test incident to receivers.", Examples, ExitStatus)
            {
                Arguments = { Receiver },
                Options = { Config, ServiceConnection.Options, SharedOptions.Output },
                Action = new CommandAction(RunAsync, services),
            },
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        var name = call.GetValue(Receiver);
        var path = $"/api/v1/receivers/test?receiver={Uri.EscapeDataString(name ?? "")}";
        var type = ApiJson.Readable.IReadOnlyListReceiverTestReport;
        var results = call.GetValue(Config) is { } file
            ? await RunHereAsync(call, file, name)
            : await call.Api.RequestAsync(new ServiceRequest(HttpMethod.Post, path) { Timeout = Timeout }, type);
        if (results is null)
            return ExitCodes.Failed;
        call.Show(results, type, Write);
        return results.All(result => result.IsAccepted) ? ExitCodes.Success : ExitCodes.Failed;
    }

    static async Task<IReadOnlyList<ReceiverTestReport>?> RunHereAsync(CommandCall call, string file, string? name)
    {
        if (call.Load(new() { ConfigFile = file }) is not { } options)
            return null;
        var tester = new ReceiverTester(call.Time);
        tester.Use(
            [.. ReceiverNames.Named(options.Webhooks), .. options.Notifications.Receivers],
            options.Notifications.ExternalUrl
        );
        if (tester.Names.Count > 0 && await tester.RunAsync(name, Environment.UserName) is { } results)
            return [.. results.Select(ReceiverTestReport.From)];
        call.Report(
            tester.Names.Count == 0
                ? $"{file} has no receivers"
                : $"there is no receiver '{name}'.{Spelling.Suggest(name!, tester.Names)}"
        );
        return null;
    }

    static void Write(ConsoleOutput screen, IReadOnlyList<ReceiverTestReport> results) =>
        screen.Table(
            ["RECEIVER", "EVENT", "RESULT", "RESPONSE"],
            results.Select(one => new[] { one.Receiver, one.Event, one.IsAccepted ? "accepted" : "failed", one.Answer })
        );
}
