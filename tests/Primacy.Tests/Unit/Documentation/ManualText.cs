using System.Text.RegularExpressions;
using Primacy.Tests.Tidy;
using Primacy.Web.Docs;

namespace Primacy.Tests.Documentation;

/// <summary>The text of the manual in docs/.</summary>
static partial class ManualText
{
    /// <summary>The guides and the reference, by their path below docs/ without extension.</summary>
    public static IReadOnlyDictionary<string, string> Pages { get; } =
        Manual
            .Files.Where(file => file.StartsWith("docs/", StringComparison.Ordinal) && Path.GetExtension(file) == ".md")
            .Where(file => !file.StartsWith("docs/design/", StringComparison.Ordinal))
            .ToDictionary(
                file => file["docs/".Length..^".md".Length],
                file => File.ReadAllText(Path.Combine(Repository.Root, file))
            );

    public static string All { get; } = string.Join('\n', Pages.Values);

    /// <summary>Returns the text of a section, without the sections after it.</summary>
    public static string Section(string page, string heading)
    {
        var lines = Pages[page].Split('\n');
        var start = Array.FindIndex(lines, line => line.TrimStart('#') == $" {heading}");
        Xunit.Assert.True(start >= 0, $"docs/{page}.md has no section '{heading}'");
        var level = lines[start].TakeWhile(letter => letter == '#').Count();
        return string.Join(
            '\n',
            lines
                .Skip(start + 1)
                .TakeWhile(line => !Enumerable.Range(2, level - 1).Any(depth => IsHeading(line, depth)))
        );
    }

    static bool IsHeading(string line, int level) =>
        line.StartsWith($"{new string('#', level)} ", StringComparison.Ordinal);

    /// <summary>Returns the YAML examples of a page that are marked with a word; without one, configurations.</summary>
    public static IEnumerable<string> Examples(string page, string marked = "") =>
        Example()
            .Matches(Pages[page])
            .Where(example => example.Groups["mark"].Value.Trim() == marked)
            .Select(example => WithoutIndent(example.Groups["text"].Value, example.Groups["indent"].Length));

    /// <summary>Returns all commands of Primacy in code, split into arguments as a shell does.</summary>
    public static IEnumerable<string[]> Commands(string page) =>
        from command in Command().Matches(Pages[page]).Concat(InlineCommand().Matches(Pages[page]))
        let text = command.Groups["arguments"].Value
        where !text.StartsWith("COMMAND", StringComparison.Ordinal)
        select Argument()
            .Matches(text)
            .TakeWhile(argument => argument.Value is not (['#', ..] or ">"))
            .Select(argument => argument.Groups["quoted"] is { Success: true } quoted ? quoted.Value : argument.Value)
            .ToArray();

    static string WithoutIndent(string text, int indent) =>
        string.Join('\n', text.Split('\n').Select(line => line.Length < indent ? line : line[indent..]));

    [GeneratedRegex(
        @"^(?<indent> *)```yaml(?<mark>[^\n]*)\n(?<text>.*?)^ *```$",
        RegexOptions.Multiline | RegexOptions.Singleline
    )]
    private static partial Regex Example();

    [GeneratedRegex(@"^(?: {4,}| *\w*[$#] )(?:sudo (?:-u \w+ )?)?primacy (?<arguments>.*)$", RegexOptions.Multiline)]
    private static partial Regex Command();

    [GeneratedRegex("`primacy (?<arguments>[^`]*)`")]
    private static partial Regex InlineCommand();

    [GeneratedRegex(@"'(?<quoted>[^']*)'|\S+")]
    private static partial Regex Argument();
}
