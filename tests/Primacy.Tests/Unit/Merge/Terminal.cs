using System.CommandLine;
using Primacy.Cli;
using Primacy.Cli.Recover;
using Primacy.Tests.Cli;
using Primacy.Tests.Configuration;
using Xunit;

namespace Primacy.Tests.Merge;

/// <summary>An operator who runs commands that ask questions in a terminal, with these environment variables.</summary>
sealed class Terminal(Dictionary<string, string> variables)
{
    static readonly AsyncLocal<Terminal> Current = new();

    static readonly CliServices Services = CliServices.Create(reload: null) with
    {
        Environment = TestEnvironment.Nothing with { ReadVariable = name => Current.Value!.Read(name) },
        ReadLine = () => Current.Value!.Answer(),
    };

    static readonly RootCommand Root = CommandLine.CreateRoot(
        RecoverCommand.Create(Services),
        DismissCommand.Create(Services),
        PlanCommand.Create(Services)
    );

    Queue<string?> _answers = [];

    /// <summary>What others do while the operator thinks about the next question.</summary>
    public Func<Task>? Meanwhile { get; set; }

    /// <summary>The output of the last command, with its line breaks.</summary>
    public string Output { get; private set; } = "";

    public Task<CliRun> RecoverAsync(string[] arguments, params string?[] answers) =>
        RunAsync(["recover", .. arguments], answers);

    /// <summary>Requires that exactly these answers are asked for. Wrapped lines of the output are joined.</summary>
    public async Task<CliRun> RunAsync(string[] arguments, params string?[] answers)
    {
        using var output = new StringWriter();
        using var error = new StringWriter();
        (Current.Value, _answers) = (this, new(answers));
        var exit = await CommandLine.RunAsync(Root, arguments, output, error);
        TestContext.Current.TestOutputHelper?.WriteLine($"{output}{error}");
        Output = $"{output}";
        Assert.Empty(_answers);
        Assert.DoesNotContain("internal error", $"{error}", StringComparison.Ordinal);
        return new(exit, string.Join(' ', $"{output}".Split('\n', StringSplitOptions.TrimEntries)), $"{error}");
    }

    public static void Expect(CliRun run, int exit, params string[] texts) =>
        Assert.True(
            run.Exit == exit && texts.All(text => (run.Out + run.Error).Contains(text, StringComparison.Ordinal)),
            $"Expected {exit} and '{string.Join("', '", texts)}', got {run}"
        );

    string? Answer()
    {
        Meanwhile?.Invoke().GetAwaiter().GetResult();
        Meanwhile = null;
        return _answers.Dequeue();
    }

    string? Read(string name) => variables.GetValueOrDefault(name);
}
