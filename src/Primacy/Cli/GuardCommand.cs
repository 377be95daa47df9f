using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Configuration;
using Primacy.Monitoring;
using Primacy.Repair.Rejoin;

namespace Primacy.Cli;

/// <summary><c>primacy guard</c> runs before PostgreSQL, and keeps a former primary from starting as one.</summary>
internal static class GuardCommand
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);

    static readonly Argument<string> Members = new("CONNINFO")
    {
        Description = "The members of the cluster. It may include this one.",
    };

    static readonly Option<bool> Rejoin = new("--rejoin")
    {
        Description = "Make the server a standby of its successor, like 'primacy rejoin --no-copy', and let it start.",
    };

    static readonly Option<string?> Wait = new("--wait")
    {
        Description = "Wait this long for a successor. Make it longer than a failover takes. Default: 0s.",
        HelpName = "TIME",
    };

    static readonly Option<string?> IfAlone = new("--if-alone")
    {
        Description = "What to do if no other member answers. Default: start, with a warning.",
        HelpName = "start|refuse",
    };

    const string Examples = """
        primacy guard -D /var/lib/pgsql/17/data 'host=db1,db2,db3 user=primacy' && pg_ctl start
            Start the server unless another member has become the primary.
        primacy guard -D /var/lib/pgsql/17/data 'host=db1,db2,db3 user=postgres' --wait 90s --rejoin
            Wait for a failover that may be under way, and become a standby if there is one.
        """;

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  the server may start: it is a standby, or a primary without a successor
        1  the data directory cannot be read, the rejoin has failed, or the command line is invalid
        2  the server would be a second primary
        3  no other member answers, and --if-alone is 'refuse'
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand(
            "guard",
            "Keep a former primary from starting as a second one.",
            Examples,
            Exits,
            SharedOptions.Connections
        )
        {
            Arguments = { Members },
            Options =
            {
                RejoinCommand.DataDirectory,
                Rejoin,
                Wait,
                IfAlone,
                SharedOptions.Timeout,
                RejoinCommand.Programs,
                RejoinCommand.ConfigFile,
            },
            Validators = { Validate },
            Action = new CommandAction(RunAsync, services),
        };

    static void Validate(CommandResult result)
    {
        if (result.GetResult(Wait)?.Tokens is [var wait] && DurationSyntax.Parse(wait.Value) is null)
            result.AddError($"--wait must be a duration such as 90s or 2m, got '{wait.Value}'");
        AllowedValues.Check("--if-alone", result.GetResult(IfAlone)?.Tokens ?? [], result, ["start", "refuse"]);
    }

    static async Task<int> RunAsync(CommandCall call)
    {
        var settings = new CommandLineSettings
        {
            Connections = [call.GetRequiredValue(Members)],
            Timeout = call.GetValue(SharedOptions.Timeout),
        };
        if (call.Load(settings) is not { Clusters: [var cluster] })
            return ExitCodes.Failed;
        var options = new RejoinOptions
        {
            DataDirectory = RejoinDirectories.ResolveLinks(
                Path.GetFullPath(call.GetRequiredValue(RejoinCommand.DataDirectory))
            ),
            ProgramDirectory = call.GetValue(RejoinCommand.Programs),
            ConfigFile = call.GetValue(RejoinCommand.ConfigFile),
            IsNoCopy = true,
            IsStartSkipped = true,
        };
        try
        {
            var local = LocalServer.Open(options.DataDirectory, options.ProgramDirectory, options.ConfigFile);
            if (StandbyConfiguration.IsStandby(local.DataDirectory) || local.IsRunning)
            {
                call.Output.WriteLine(local.IsRunning ? "The server runs already." : "The server is a standby.");
                return ExitCodes.Success;
            }
            var answers = await AskAsync(call, local, cluster);
            if (!call.GetValue(Rejoin) || SuccessorSearch.FindUndisputed(answers) is not { } successor)
                return Decide(call, local, answers);
            call.Output.WriteLine($"{ConsoleOutput.Sanitize(successor.Text)}, so this server becomes its standby.");
            return await RejoinCommand.RunAsync(call, options, successor.Connection);
        }
        catch (Exception fault) when (fault is RejoinException or UnauthorizedAccessException)
        {
            return call.Fail(ConsoleOutput.Sanitize(fault.Message));
        }
    }

    /// <summary>Asks the members until one of them is a primary, or the time is over.</summary>
    static async Task<MemberAnswer[]> AskAsync(CommandCall call, LocalServer local, ClusterOptions cluster)
    {
        var (time, cancellation) = (call.Time, call.Cancellation);
        var (started, wait) = (time.GetTimestamp(), DurationSyntax.Parse(call.GetValue(Wait) ?? "0")!.Value);
        // An interrupted rejoin may have replaced the control file.
        var former = RejoinWorkspace.FindOpen(local.DataDirectory) is { IsReversible: true, Old: var old } ? old : null;
        var control = await local.ReadControlDataAsync(cancellation, Directory.Exists(former) ? former : null);
        var port = await local.ReadSettingAsync("port", cancellation);
        var search = new SuccessorSearch(control, port, cluster.Timeout, time);
        var members = cluster.Instances.Select(one => (one.Instance.Id.Name, one.Connection));
        using var output = new StepOutput(call.Output, time);
        for (var isFirst = true; ; isFirst = false)
        {
            // The last round begins after the time, so that its answers are fresh at the start.
            var isLast = time.GetElapsedTime(started) >= wait;
            var answers = await search.AskAsync(members, cancellation);
            // A rejoin also waits for the standbys, which change sides after the promotion.
            var hasSuccessor = call.GetValue(Rejoin)
                ? SuccessorSearch.FindUndisputed(answers) is not null
                : answers.Any(one => one.Role is MemberRole.Successor);
            if (isLast || answers is [] || hasSuccessor || answers.Any(one => one.Role is MemberRole.OtherPrimary))
                return answers;
            if (isFirst)
                output.Write($"Waiting up to {DurationSyntax.Format(wait)} for the outcome of a failover.");
            await Task.Delay(PollInterval, time, cancellation);
        }
    }

    static int Decide(CommandCall call, LocalServer local, MemberAnswer[] answers)
    {
        var isAlone = answers.All(one => one.Role is MemberRole.Unknown);
        var (code, result) = answers switch
        {
            _ when answers.Any(one => one.Role is MemberRole.Successor)
                    && SuccessorSearch.FindUndisputed(answers) is null => (
                ExitCodes.Superseded,
                "the server would be a second primary, but not all members support its successor. Decide which one to keep"
            ),
            _ when answers.Any(one => one.Role is MemberRole.Successor or MemberRole.FollowsSuccessor) => (
                ExitCodes.Superseded,
                "the server has a successor and must not start as a primary. Make it a standby: primacy rejoin --no-copy "
                    + $"-D {local.DataDirectory} --primary CONNINFO"
            ),
            _ when answers.Any(one => one.Role is MemberRole.OtherPrimary) => (
                ExitCodes.Superseded,
                "the server would be a second primary, and the other one is not its successor. Decide which one to keep"
            ),
            _ when StartGuard.IsSet(local.DataDirectory) => (
                ExitCodes.Failed,
                "a rejoin of the server is unfinished. Run 'primacy rejoin' again, or with --undo"
            ),
            _ when isAlone && call.GetValue(IfAlone) is "refuse" => (ExitCodes.Alone, "no other member answers"),
            _ when isAlone => (
                ExitCodes.Success,
                "warning: no other member answers, and the server starts as a primary"
            ),
            _ when answers.Any(one => one.Role is MemberRole.Unknown) => (
                ExitCodes.Success,
                "warning: the server starts as a primary, although a member that does not answer may be its successor"
            ),
            _ => (ExitCodes.Success, null),
        };
        var output = result is null ? call.Output : call.Error;
        output.WriteLine(result is null ? "The server has no successor." : $"primacy: {result}");
        foreach (var answer in answers)
            output.WriteLine($"  {ConsoleOutput.Sanitize(answer.Text)}");
        return code;
    }
}
