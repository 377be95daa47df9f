using System.Globalization;
using Primacy.Analysis;
using Primacy.Notifications.Messages;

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

    public static string Sentence(string? text) => Cut(text ?? "", SentenceMax);

    /// <summary>Shortens a text, except for sentences with a command.</summary>
    public static string Cut(string text, int most) =>
        most >= SentenceMax && CommandText.HasCommand(text) ? text : TextSanitizer.Truncate(text, most);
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
        verdict is { SubKind: SubKind.Partition, Split.Sides: var sides } && sides.Any(side => side.IsPatroniSilent)
            ? "Patroni does not respond"
        : verdict.SubKind?.Slug.Replace('-', ' ') is { } kind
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
/// <param name="now">The current time; null if the page's script fills in the age.</param>
internal sealed class DisplayedTime(DateTimeOffset at, DateTimeOffset? now)
{
    /// <summary>Milliseconds since 1970.</summary>
    public long AtMilliseconds => at.ToUnixTimeMilliseconds();

    /// <summary>"3 min", in the script's format; empty if it fills it in, so that the fragment stays equal.</summary>
    public string Age => now is { } known ? HumanReadable.Elapsed(known > at ? known - at : TimeSpan.Zero) : "";

    public string Utc => HumanReadable.Utc(at);

    public static DisplayedTime? Of(DateTimeOffset? at, DateTimeOffset? now) =>
        at is { } known ? new(known, now) : null;
}

/// <summary>Formats times for pages: in UTC, like the servers' logs.</summary>
internal static class TimeText
{
    public static string Day(DateTimeOffset at) => Of(at, "yyyy-MM-dd");

    public static string Minute(DateTimeOffset at) => Of(at, "HH:mm");

    public static string Clock(DateTimeOffset at) => Of(at, "HH:mm:ss.fff");

    /// <summary>For the datetime attribute. See https://html.spec.whatwg.org/#the-time-element.</summary>
    public static string Iso(DateTimeOffset at) => Of(at, "yyyy-MM-dd'T'HH:mm:ss.fff'Z'");

    static string Of(DateTimeOffset at, string form) => at.UtcDateTime.ToString(form, CultureInfo.InvariantCulture);
}
