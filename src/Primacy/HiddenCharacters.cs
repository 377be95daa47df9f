using System.Globalization;

namespace Primacy;

/// <summary>Characters that move a cursor, start a new line, reverse the reading direction or are invisible.</summary>
internal static class HiddenCharacters
{
    public static bool Contains(int codePoint) =>
        CharUnicodeInfo.GetUnicodeCategory(codePoint)
            is UnicodeCategory.Control
                or UnicodeCategory.Format
                or UnicodeCategory.LineSeparator
                or UnicodeCategory.ParagraphSeparator;

    /// <summary>A text that is longer than the limit is cut, and ends with an ellipsis.</summary>
    public static string ReplaceWithSpaces(string text, int lengthMax = int.MaxValue)
    {
        if (text.Length > lengthMax)
            text = $"{text.AsSpan(0, lengthMax)}…";
        return text.Any(c => Contains(c) || char.IsSurrogate(c))
            ? string.Concat(text.EnumerateRunes().Select(rune => Contains(rune.Value) ? " " : rune.ToString()))
            : text;
    }
}
