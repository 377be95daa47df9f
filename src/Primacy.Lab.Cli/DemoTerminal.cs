using System.Text;
using CliWrap;
using Microsoft.Win32.SafeHandles;
using Primacy.Lab.Servers;

namespace Primacy.Lab.Cli;

/// <summary>Shows the output of a command, and types the answers to its questions on a pseudo-terminal.</summary>
/// <param name="answer">Returns the answer to a question.</param>
internal sealed class DemoTerminal(DemoOutput output, Func<string, string> answer)
{
    /// <summary>O_RDWR, O_NOCTTY and O_CLOEXEC.</summary>
    const int OpenFlags = 0x2 | 0x100 | 0x80000;

    /// <summary>Runs the command, and returns its exit code.</summary>
    public async Task<int> RunAsync(string[] command, string directory, CancellationToken cancellation)
    {
        await using var keyboard = Open(out var device);
        var result = await ExternalProgram
            .Command("sh", ["-c", """exec "$@" <>"$0" 2>&1""", device, .. command])
            .WithWorkingDirectory(directory)
            .WithStandardOutputPipe(PipeTarget.Create((screen, stop) => FollowAsync(screen, keyboard, stop)))
            .ExecuteAsync(cancellation);
        return result.ExitCode;
    }

    static FileStream Open(out string device)
    {
        var (descriptor, path) = (LibC.OpenTerminal(OpenFlags), new byte[64]);
        if (
            descriptor < 0
            || LibC.UnlockTerminal(descriptor) != 0
            || LibC.GetTerminalPath(descriptor, path, path.Length) != 0
        )
            throw new LabException("The demonstration cannot open a pseudo-terminal. Check that /dev/pts is mounted.");
        device = Encoding.UTF8.GetString(path).TrimEnd('\0');
        return new(new SafeFileHandle(descriptor, ownsHandle: true), FileAccess.Write, bufferSize: 0);
    }

    async Task FollowAsync(Stream screen, Stream keyboard, CancellationToken cancellation)
    {
        using var reader = new StreamReader(screen, leaveOpen: true);
        var (line, next) = ("", new char[1]);
        while (await reader.ReadAsync(next, cancellation) > 0)
        {
            line += next[0];
            if (IsQuestion(line))
            {
                var typed = answer(line);
                await output.WriteAnswerAsync(line, typed, cancellation);
                await keyboard.WriteAsync(Encoding.UTF8.GetBytes($"{typed}\n"), cancellation);
                line = "";
            }
            else if (line.EndsWith('\n'))
            {
                output.WriteVerbatim(line.TrimEnd());
                line = "";
            }
        }
    }

    /// <summary>A question ends with its answers in brackets, and without a line break.</summary>
    static bool IsQuestion(string line) =>
        line.EndsWith("]: ", StringComparison.Ordinal)
        || (line.EndsWith("] ", StringComparison.Ordinal) && line.Contains("? [", StringComparison.Ordinal));
}
