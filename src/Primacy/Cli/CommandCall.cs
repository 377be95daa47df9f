using System.CommandLine;
using System.Text.Json;
using System.Text.Json.Serialization.Metadata;
using Primacy.Configuration;

namespace Primacy.Cli;

/// <summary>One run of a command: its arguments, its output and its dependencies.</summary>
internal sealed class CommandCall(ParseResult arguments, CliServices? services, CancellationToken cancellation)
{
    public ParseResult Arguments => arguments;

    public CancellationToken Cancellation => cancellation;

    public CliServices Services => services ?? throw new InvalidOperationException("The command has no services.");

    public TimeProvider Time => Services.Time;

    public TextWriter Output => Arguments.InvocationConfiguration.Output;

    public TextWriter Error => Arguments.InvocationConfiguration.Error;

    public ConsoleOutput Screen => new(Output);

    public ServiceClient Api => new(this);

    public bool IsJson => GetValue(SharedOptions.Output) == "json" || GetValue(SharedOptions.OutputWithCsv) == "json";

    public T? GetValue<T>(Option<T> option) => Arguments.GetValue(option);

    public T? GetValue<T>(Argument<T> argument) => Arguments.GetValue(argument);

    public T GetRequiredValue<T>(Option<T> option) => Arguments.GetRequiredValue(option);

    public T GetRequiredValue<T>(Argument<T> argument) => Arguments.GetRequiredValue(argument);

    /// <summary>Prints a message on standard error.</summary>
    public void Report(string message) => Error.WriteLine($"primacy: {message}");

    /// <summary>Prints an error, and returns the exit code.</summary>
    public int Fail(string message, int exitCode = ExitCodes.Failed)
    {
        Report(message);
        return exitCode;
    }

    /// <summary>Prints a result in the selected format.</summary>
    public void Show<T>(T result, JsonTypeInfo<T> type, Action<ConsoleOutput, T> write)
    {
        if (IsJson)
            Output.WriteLine(JsonSerializer.Serialize(result, type));
        else
            write(Screen, result);
    }

    /// <summary>Loads the configuration and prints its messages. Returns null if it has errors.</summary>
    public WatchOptions? Load(CommandLineSettings settings) =>
        ConfigurationMessages.Print(new ConfigurationSource(settings, Services.Environment).Load(), Error);
}
