using System.Globalization;
using Primacy.Analysis;

namespace Primacy.Web.Pages;

/// <summary>Shortens text from other systems to the space on a page.</summary>
internal static class PageText
{
    /// <summary>The maximum length of a name in a table or title.</summary>
    public const int NameMax = 80;

    /// <summary>The maximum length of a sentence.</summary>
    public const int SentenceMax = 600;

    /// <summary>The maximum length of a diagram's description for screen readers.</summary>
    public const int DescriptionMax = 2500;

    public static string Name(string name) => Cut(name, NameMax);

    /// <summary>Cuts a text to the given number of characters.</summary>
    public static string Cut(string text, int most)
    {
        if (text.Length <= most)
            return text;
        var end = char.IsHighSurrogate(text[most - 2]) ? most - 2 : most - 1;
        return $"{text[..end]}…";
    }
}

/// <summary>Ages of timestamps, in the format in which the page's script updates them.</summary>
internal static class AgeText
{
    /// <summary>
    /// Returns the age, or an empty text if the script fills it in: an unchanged fragment must stay equal.
    /// </summary>
    public static string Of(DateTimeOffset at, DateTimeOffset? now) =>
        now is { } known ? HumanReadable.Elapsed(known > at ? known - at : TimeSpan.Zero) : "";
}

/// <summary>Text and icons for verdicts, so that nothing is expressed by colour alone.</summary>
internal static class VerdictLabels
{
    /// <summary>"Multiple primaries".</summary>
    public static string Of(VerdictCode code)
    {
        var words = code.Slug.Replace('-', ' ');
        return char.ToUpperInvariant(words[0]) + words[1..];
    }

    /// <summary>Returns the cause, "twin promotion" or "perhaps partition"; null if unknown.</summary>
    public static string? KindOf(Verdict verdict) =>
        verdict.SubKind?.Slug.Replace('-', ' ') is { } kind
            ? $"{(verdict.Split is { IsProven: false } ? "perhaps " : "")}{kind}{(kind == "partition" ? " or manual promotion" : "")}"
            : null;

    public static string IconOf(Severity severity) =>
        severity switch
        {
            Severity.None => "✓",
            Severity.Info => "ℹ",
            Severity.Warning => "⚠",
            _ => "✖",
        };
}

/// <summary>A time as pages show it: its age and the time itself.</summary>
/// <param name="AtMilliseconds">Milliseconds since 1970.</param>
/// <param name="Age">The age, "3 min"; empty if the script fills it in.</param>
/// <param name="Utc">The time, "2026-03-01 03:00:12 UTC".</param>
internal sealed record DisplayedTime(long AtMilliseconds, string Age, string Utc)
{
    public static DisplayedTime Of(DateTimeOffset at, DateTimeOffset? now) =>
        new(at.ToUnixTimeMilliseconds(), AgeText.Of(at, now), TimeText.Second(at));
}

/// <summary>Formats times for pages: in UTC, like the servers' logs.</summary>
internal static class TimeText
{
    public static string Second(DateTimeOffset at) => Of(at, "yyyy-MM-dd HH:mm:ss 'UTC'");

    public static string Day(DateTimeOffset at) => Of(at, "yyyy-MM-dd");

    public static string Minute(DateTimeOffset at) => Of(at, "HH:mm");

    public static string Clock(DateTimeOffset at) => Of(at, "HH:mm:ss.fff");

    /// <summary>For the datetime attribute. See https://html.spec.whatwg.org/#the-time-element.</summary>
    public static string Iso(DateTimeOffset at) => Of(at, "yyyy-MM-dd'T'HH:mm:ss.fff'Z'");

    static string Of(DateTimeOffset at, string form) => at.UtcDateTime.ToString(form, CultureInfo.InvariantCulture);
}
