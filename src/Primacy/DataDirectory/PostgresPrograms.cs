using System.Diagnostics;
using System.Text.RegularExpressions;
using Primacy.Programs;

namespace Primacy.DataDirectory;

/// <summary>Runs PostgreSQL's own programs on the database host.</summary>
/// <param name="directory">The directory of the programs, of the server's major version.</param>
/// <param name="dataDirectory">The working directory, as for the server's own commands.</param>
internal sealed class PostgresPrograms(string directory, string dataDirectory)
{
    /// <summary>A server that a program has started goes on, and may hold the output open.</summary>
    static readonly TimeSpan OutputTimeout = TimeSpan.FromSeconds(2);

    public string PathOf(string name) => Path.Combine(directory, name);

    /// <param name="name">The program, such as pg_rewind.</param>
    /// <param name="cancellation">Ends the program.</param>
    /// <param name="password">The password of a program that connects. A server must not inherit one.</param>
    /// <param name="report">Receives each line of the standard error.</param>
    public async Task<ProgramResult> RunAsync(
        string name,
        IReadOnlyList<string> arguments,
        CancellationToken cancellation,
        string? password = null,
        Action<string>? report = null
    )
    {
        var call = new ProgramCall(PathOf(name), arguments)
        {
            User = Environment.IsPrivilegedProcess ? await FindOwnerAsync(cancellation) : null,
            Inherits = IsInherited,
            Variables = { ["LC_ALL"] = "C" },
            WorkingDirectory = dataDirectory,
            Input = [],
            OutputTimeout = name is "pg_ctl" ? OutputTimeout : TimeSpan.FromMinutes(1),
            OnErrorLine = report,
        };
        // Other users can read a command line, but not the environment.
        if (password is not null)
            call.Variables["PGPASSWORD"] = password;
        return await RunAsync(call, cancellation);
    }

    /// <summary>Starts a shell in a process group of its own, which signals for the caller's do not reach.</summary>
    public Process StartShell(IReadOnlyList<string> arguments) =>
        new ProgramCall("/bin/sh", arguments)
        {
            Inherits = IsInherited,
            Variables = { ["LC_ALL"] = "C" },
            WorkingDirectory = dataDirectory,
            Input = [],
            KillsChildren = true,
        }.Start();

    /// <summary>Runs a command of the user.</summary>
    public static Task<ProgramResult> RunShellAsync(
        string command,
        CancellationToken cancellation,
        string directory = ""
    ) =>
        RunAsync(
            new ProgramCall("/bin/sh", ["-c", command]) { OutputTimeout = OutputTimeout, WorkingDirectory = directory },
            cancellation
        );

    static bool IsInherited(string variable) => variable is not ("PGPASSWORD" or "PG_COLOR");

    /// <summary>The owner of the data directory can choose the programs, so they must not run as root.</summary>
    async Task<string> FindOwnerAsync(CancellationToken cancellation)
    {
        var result = await RunAsync(new ProgramCall("/bin/stat", ["-c", "%u %U", dataDirectory]), cancellation);
        return result.Check().Output.Trim().Split(' ', 2) is [not "0", var name and not "UNKNOWN"]
            ? name
            : throw new RejoinException($"{dataDirectory} must belong to a user with a name, and not to root");
    }

    static async Task<ProgramResult> RunAsync(ProgramCall call, CancellationToken cancellation)
    {
        try
        {
            return await call.RunAsync(cancellation);
        }
        catch (ProgramStartException fault)
        {
            throw new RejoinException(fault.Message, fault);
        }
    }
}

/// <summary>Interprets the results of PostgreSQL's programs.</summary>
internal static partial class PostgresProgramResults
{
    /// <summary>Returns the first error, without the program's name. Later lines are about cleaning up.</summary>
    public static string FindCause(this ProgramResult result) =>
        Error().Match(result.Errors) is { Success: true } error
            ? error.Value.Trim()
            : $"{result.Errors}\n{result.Output}"
                .Split('\n', StringSplitOptions.TrimEntries | StringSplitOptions.RemoveEmptyEntries)
                .LastOrDefault()
                ?.Replace($"{result.Program}: ", "", StringComparison.Ordinal)
                ?? $"exit code {result.ExitCode}";

    /// <exception cref="RejoinException">The program has failed.</exception>
    public static ProgramResult Check(this ProgramResult result) =>
        result.IsSuccess ? result : throw new RejoinException($"{result.Program} failed: {result.FindCause()}");

    [GeneratedRegex("(?<=error:|fatal:|FATAL:|PANIC:).*")]
    private static partial Regex Error();
}

/// <summary>A server cannot be made a standby, for a reason that is given to the user.</summary>
internal sealed class RejoinException(string message, Exception? cause = null) : Exception(message, cause);
