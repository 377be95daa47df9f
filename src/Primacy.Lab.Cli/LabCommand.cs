using System.CommandLine;
using System.ComponentModel;
using System.Globalization;
using System.Net.Sockets;
using System.Text.Json;
using Npgsql;
using Primacy.Cli;
using Primacy.Lab.Binaries;
using Primacy.Lab.Networking;
using Primacy.Lab.Registry;
using Primacy.Wal;
using Spectre.Console;

namespace Primacy.Lab.Cli;

/// <summary><c>primacy lab</c> runs real PostgreSQL servers on this machine and injects faults.</summary>
internal static partial class LabCommand
{
    const string ProxyCommandName = "proxy";
    const string ProxyNetwork = "proxy";
    const string NamespaceNetwork = "namespaces";

    static readonly Option<string> Name = new("--name")
    {
        Description = "The name of the lab. Labs with different names run side by side.",
        HelpName = "NAME",
        DefaultValueFactory = _ => "default",
        Recursive = true,
    };

    const string Examples = """
        primacy lab split-brain                   demonstrate the repair of a split brain
        primacy lab lost-commits                  demonstrate the rescue of commits after a failover
        primacy lab up                            start a primary (1) and two standbys (2, 3)
        primacy lab promote 2                     promote 2 beside 1, which causes a split brain
        primacy lab rejoin 2                      make 2 a standby of the remaining primary again
        primacy lab partition 1                   disconnect 1 from clients and other servers
        primacy lab up --name old --postgres 13   start another lab with PostgreSQL 13
        primacy lab down                          stop the lab and delete its data
        primacy lab kubernetes --break            cause a split brain in a Kubernetes cluster
        """;

    static readonly HelpSection Servers = new(
        "Servers",
        """
        The servers are local processes of an unprivileged account, connected by streaming replication. An
        installed PostgreSQL is used, or else one is downloaded; PRIMACY_LAB_POSTGRES sets its bin directory.
        """
    );

    /// <summary>Returns a command line that has only <c>lab</c>, so that help and errors name 'primacy lab'.</summary>
    public static RootCommand CreateRoot() => CommandLine.CreateRoot(Create());

    public static Command Create() =>
        new CliCommand(LabProgram.CommandName, LabProgram.Description, Examples, Servers)
        {
            Options = { Name },
            Subcommands =
            {
                DemoCommands.CreateSplitBrain(Name),
                DemoCommands.CreateLostCommits(Name),
                CreateUp(),
                CreateStatus(),
                CreateFaults(),
                CreateDown(),
                CreateKubernetes(),
                CreateProxy(),
            },
        };

    /// <summary>Attaches to the lab given by <c>--name</c> before the action runs.</summary>
    static CommandAction LabAction(Func<LabCluster, CommandCall, Task> action) =>
        GuardedAction(async call =>
        {
            var name = call.GetRequiredValue(Name);
            await using var lab = await LabCluster.AttachAsync(
                name,
                baseDirectory: null,
                TimeProvider.System,
                call.Cancellation
            );
            await action(lab, call);
        });

    static CommandAction GuardedAction(Func<CommandCall, Task> action) =>
        new(async call =>
        {
            try
            {
                await action(call);
                return ExitCodes.Success;
            }
            catch (OperationCanceledException) when (call.Cancellation.IsCancellationRequested)
            {
                return ExitCodes.Interrupted;
            }
            catch (Exception failure) when (IsExpected(failure))
            {
                return call.Fail(failure.Message);
            }
        });

    /// <summary>Faults of the machine, the file system or a server. Anything else is a bug.</summary>
    static bool IsExpected(Exception failure) =>
        failure is LabException or NpgsqlException or IOException or UnauthorizedAccessException or Win32Exception;

    public static Option<int?> PostgresOption() =>
        new("--postgres")
        {
            Description =
                $"Use this major version of PostgreSQL, {WalFormat.Supported}. "
                + $"Default: the newest installed one, else {PostgresSource.DownloadedMajor}.",
            HelpName = "MAJOR",
        };

    static Command CreateUp()
    {
        var instances = new Option<int>("--instances")
        {
            Description =
                $"Start this number of servers, 1 to {LabOptions.InstancesMax}. The first one is the primary.",
            HelpName = "COUNT",
            DefaultValueFactory = _ => 3,
        };
        var postgres = PostgresOption();
        var network = new Option<string>("--network")
        {
            Description =
                "Connect the servers through a proxy, or put each into its own network namespace, which requires root "
                + "and allows 'cut'.",
            DefaultValueFactory = _ => ProxyNetwork,
        };
        network.AcceptOnlyFromAmong(ProxyNetwork, NamespaceNetwork);
        return new Command("up", "Start a lab that runs until 'primacy lab down'.")
        {
            Options = { instances, postgres, network },
            Action = GuardedAction(async call =>
            {
                var options = new LabOptions
                {
                    Name = call.GetRequiredValue(Name),
                    Instances = call.GetValue(instances),
                    PostgresMajor = call.GetValue(postgres),
                    Network =
                        call.GetValue(network) == NamespaceNetwork ? LabNetworkKind.Namespaces : LabNetworkKind.Proxy,
                    ProxyCommand = [.. LabProgram.CommandOf(LabProgram.Name), ProxyCommandName],
                };
                var progress = new ConsoleProgress(call.Error);
                await using var lab = await LabCluster.StartAsync(options, progress, call.Cancellation);
                await lab.CreateShopAsync(primary: 1, call.Cancellation);
                await lab.RunInitAsync(DemoService.Executable, LabCluster.MonitorRole, call.Cancellation);
                lab.Keep();
                Show(call.Output, await lab.StatusAsync(call.Cancellation));
            }),
        };
    }

    static Command CreateDown() =>
        new("down", "Stop a lab and delete its data.")
        {
            Action = LabAction(
                async (lab, call) =>
                {
                    await lab.RemoveAsync(call.Cancellation);
                    call.Output.WriteLine($"The lab '{lab.Name}' is removed.");
                }
            ),
        };

    static Command CreateStatus()
    {
        var output = new Option<string>("--output")
        {
            Description = "Select the output format.",
            DefaultValueFactory = _ => "text",
        };
        output.AcceptOnlyFromAmong("text", "json");
        return new Command("status", "Show role, timeline, WAL position, port and state of each server.")
        {
            Options = { output },
            Action = LabAction(
                async (lab, call) =>
                {
                    var status = await lab.StatusAsync(call.Cancellation);
                    if (call.GetValue(output) == "text")
                        Show(call.Output, status);
                    else
                        call.Output.WriteLine(JsonSerializer.Serialize(status, LabJson.Default.LabStatus));
                }
            ),
        };
    }

    static void Show(TextWriter output, LabStatus status)
    {
        var console = AnsiConsole.Create(new AnsiConsoleSettings { Out = new AnsiConsoleOutput(output) });
        var table = new Table().RoundedBorder();
        foreach (var column in (string[])["", "instance", "role", "timeline", "LSN", "port", "state"])
            table.AddColumn(column);
        foreach (var instance in status.Instances)
            table.AddRow(
                Number(instance.Number),
                instance.Name,
                Markup.Escape(RoleOf(instance)),
                instance.Timeline is { } timeline ? Number(timeline) : "–",
                instance.Lsn ?? "–",
                Number(instance.Port),
                StateOf(instance)
            );
        console.MarkupLineInterpolated($"Lab [bold]{status.Name}[/], PostgreSQL {status.PostgresVersion}");
        console.Write(table);
        if (!status.IsProxyRunning)
            output.WriteLine(
                "The proxy is not running, so the servers are unreachable. 'primacy lab heal 1' restarts it."
            );
        output.WriteLine($"Monitor: PGPASSFILE={status.PasswordFile} primacy watch '{status.Conninfo}'");
    }

    static string RoleOf(InstanceStatus instance) =>
        instance switch
        {
            { IsPrimary: true } => "primary",
            { IsPrimary: false, IsStreaming: true } => $"standby of {instance.Upstream}",
            { IsPrimary: false, Upstream: { } upstream } => $"standby, not streaming from {upstream}",
            { IsPrimary: false } => "standby without upstream",
            _ => "–",
        };

    static string StateOf(InstanceStatus instance)
    {
        var state = instance.State switch
        {
            InstanceState.Down => "[red]down[/]",
            InstanceState.Frozen => "[blue]frozen[/]",
            InstanceState.Starting => "[yellow]starting[/]",
            _ => "[green]running[/]",
        };
        return instance.IsPartitioned ? $"{state}, [red]partitioned[/]" : state;
    }

    static string Number(int number) => number.ToString(CultureInfo.InvariantCulture);

    /// <summary>The process that <c>lab up</c> leaves running. Hidden, because users never call it.</summary>
    static Command CreateProxy()
    {
        var directory = new Argument<string>("DIRECTORY") { Description = "The directory of the lab." };
        return new Command(ProxyCommandName, "Run the proxy of a lab in this process.")
        {
            Hidden = true,
            Arguments = { directory },
            Action = GuardedAction(async call =>
            {
                var lab = new LabDirectory(call.GetRequiredValue(directory));
                if (!lab.Exists)
                    throw new LabException($"'{lab.Path}' is not the directory of a lab.");
                try
                {
                    await using var server = await ProxyServer.StartAsync(lab, TimeProvider.System);
                    await server.Completion.WaitAsync(call.Cancellation);
                }
                catch (SocketException unusable)
                {
                    throw new LabException($"The proxy cannot start: {unusable.Message}", unusable);
                }
            }),
        };
    }
}

/// <summary>
/// Prints each step immediately and in order, unlike the framework's Progress, which posts to other threads.
/// </summary>
internal sealed class ConsoleProgress(TextWriter writer) : IProgress<string>
{
    public void Report(string value) => writer.WriteLine($"{value} …");
}
