using System.Text.RegularExpressions;

namespace Primacy.Repair;

/// <summary>
/// Turns a command that rejoins a server into its dry run. Every word before the rejoin must be known, because an
/// unknown program or option could drop <c>--dry-run</c> or run something else.
/// </summary>
internal static partial class DryRunSyntax
{
    const string DryRun = "--dry-run";

    /// <summary>Returns the words of the dry run; null if the command is not fully understood.</summary>
    public static string[]? Derive(string[] words)
    {
        if (words is not [var program, .. var arguments] || words.Any(word => word.Contains(DryRun)))
            return null;
        var name = Path.GetFileName(program);
        var rest = arguments[CountOptions(name, arguments)..];
        var head = words[..^rest.Length];
        return (name, rest) switch
        {
            // Without --new-copy, the dry run ends as soon as it finds a standby. A value after a flag could negate it.
            ("primacy" or "primacy.dll", ["rejoin", ['-', ..], ..]) =>
            [
                program,
                "rejoin",
                DryRun,
                "--new-copy",
                // A rewind in place does not need the room for a new copy.
                .. rest.Contains("--no-copy") && !rest.Contains("--ignore-room") ? ["--ignore-room"] : (string[])[],
                .. rest[1..].Where(word => word != "--new-copy"),
            ],
            ("repmgr", ["node", "rejoin", ..]) => [program, DryRun, .. arguments],
            ("sudo" or "env" or "setpriv" or "dotnet", _) when Derive(rest) is { } inner => [.. head, .. inner],
            ("sh" or "bash", ["-c" or "-lc", var line]) when DeriveLine(line) is { } inner =>
            [
                program,
                rest[0],
                string.Join(' ', inner),
            ],
            // ssh joins its arguments, and passes them to a shell.
            ("ssh", [[not '-', ..] host, .. var remote]) when DeriveLine(string.Join(' ', remote)) is { } inner =>
            [
                .. head,
                host,
                .. remote.Length == 1 ? [string.Join(' ', inner)] : inner,
            ],
            _ => null,
        };
    }

    /// <summary>Returns the dry run of a simple command of a shell, as words with their quotes.</summary>
    static string[]? DeriveLine(string line)
    {
        var quoted = ShellLine().Match(line).Groups["word"].Captures.Select(word => word.Value).ToArray();
        var plain = Array.ConvertAll(quoted, word => Quotes().Replace(word, match => match.Value[1..^1]));
        return Derive(plain)
            ?.Select(word => Array.IndexOf(plain, word) is >= 0 and var at ? quoted[at] : ShellWord.Of(word))
            .ToArray();
    }

    /// <summary>Counts the leading arguments that are known options of a program, with their values.</summary>
    static int CountOptions(string program, string[] arguments)
    {
        var count = 0;
        while (count < arguments.Length && Option().Match($"{program} {arguments[count]}") is { Success: true } option)
            count += option.Groups["valued"].Success ? 2 : 1;
        return Math.Min(count, arguments.Length);
    }

    /// <summary>A program and one of its options. The group "valued" matches if the next word is its value.</summary>
    [GeneratedRegex(
        """
            \A(?: ssh\ (?: -[46AaCnqTtvx]+ | (?<valued>-[FiJlop]) | -[FiJlop].+ )
                | sudo\ (?: -[EHin]+ | (?<valued>-[EHin]*[gu]|--user) | --user=.+ | --login | --non-interactive | \w+=.* | -- )
                | env\ (?: -i | (?<valued>-u) | \w+=.* | -- )
                | setpriv\ (?: --re[ug]id=.+ | --(?:clear|init|keep)-groups | -- )
                | repmgr\ (?: -v | --verbose | --force-rewind | (?<valued>-[bdfhLpU]|--config-file) | --[\w-]+=.* )
            )\z
            """,
        RegexOptions.IgnorePatternWhitespace
    )]
    private static partial Regex Option();

    /// <summary>Words without operators, variables, patterns, comments or escapes.</summary>
    [GeneratedRegex("""\A *(?:(?<word>(?>(?:[\w./:@=,+%~-]|'[^'\n]*'|"[^"$`\\!\n]*")+)) *)+\z""")]
    private static partial Regex ShellLine();

    [GeneratedRegex("""'[^']*'|"[^"]*" """, RegexOptions.IgnorePatternWhitespace)]
    private static partial Regex Quotes();
}
