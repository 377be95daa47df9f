using System.Diagnostics;
using CliWrap;

namespace Primacy.Lab.Servers;

/// <summary>A background process, started at once, whose output is written to a file.</summary>
internal sealed class LabProcess(Command command, string log)
{
    const string Redirect = "log=$1; shift; exec \"$@\" >>\"$log\" 2>&1";

    readonly CommandTask<CommandResult> _running = command.ExecuteAsync();

    public string Log => log;

    public int Id => _running.ProcessId;

    public Task Exited => _running.Task;

    public bool HasExited => _running.Task.IsCompleted;

    /// <summary>Starts a program under the current account.</summary>
    public static LabProcess Start(string program, IReadOnlyList<string> arguments, string directory, string log)
    {
        // In its own session, since Ctrl+C in a terminal interrupts the whole process group.
        var command = ExternalProgram.Command("setsid", ["/bin/sh", .. ShellArguments(program, arguments, log)]);
        return new LabProcess(command.WithWorkingDirectory(directory), log);
    }

    /// <summary>Returns the arguments with which a shell runs a program and appends its output to a log.</summary>
    public static string[] ShellArguments(string program, IReadOnlyList<string> arguments, string log) =>
        ["-c", Redirect, "sh", log, program, .. arguments];

    /// <summary>Sends a signal, unless the process has exited, as its ID may have been reused.</summary>
    public void Send(UnixSignal signal)
    {
        if (!HasExited)
            _ = LibC.Kill(Id, (int)signal);
    }

    public async Task KillAsync()
    {
        Send(UnixSignal.Kill);
        await Exited;
    }
}

/// <summary>
/// A separate process that, when this one ends or is killed, ends all processes working in a directory and deletes it.
/// Processes that were started indirectly would otherwise survive a killed test.
/// </summary>
internal sealed class CleanupProcess(Process process) : IAsyncDisposable
{
    /// <summary>SIGQUIT lets a postmaster remove its shared memory. After two seconds, the rest is killed.</summary>
    const string Script = """
        read -r _
        ids() { find /proc/[0-9]*/cwd -maxdepth 0 -lname "$1*" -printf '%h\n' 2>/dev/null | sed 's:/proc/::'; }
        for signal in QUIT 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 KILL KILL KILL KILL KILL; do
            all=$(ids "$1")
            [ -z "$all" ] && break
            kill -s $signal $all 2>/dev/null
            sleep 0.1
        done
        rm -rf "$1"
        """;

    public static CleanupProcess Start(string directory) =>
        new(
            Process.Start(
                // In its own session, since Ctrl+C in a terminal interrupts the whole process group.
                new ProcessStartInfo("setsid", ["sh", "-c", Script, "guard", directory])
                {
                    RedirectStandardInput = true,
                    WorkingDirectory = "/",
                }
            )!
        );

    public async ValueTask DisposeAsync()
    {
        process.StandardInput.Close();
        await process.WaitForExitAsync();
        process.Dispose();
    }
}
