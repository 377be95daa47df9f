using System.CommandLine;
using System.CommandLine.Parsing;
using Primacy.Configuration;
using Primacy.DataDirectory;
using Primacy.Hooks;
using Primacy.Saving.CatchUp;

namespace Primacy.Cli;

/// <summary><c>primacy hooks catch-up</c> gives a standby the WAL that it lacks, before its promotion.</summary>
internal static class CatchUpCommand
{
    /// <summary>The part of the timeout that a failover loses if the service's host is unreachable.</summary>
    const double ConnectShare = 0.1;

    /// <summary>The part for one answer. In a failover, the member and the service may both be busy.</summary>
    const double SilenceShare = 0.4;

    // The parts after which the transfers, the last replay and the report end.
    const double TransferShare = 0.7;
    const double ReplayShare = 0.85;
    const double ReportShare = 0.95;

    const string StrictArchive =
        "Its archive_command may fail for a file that is already archived, so a catch-up ends in the first segment "
        + "that is not known to be archived. A command that compares the files with cmp has no such limit.";

    static readonly TimeSpan TimeoutDefault = TimeSpan.FromSeconds(15);

    static readonly Option<bool> RefuseIncomplete = new("--refuse-incomplete")
    {
        Description = "Refuse the promotion if the standby is known to lack WAL that it could not get.",
    };

    static readonly Option<string?> Timeout = new("--timeout")
    {
        Description = "Limit a catch-up and its replay to this time. Default: 15s.",
        HelpName = "TIME",
        Validators = { ValidateTimeout },
    };

    static readonly Option<bool> Restarted = new("--restarted")
    {
        Description = "Also catch up a standby that has not streamed since its start.",
    };

    static readonly Option<bool> DryRun = new("--dry-run")
    {
        Description = "Only check that the service responds and recognises this member.",
    };

    static readonly Option<string?> TokenFile = new("--token-file")
    {
        Description = "Copy this file of 'hooks allow-catch-up' for the hook.",
        HelpName = "FILE",
    };

    public static Option<bool> Install { get; } =
        new("--catch-up") { Description = "Also fetch missing commits from Primacy before a promotion." };

    /// <summary>The options of <c>hooks install</c> for this hook.</summary>
    public static IReadOnlyList<Option> InstallOptions { get; } = [Install, TokenFile, RefuseIncomplete, Timeout];

    const string Examples = """
        primacy hooks catch-up -D /var/lib/pgsql/17/data --token-file orders-catch-up.token && pg_ctl promote
            Fetch the missing commits, and promote the standby.
        """;

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  the promotion may go on, even if the catch-up has failed
        1  the command line is invalid, or --dry-run has failed
        2  the standby is known to lack WAL, and --refuse-incomplete is given
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand("catch-up", "Give a standby the commits that it lacks, before its promotion.", Examples, Exits)
        {
            Options =
            {
                RejoinCommand.DataDirectory,
                RefuseIncomplete,
                Restarted,
                Timeout,
                DryRun,
                ServiceConnection.Options,
            },
            Action = new CommandAction(RunAsync, services),
        };

    public static CatchUpHook CreateHook(CommandCall call)
    {
        List<string> options = call.GetValue(RefuseIncomplete) ? [RefuseIncomplete.Name] : [];
        if (call.GetValue(Timeout) is { } timeout)
            options.AddRange(Timeout.Name, timeout);
        string[] command = [.. LabProgram.CommandOf("primacy"), "hooks", "catch-up"];
        return new(command, call.GetValue(Install) ? options : null, call.GetValue(TokenFile));
    }

    public static void ValidateInstall(CommandResult result)
    {
        if (
            InstallOptions.FirstOrDefault(one => result.GetResult(one) is { Implicit: false }) is { } first
            && first != Install
        )
            result.AddError($"{first.Name} requires {Install.Name}");
    }

    static void ValidateTimeout(OptionResult result)
    {
        if (result.Tokens is [var given] && DurationSyntax.Parse(given.Value) is not { TotalSeconds: >= 1 and <= 600 })
            result.AddError($"--timeout must be a duration between 1s and 10m, got '{given.Value}'");
    }

    static async Task<int> RunAsync(CommandCall call)
    {
        var timeout = call.GetValue(Timeout) is { } text ? DurationSyntax.Parse(text)!.Value : TimeoutDefault;
        (string Line, int Code) result;
        try
        {
            // On another thread, because a disk that hangs cannot be cancelled.
            result = await Task.Run(() => CatchUpAsync(call, timeout)).WaitAsync(timeout, call.Time);
        }
        // Not even a defect may prevent the failover.
        catch (Exception fault)
        {
            result = (
                $"The catch-up failed: {fault.Message.TrimEnd('.')}.",
                call.GetValue(DryRun) ? ExitCodes.Failed : ExitCodes.Success
            );
        }
        try
        {
            call.Output.WriteLine(ConsoleOutput.Sanitize($"primacy: {result.Line}".ReplaceLineEndings(" ")));
        }
        catch (IOException)
        {
            // Nor may a log on a full disk.
        }
        return result.Code;
    }

    static async Task<(string Line, int Code)> CatchUpAsync(CommandCall call, TimeSpan timeout)
    {
        var directory = call.GetRequiredValue(RejoinCommand.DataDirectory);
        using var transfers = new Deadline(timeout * TransferShare, call.Time, call.Cancellation);
        using var report = new Deadline(timeout * ReportShare, call.Time, call.Cancellation);
        var started = call.Time.GetTimestamp();
        using var client = new CatchUpClient(call, timeout * ConnectShare, timeout * SilenceShare);
        LocalServer.RefuseRoot();
        _ = LocalServer.ReadVersion(directory);
        using var wal = new StandbyWal(Path.GetFullPath(directory));
        var offer = await client.BeginAsync(wal, call.GetValue(Restarted));
        if (call.GetValue(DryRun))
            return (
                $"The service responds, and knows this server as {offer.Member}."
                    + (offer.StrictArchive ? $" {StrictArchive}" : ""),
                ExitCodes.Success
            );
        var replay = new StandbyReplay(
            (record, stop) => client.AwaitReplayAsync(offer, record, stop),
            new LocalServer(RejoinDirectories.ResolveLinks(Path.GetFullPath(directory)), "", []).IsOwnProcess,
            (timeout * ReplayShare) - call.Time.GetElapsedTime(started),
            call.Time
        );
        var catchUp = new StandbyCatchUp(
            wal,
            offer,
            (source, from) => client.DownloadAsync(offer, source, from, transfers),
            replay
        );
        await catchUp.RunAsync();
        var isRefused = catchUp.IsIncomplete && call.GetValue(RefuseIncomplete);
        try
        {
            await client.EndAsync(offer, new($"{catchUp.End}", catchUp.Transactions, isRefused), report.Token);
        }
        catch (HttpRequestException)
        {
            return ($"{catchUp.Describe()} The service has not confirmed this result.", ExitCodes.Success);
        }
        return isRefused
            ? ($"{catchUp.Describe()} Its promotion is refused.", ExitCodes.PromotionRefused)
            : (catchUp.Describe(), ExitCodes.Success);
    }
}
