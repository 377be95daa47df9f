using System.Diagnostics;
using Primacy.Programs;

namespace Primacy.DataDirectory;

/// <summary>
/// Runs <c>postgres</c> in a <see cref="LinkedDirectory"/>. A shell watches over it, so that it ends in order and its
/// directory is deleted even if Primacy is killed.
/// </summary>
internal sealed class LinkedProcess : IAsyncDisposable
{
    /// <summary>
    /// The lock file is that of a server in single-user mode, beside which PostgreSQL refuses to start. The standard
    /// input ends with Primacy. The signal is repeated, because a process that has just started ignores it.
    /// </summary>
    const string Script = """
        directory=$1 signal=$2
        shift 2
        trap '' HUP INT TERM PIPE
        trap 'rm -rf "$directory"' EXIT
        if ! (umask 077; set -C; echo "-$$" >postmaster.pid); then
            test -s postmaster.pid || rm -f postmaster.pid
            exit 1
        fi
        trap 'rm -rf "$directory" postmaster.pid' EXIT
        exec 3<&0
        "$@" >/dev/null &
        server=$!
        { cd /; read -r _ <&3; while kill "-$signal" $server; do sleep 1; done; } >/dev/null 2>&1 &
        wait $server
        code=$?
        kill -KILL $! 2>/dev/null
        exit $code
        """;

    readonly Process _shell;
    readonly Task<string> _log;

    /// <param name="directory">The directory that is deleted at the end.</param>
    /// <param name="signal">The signal that stops the server; "0" to let it finish.</param>
    public LinkedProcess(LocalServer local, string directory, string signal, IEnumerable<string> arguments)
    {
        string[] shell = ["-c", Script, "primacy", directory, signal, local.Programs.PathOf("postgres"), .. arguments];
        _shell = local.Programs.StartShell(shell);
        _log = _shell.StandardError.ReadToEndAsync();
    }

    public bool HasEnded => _shell.HasExited;

    /// <summary>
    /// Recovers a crashed primary in single-user mode, as pg_rewind would, but without recycling the WAL of its branch.
    /// </summary>
    /// <param name="directory">A directory for the links.</param>
    public static async Task<ProgramResult> RecoverAsync(
        LocalServer local,
        string directory,
        CancellationToken cancellation
    )
    {
        var links = Path.Combine(directory, "data");
        LinkedDirectory.CreateShared(local.DataDirectory, links);
        var own = LinkedDirectory.ListSettings(links, local.Major).Select(setting => $"--{setting}");
        string[] arguments = ["--single", "-D", local.DataDirectory, .. local.Settings, .. own, "template1"];
        await using var process = new LinkedProcess(local, directory, "0", arguments);
        return await process.WaitAsync(cancellation);
    }

    public async Task<ProgramResult> WaitAsync(CancellationToken cancellation)
    {
        await _shell.WaitForExitAsync(cancellation);
        return new("postgres", _shell.ExitCode, "", await _log.WaitAsync(cancellation));
    }

    /// <summary>Stops the server, and waits for its end.</summary>
    public async ValueTask DisposeAsync()
    {
        _shell.StandardInput.Close();
        await WaitAsync(CancellationToken.None);
        _shell.Dispose();
    }
}
