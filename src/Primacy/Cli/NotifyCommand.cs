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

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy notify test on-call
            Send a test incident, firing and resolved, from the running service to one receiver.
        primacy notify test --config primacy.yaml
            Test all receivers of a file before the service uses it.
        """
    );

    static readonly HelpSection ExitStatus = new(
        "Exit status",
        """
        0 if every receiver accepted both notifications, otherwise 1. Silences and routes do not apply.
        """
    );

    public static Command Create(CliServices services)
    {
        var test = new CliCommand("test", "Send a test incident to receivers.", Examples, ExitStatus)
        {
            Receiver,
            Config,
            ServiceConnection.Options,
            SharedOptions.Output,
        };
        test.SetAction((arguments, cancellation) => RunAsync(arguments, services, cancellation));
        return new CliCommand("notify", "Test notification receivers.", Examples) { test };
    }

    static async Task<int> RunAsync(ParseResult arguments, CliServices services, CancellationToken cancellation)
    {
        var name = arguments.GetValue(Receiver);
        var results = arguments.GetValue(Config) is { } file
            ? await RunHereAsync(arguments, services, file, name)
            : await ServiceClient.RequestAsync(
                arguments,
                new ServiceRequest(
                    HttpMethod.Post,
                    $"/api/v1/receivers/test?receiver={Uri.EscapeDataString(name ?? "")}"
                )
                {
                    Timeout = Timeout,
                },
                ApiJson.Compact.IReadOnlyListReceiverTestReport,
                cancellation
            );
        if (results is null)
            return ExitCodes.Failed;
        ServiceClient.Show(arguments, results, json => json.IReadOnlyListReceiverTestReport, Write);
        return results.All(result => result.IsAccepted) ? ExitCodes.Success : ExitCodes.Failed;
    }

    static async Task<IReadOnlyList<ReceiverTestReport>?> RunHereAsync(
        ParseResult arguments,
        CliServices services,
        string file,
        string? name
    )
    {
        var error = arguments.InvocationConfiguration.Error;
        if (services.Load(new CommandLineSettings { ConfigFile = file }, error) is not { } options)
            return null;
        var tester = new ReceiverTester(services.Time);
        tester.Use(
            [.. ReceiverNames.Named(options.Webhooks), .. options.Notifications.Receivers],
            options.Notifications.ExternalUrl
        );
        if (tester.Names.Count > 0 && await tester.RunAsync(name, Environment.UserName) is { } results)
            return [.. results.Select(ReceiverTestReport.From)];
        error.WriteLine(
            tester.Names.Count == 0
                ? $"primacy: {file} has no receivers"
                : $"primacy: there is no receiver '{name}'.{Spelling.Suggest(name!, tester.Names)}"
        );
        return null;
    }

    static void Write(ConsoleOutput screen, IReadOnlyList<ReceiverTestReport> results) =>
        screen.Table(
            ["RECEIVER", "EVENT", "RESULT", "ANSWER"],
            results.Select(one => new[] { one.Receiver, one.Event, one.IsAccepted ? "accepted" : "failed", one.Answer })
        );
}
