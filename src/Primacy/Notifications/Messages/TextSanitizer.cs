using System.Globalization;
using System.Text;

namespace Primacy.Notifications.Messages;

/// <summary>
/// Sanitizes text from servers and receivers for display: removes characters that move a cursor, reverse the reading
/// direction, are invisible or start a new line.
/// </summary>
internal static class TextSanitizer
{
    /// <summary>Maximum length of an error that is logged and journaled.</summary>
    public const int ReasonLengthMax = 300;

    const char Ellipsis = '…';

    /// <summary>Returns true for characters that <see cref="ToSingleLine"/> may remove or replace.</summary>
    public static bool IsUnsafe(char c) => HiddenCharacters.Contains(c) || char.IsSurrogate(c);

    /// <summary>Returns the text as one sanitized line of at most <paramref name="most"/> characters.</summary>
    public static string ToSingleLine(string text, int most)
    {
        var line = new StringBuilder(Math.Min(text.Length, most));
        foreach (var rune in text.EnumerateRunes())
        {
            if (Rune.GetUnicodeCategory(rune) is UnicodeCategory.Format)
                continue;
            // Control characters and line breaks become a single space.
            var shown = HiddenCharacters.Contains(rune.Value) ? new Rune(' ') : rune;
            if (shown.Value == ' ' && (line.Length == 0 || line[^1] == ' '))
                continue;
            if (line.Length + shown.Utf16SequenceLength > most - 1)
                return line.Append(Ellipsis).ToString();
            line.Append(shown.ToString());
        }
        return line.ToString().TrimEnd();
    }

    /// <summary>Escapes the text and truncates it without splitting an escape.</summary>
    public static string Escape(string text, int most, Func<Rune, string> escape)
    {
        var escaped = new StringBuilder();
        foreach (var shown in text.EnumerateRunes().Select(escape))
        {
            if (escaped.Length + shown.Length > most - 1)
                return escaped.Append(Ellipsis).ToString();
            escaped.Append(shown);
        }
        return escaped.ToString();
    }

    /// <summary>Truncates text of several lines to at most <paramref name="most"/> characters.</summary>
    public static string Truncate(string text, int most)
    {
        if (text.Length <= most)
            return text;
        var end = char.IsHighSurrogate(text[most - 2]) ? most - 2 : most - 1;
        return $"{text[..end]}{Ellipsis}";
    }
}
