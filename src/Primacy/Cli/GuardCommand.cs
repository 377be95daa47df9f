using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Configuration;
using Primacy.DataDirectory;
using Primacy.Guarding;
using Primacy.Monitoring;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary>
/// <c>primacy guard</c> runs before PostgreSQL, and keeps an old primary from starting as one. For a server that runs,
/// see <see cref="GuardWatchCommand"/>.
/// </summary>
internal static class GuardCommand
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(250);
    static readonly TimeSpan ComparisonInterval = TimeSpan.FromSeconds(2);

    static readonly Argument<string?> Members = new("CONNINFO")
    {
        Description = "The members of the cluster. For --watch, it must include this one. --release takes none.",
        Arity = ArgumentArity.ZeroOrOne,
    };

    static readonly Option<bool> Rejoin = new("--rejoin")
    {
        Description = "Start the server as a standby of the new primary, unless it may be the better copy.",
    };

    static readonly Option<string?> Wait = new("--wait")
    {
        Description = "Wait this long for a new primary. Make it longer than a failover takes. Default: 0s.",
        HelpName = "TIME",
    };

    static readonly Option<bool> Retry = new("--retry")
    {
        Description =
            "After a refusal, keep running: try again while the reason can pass, and show it in 'primacy status'.",
    };

    static readonly Option<string?> IfAlone = new("--if-alone")
    {
        Description = "What to do if no other member responds. Default: start, with a warning.",
        HelpName = "start|refuse",
    };

    static readonly Option<bool> CheckLogin = new("--check-login")
    {
        Description =
            "Only try the logins that --rejoin or --watch needs on each member. Exit with 1 if one is rejected, or if no member responds.",
    };

    const string Examples = """
        primacy guard -D /var/lib/pgsql/17/data 'host=db1,db2,db3 user=primacy' && pg_ctl start
            Start the server unless another member has become the primary.
        primacy guard -D /var/lib/pgsql/17/data 'host=db1,db2,db3 user=postgres' --wait 90s --rejoin
            Wait for a failover that may be under way, and become a standby if there is one.
        primacy guard -D /var/lib/pgsql/17/data 'host=db1,db2,db3 user=postgres' --watch
            Keep this server from acknowledging commits while it is a primary that is cut off.
        primacy guard -D /var/lib/pgsql/17/data --release
            Let its commits go on, because the other members are dead.
        """;

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  the server may start: it is a standby, or a primary that no other has replaced
        1  the data directory cannot be read, the rejoin has failed, or the command line is invalid
        2  the server would be a second primary
        3  no other member responds, and --if-alone is 'refuse'
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand(
            "guard",
            "Keep an old primary from starting or running as a second one.",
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
                Retry,
                IfAlone,
                GuardWatchCommand.Watch,
                GuardWatchCommand.Patroni,
                GuardWatchCommand.Release,
                CheckLogin,
                SharedOptions.Timeout,
                RejoinCommand.Programs,
                RejoinCommand.ConfigFile,
                RescueReport.Options,
            },
            Validators = { Validate },
            Action = new CommandAction(RunAsync, services),
        };

    static void Validate(CommandResult result)
    {
        if (result.GetResult(Wait)?.Tokens is [var wait] && DurationSyntax.Parse(wait.Value) is null)
            result.AddError($"--wait must be a duration such as 90s or 2m, got '{wait.Value}'");
        AllowedValues.Check("--if-alone", result.GetResult(IfAlone)?.Tokens ?? [], result, ["start", "refuse"]);
        if (result.GetResult(RejoinCommand.DataDirectory)?.Tokens is [{ Value: "" }])
            result.AddError("-D must not be empty");
        var (watch, release) = (GuardWatchCommand.Watch, GuardWatchCommand.Release);
        if (IsGiven(release) == result.GetResult(Members) is { Tokens.Count: > 0 })
            result.AddError(
                IsGiven(release) ? "--release takes no CONNINFO" : "CONNINFO is required: name the members"
            );
        if (IsGiven(GuardWatchCommand.Patroni) && !IsGiven(watch))
            result.AddError("--patroni requires --watch");
        Option[] ofStart = [Rejoin, Wait, Retry, IfAlone];
        Option[] excluded =
            IsGiven(release) ? [.. ofStart, watch, CheckLogin]
            : IsGiven(watch) ? ofStart
            : [];
        if (Array.Find(excluded, IsGiven) is { } other)
            result.AddError($"{(IsGiven(release) ? release : watch).Name} cannot be combined with {other.Name}");

        bool IsGiven(Option option) => result.GetResult(option) is { Implicit: false };
    }

    static async Task<int> RunAsync(CommandCall call)
    {
        try
        {
            return await RunInAsync(call, Path.GetFullPath(call.GetRequiredValue(RejoinCommand.DataDirectory)));
        }
        catch (Exception fault) when (fault is RejoinException or GuardException or UnauthorizedAccessException)
        {
            return call.Fail(ConsoleOutput.Sanitize(fault.Message));
        }
    }

    static async Task<int> RunInAsync(CommandCall call, string directory)
    {
        if (call.GetValue(Members) is not { } members)
            return await GuardWatchCommand.ReleaseAsync(call, directory);
        var settings = new CommandLineSettings
        {
            Connections = [members],
            Timeout = call.GetValue(SharedOptions.Timeout),
        };
        if (call.Load(settings) is not { Clusters: [var cluster] })
            return ExitCodes.Failed;
        if (call.GetValue(GuardWatchCommand.Watch))
            return await GuardWatchCommand.WatchAsync(call, cluster, directory, call.GetValue(CheckLogin));
        var options = new RejoinOptions
        {
            DataDirectory = RejoinDirectories.ResolveLinks(directory),
            ProgramDirectory = call.GetValue(RejoinCommand.Programs),
            ConfigFile = call.GetValue(RejoinCommand.ConfigFile),
            IsNoCopy = true,
            IsStartSkipped = true,
        };
        var local = LocalServer.Open(options.DataDirectory, options.ProgramDirectory, options.ConfigFile);
        // PostgreSQL obeys its configuration, even if an old copy is left in the directory that was named.
        options = options with
        {
            DataDirectory = await local.ReadConfiguredDirectoryAsync(call.Cancellation),
        };
        local = LocalServer.Open(options.DataDirectory, options.ProgramDirectory, options.ConfigFile);
        return await (
            call.GetValue(CheckLogin)
                ? GuardLoginCheck.RunAsync(call, cluster)
                : GuardAsync(call, local, cluster, options)
        );
    }

    static async Task<int> GuardAsync(
        CommandCall call,
        LocalServer local,
        ClusterOptions cluster,
        RejoinOptions options
    )
    {
        var wait = DurationSyntax.Parse(call.GetValue(Wait) ?? "0").GetValueOrDefault();
        return call.GetValue(Retry)
            ? await new GuardRetry(call, local, AttemptAsync, ActAsync).RunAsync(cluster)
            : await ActAsync(await AttemptAsync(isFirst: true));

        Task<GuardDecision> AttemptAsync(bool isFirst) =>
            DecideAsync(call, local, cluster, isFirst ? wait : TimeSpan.Zero);

        async Task<int> ActAsync(GuardDecision decision)
        {
            if (decision.Successor is not { } successor)
                return Print(call, decision);
            call.Output.WriteLine($"{ConsoleOutput.Sanitize(successor.Text)}, so this server becomes its standby.");
            return await RejoinCommand.RunAsync(call, options, successor.Connection);
        }
    }

    static async Task<GuardDecision> DecideAsync(
        CommandCall call,
        LocalServer local,
        ClusterOptions cluster,
        TimeSpan wait
    )
    {
        var (isStandby, rejoins) = (StandbyConfiguration.IsStandby(local.DataDirectory), call.GetValue(Rejoin));
        if (local.IsRunning || (isStandby && (!rejoins || local.IsNewCopy)))
            return new() { Note = local.IsRunning ? "The server runs already." : "The server is a standby." };
        // An interrupted rejoin may have moved the control file and the WAL.
        var work = isStandby ? null : RejoinWorkspace.FindOpen(local.DataDirectory);
        var former = work is { IsReversible: true, Old: var old } && Directory.Exists(old) ? old : null;
        var control = await local.ReadControlDataAsync(call.Cancellation, former);
        var (answers, succession) = await AskAsync(call, local, control, cluster, isStandby ? TimeSpan.Zero : wait);
        if (former is not null && succession is not null && work?.IsFor(succession.Successor) is true)
            succession = new(succession.Successor, null);
        if (isStandby && succession is not { Objection: null, Pair.OlderBytes: > 0 })
            return AdmitStandby(succession);
        var stored = new StoredRefusal(local.DataDirectory, control);
        var silent = stored.Update(answers, call.Report);
        if (rejoins && succession is { Objection: null })
            return new() { Successor = succession.Successor };
        var decision =
            GuardDecision.FindRefusal(local, answers, succession)
            ?? FindEarlierRefusal(silent, stored)
            ?? DecideWithoutRival(call, local, answers);
        return decision with
        {
            Evidence = [.. answers.Select(one => one.Text).Append(succession?.Work).OfType<string>()],
        };
    }

    /// <summary>Asks the members until one of them is a primary, or the time is over.</summary>
    static async Task<(MemberAnswer[] Answers, Succession? Succession)> AskAsync(
        CommandCall call,
        LocalServer local,
        ControlData control,
        ClusterOptions cluster,
        TimeSpan wait
    )
    {
        var (time, cancellation) = (call.Time, call.Cancellation);
        var started = time.GetTimestamp();
        var port = await local.ReadSettingAsync("port", cancellation);
        var search = new SuccessorSearch(control.System, control.Timeline, port, cluster, time);
        var comparison = new SuccessorComparison(local, control, cluster.Timeout, time);
        using var output = new StepOutput(call.Output, time);
        for (var isFirst = true; ; isFirst = false)
        {
            // The last round begins after the time, so that its answers are fresh at the start.
            var isLast = time.GetElapsedTime(started) >= wait;
            var answers = await search.AskAsync(cancellation);
            var succession = SuccessorSearch.FindUndisputed(answers) is { } successor
                ? await comparison.CompareAsync(successor, answers, cancellation)
                : null;
            // A rejoin also waits for the standbys and the clients, which change sides after the promotion.
            var hasSuccessor = call.GetValue(Rejoin)
                ? succession is { Objection: null }
                : answers.Any(one => one.Role is MemberRole.Successor);
            if (isLast || answers is [] || hasSuccessor || answers.Any(one => one.Role is MemberRole.OtherPrimary))
                return (answers, succession);
            if (isFirst)
                output.Write($"Waiting up to {DurationSyntax.Format(wait)} for the outcome of a failover.");
            await Task.Delay(succession is null ? PollInterval : ComparisonInterval, time, cancellation);
        }
    }

    static GuardDecision AdmitStandby(Succession? succession) =>
        new(
            succession is { Objection: { } objection } and not { Pair.OlderBytes: 0 }
                ? $"it is not rejoined, because {objection}"
                : null
        )
        {
            Note = "The server is a standby.",
        };

    static GuardDecision? FindEarlierRefusal(MemberAnswer[] silent, StoredRefusal stored) =>
        silent is [var member, ..]
            ? new(
                $"an earlier start was refused because of {member.Id}, which does not respond now. If this server is "
                    + $"the one to keep, delete {stored.FilePath}",
                GuardReason.OtherPrimarySilent
            )
            : null;

    static GuardDecision DecideWithoutRival(CommandCall call, LocalServer local, MemberAnswer[] answers)
    {
        var isAlone = answers.All(one => one.Role is MemberRole.Unknown);
        return answers switch
        {
            _ when StartGuard.IsSet(local.DataDirectory) => new(
                "a rejoin of the server is unfinished. Run 'primacy rejoin' again, or with --undo",
                GuardReason.RejoinFailed
            ),
            _ when isAlone && call.GetValue(IfAlone) is "refuse" => new("no other member responds", GuardReason.Alone),
            _ when isAlone => new("warning: no other member responds, and the server starts as a primary"),
            _ when answers.Any(one => one.Role is MemberRole.Unknown) => new(
                "warning: the server starts as a primary, although a member that does not respond may have replaced it"
            ),
            _ => new() { Note = "No other primary has replaced the server." },
        };
    }

    /// <summary>Prints a start or a refusal, and returns its exit code.</summary>
    static int Print(CommandCall call, GuardDecision decision)
    {
        if (decision.Note is { } note)
            call.Output.WriteLine(note);
        if (decision.Message is { } message)
            call.Report(ConsoleOutput.Sanitize(message));
        foreach (var line in decision.Evidence)
            (decision.Message is null ? call.Output : call.Error).WriteLine($"  {ConsoleOutput.Sanitize(line)}");
        return decision.Refusal switch
        {
            null => ExitCodes.Success,
            GuardReason.RejoinFailed => ExitCodes.Failed,
            GuardReason.Alone => ExitCodes.Alone,
            _ => ExitCodes.Superseded,
        };
    }
}
