using Primacy.Cli;
using Primacy.Lab.Cli;
using Primacy.Tests.Configuration;
using Xunit;

namespace Primacy.Tests.Cli;

public sealed class HelpTests
{
    [Theory]
    [InlineData("")]
    [InlineData("init")]
    [InlineData("watch")]
    [InlineData("check")]
    [InlineData("status")]
    [InlineData("top")]
    [InlineData("explain")]
    [InlineData("incidents")]
    [InlineData("incidents show")]
    [InlineData("divergence")]
    [InlineData("plan")]
    [InlineData("hooks")]
    [InlineData("hooks install")]
    [InlineData("hooks check")]
    [InlineData("hooks remove")]
    [InlineData("hooks allow-catch-up")]
    [InlineData("hooks catch-up")]
    [InlineData("rescue")]
    [InlineData("rejoin")]
    [InlineData("guard")]
    [InlineData("ack")]
    [InlineData("recover")]
    [InlineData("dismiss")]
    [InlineData("prune")]
    [InlineData("silence")]
    [InlineData("silence add")]
    [InlineData("silence list")]
    [InlineData("silence expire")]
    [InlineData("maintenance")]
    [InlineData("maintenance add")]
    [InlineData("maintenance list")]
    [InlineData("maintenance end")]
    [InlineData("config")]
    [InlineData("config check")]
    [InlineData("discover")]
    [InlineData("completion")]
    [InlineData("version")]
    [InlineData("lab")]
    [InlineData("lab split-brain")]
    [InlineData("lab lost-commits")]
    [InlineData("lab kubernetes")]
    [InlineData("lab up")]
    [InlineData("lab status")]
    [InlineData("lab promote")]
    [InlineData("lab rejoin")]
    [InlineData("lab kill")]
    [InlineData("lab stop")]
    [InlineData("lab start")]
    [InlineData("lab freeze")]
    [InlineData("lab thaw")]
    [InlineData("lab partition")]
    [InlineData("lab cut")]
    [InlineData("lab heal")]
    [InlineData("lab down")]
    public async Task Help_OfEachCommand_IsAsAccepted(string command)
    {
        var run = await CliRun.Of($"{command} --help");

        Assert.Equal((0, ""), (run.Exit, run.Error));
        Golden.Verify(
            $"help{string.Concat(command.Split(' ').Where(v => v.Length > 0).Select(v => "-" + v))}",
            run.Out
        );
    }

    [Fact]
    public async Task Lab_InvalidServerNumber_PrintsExpectedValue()
    {
        var run = await CliRun.Of("lab promote x");

        Assert.Equal(1, run.Exit);
        Assert.StartsWith(
            "primacy: N must be the number of a server, such as 2, got 'x'\n",
            run.Error,
            StringComparison.Ordinal
        );
    }

    [Fact]
    public void Help_OfEachTopLevelCommand_HasExamples()
    {
        var services = new CliServices
        {
            Environment = TestEnvironment.Nothing,
            Time = TimeProvider.System,
            Watch = (_, _) => Task.FromResult(0),
            Check = (_, _, _) => throw new InvalidOperationException(),
        };

        foreach (
            var command in CommandLine.Create(services).Subcommands.Append(LabCommand.Create()).OfType<CliCommand>()
        )
            Assert.Contains(command.Sections, section => section.Title == "Examples");
    }

    [Fact]
    public void Sections_At80Columns_FitAndKeepTheirWords()
    {
        var commands = CommandLine.Create(CliServices.Create(reload: null)).Subcommands.Append(LabCommand.Create());
        var sections = commands.SelectMany(one => one.Subcommands.Append(one)).OfType<CliCommand>();

        foreach (var section in sections.SelectMany(one => one.Sections))
        {
            var lines = TextLayout.WrapHelp(section.Lines, 80).ToList();
            Assert.All(lines, line => Assert.True(line.Length <= 80, line));
            Assert.Equal(WordsOf(section.Lines), WordsOf(lines));
        }

        static string[] WordsOf(IEnumerable<string> lines) =>
            [.. lines.SelectMany(line => line.Split(' ')).Where(word => word is not ("" or "\\"))];
    }

    [Fact]
    public void Example_TooWide_IsContinuedOutsideOfQuotes() =>
        Assert.Equal(
            ["  primacy rejoin -D DIR \\", "          --primary 'host=db1 user=postgres'"],
            TextLayout.WrapHelp(["  primacy rejoin -D DIR --primary 'host=db1 user=postgres'"], 50)
        );

    [Fact]
    public async Task Help_OfTheProgram_ListsEachCommandOnce()
    {
        var help = (await CliRun.Of("--help")).Out;

        Assert.All(
            CommandLine.Create(CliServices.Create(reload: null)).Subcommands,
            command =>
                Assert.Single(help.Split('\n'), line => line.StartsWith($"  {command.Name} ", StringComparison.Ordinal))
        );
    }

    [Fact]
    public async Task Help_AsACommand_IsThatOfTheOption() =>
        Assert.Equal(await CliRun.Of("plan --help"), await CliRun.Of("help plan"));

    [Fact]
    public async Task Help_InvalidOption_IsShown()
    {
        var run = await CliRun.Of("check --nonsense --help");

        Assert.Equal((0, ""), (run.Exit, run.Error));
        Assert.Contains("Exit codes:", run.Out, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("nosuchcommand --help", "nosuchcommand", "Try 'primacy --help'.")]
    [InlineData("--help nosuchcommand", "nosuchcommand", "Try 'primacy --help'.")]
    [InlineData("nosuchcommand -h", "nosuchcommand", "Try 'primacy --help'.")]
    [InlineData("lab nosuchcommand --help", "nosuchcommand", "Try 'primacy lab --help'.")]
    [InlineData("incidents shwo orders --help", "shwo", "Try 'primacy incidents --help'.")]
    public async Task Help_UnknownCommand_Fails(string arguments, string command, string next)
    {
        var run = await CliRun.Of(arguments);

        Assert.Equal((1, ""), (run.Exit, run.Out));
        Assert.StartsWith($"primacy: unknown command '{command}'", run.Error, StringComparison.Ordinal);
        Assert.EndsWith(next + "\n", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("", "a command is required", "Try 'primacy --help'.")]
    [InlineData("wacth", "Did you mean 'watch'?", "Try 'primacy --help'.")]
    [InlineData("watch --intervl 1s", "Did you mean '--interval'?", "Try 'primacy watch --help'.")]
    [InlineData("config chek", "Did you mean 'check'?", "Try 'primacy config --help'.")]
    [InlineData("completion tcsh", "bash, zsh or fish, got 'tcsh'", "Try 'primacy completion --help'.")]
    [InlineData("status --url db1", "http:// or https://", "Try 'primacy status --help'.")]
    [InlineData("silence add orders* --for 1h -m x", "got 'orders*'", "Try 'primacy silence add --help'.")]
    [InlineData("silence add cluster=a -m x", "either --for TIME or --until", "Try 'primacy silence add --help'.")]
    [InlineData("silence add cluster=a --for 1 -m x", "such as 30m", "Try 'primacy silence add --help'.")]
    [InlineData("silence add cluster=a --for 1h", "--comment", "Try 'primacy silence add --help'.")]
    [InlineData("ack orders --for 1h", "--comment TEXT is required", "Try 'primacy ack --help'.")]
    public async Task InvalidCommandLine_PrintsErrorAndHelpCommand(string arguments, string hint, string next)
    {
        var run = await CliRun.Of(arguments);

        Assert.Equal((1, ""), (run.Exit, run.Out));
        Assert.Contains(hint, run.Error, StringComparison.Ordinal);
        Assert.EndsWith(next + "\n", run.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("version")]
    [InlineData("--version")]
    public async Task Version_IsPrinted(string arguments) =>
        Assert.Matches(@"^primacy \d+\.\d+\.\d+\S*\n$", (await CliRun.Of(arguments)).Out);
}
