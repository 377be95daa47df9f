using System.CommandLine;

namespace Primacy.Cli;

/// <summary>Options that the last release had, and what replaces them.</summary>
internal static class RemovedOptions
{
    /// <summary>The commands that had an option are those that have the option under <c>Beside</c>.</summary>
    static readonly (string Option, string Beside, string Remedy)[] All =
    [
        ("--server", "--url", "use --url"),
        ("--reason", "--comment", "use --comment"),
        ("--comment", "--reason", "use --reason"),
        ("--add", "--export", "use the decision 'add TABLE.COLUMN' in the file of recover's --decisions"),
    ];

    /// <summary>Returns the error for the first such option of a command line; null if it has none.</summary>
    public static string? FindError(ParseResult parsed)
    {
        var command = parsed.CommandResult.Command;
        // The parser takes an unknown option for an argument, if the command has room for one.
        var arguments = command.Arguments.SelectMany(argument => parsed.GetResult(argument)?.Tokens ?? []);
        var errors =
            from word in arguments.Select(token => token.Value).Concat(parsed.UnmatchedTokens)
            from one in All
            where one.Option == word.Split('=')[0] && command.Options.Any(other => other.Name == one.Beside)
            select $"{one.Option} was removed from this command: {one.Remedy}";
        return errors.FirstOrDefault();
    }
}
