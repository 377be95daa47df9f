using System.CommandLine;
using System.Globalization;
using Primacy.Configuration;
using Primacy.Postgres;
using Primacy.Repair.Rejoin;

namespace Primacy.Cli;

/// <summary><c>primacy rejoin</c> makes a former primary a standby again, on its own host.</summary>
internal static class RejoinCommand
{
    const int Interrupted = 130;

    static readonly Option<string> DataDirectory = new("--data-directory", "-D")
    {
        Description = "The data directory of the server on this host.",
        HelpName = "DIR",
        Required = true,
    };

    static readonly Option<string> Primary = new("--primary")
    {
        Description = "A libpq connection string of the primary to follow. The standby uses it, too.",
        HelpName = "CONNINFO",
        Required = true,
    };

    static readonly Option<bool> DryRun = new("--dry-run")
    {
        Description = "Show what would be done, and change nothing.",
    };

    static readonly Option<bool> NewCopy = new("--new-copy")
    {
        Description = "Copy the primary, even if pg_rewind is possible.",
    };

    static readonly Option<bool> IgnoreRoom = new("--ignore-room")
    {
        Description = "Start even if the free space is smaller than the data directory.",
    };

    static readonly Option<string?> Programs = new("--bin")
    {
        Description = "The directory of PostgreSQL's programs. Default: that of the last start.",
        HelpName = "DIR",
    };

    static readonly Option<string?> ConfigFile = new("--config-file")
    {
        Description = "The server's configuration file. Default: that of the last start.",
        HelpName = "FILE",
    };

    static readonly Option<string?> Stop = new("--stop-command")
    {
        Description = "Stop the server with this shell command. Default: pg_ctl stop.",
        HelpName = "COMMAND",
    };

    static readonly Option<string?> Start = new("--start-command")
    {
        Description = "Start the server with this shell command. Default: pg_ctl start.",
        HelpName = "COMMAND",
    };

    static readonly HelpSection Examples = new(
        "Examples",
        """
        primacy rejoin -D /var/lib/postgresql/17/main --primary 'host=db1 user=postgres'
            Stop the server, make it a standby of db1, and wait until it replays the WAL of db1.
        primacy rejoin -D /var/lib/pgsql/17/data --primary 'host=db1 user=postgres' --dry-run
            Show whether pg_rewind or a new copy would be used.
        primacy rejoin -D /var/lib/postgresql/17/main --primary 'host=db1 user=postgres' \
                --stop-command 'sudo systemctl stop postgresql@17-main' \
                --start-command 'sudo systemctl start postgresql@17-main'
            Do the same with a server that systemd manages.
        """
    );

    static readonly HelpSection Safety = new(
        "Safety",
        """
        The old data is never deleted: it is kept under another name, so the disk needs room for a second copy. The
        configuration files of the server stay as they are. It cannot start as a primary. After an interruption,
        run the same command again. Run it as the owner of the data directory.
        """
    );

    public static Command Create(CliServices services)
    {
        var command = new CliCommand(
            "rejoin",
            "Make a former primary a standby again, on its own host.",
            Examples,
            Safety
        )
        {
            DataDirectory,
            Primary,
            DryRun,
            NewCopy,
            IgnoreRoom,
            Programs,
            ConfigFile,
            Stop,
            Start,
        };
        command.SetAction((arguments, cancellation) => RunAsync(arguments, services, cancellation));
        return command;
    }

    static async Task<int> RunAsync(ParseResult arguments, CliServices services, CancellationToken cancellation)
    {
        var (output, error) = (arguments.InvocationConfiguration.Output, arguments.InvocationConfiguration.Error);
        if (ReadPrimary(arguments, services) is not { } primary)
            return ExitCodes.Failed;
        var options = new RejoinOptions
        {
            DataDirectory = arguments.GetRequiredValue(DataDirectory),
            Primary = primary,
            IsDryRun = arguments.GetValue(DryRun),
            IsNewCopy = arguments.GetValue(NewCopy),
            IsRoomIgnored = arguments.GetValue(IgnoreRoom),
            ProgramDirectory = arguments.GetValue(Programs),
            ConfigFile = arguments.GetValue(ConfigFile),
            StopCommand = arguments.GetValue(Stop),
            StartCommand = arguments.GetValue(Start),
        };
        using var rejoin = new ServerRejoin(options, Report, services.Time);
        try
        {
            await rejoin.RunAsync(cancellation);
            return ExitCodes.Success;
        }
        catch (OperationCanceledException) when (cancellation.IsCancellationRequested)
        {
            error.WriteLine($"primacy: interrupted. {rejoin.State} Run the same command again to continue.");
            return Interrupted;
        }
        catch (Exception fault)
            when (fault is RejoinException or IOException or UnauthorizedAccessException
                || ReplicationErrors.IsExpected(fault)
            )
        {
            error.WriteLine($"primacy: {ConsoleOutput.Sanitize(fault.Message)}");
            error.WriteLine($"{rejoin.State} Remove the cause, and run the same command again.");
            return ExitCodes.Failed;
        }

        void Report(string line) =>
            output.WriteLine(
                $"{services.Time.GetLocalNow().ToString("HH:mm:ss", CultureInfo.InvariantCulture)}  {ConsoleOutput.Sanitize(line)}"
            );
    }

    /// <summary>Returns the settings of the only server in the connection string; null after printing errors.</summary>
    static ConnectionSettings? ReadPrimary(ParseResult arguments, CliServices services)
    {
        var settings = new CommandLineSettings { Connections = [arguments.GetRequiredValue(Primary)] };
        var error = arguments.InvocationConfiguration.Error;
        if (services.Load(settings, error) is not { } options)
            return null;
        if (options.Clusters is [{ Instances: [var primary] }])
            return primary.Connection;
        error.WriteLine("primacy: --primary must contain exactly one host");
        return null;
    }
}
