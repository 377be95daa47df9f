using System.Text.RegularExpressions;

namespace Primacy.Cli;

/// <summary>Breaks lines between words, so that a terminal does not break them inside of one.</summary>
internal static partial class TextLayout
{
    /// <summary>A shorter line of a help text was not broken for its length.</summary>
    const int FullLineMin = 80;

    const int ColumnWidthMin = 24;

    /// <summary>Wraps a line below its last column, or else below its first word.</summary>
    public static IEnumerable<string> Wrap(string line, int width)
    {
        if (line.Length <= width)
            return [line];
        var start = FindLastColumn(line);
        var margin = new string(' ', Math.Max(0, Math.Min(start, width - ColumnWidthMin)));
        return Fill(line[..start], line[start..].Split(' '), margin, width);
    }

    /// <summary>Fits a section of the help to a width. Its commands can still be pasted.</summary>
    public static IEnumerable<string> WrapHelp(IEnumerable<string> lines, int width) =>
        lines.All(line => line.Length <= width)
            ? lines
            : JoinLines(lines).SelectMany(line => IsCommand(line) ? WrapCommand(line, width) : Wrap(line, width));

    /// <summary>Joins the lines of each paragraph and of each command.</summary>
    static List<string> JoinLines(IEnumerable<string> lines)
    {
        List<string> joined = [];
        var previous = "";
        foreach (var line in lines)
        {
            var continues =
                previous.Length >= FullLineMin
                && !IsCommand(previous)
                && !IsCommand(line)
                && FindLastColumn(line) == IndentOf(line)
                && FindLastColumn(previous) == IndentOf(line);
            if (continues || previous.EndsWith('\\'))
                joined[^1] = $"{joined[^1].TrimEnd('\\', ' ')} {line.TrimStart()}";
            else
                joined.Add(line);
            previous = line;
        }
        return joined;
    }

    static IEnumerable<string> WrapCommand(string line, int width)
    {
        if (line.Length <= width)
            return [line];
        var indent = line[..IndentOf(line)];
        var words = ShellWord().Matches(line).Select(word => word.Value);
        var lines = Fill(indent, words, $"{indent}        ", width - 2);
        return lines.Select((one, index) => index < lines.Count - 1 ? $"{one} \\" : one);
    }

    static List<string> Fill(string label, IEnumerable<string> words, string margin, int width)
    {
        List<string> lines = [];
        foreach (var word in words)
        {
            if (lines is [.., var last] && last.Length + 1 + word.Length <= width)
                lines[^1] = $"{last} {word}";
            else
                lines.Add((lines is [] ? label : margin) + word);
        }
        return lines;
    }

    /// <summary>A command that has its description beside it is wrapped like a table.</summary>
    static bool IsCommand(string line) =>
        line.TrimStart().StartsWith("primacy ", StringComparison.Ordinal) && FindLastColumn(line) == IndentOf(line);

    static int IndentOf(string line) => line.Length - line.TrimStart().Length;

    static int FindLastColumn(string line) =>
        line.TrimEnd().LastIndexOf("  ", StringComparison.Ordinal) is >= 0 and var gap ? gap + 2 : IndentOf(line);

    /// <summary>A word of a shell, or an option with its value.</summary>
    [GeneratedRegex(@"(?:-\S+ (?!-))?(?:'[^']*'|\S)+")]
    private static partial Regex ShellWord();
}
