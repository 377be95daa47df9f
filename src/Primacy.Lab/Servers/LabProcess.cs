using System.Diagnostics;
using CliWrap;

namespace Primacy.Lab.Servers;

/// <summary>A background process whose output is written to a file.</summary>
internal sealed class LabProcess
{
    const string Redirect = "log=$1; shift; exec \"$@\" >>\"$log\" 2>&1";

    readonly CommandTask<CommandResult> _running;

    LabProcess(CommandTask<CommandResult> running, string log) => (_running, Log) = (running, log);

    public string Log { get; }

    public int Id => _running.ProcessId;

    public Task Exited => _running.Task;

    public bool HasExited => _running.Task.IsCompleted;

    /// <summary>Starts a program under the current account.</summary>
    public static LabProcess Start(string program, IReadOnlyList<string> arguments, string directory, string log) =>
        Start(
            // In its own session, since Ctrl+C in a terminal interrupts the whole process group.
            Cli.Wrap("setsid")
                .WithArguments(["/bin/sh", "-c", Redirect, "sh", log, program, .. arguments])
                .WithWorkingDirectory(directory)
                .WithValidation(CommandResultValidation.None),
            log
        );

    /// <summary>Starts a program under the account of the servers.</summary>
    public static LabProcess Start(
        ServerAccount account,
        string program,
        IReadOnlyList<string> arguments,
        string directory,
        string log,
        IReadOnlyDictionary<string, string?> environment
    )
    {
        string[] words = ["-c", Redirect, "sh", log, program, .. arguments];
        var command = account.Command("/bin/sh", words, directory, ["setsid"]);
        return Start(
            command.WithEnvironmentVariables(
                command.EnvironmentVariables.Concat(environment).ToDictionary(pair => pair.Key, pair => pair.Value)
            ),
            log
        );
    }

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

    static LabProcess Start(Command command, string log) => new(command.ExecuteAsync(), log);
}

/// <summary>
/// A separate process that, when this one ends or is killed, ends all processes working in a directory and deletes it.
/// Processes that were started indirectly would otherwise survive a killed test.
/// </summary>
internal sealed class CleanupProcess : IAsyncDisposable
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

    readonly Process _process;

    CleanupProcess(Process process) => _process = process;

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
        _process.StandardInput.Close();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }
}
