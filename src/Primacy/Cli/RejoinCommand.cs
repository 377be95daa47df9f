using System.CommandLine;
using System.CommandLine.Parsing;
using System.Globalization;
using Primacy.DataDirectory;
using Primacy.Hooks;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Cli;

/// <summary><c>primacy rejoin</c> makes an old primary a standby again, on its own host.</summary>
internal static class RejoinCommand
{
    public static readonly Option<string> DataDirectory = new("--data-directory", "-D")
    {
        Description = "The data directory of the server on this host.",
        HelpName = "DIR",
        Required = true,
    };

    static readonly Option<string?> Primary = new("--primary")
    {
        Description = "A libpq connection string of the primary to follow. The standby uses it, too.",
        HelpName = "CONNINFO",
    };

    static readonly Option<bool> DryRun = new("--dry-run")
    {
        Description = "Show what would be done, and change nothing.",
    };

    static readonly Option<bool> NoCopy = new("--no-copy")
    {
        Description = "Keep only the server's changes, and no whole copy of its directory.",
    };

    static readonly Option<bool> Undo = new("--undo")
    {
        Description = "Restore the server as it was before a rejoin whose standby has not started.",
    };

    static readonly Option<bool> NewCopy = new("--new-copy")
    {
        Description = "Copy the primary, even if pg_rewind is possible.",
    };

    static readonly Option<bool> IgnoreRoom = new("--ignore-room")
    {
        Description = "Start even if the free space seems too small.",
    };

    static readonly Option<bool> AcceptLoss = new("--accept-loss")
    {
        Description = "With --no-copy, rewind even if the server's rows cannot be exported.",
    };

    public static readonly Option<string?> Programs = new("--bin")
    {
        Description = "The directory of PostgreSQL's programs. Default: that of the last start.",
        HelpName = "DIR",
    };

    public static readonly Option<string?> ConfigFile = new("--config-file")
    {
        Description = "The server's configuration file. Default: that of the last start.",
        HelpName = "FILE",
    };

    static readonly Option<string?> Stop = new("--stop-command")
    {
        Description = "Stop the server with this shell command. Default: that of repmgr.conf, else pg_ctl stop.",
        HelpName = "COMMAND",
    };

    static readonly Option<string?> Start = new("--start-command")
    {
        Description = "Start the server with this shell command. Default: that of repmgr.conf, else pg_ctl start.",
        HelpName = "COMMAND",
    };

    const string Examples = """
        primacy rejoin -D /var/lib/postgresql/17/main --primary 'host=db1 user=postgres' --no-copy
            Stop the server, make it a standby of db1, and wait until it replays the WAL of db1.
        primacy rejoin -D /var/lib/pgsql/17/data --primary 'host=db1 user=postgres' --no-copy --dry-run
            Show whether pg_rewind or a new copy would be used.
        primacy rejoin -D /var/lib/postgresql/17/main --primary 'host=db1 user=postgres' --no-copy \
                --stop-command 'sudo systemctl stop postgresql@17-main' \
                --start-command 'sudo systemctl start postgresql@17-main'
            Do the same with a server that systemd manages.
        """;

    static readonly HelpSection Safety = new(
        "Safety",
        """
        The server's changes are kept in DIR/base/pgsql_tmp.rejoin-TIME. Without --no-copy, a whole copy of
        the directory is kept beside it, which takes as much room and time. Configuration, keys and logs
        stay where they are. The server cannot start as a primary. After an interruption, run the same
        command again, or --undo. Run it as the owner of the data directory.
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand("rejoin", "Make an old primary a standby again, on its own host.", Examples, Safety)
        {
            Options =
            {
                DataDirectory,
                Primary,
                NoCopy,
                DryRun,
                Undo,
                NewCopy,
                IgnoreRoom,
                AcceptLoss,
                Programs,
                ConfigFile,
                Stop,
                Start,
                RescueReport.Options,
            },
            Validators = { Validate },
            Action = new CommandAction(RunAsync, services),
        };

    static void Validate(CommandResult result)
    {
        if (result.GetResult(Undo) is null or { Implicit: true } && result.GetResult(Primary) is null)
            result.AddError("Option '--primary' is required");
        else if (result.GetValue(Undo) && result.GetValue(DryRun))
            result.AddError("--undo cannot be combined with --dry-run");
    }

    /// <summary>Runs a rejoin with its output, and returns the exit code.</summary>
    /// <param name="primary">The primary to follow; null to undo the rejoin.</param>
    public static async Task<int> RunAsync(CommandCall call, RejoinOptions options, ConnectionSettings? primary)
    {
        using var output = new StepOutput(call.Output, call.Time);
        await using var rejoin = new ServerRejoin(options, output.Write, new RescueReport(call), call.Time);
        try
        {
            await (primary is null ? rejoin.UndoAsync(call.Cancellation) : rejoin.RunAsync(primary, call.Cancellation));
            return ExitCodes.Success;
        }
        catch (Exception fault) when (fault is RejoinException || ReplicationErrors.IsExpected(fault))
        {
            if (call.Cancellation.IsCancellationRequested)
                return call.Fail(
                    $"interrupted. {rejoin.State} Run the same command again to continue.",
                    ExitCodes.Interrupted
                );
            call.Report(ConsoleOutput.Sanitize(fault.Message));
            call.Error.WriteLine(
                primary is null ? rejoin.State : $"{rejoin.State} Remove the cause, and run the same command again."
            );
            return ExitCodes.Failed;
        }
    }

    static async Task<int> RunAsync(CommandCall call)
    {
        ConnectionSettings? primary = null;
        if (!call.GetValue(Undo) && (primary = ReadPrimary(call, call.GetValue(Primary) ?? "")) is null)
            return ExitCodes.Failed;
        var options = new RejoinOptions
        {
            DataDirectory = call.GetRequiredValue(DataDirectory),
            IsDryRun = call.GetValue(DryRun),
            IsNewCopy = call.GetValue(NewCopy),
            IsNoCopy = call.GetValue(NoCopy),
            IsRoomIgnored = call.GetValue(IgnoreRoom),
            AcceptedLoss = call.GetValue(AcceptLoss) ? RowLoss.Any : RowLoss.Unlogged,
            ProgramDirectory = call.GetValue(Programs),
            ConfigFile = call.GetValue(ConfigFile),
            StopCommand = call.GetValue(Stop),
            StartCommand = call.GetValue(Start),
        };
        if (primary is not null && options.DataDirectory is not "")
            options = await AddManagerSettingsAsync(options, call.Cancellation);
        return await RunAsync(call, options, primary);
    }

    /// <summary>Under systemd, repmgr needs these commands, and the owner of the server may run them.</summary>
    public static async Task<RejoinOptions> AddManagerSettingsAsync(
        RejoinOptions options,
        CancellationToken cancellation
    )
    {
        try
        {
            var member = await new MemberSearch(cancellation).FindAsync(options.DataDirectory, configFile: null);
            if (member.Manager is not HaManagers.Repmgr)
                return options;
            return options with
            {
                ManagerConninfo = member.GetSetting("conninfo"),
                ManagerCommands =
                    options is { StopCommand: null, StartCommand: null }
                    && member.GetSetting("service_stop_command") is { } stop
                    && member.GetSetting("service_start_command") is { } start
                        ? (stop, start)
                        : null,
            };
        }
        catch (Exception fault) when (fault is HookException or IOException or UnauthorizedAccessException)
        {
            return options;
        }
    }

    /// <summary>Returns the settings of the only server in the connection string; null after printing errors.</summary>
    public static ConnectionSettings? ReadPrimary(CommandCall call, string conninfo)
    {
        if (call.Load(new() { Connections = [conninfo] }) is not { } options)
            return null;
        if (options.Clusters is [{ Instances: [var primary] }])
            return primary.Connection;
        call.Report("--primary must contain exactly one host");
        return null;
    }
}

/// <summary>Prints the steps of a long command with their times, and repeats one that takes long.</summary>
internal sealed class StepOutput : IDisposable
{
    static readonly TimeSpan SilenceMax = TimeSpan.FromSeconds(10);

    readonly TextWriter _output;
    readonly TimeProvider _time;
    readonly ITimer _timer;
    string _step = "Reading the state of the servers.";

    public StepOutput(TextWriter output, TimeProvider time)
    {
        (_output, _time) = (TextWriter.Synchronized(output), time);
        _timer = time.CreateTimer(_ => Print($"Still at: {_step}"), null, SilenceMax, SilenceMax);
    }

    public void Write(string step)
    {
        _timer.Change(SilenceMax, SilenceMax);
        Print(_step = step);
    }

    public void Dispose() => _timer.Dispose();

    void Print(string line) =>
        _output.WriteLine(
            $"{_time.GetLocalNow().ToString("HH:mm:ss", CultureInfo.InvariantCulture)}  {ConsoleOutput.Sanitize(line)}"
        );
}
