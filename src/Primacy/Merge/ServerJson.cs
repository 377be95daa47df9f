using System.Diagnostics.CodeAnalysis;
using System.Text.RegularExpressions;

namespace Primacy.Merge;

/// <summary>JSON in the form that a database of any encoding can parse.</summary>
internal static partial class ServerJson
{
    /// <summary>
    /// Replaces escapes such as <c>\u20AC</c> by their characters, because a database in SQL_ASCII rejects them.
    /// The escapes of ASCII stay.
    /// </summary>
    [return: NotNullIfNotNull(nameof(json))]
    public static string? Of(string? json) =>
        json is null
            ? null
            : Escape().Replace(json, match => match.Groups["wide"].Success ? Regex.Unescape(match.Value) : match.Value);

    /// <summary>An escaped backslash is matched, too, so that its second half does not begin an escape.</summary>
    [GeneratedRegex(@"\\\\|(?<wide>\\u(?!00[0-7])[0-9A-Fa-f]{4})")]
    private static partial Regex Escape();
}
