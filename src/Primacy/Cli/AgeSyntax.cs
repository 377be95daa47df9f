using System.Globalization;
using Primacy.Configuration;

namespace Primacy.Cli;

/// <summary>The age from which saved data is deleted: a number of days such as 30d, or a duration.</summary>
internal static class AgeSyntax
{
    public static TimeSpan? Parse(string text) =>
        text is [.. var number, 'd']
        && ushort.TryParse(number, NumberStyles.None, CultureInfo.InvariantCulture, out var days)
            ? TimeSpan.FromDays(days)
            : DurationSyntax.Parse(text);
}
