using System.CommandLine;
using Primacy.Analysis;
using Primacy.Configuration;

namespace Primacy.Cli;

/// <summary><c>primacy config check</c> prints all errors of a configuration file.</summary>
internal static class ConfigCommand
{
    static readonly Argument<string?> File = new("FILE")
    {
        Description =
            "The configuration file, in YAML. Default: ~/.config/primacy/primacy.yaml if it exists and you are not "
            + "root, else /etc/primacy/primacy.yaml.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    static readonly Option<bool> Connect = new("--connect")
    {
        Description = "Also try the alerts, the access to rows, the fence and the rejoin.",
    };

    static readonly Option<string?> Directory = new("--dir")
    {
        Description = "Start the file's relative paths here. Default: the file's directory.",
        HelpName = "DIR",
    };

    const string Examples = """
        primacy config check
            Check the installed file.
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
                Options = { Connect, Directory },
                Action = new CommandAction(CheckAsync, services),
            },
        };

    /// <summary>Returns the file that <c>init</c> has written for this user, else that of the system.</summary>
    public static string FindInstalledFile(ProcessEnvironment environment)
    {
        var own = Path.Combine(environment.HomeDirectory, ".config/primacy/primacy.yaml");
        return !environment.IsRoot && environment.FileExists(own) ? own : "/etc/primacy/primacy.yaml";
    }

    static async Task<int> CheckAsync(CommandCall call)
    {
        var path = call.GetValue(File) ?? FindInstalledFile(call.Services.Environment);
        if (call.Load(new() { ConfigFile = path, ConfigDirectory = call.GetValue(Directory) }) is not { } options)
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
