using System.CommandLine;
using System.Text.RegularExpressions;
using Primacy.Tests.Cli;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Documentation;

/// <summary>Generates the reference of commands from their help. PRIMACY_ACCEPT=1 rewrites the page.</summary>
public sealed partial class CommandReferenceTests
{
    [Fact]
    public async Task Page_HasTheHelpOfEachCommand()
    {
        var shared = ServiceOptions().Match((await CliRun.Of("status --help")).Out).Value;
        Assert.NotEmpty(shared);
        List<string> parts =
        [
            "# Commands",
            "This page is generated from the help, which each command prints with `--help`.",
            Block((await CliRun.Of("--help")).Out),
            "## Service options",
            "Commands that ask a running service have these options. They appear below as `SERVICE OPTIONS`.",
            Block(shared),
        ];
        foreach (var name in NamesBelow(CliRun.RootFor([])).Order(StringComparer.Ordinal))
        {
            var help = ServiceOptions().Replace((await CliRun.Of($"{name} --help")).Out, "  SERVICE OPTIONS\n");
            parts.AddRange($"## {name}", Block(HelpOption().Replace(help, "")));
        }

        Golden.VerifyFile(Path.Combine(Repository.Root, "docs/reference/commands.md"), string.Join("\n\n", parts));
    }

    static IEnumerable<string> NamesBelow(Command command) =>
        from one in command.Subcommands
        where !one.Hidden
        from name in NamesBelow(one).Select(below => $"{one.Name} {below}").Prepend(one.Name)
        select name;

    static string Block(string help) =>
        $"```text\n{help.Replace(" \n", "\n", StringComparison.Ordinal).TrimEnd()}\n```";

    /// <summary>Matches six options in a row, each with its continued lines.</summary>
    [GeneratedRegex(
        @"^  --url .*\n(   .*\n)*  --password-file .*\n(   .*\n)*(  --(ca|cert|key|token-file) .*\n(   .*\n)*){4}",
        RegexOptions.Multiline | RegexOptions.ExplicitCapture
    )]
    private static partial Regex ServiceOptions();

    [GeneratedRegex(
        @"^(Options:\n(?=  -h, .*\n\n))?  -h, --help .*\n",
        RegexOptions.Multiline | RegexOptions.ExplicitCapture
    )]
    private static partial Regex HelpOption();
}
