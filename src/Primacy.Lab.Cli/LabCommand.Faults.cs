using System.CommandLine;
using System.Globalization;
using Primacy.Cli;
using Primacy.Lab.Networking;

namespace Primacy.Lab.Cli;

internal static partial class LabCommand
{
    static Command[] CreateFaults() =>
        [
            CreateFault(
                "promote",
                "Promote a standby, even if there is another primary.",
                "is promoted.",
                (lab, number, cancellationToken) => lab.PromoteAsync(number, cancellationToken)
            ),
            CreateRejoin(),
            CreateFault(
                "kill",
                "Kill all processes of a server with SIGKILL, like a crash of its host.",
                "is killed.",
                (lab, number, cancellationToken) => lab.KillAsync(number, cancellationToken)
            ),
            CreateFault(
                "stop",
                "Stop a server (fast shutdown).",
                "is stopped.",
                (lab, number, cancellationToken) => lab.StopAsync(number, cancellationToken)
            ),
            CreateFault(
                "start",
                "Start a stopped or killed server in its former role.",
                "is started.",
                (lab, number, cancellationToken) => lab.StartAsync(number, cancellationToken)
            ),
            CreateFault(
                "freeze",
                "Suspend all processes of a server with SIGSTOP. Connections stay open without a response.",
                "is frozen.",
                (lab, number, _) =>
                {
                    lab.Freeze(number);
                    return Task.CompletedTask;
                }
            ),
            CreateFault(
                "thaw",
                "Resume a frozen server.",
                "is resumed.",
                (lab, number, _) =>
                {
                    lab.Thaw(number);
                    return Task.CompletedTask;
                }
            ),
            CreateFault(
                "partition",
                "Disconnect a server from clients and other servers. It keeps running.",
                "is partitioned.",
                (lab, number, cancellationToken) => lab.PartitionAsync(number, cancellationToken)
            ),
            CreateCut(),
            CreateFault(
                "heal",
                "Reconnect a partitioned server. Data in transit is delivered.",
                "is reconnected.",
                (lab, number, cancellationToken) => lab.HealAsync(number, cancellationToken)
            ),
        ];

    static CliCommand CreateCut()
    {
        var from = NumberArgument("FROM", "The number of the sending server, or 0 for this machine.");
        var to = NumberArgument("TO", "The number of the receiving server, or 0 for this machine.");
        return new CliCommand(
            "cut",
            "Drop packets from one server to another, in this direction only.",
            examples: null,
            new HelpSection("Requirements", "A lab started with --network namespaces.")
        )
        {
            Arguments = { from, to },
            Action = LabAction(
                async (lab, call) =>
                {
                    var (sender, receiver) = (call.GetRequiredValue(from), call.GetRequiredValue(to));
                    await lab.CutAsync(sender, receiver, call.Cancellation);
                    call.Output.WriteLine($"Packets from {EndOf(sender)} to {EndOf(receiver)} are dropped.");
                }
            ),
        };

        static string EndOf(int number) => number == OneWayCut.Outside ? "this machine" : LabInstance.NameOf(number);
    }

    static CliCommand CreateRejoin()
    {
        var number = NumberArgument();
        var primary = new Option<int?>("--primary")
        {
            Description = "Follow this primary. Required if there are several.",
            HelpName = "N",
        };
        return new CliCommand(
            "rejoin",
            "Make a server a standby of the current primary.",
            examples: null,
            new HelpSection(
                "Data loss",
                """
                The server is replaced by a copy of the primary, so transactions that only this server had are lost.
                Running standbys that follow it are replaced, too.
                """
            )
        )
        {
            Arguments = { number },
            Options = { primary },
            Action = LabAction(
                async (lab, call) =>
                {
                    var rejoined = await lab.RejoinAsync(
                        call.GetRequiredValue(number),
                        call.GetValue(primary),
                        call.Cancellation
                    );
                    foreach (var copied in rejoined.Copied)
                        call.Output.WriteLine(
                            $"{copied.Name} is a standby of {rejoined.Primary.Name}, with a new copy of its data."
                        );
                }
            ),
        };
    }

    static Command CreateFault(
        string name,
        string description,
        string outcome,
        Func<LabCluster, int, CancellationToken, Task> action
    )
    {
        var number = NumberArgument();
        return new Command(name, description)
        {
            Arguments = { number },
            Action = LabAction(
                async (lab, call) =>
                {
                    var chosen = call.GetRequiredValue(number);
                    await action(lab, chosen, call.Cancellation);
                    call.Output.WriteLine($"{LabInstance.NameOf(chosen)} {outcome}");
                }
            ),
        };
    }

    static Argument<int> NumberArgument(string name = "N", string description = "The number of the server, from 1.") =>
        new(name)
        {
            Description = description,
            CustomParser = given =>
            {
                var word = given.Tokens.Single().Value;
                if (!int.TryParse(word, NumberStyles.None, CultureInfo.InvariantCulture, out var number))
                    given.AddError($"{name} must be the number of a server, such as 2, got '{word}'");
                return number;
            },
        };
}
