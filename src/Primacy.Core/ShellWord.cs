using System.Text.RegularExpressions;

namespace Primacy;

/// <summary>Makes a text one word of a command for a POSIX shell.</summary>
internal static partial class ShellWord
{
    /// <summary>Adds quotes only where they are necessary.</summary>
    public static string Of(string text) => Plain().IsMatch(text) ? text : Quoted(text);

    public static string Quoted(string text) => $"'{text.Replace("'", @"'\''", StringComparison.Ordinal)}'";

    [GeneratedRegex(@"\A[\w./:@=-]+\z")]
    private static partial Regex Plain();
}
