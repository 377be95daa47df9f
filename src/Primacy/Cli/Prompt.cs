using Microsoft.Win32.SafeHandles;

namespace Primacy.Cli;

/// <summary>Reads answers from the terminal.</summary>
internal sealed class Prompt(CommandCall call)
{
    /// <summary>True in a terminal, unless the output is for a program.</summary>
    public bool MayAsk => call.Services.ReadLine is not null && !call.IsJson;

    /// <summary>
    /// Checks that standard error is the terminal, and that the output goes there or to a file. A pipe may lead to a
    /// pager, which reads the same keys.
    /// </summary>
    public static bool HasTerminalToItself()
    {
        const int StandardOutput = 1;
        if (Console.IsErrorRedirected || OperatingSystem.IsWindows())
            return false;
        using var handle = new SafeFileHandle(StandardOutput, ownsHandle: false);
        using var output = new FileStream(handle, FileAccess.Write);
        return !Console.IsOutputRedirected || output.CanSeek;
    }

    /// <summary>Returns null without a terminal, and at the end of the input.</summary>
    public async Task<string?> AskAsync(string question)
    {
        if (call.Services.ReadLine is not { } readLine)
            return null;
        var lines = question.Split('\n').SelectMany(line => TextLayout.Wrap(line, call.Screen.Columns ?? int.MaxValue));
        call.Output.Write($"\n{string.Join('\n', lines)} ");
        return (await ReadAsync(readLine))?.Trim();
    }

    /// <summary>Returns true only for an explicit yes.</summary>
    public async Task<bool> ConfirmAsync(string question) =>
        (await AskAsync($"{question} [y/N]"))?.ToLowerInvariant() is "y" or "yes";

    public async Task<string> AskPasswordAsync(string user)
    {
        // This turns the terminal's echo off before the first key.
        _ = Console.KeyAvailable;
        call.Error.Write($"Password for {user}: ");
        var text = "";
        while (await ReadAsync(() => Console.ReadKey(intercept: true)) is { Key: not ConsoleKey.Enter } key)
            text = key.Key is ConsoleKey.Backspace ? text[..Math.Max(text.Length - 1, 0)] : text + key.KeyChar;
        call.Error.WriteLine();
        return text;
    }

    /// <summary>Reading a terminal cannot be cancelled, so it has a thread of its own.</summary>
    Task<T> ReadAsync<T>(Func<T> read) => Task.Run(read, call.Cancellation).WaitAsync(call.Cancellation);
}
