using System.Text.RegularExpressions;
using Primacy.Programs;
using Primacy.Saving.Copies;

namespace Primacy.Archive;

/// <summary>
/// Runs a user's restore_command by PostgreSQL's rules, see
/// https://www.postgresql.org/docs/current/runtime-config-wal.html#GUC-RESTORE-COMMAND.
/// </summary>
/// <remarks>
/// PostgreSQL takes every exit code up to 125 for "not found". Here that would turn a network error into the end of the
/// WAL. Most tools have a code of their own for a missing file: 1 in pgBackRest, and 74 in WAL-G. So the command is
/// first asked for a file that no archive has, and any other code than that answer is a failure. Some tools have one
/// code for both, so <see cref="WalArchive"/> also checks that the archive still responds.
/// </remarks>
/// <param name="directory">
/// An empty directory for the command's output. WAL-G also puts its prefetched files there.
/// </param>
internal sealed partial class RestoreCommand(string command, string directory)
{
    const string AbsentFile = "7FFFFFFF.history";

    /// <summary>Higher codes are those of the shell, for a missing program or a signal.</summary>
    const int ToolCodeMax = 125;

    /// <summary>The value of %r with which no cleanup removes anything.</summary>
    const string NoRestartPoint = "000000000000000000000000";

    /// <summary>A process that prefetches files may keep the output open.</summary>
    static readonly TimeSpan OutputTimeout = TimeSpan.FromMilliseconds(300);

    readonly string _output = Path.Combine(directory, "RECOVERYXLOG");
    ProgramResult? _notFound;

    /// <summary>Half of the space that was free at first. The disk may be the one of the primary's pg_wal.</summary>
    long? _reserveBytes;

    /// <summary>Returns the free space of the directory's disk.</summary>
    public Func<string, long> MeasureFree { get; init; } = SplitStore.MeasureFree;

    /// <summary>The end of the last run that has fetched nothing, for a message.</summary>
    public string LastRefusal { get; private set; } = "";

    /// <summary>The first refusal with a complaint, from a command that is silent about a missing file.</summary>
    public string? Doubt { get; private set; }

    /// <summary>Checks for the two placeholders without which a command cannot fetch anything.</summary>
    public static bool HasPlaceholders(string command) =>
        Placeholder().Matches(command).Select(one => one.Value).ToHashSet().IsSupersetOf(["%f", "%p"]);

    /// <summary>Returns false if the archive lacks the file.</summary>
    /// <param name="target">The path that the file gets, which ends with its name.</param>
    /// <param name="bytes">The size of a segment; null for a timeline history.</param>
    /// <exception cref="RecoveryException">The command has failed.</exception>
    public async Task<bool> TryFetchAsync(string target, long? bytes, CancellationToken cancellation)
    {
        var name = Path.GetFileName(target);
        var free = MeasureFree(directory);
        _reserveBytes ??= free / 2;
        // Also, on a full disk, cp ends as if the file were missing.
        if (free - bytes < _reserveBytes)
            throw new RecoveryException(
                $"there is no room to fetch {name}, because fetched WAL may take only half of the free disk space. "
                    + ScratchDirectory.Location
            );
        var notFound = _notFound ??= await RunAsync(AbsentFile, cancellation);
        var result = await RunAsync(name, cancellation);
        // A redirection, and Barman, create the file before they know whether the archive has it.
        var size = new FileInfo(_output) is { Exists: true } file ? file.Length : 0;
        if (size == 0 && result.ExitCode == notFound.ExitCode)
        {
            LastRefusal = Describe(name, result);
            if (string.IsNullOrWhiteSpace(notFound.Errors) && !string.IsNullOrWhiteSpace(result.Errors))
                Doubt ??= LastRefusal;
            return false;
        }
        if (size == 0 || !result.IsSuccess)
            throw new RecoveryException(
                $"--restore-command has failed. {Describe(name, result).TrimEnd('.')}. "
                    + "Remove that cause, and run this again"
            );
        if (size != (bytes ?? size))
            throw new RecoveryException(
                $"--restore-command has written {size} bytes for {name}, but a WAL file has {bytes}. "
                    + "The command must also decompress and decrypt the file"
            );
        File.Move(_output, target, overwrite: true);
        return true;
    }

    static string Describe(string name, ProgramResult result)
    {
        const int LinesShown = 3;
        var lines = $"{result.Output}\n{result.Errors}".Split(
            '\n',
            StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries
        );
        var said = string.Join(" ", lines.TakeLast(LinesShown).Select(line => string.Concat(line.Take(300))));
        return $"For {name}, it has exited with {result.ExitCode}"
            + (result.IsSuccess ? ", but written no file" : "")
            + (said is "" ? "" : $": {said}");
    }

    async Task<ProgramResult> RunAsync(string name, CancellationToken cancellation)
    {
        // As in PostgreSQL, the path is not quoted, so that the command can quote it itself.
        if (!PlainPath().IsMatch(_output))
            throw new RecoveryException($"a shell would misread the path {_output}. Name another directory in TMPDIR");
        // WAL-G refuses to replace a file.
        File.Delete(_output);
        var line = Placeholder()
            .Replace(
                command,
                found =>
                    found.Value switch
                    {
                        "%f" => name,
                        "%p" => _output,
                        "%r" => NoRestartPoint,
                        _ => "%",
                    }
            );
        // Standard input may have the decisions, or the operator's answers.
        var call = new ProgramCall("/bin/sh", ["-c", line]) { Input = [], OutputTimeout = OutputTimeout };
        var result = await call.RunAsync(cancellation);
        return result.ExitCode <= ToolCodeMax
            ? result
            : throw new RecoveryException($"--restore-command could not run, or was killed. {Describe(name, result)}");
    }

    [GeneratedRegex("%[fpr%]")]
    private static partial Regex Placeholder();

    [GeneratedRegex(@"\A[\w/.,+=@:-]+\z")]
    private static partial Regex PlainPath();
}
