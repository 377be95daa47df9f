using System.Text.RegularExpressions;
using Primacy.Topology;

namespace Primacy.Notifications.Messages;

/// <summary>Finds the commands in advice, so that they can be shown on lines of their own and copied.</summary>
internal static partial class CommandText
{
    /// <summary>No advice is longer. An error of a server that quotes a statement may be.</summary>
    const int AdviceLengthMax = 100_000;

    /// <summary>Returns text and commands in turn, beginning with text.</summary>
    public static string[] Split(string sentences) => Command().Split(sentences);

    /// <summary>Joins steps, with a period after one that ends with a command, so that its end can be found.</summary>
    public static string Join(IReadOnlyList<string> steps) =>
        string.Join(
            ' ',
            steps.Select((step, index) => index == steps.Count - 1 || step.EndsWith('.') ? step : $"{step}.")
        );

    /// <summary>Returns the start of the command that a cut at a position would shorten, or null.</summary>
    public static int? FindStartAround(string sentences, int position)
    {
        var command = Command()
            .Matches(sentences)
            .Select(match => match.Groups[1])
            .LastOrDefault(one => one.Index < position);
        if (command is not null && position < command.Index + command.Length)
            return command.Index;
        // The end of other SQL is unknown.
        var sql = Statements().Match(sentences, command is null ? 0 : command.Index + command.Length);
        return sql.Success && sql.Index < position ? sql.Index : null;
    }

    /// <summary>Checks for a command or SQL, which fails or does something else if it is shortened.</summary>
    public static bool HasCommand(string sentences) =>
        sentences.Length <= AdviceLengthMax && (Statements().IsMatch(sentences) || Command().IsMatch(sentences));

    [GeneratedRegex(@"(?:^|:) *(?:GRANT|CREATE|ALTER) ")]
    private static partial Regex Statements();

    [GeneratedRegex(
        $@"(?<=:) ((?:primacy |kubectl |SELECT format|(?<={MissingPrivilege.GrantPrefix})).+?)(?:\. | (?=[A-Z][a-z]+ )|\.?$)"
    )]
    private static partial Regex Command();
}
