using System.Text.RegularExpressions;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Finds the commands in advice, so that they can be shown on lines of their own and copied.</summary>
internal static partial class CommandText
{
    /// <summary>No advice is longer. An error of a server that quotes a statement may be.</summary>
    const int AdviceLengthMax = 100_000;

    /// <summary>Returns text and commands in turn, beginning with text.</summary>
    public static string[] Split(string sentences) => Command().Split(sentences);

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
