using Primacy.Postgres;
using Primacy.Programs;

namespace Primacy.Repair.Rejoin;

/// <summary>Runs PostgreSQL's own programs on the database host.</summary>
/// <param name="directory">The directory of the programs, of the server's major version.</param>
/// <param name="primary">The primary to which the programs connect.</param>
internal sealed class PostgresPrograms(string directory, ConnectionSettings primary)
{
    /// <summary>A server that a program has started goes on, and may hold the output open.</summary>
    static readonly TimeSpan OutputTimeout = TimeSpan.FromSeconds(2);

    /// <summary>
    /// Runs a program of PostgreSQL. Its password is in the environment, which other users cannot read.
    /// </summary>
    /// <param name="name">The program, such as pg_rewind.</param>
    /// <param name="cancellation">Ends the program.</param>
    /// <param name="report">Receives each line of the standard error.</param>
    public Task<ProgramResult> RunAsync(
        string name,
        IReadOnlyList<string> arguments,
        CancellationToken cancellation,
        Action<string>? report = null
    )
    {
        var call = new ProgramCall(Path.Combine(directory, name), arguments)
        {
            Variables = { ["LC_ALL"] = "C" },
            OutputTimeout = OutputTimeout,
            OnErrorLine = report,
        };
        if (primary.Password is { } password)
            call.Variables["PGPASSWORD"] = password;
        return RunAsync(call, cancellation);
    }

    /// <summary>Runs a command of the user.</summary>
    public static Task<ProgramResult> RunShellAsync(string command, CancellationToken cancellation) =>
        RunAsync(new ProgramCall("/bin/sh", ["-c", command]) { OutputTimeout = OutputTimeout }, cancellation);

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
internal static class PostgresProgramResults
{
    /// <summary>Returns the last error, without the program's name.</summary>
    public static string LastError(this ProgramResult result) =>
        result
            .Errors.Split('\n')
            .Append(result.Output)
            .Select(line => line.Trim().Replace($"{result.Program}: ", "", StringComparison.Ordinal))
            .LastOrDefault(line => line.Length > 0 && !line.StartsWith("hint:", StringComparison.Ordinal))
        ?? $"exit code {result.ExitCode}";

    /// <exception cref="RejoinException">The program has failed.</exception>
    public static ProgramResult Check(this ProgramResult result) =>
        result.IsSuccess ? result : throw new RejoinException($"{result.Program} failed: {result.LastError()}");
}

/// <summary>A server cannot be made a standby, for a reason that is given to the user.</summary>
internal sealed class RejoinException(string message, Exception? cause = null) : Exception(message, cause);
