using System.Text.RegularExpressions;
using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>Finds the commands in advice, so that they can be shown on lines of their own and copied.</summary>
internal static partial class CommandText
{
    /// <summary>Returns text and commands in turn, beginning with text.</summary>
    public static string[] Split(string sentences) => Command().Split(sentences);

    [GeneratedRegex(
        $@"(?<=:) ((?:primacy |kubectl |(?<={MissingPrivilege.GrantPrefix})).+?)(?:\. | (?=[A-Z][a-z]+ )|\.?$)"
    )]
    private static partial Regex Command();
}
