using System.CommandLine;
using Primacy.Analysis;
using Primacy.Configuration;

namespace Primacy.Cli;

/// <summary><c>primacy config check</c> prints all errors of a configuration file.</summary>
internal static class ConfigCommand
{
    static readonly Argument<string> File = new("FILE") { Description = "The configuration file, in YAML." };

    static readonly Option<bool> Connect = new("--connect")
    {
        Description = "Also try the alerts, the access to rows, the fence and the rejoin.",
    };

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy config check primacy.yaml
            Print every error with its line and column. Exit with 0 if there are none, else with 1.
        primacy config check --connect /etc/primacy/primacy.yaml
            Also print a checklist. Receivers get the end of a test incident, which pages no one.
        """
    );

    static readonly HelpSection Smallest = new(
        "Minimal file",
        """
        notify:
          - webhook: http://alerts:9093/hook
        clusters:
          - name: orders
            connection: host=db1,db2,db3 user=primacy
        """
    );

    static readonly HelpSection Keys = new(
        "Keys",
        "'primacy init' writes a file. The manual's reference has all keys."
    );

    public static Command Create(CliServices services)
    {
        var check = new CliCommand("check", "Validate a configuration file.", Examples, Smallest, Keys)
        {
            File,
            Connect,
        };
        check.SetAction((arguments, cancellation) => CheckAsync(arguments, services, cancellation));
        return new CliCommand("config", "Validate configuration files.", Examples) { check };
    }

    static async Task<int> CheckAsync(ParseResult arguments, CliServices services, CancellationToken cancellation)
    {
        var path = arguments.GetRequiredValue(File);
        var settings = new CommandLineSettings { ConfigFile = path };
        if (services.Load(settings, arguments.InvocationConfiguration.Error) is not { } options)
            return ExitCodes.Failed;
        var instances = options.Clusters.Sum(c => c.Instances.Count);
        arguments.InvocationConfiguration.Output.WriteLine(
            $"{path} is valid: {HumanReadable.Count(options.Clusters.Count, "cluster")}, "
                + $"{HumanReadable.Count(instances, "instance")}"
        );
        var screen = new ConsoleOutput(arguments.InvocationConfiguration.Output);
        if (options is { Webhooks: [], Notifications.Receivers.Count: 0 } && !arguments.GetValue(Connect))
            arguments.InvocationConfiguration.Error.WriteLine($"primacy: {path}: {SetupChecklist.NoReceiver}");
        if (!arguments.GetValue(Connect))
            return ExitCodes.Success;
        if (options.Kubernetes is not null)
            screen.Line(
                "Clusters in Kubernetes are not checked here. List them with 'primacy discover', and check each with "
                    + "'primacy plan CLUSTER --readiness'."
            );
        var isReady = await new SetupChecklist(screen, options, services.Time).RunAsync(
            firesAlert: false,
            cancellation
        );
        return isReady ? ExitCodes.Success : ExitCodes.Failed;
    }
}
