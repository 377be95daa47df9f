using System.CommandLine;
using Primacy.Analysis;

namespace Primacy.Cli;

/// <summary><c>primacy config check</c> prints all errors of a configuration file.</summary>
internal static class ConfigCommand
{
    static readonly Argument<string> File = new("FILE") { Description = "The configuration file, in YAML." };

    static readonly Option<bool> Connect = new("--connect")
    {
        Description = "Also try the alerts, the access to rows, the fence and the rejoin.",
    };

    const string Examples = """
        primacy config check primacy.yaml
            Print every error with its line and column. Exit with 0 if there are none, else with 1.
        primacy config check --connect /etc/primacy/primacy.yaml
            Also print a checklist. Receivers get the end of a test incident, which pages no one.
        """;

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

    public static Command Create(CliServices services) =>
        new CliCommand("config", "Validate configuration files.", Examples)
        {
            new CliCommand("check", "Validate a configuration file.", Examples, Smallest, Keys)
            {
                Arguments = { File },
                Options = { Connect },
                Action = new CommandAction(CheckAsync, services),
            },
        };

    static async Task<int> CheckAsync(CommandCall call)
    {
        var path = call.GetRequiredValue(File);
        if (call.Load(new() { ConfigFile = path }) is not { } options)
            return ExitCodes.Failed;
        var clusters = HumanReadable.Count(options.Clusters.Count, "cluster");
        var instances = HumanReadable.Count(options.Clusters.Sum(c => c.Instances.Count), "instance");
        call.Output.WriteLine($"{path} is valid: {clusters}, {instances}");
        if (options is { Webhooks: [], Notifications.Receivers.Count: 0 } && !call.GetValue(Connect))
            call.Report($"{path}: {SetupChecklist.NoReceiver}");
        if (!call.GetValue(Connect))
            return ExitCodes.Success;
        if (options.Kubernetes is not null)
            call.Screen.Line(
                "Clusters in Kubernetes are not checked here. List them with 'primacy discover', and check each with "
                    + "'primacy plan CLUSTER --readiness'."
            );
        var checklist = new SetupChecklist(call.Screen, options, path, call.Time);
        return await checklist.RunAsync(firesAlert: false, call.Cancellation) ? ExitCodes.Success : ExitCodes.Failed;
    }
}
