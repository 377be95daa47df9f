using System.CommandLine;
using Npgsql;
using Primacy.Cli;

namespace Primacy.Lab.Cli;

/// <summary>The commands that cause an incident on real servers, and show how Primacy handles it.</summary>
internal static class DemoCommands
{
    const string SplitExamples = """
        primacy lab split-brain                 run the demonstration, in under a minute
        primacy lab split-brain --keep          keep the servers and the web UI running afterwards
        primacy lab split-brain --postgres 13   use PostgreSQL 13
        """;

    static readonly HelpSection SplitSteps = new(
        "Steps",
        """
        Three PostgreSQL servers and a Primacy service with 'repair: protect' are started. Server 1 is killed, server
        2 takes over, and server 1 returns as a primary, with clients that still use it. Primacy detects the split,
        fences server 1, saves the rows that only it has, and makes it a standby, all automatically. Then
        'primacy recover' puts those rows on server 2. All servers and files are removed at the end.
        """
    );

    const string LossExamples = """
        primacy lab lost-commits              run the demonstration, in under a minute
        primacy lab lost-commits --catch-up   show the same failover with nothing to merge
        primacy lab lost-commits --keep       keep the servers and the web UI running afterwards
        """;

    static readonly HelpSection LossSteps = new(
        "Steps",
        """
        Three PostgreSQL servers and a Primacy service are started. The standbys fall behind, server 1 is killed, and
        server 2 takes over without three orders. One customer orders again. Primacy saves the orders, and raises an
        alert. 'primacy recover' asks about the repeated order, and puts the other two on server 2; the demonstration
        types the answers. The servers are removed at the end. An HTML report of the loss stays, and its path is shown.
        """
    );

    static readonly Option<bool> CatchUp = new("--catch-up")
    {
        Description = "Give the standby the missing commits before its promotion.",
    };

    public static Command CreateSplitBrain(Option<string> name) =>
        Complete(
            new("split-brain", "Demonstrate the detection and repair of a split brain.", SplitExamples, SplitSteps),
            name,
            LabClients.PrepareAsync,
            (demo, _) => new SplitBrainDemo(demo).RunAsync()
        );

    public static Command CreateLostCommits(Option<string> name) =>
        Complete(
            new("lost-commits", "Demonstrate the rescue of commits that a failover has lost.", LossExamples, LossSteps)
            {
                CatchUp,
            },
            name,
            DemoShop.PrepareAsync,
            (demo, call) => new LostCommitsDemo(demo, call.GetValue(CatchUp)).RunAsync()
        );

    static CliCommand Complete(
        CliCommand command,
        Option<string> name,
        ShopSetup prepare,
        Func<Demo, CommandCall, Task> story
    )
    {
        var postgres = LabCommand.PostgresOption();
        var keep = new Option<bool>("--keep")
        {
            Description = "Keep the servers and the service running until Ctrl-C.",
        };
        command.Options.Add(postgres);
        command.Options.Add(keep);
        command.Action = new CommandAction(call =>
        {
            var options = new LabOptions
            {
                // With the process ID, several demonstrations can run side by side.
                Name = call.Arguments.GetResult(name) is { Implicit: false }
                    ? call.GetRequiredValue(name)
                    : $"{command.Name}-{Environment.ProcessId}",
                PostgresMajor = call.GetValue(postgres),
            };
            return RunAsync(call, options, prepare, demo => story(demo, call), call.GetValue(keep));
        });
        return command;
    }

    static async Task<int> RunAsync(
        CommandCall call,
        LabOptions options,
        ShopSetup prepare,
        Func<Demo, Task> story,
        bool isKept
    )
    {
        var output = new DemoOutput(call.Output, TimeProvider.System);
        try
        {
            await using var demo = await Demo.StartAsync(output, options, prepare, call.Cancellation);
            await story(demo);
            if (isKept)
                await demo.KeepRunningAsync();
            return ExitCodes.Success;
        }
        catch (OperationCanceledException) when (call.Cancellation.IsCancellationRequested)
        {
            // Ctrl-C is a regular way to end the demonstration. Its servers are already removed.
            return isKept ? ExitCodes.Success : ExitCodes.Interrupted;
        }
        catch (Exception fault) when (fault is LabException or IOException or TimeoutException or NpgsqlException)
        {
            return call.Fail(fault.Message);
        }
    }
}
