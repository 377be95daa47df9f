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

    public static string ReplaceWithSpaces(string text) =>
        text.Any(c => Contains(c)) ? new string([.. text.Select(c => Contains(c) ? ' ' : c)]) : text;
}
