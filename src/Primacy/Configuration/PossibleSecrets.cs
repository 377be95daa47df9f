using System.Text.RegularExpressions;

namespace Primacy.Configuration;

/// <summary>
/// The texts of a configuration that no message repeats. A mistyped line puts a secret into a key or into the value of
/// another setting, so the readers of the syntax list these texts by their form, before their meaning is known.
/// </summary>
internal sealed partial class PossibleSecrets
{
    const string Hidden = "…";

    readonly HashSet<string> _texts = [];
    readonly HashSet<(string Source, int? Line, string Word)> _words = [];

    /// <summary>Hides a key or a value if it contains a URL or a further setting.</summary>
    public void Check(Setting text)
    {
        if (Compound().IsMatch(text.Value) && !FixedChoices().IsMatch(text.Value))
        {
            _texts.Add(text.Value);
            // The form that it has as a path.
            _texts.Add(text.Value.Replace("//", "/", StringComparison.Ordinal));
        }
        else if (text.Value.Contains("://", StringComparison.Ordinal))
            AddRest(text);
    }

    /// <summary>Hides a word that may be the rest of the value before it, in the messages about its line.</summary>
    public void AddRest(Setting word) => _words.Add((word.At.Source, word.At.Line, word.Value));

    /// <summary>Returns a part of a list for a message, which the check of the whole list does not cover.</summary>
    public static string ShowPart(string part) =>
        PlainWords().IsMatch(part) && !Compound().IsMatch(part) ? part : Hidden;

    public string RemoveFrom(string message, SourceLocation at)
    {
        foreach (var (_, _, word) in _words.Where(one => one.Source == at.Source && one.Line == at.Line))
            message = message.Replace($"'{word}'", $"'{Hidden}'", StringComparison.Ordinal);
        var found = _texts.Where(text => message.Contains(text, StringComparison.Ordinal)).ToArray();
        foreach (var text in found.OrderByDescending(text => text.Length))
            message = message.Replace(text, Hidden, StringComparison.Ordinal);
        return message;
    }

    /// <summary>
    /// Matches a URL with more than an address, "a=b", "a:b", "password b", and a token of Telegram. An address alone
    /// is not matched, because the examples in messages would be hidden where a file has copied them.
    /// </summary>
    [GeneratedRegex(
        """
            ://.*[/?\s] | :.*@ | [a-z_](?<!\b(host|port|user))\s*= | [a-z]["']?:(?!//|\d{1,5}\b)
            | (password|secret|token|key|bearer)[:\s] | \d:[\w-]{20}
            """,
        RegexOptions.IgnoreCase | RegexOptions.IgnorePatternWhitespace | RegexOptions.CultureInvariant
    )]
    private static partial Regex Compound();

    /// <summary>Matches a text that has only settings with fixed words, which messages also give as advice.</summary>
    [GeneratedRegex(@"^\s*((sslmode=(disable|allow|prefer|require|verify-ca|verify-full)|sslrootcert=system)\s*)+$")]
    private static partial Regex FixedChoices();

    [GeneratedRegex(@"^[\w .,-]*$")]
    private static partial Regex PlainWords();
}
