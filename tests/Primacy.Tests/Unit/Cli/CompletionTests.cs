using System.Diagnostics;
using Primacy.Tests.Web;
using Xunit;

namespace Primacy.Tests.Cli;

/// <summary>Completion in a real bash with the real executable.</summary>
public sealed class CompletionTests
{
    [Theory]
    [InlineData("primacy ", "check completion config incidents lab status version watch")]
    [InlineData("primacy wa", "watch")]
    [InlineData("primacy watch --int", "--interval")]
    [InlineData("primacy to", "top")]
    [InlineData("primacy top --on", "--once")]
    [InlineData("primacy incidents show --output ", "json markdown text")]
    [InlineData("primacy config ", "check")]
    [InlineData("primacy silence ", "add expire list")]
    [InlineData("primacy silence add sev", "severity=")]
    [InlineData("primacy ack orders --und", "--undo")]
    [InlineData("primacy plan orders --exe", "--execute")]
    [InlineData("primacy la", "lab")]
    [InlineData("primacy lab ", "down promote split-brain up")]
    [InlineData("primacy lab split", "split-brain")]
    [InlineData("primacy lab up --network=n", "namespaces")]
    [InlineData("primacy check --output ", "json text")]
    [InlineData("primacy check --output=j", "json")]
    [InlineData("primacy check --output=", "json text")]
    [InlineData("primacy completion z", "zsh")]
    public async Task Bash_CompletesCommandsOptionsAndValues(string typed, string expected)
    {
        var found = await Complete(typed);

        foreach (var word in expected.Split(' '))
            Assert.Contains(word, found);
        if (!typed.EndsWith(' ') && !typed.EndsWith('='))
            Assert.Equal(expected, string.Join(' ', found));
    }

    [Theory]
    [InlineData("zsh", "compdef _primacy primacy")]
    [InlineData("fish", "complete -c primacy")]
    public async Task Completion_OtherShells_PrintsScript(string shell, string line) =>
        Assert.Contains(line, (await CliRun.Of($"completion {shell}")).Out, StringComparison.Ordinal);

    /// <summary>
    /// Splits the line like readline, calls the completion function like bash, and returns its suggestions.
    /// </summary>
    static async Task<string[]> Complete(string typed)
    {
        var script = (await CliRun.Of("completion bash")).Out;
        var words = typed
            .Replace("=", " = ", StringComparison.Ordinal)
            .Split(' ', StringSplitOptions.RemoveEmptyEntries)
            .ToList();
        if (typed.EndsWith(' '))
            words.Add("");
        words[0] = TestedProgram.Path;
        // The completion of an argument queries a service, which must not be that of this host.
        await using var server = await WebServer.Start();
        var driver = $$"""
            export PRIMACY_URL='{{server.Url}}'
            {{script}}
            COMP_WORDS=({{string.Join(' ', words.Select(w => $"'{w}'"))}})
            COMP_CWORD={{words.Count - 1}} COMP_LINE='{{typed}}' COMP_POINT={{typed.Length}}
            _primacy
            printf '%s\n' "${COMPREPLY[@]}"
            """;
        using var bash = Process.Start(
            new ProcessStartInfo("bash", ["--norc", "-c", driver]) { RedirectStandardOutput = true }
        )!;
        var output = await bash.StandardOutput.ReadToEndAsync(TestContext.Current.CancellationToken);
        await bash.WaitForExitAsync(TestContext.Current.CancellationToken);
        return output.Split('\n', StringSplitOptions.RemoveEmptyEntries);
    }
}
