using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using System.Text;

namespace Primacy.Programs;

/// <summary>Runs another program, without a shell, and collects its output.</summary>
/// <param name="program">A path, or a name to look up in PATH.</param>
internal sealed partial class ProgramCall(string program, IEnumerable<string> arguments)
{
    const int ErrorLinesMax = 20;
    const int KillSignal = 9;

    /// <summary>Part of util-linux and busybox, and so of every Linux; it replaces itself by the program.</summary>
    static readonly string? Setsid = Array.Find(["/usr/bin/setsid", "/bin/setsid"], File.Exists);

    /// <summary>Selects the inherited environment variables by name. Some may hold passwords of Primacy.</summary>
    public Func<string, bool> Inherits { get; init; } = _ => true;

    public Dictionary<string, string> Variables { get; } = [];

    public string WorkingDirectory { get; init; } = "";

    /// <summary>The user as which root runs the program; null for the own one.</summary>
    public string? User { get; init; }

    /// <summary>The standard input; null to inherit it.</summary>
    public byte[]? Input { get; init; }

    /// <summary>True if the program leads a process group, so that its child processes are killed with it.</summary>
    public bool KillsChildren { get; init; }

    /// <summary>The time for which output is awaited after the exit. A child process may hold it open.</summary>
    public TimeSpan OutputTimeout { get; init; } = Timeout.InfiniteTimeSpan;

    /// <summary>
    /// The number of bytes that are kept of the beginning of each output; null for the whole standard output and the
    /// last lines of the standard error.
    /// </summary>
    public int? OutputBytesMax { get; init; }

    /// <summary>Receives each line of the standard error, unless <see cref="OutputBytesMax"/> is set.</summary>
    public Action<string>? OnErrorLine { get; init; }

    /// <summary>Runs the program. If the call is cancelled, kills it and throws.</summary>
    /// <exception cref="ProgramStartException">The program cannot be started.</exception>
    public async Task<ProgramResult> RunAsync(CancellationToken cancellation)
    {
        var result = await RunUntilAsync(cancellation);
        // A program that has succeeded was not killed, even if the time ran out while its output was awaited.
        if (result.ExitCode != 0)
            cancellation.ThrowIfCancellationRequested();
        return result;
    }

    /// <summary>Runs the program, and returns its result even if it had to be killed.</summary>
    /// <exception cref="ProgramStartException">The program cannot be started.</exception>
    public async Task<ProgramResult> RunUntilAsync(CancellationToken kill)
    {
        using var process = Start();
        await using var killing = kill.Register(() => Kill(process));
        var output = ReadOutputAsync(process.StandardOutput);
        var errors = ReadErrorsAsync(process.StandardError);
        if (Input is not null)
            await WriteAsync(process.StandardInput, Input);
        await process.WaitForExitAsync(CancellationToken.None);
        Task reading = Task.WhenAll(output, errors).WaitAsync(OutputTimeout, kill);
        await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        // The cancellation may have ended the wait before it reached the registration.
        if (kill.IsCancellationRequested)
            Kill(process);
        return new ProgramResult(
            Path.GetFileName(program),
            process.ExitCode,
            output.IsCompletedSuccessfully ? await output : "",
            errors.IsCompletedSuccessfully ? await errors : ""
        );
    }

    /// <summary>Starts the program, and leaves its input, its output and its end to the caller.</summary>
    /// <exception cref="ProgramStartException">The program cannot be started.</exception>
    public Process Start()
    {
        var start =
            KillsChildren && Setsid is not null
                ? new ProcessStartInfo(Setsid, [program, .. arguments])
                : new ProcessStartInfo(Locate(program), arguments);
        (start.RedirectStandardOutput, start.RedirectStandardError) = (true, true);
        (start.RedirectStandardInput, start.WorkingDirectory) = (Input is not null, WorkingDirectory);
        start.UserName = User;
        foreach (var name in start.Environment.Keys.Where(name => !Inherits(name)).ToArray())
            start.Environment.Remove(name);
        foreach (var (name, value) in Variables)
            start.Environment[name] = value;
        try
        {
            return Process.Start(start)!;
        }
        catch (Win32Exception exception)
        {
            throw new ProgramStartException($"cannot run {program}: {exception.Message}", exception);
        }
    }

    /// <summary>Looks a name up in PATH. .NET would first try the current directory, which others may own.</summary>
    /// <exception cref="ProgramStartException">No directory has the program.</exception>
    public static string Locate(string name) =>
        name.Contains('/', StringComparison.Ordinal) || OperatingSystem.IsWindows()
            ? name
            : FindInPath(name)
                ?? throw new ProgramStartException(
                    $"cannot run {name}: it is not in PATH. Install it, or add its directory",
                    null
                );

    /// <summary>Returns the first program of a name in PATH; null if there is none.</summary>
    public static string? FindInPath(string name) =>
        (Environment.GetEnvironmentVariable("PATH") ?? "")
            .Split(':', StringSplitOptions.RemoveEmptyEntries)
            .Select(directory => Path.GetFullPath(Path.Combine(directory, name)))
            .FirstOrDefault(IsExecutable);

    static bool IsExecutable(string path) =>
        new FileInfo(path) is { Exists: true } file && file.UnixFileMode.HasFlag(UnixFileMode.UserExecute);

    void Kill(Process process)
    {
        try
        {
            // A program that has only just started is not yet the leader of its group.
            if (!KillsChildren || Setsid is null || Signal(-process.Id, KillSignal) != 0)
                process.Kill(entireProcessTree: KillsChildren);
        }
        catch (InvalidOperationException)
        {
            // The program has exited in the meantime.
        }
    }

    static async Task WriteAsync(StreamWriter writer, byte[] input)
    {
        try
        {
            await writer.BaseStream.WriteAsync(input);
            writer.Close();
        }
        catch (IOException)
        {
            // A program may exit without reading its input.
        }
    }

    async Task<string> ReadOutputAsync(StreamReader reader)
    {
        if (OutputBytesMax is not { } max)
            return await reader.ReadToEndAsync();
        var kept = new byte[max];
        var count = await reader.BaseStream.ReadAtLeastAsync(kept, max, throwOnEndOfStream: false);
        // The rest is read, too, so that the program never blocks.
        await reader.BaseStream.CopyToAsync(Stream.Null);
        return Encoding.UTF8.GetString(kept, 0, count);
    }

    async Task<string> ReadErrorsAsync(StreamReader reader)
    {
        if (OutputBytesMax is not null)
            return await ReadOutputAsync(reader);
        var lines = new Queue<string>();
        while (await reader.ReadLineAsync() is { } line)
        {
            OnErrorLine?.Invoke(line);
            lines.Enqueue(line);
            if (lines.Count > ErrorLinesMax)
                lines.Dequeue();
        }
        return string.Join('\n', lines);
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial int Signal(int processId, int signal);
}

/// <summary>The exit code of a program, and what was kept of its standard output and standard error.</summary>
internal sealed record ProgramResult(string Program, int ExitCode, string Output, string Errors)
{
    public bool IsSuccess => ExitCode == 0;
}

/// <summary>A program is missing or cannot be executed.</summary>
internal sealed class ProgramStartException(string message, Exception? cause) : Exception(message, cause);
