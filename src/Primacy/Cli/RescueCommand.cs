using System.CommandLine;
using Primacy.DataDirectory;
using Primacy.Postgres;

namespace Primacy.Cli;

/// <summary><c>primacy rescue</c> exports the lost transactions of a stopped server, before it is rewound.</summary>
internal static class RescueCommand
{
    static readonly Option<string> Primary = new("--primary")
    {
        Description = "A libpq connection string of the current primary.",
        HelpName = "CONNINFO",
        Required = true,
    };

    static readonly Option<string> Export = new("--export")
    {
        Description = "Write the rows and transactions to this new directory.",
        HelpName = "OUT",
        Required = true,
    };

    const string Examples = """
        primacy rescue -D /var/lib/postgresql/17/main --primary 'host=db2 user=postgres' --export ~/lost
            Export the commits that the stopped server has and db2 lacks. Run it as the owner of the directory.
        """;

    static readonly HelpSection Exits = new(
        "Exit codes",
        """
        0  the rows are exported, or the server has none that the primary lacks
        1  nothing was exported, or the command line is invalid
        3  the export is incomplete
        """
    );

    public static Command Create(CliServices services) =>
        new CliCommand("rescue", "Export the commits that only a stopped server has.", Examples, Exits)
        {
            Options =
            {
                RejoinCommand.DataDirectory,
                Primary,
                Export,
                RejoinCommand.Programs,
                RejoinCommand.ConfigFile,
                RescueReport.Options,
            },
            Action = new CommandAction(RunAsync, services),
        };

    static async Task<int> RunAsync(CommandCall call)
    {
        if (RejoinCommand.ReadPrimary(call, call.GetRequiredValue(Primary)) is not { } primary)
            return ExitCodes.Failed;
        if (call.GetRequiredValue(Export) is "" || call.GetRequiredValue(RejoinCommand.DataDirectory) is "")
            return call.Fail("-D and --export must not be empty");
        var data = RejoinDirectories.ResolveLinks(Path.GetFullPath(call.GetRequiredValue(RejoinCommand.DataDirectory)));
        var path = RejoinDirectories.ResolveLinks(Path.GetFullPath(call.GetRequiredValue(Export)));
        if (path.StartsWith($"{data}/", StringComparison.Ordinal))
            return call.Fail($"--export must be outside of {data}, where pg_rewind would delete it");
        using var output = new StepOutput(call.Output, call.Time);
        var report = new RescueReport(call);
        try
        {
            LocalServer.RefuseRoot();
            var programs = call.GetValue(RejoinCommand.Programs);
            var local = LocalServer.Open(data, programs, call.GetValue(RejoinCommand.ConfigFile));
            // A running, rewound or shared directory is a mistake of the caller, and no sign of a loss.
            if (local is { IsRunning: false, IsNewCopy: false })
            {
                await RefuseSharedFilesAsync(call, local);
                report.Server = await local.ReadControlDataAsync(call.Cancellation);
            }
            primary = await SecureAsync(local, primary, output.Write, call.Cancellation);
            var fork = await PrimaryFork.FindAsync(local, primary, call.Cancellation);
            report.Fork = fork?.At;
            // The wrapper for pg_rewind has put its own copy beside the export.
            var hasCopy = Directory.Exists($"{Path.GetDirectoryName(path)}/pg_wal");
            if (report is { Server: not null, Fork: { } at } && !hasCopy)
                output.Write(await KeptWal.SaveAsync(local, at, call.Cancellation));
            var result = await new RowRescue(local, output.Write, call.Time).RunAsync(
                primary,
                fork,
                path,
                call.Cancellation
            );
            if (!result.IsEmpty)
                new MergeHint((primary.ServerName, primary.Port))
                {
                    Security = string.Join(' ', ConnectionSecurity.Of(primary)),
                }.Print(call.Error, path);
            await report.SendAsync(result, path);
            return result.Gaps.Count == 0 ? ExitCodes.Success : ExitCodes.Incomplete;
        }
        catch (Exception fault) when (fault is RejoinException || ReplicationErrors.IsExpected(fault))
        {
            var (error, code) = call.Cancellation.IsCancellationRequested
                ? ("interrupted, and nothing was exported", ExitCodes.Interrupted)
                : (ConsoleOutput.Sanitize(fault.Message), ExitCodes.Failed);
            call.Report(error);
            await report.SendFailureAsync(error, Path.GetDirectoryName(path));
            return code;
        }
    }

    static async Task<ConnectionSettings> SecureAsync(
        LocalServer local,
        ConnectionSettings primary,
        Action<string> report,
        CancellationToken cancellation
    )
    {
        string? own = null;
        try
        {
            own = await local.ReadSettingAsync("primary_conninfo", cancellation);
        }
        catch (RejoinException fault) when (!cancellation.IsCancellationRequested)
        {
            // The WAL can be kept without a valid configuration.
            report($"The TLS settings of this server's primary_conninfo are unknown: {fault.Message}");
        }
        var manager = await RejoinCommand.AddManagerSettingsAsync(
            new() { DataDirectory = local.DataDirectory },
            cancellation
        );
        var security = new MemberSecurity(primary, local.DataDirectory, report);
        await security.RequireAsync(own, manager.ManagerConninfo, cancellation);
        return security.Primary;
    }

    static async Task RefuseSharedFilesAsync(CommandCall call, LocalServer local)
    {
        // The private server of a rescue that was killed has links to all files, and may not have ended yet.
        await local.IsUnusedAsync(call.Time, call.Cancellation);
        var files = await SharedFiles.ReadAsync(local, call.Cancellation);
        files.RefuseKnownUsers();
        if (await local.ReadControlDataAsync(call.Cancellation) is { IsShutDown: false } or { IsInRecovery: true })
            files.RefuseUnknownUsers();
    }
}
