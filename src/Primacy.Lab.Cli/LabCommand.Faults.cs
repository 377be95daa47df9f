using System.CommandLine;
using System.Globalization;
using Primacy.Cli;
using Primacy.Lab.Networking;

namespace Primacy.Lab.Cli;

internal static partial class LabCommand
{
    static Command CreatePromote() =>
        CreateFault(
            "promote",
            "Promote a standby, even if there is another primary.",
            "is promoted.",
            (lab, number, cancellationToken) => lab.PromoteAsync(number, cancellationToken)
        );

    static Command CreateKill() =>
        CreateFault(
            "kill",
            "Kill all processes of a server with SIGKILL, like a crash of its host.",
            "is killed.",
            (lab, number, cancellationToken) => lab.KillAsync(number, cancellationToken)
        );

    static Command CreateStop() =>
        CreateFault(
            "stop",
            "Stop a server (fast shutdown).",
            "is stopped.",
            (lab, number, cancellationToken) => lab.StopAsync(number, cancellationToken)
        );

    static Command CreateStart() =>
        CreateFault(
            "start",
            "Start a stopped or killed server in its former role.",
            "is started.",
            (lab, number, cancellationToken) => lab.StartAsync(number, cancellationToken)
        );

    static Command CreateFreeze() =>
        CreateFault(
            "freeze",
            "Suspend all processes of a server with SIGSTOP. Connections stay open without a response.",
            "is frozen.",
            (lab, number, _) =>
            {
                lab.Freeze(number);
                return Task.CompletedTask;
            }
        );

    static Command CreateThaw() =>
        CreateFault(
            "thaw",
            "Resume a frozen server.",
            "is resumed.",
            (lab, number, _) =>
            {
                lab.Thaw(number);
                return Task.CompletedTask;
            }
        );

    static Command CreatePartition() =>
        CreateFault(
            "partition",
            "Disconnect a server from clients and other servers. It keeps running.",
            "is partitioned.",
            (lab, number, cancellationToken) => lab.PartitionAsync(number, cancellationToken)
        );

    static CliCommand CreateCut()
    {
        var from = NumberArgument("FROM", "The number of the sending server, or 0 for this machine.");
        var to = NumberArgument("TO", "The number of the receiving server, or 0 for this machine.");
        var cut = new CliCommand(
            "cut",
            "Drop packets from one server to another, in this direction only.",
            new HelpSection("Requirements", "A lab started with --network namespaces.")
        )
        {
            from,
            to,
        };
        SetLabAction(
            cut,
            async (lab, arguments, cancellationToken) =>
            {
                var (sender, receiver) = (arguments.GetRequiredValue(from), arguments.GetRequiredValue(to));
                await lab.CutAsync(sender, receiver, cancellationToken);
                Print(arguments, $"Packets from {EndOf(sender)} to {EndOf(receiver)} are dropped.");
            }
        );
        return cut;

        static string EndOf(int number) => number == OneWayCut.Outside ? "this machine" : LabInstance.NameOf(number);
    }

    static Command CreateHeal() =>
        CreateFault(
            "heal",
            "Reconnect a partitioned server. Data in transit is delivered.",
            "is reconnected.",
            (lab, number, cancellationToken) => lab.HealAsync(number, cancellationToken)
        );

    static CliCommand CreateRejoin()
    {
        var number = NumberArgument();
        var primary = new Option<int?>("--primary")
        {
            Description = "Follow this primary. Required if there are several.",
            HelpName = "N",
        };
        var rejoin = new CliCommand(
            "rejoin",
            "Make a server a standby of the current primary.",
            new HelpSection(
                "Data loss",
                """
                The server is replaced by a copy of the primary, so transactions that only this server had are lost.
                Running standbys that follow it are replaced, too.
                """
            )
        )
        {
            number,
            primary,
        };
        SetLabAction(
            rejoin,
            async (lab, arguments, cancellationToken) =>
            {
                var rejoined = await lab.RejoinAsync(
                    arguments.GetRequiredValue(number),
                    arguments.GetValue(primary),
                    cancellationToken
                );
                foreach (var copied in rejoined.Copied)
                    Print(
                        arguments,
                        $"{copied.Name} is a standby of {rejoined.Primary.Name}, with a new copy of its data."
                    );
            }
        );
        return rejoin;
    }

    static Command CreateFault(
        string name,
        string description,
        string outcome,
        Func<LabCluster, int, CancellationToken, Task> action
    )
    {
        var number = NumberArgument();
        var command = new Command(name, description) { number };
        SetLabAction(
            command,
            async (lab, arguments, cancellationToken) =>
            {
                var chosen = arguments.GetRequiredValue(number);
                await action(lab, chosen, cancellationToken);
                Print(arguments, $"{LabInstance.NameOf(chosen)} {outcome}");
            }
        );
        return command;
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
