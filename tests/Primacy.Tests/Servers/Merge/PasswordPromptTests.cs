using System.IO.Pipelines;
using System.Text;
using CliWrap;
using Primacy.Repair;
using Primacy.Tests.Evidence;
using Xunit;

namespace Primacy.Tests.Merge;

/// <summary>The question for a superuser's password, in a real pseudo-terminal.</summary>
public sealed class PasswordPromptTests
{
    const string Question = "Password for postgres";

    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(3);

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Recover_WritesAFile_AsksForThePasswordOnlyIfAPersonSeesTheQuestion()
    {
        using var home = new TemporaryDirectory();
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        await lab.Servers.RunAsync(MergeLab.Lost, "CREATE TABLE guests (name text PRIMARY KEY)", "CHECKPOINT");
        await lab.Servers.SplitAsync(MergeLab.Kept);
        await lab.Servers.RunAsync(MergeLab.Lost, "INSERT INTO guests VALUES ('Dorothea')");
        await lab.ExportAsync();
        var password = lab.Servers.Lab.Password;
        string[] words = [TestedProgram.Path, "recover", .. lab.ListRecoverOptions("postgres")];
        var recover = string.Join(' ', words.Select(ShellWord.Of));

        foreach (var (format, start) in new[] { ("html", "<!doctype html>"), ("csv", "database,transaction,") })
        {
            var (exit, screen) = await RunAsync($"{recover} --output {format} >file", home.Path, password);

            Assert.True(exit == 0, screen);
            Assert.Contains(Question, screen, StringComparison.Ordinal);
            var file = await File.ReadAllTextAsync(home["file"], Cancellation);
            Assert.StartsWith(start, file, StringComparison.OrdinalIgnoreCase);
            Assert.Contains("Dorothea", file, StringComparison.Ordinal);
            Assert.DoesNotContain(password, screen + file, StringComparison.Ordinal);
        }

        string[] scripts =
        [
            "json --dry-run",
            "csv --dry-run --yes",
            "csv </dev/null",
            "csv 2>log; cat log",
            "csv | cat",
        ];
        foreach (var script in scripts)
        {
            var (_, screen) = await RunAsync($"{recover} --output {script}", home.Path, password);

            Assert.Contains("Set PGUSER and PGPASSWORD", screen, StringComparison.Ordinal);
        }
    }

    /// <summary>Runs a shell command in a terminal, and types the password once it is asked for.</summary>
    static async Task<(int Exit, string Screen)> RunAsync(string command, string home, string password)
    {
        var (keyboard, screen) = (new Pipe(), "");
        using var deadline = new CancellationTokenSource(Deadline, TimeProvider.System);
        var result = await new Command("script")
            .WithArguments(["--quiet", "--return", "--command", command, "/dev/null"])
            .WithWorkingDirectory(home)
            .WithEnvironmentVariables(variables =>
                variables
                    .Set("SHELL", "/bin/sh")
                    .Set("TERM", "xterm")
                    .Set("XDG_STATE_HOME", home)
                    .Set("PGPASSWORD", null)
            )
            .WithStandardInputPipe(PipeSource.FromStream(keyboard.Reader.AsStream()))
            .WithStandardOutputPipe(PipeTarget.Create(WatchAsync))
            .WithValidation(CommandResultValidation.None)
            .ExecuteAsync(deadline.Token);
        return (result.ExitCode, screen);

        async Task WatchAsync(Stream output, CancellationToken stop)
        {
            var (buffer, hasTyped) = (new byte[4096], false);
            while (await output.ReadAsync(buffer, stop) is > 0 and var length)
            {
                screen += Encoding.UTF8.GetString(buffer, 0, length);
                if (hasTyped || !screen.Contains(Question, StringComparison.Ordinal))
                    continue;
                await keyboard.Writer.WriteAsync(Encoding.UTF8.GetBytes($"{password}\r"), stop);
                hasTyped = true;
            }
            await keyboard.Writer.CompleteAsync();
        }
    }
}
