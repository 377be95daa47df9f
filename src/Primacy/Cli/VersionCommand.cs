using System.CommandLine;
using System.CommandLine.Invocation;

namespace Primacy.Cli;

/// <summary><c>primacy version</c> and <c>primacy --version</c> print the version.</summary>
internal sealed class VersionCommand : SynchronousCommandLineAction
{
    public static Command Create() =>
        new CliCommand("version", "Print the version.", examples: "primacy version") { Action = new VersionCommand() };

    public override int Invoke(ParseResult parseResult)
    {
        parseResult.InvocationConfiguration.Output.WriteLine($"primacy {ProgramVersion.Number}");
        return ExitCodes.Success;
    }
}
