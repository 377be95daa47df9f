using System.Globalization;
using System.Text.RegularExpressions;

namespace Primacy.Merge.Pairing;

/// <summary>A value, split into its wording and the parts in which a repetition can differ.</summary>
/// <param name="Wording">The text with a placeholder for each part.</param>
internal sealed partial record ValuePattern(string Wording, ValuePart[] Parts)
{
    /// <summary>PostgreSQL's texts cannot contain this character.</summary>
    const string Placeholder = "\0";

    const int EpochDigits = 10;
    const int SecondsPerYear = 366 * 86_400;
    const int AppointmentSeconds = 300;

    public bool HasWords => Wording is not ("true" or "false") && Wording.Any(char.IsLetter);

    public bool IsToken => this is { Wording: Placeholder, Parts: [{ Kind: PartKind.Token }] };

    public bool IsClockTime => this is { Wording: Placeholder, Parts: [{ Kind: PartKind.ClockTime }] };

    public IEnumerable<string> Words => Word().Matches(Wording).Select(word => word.Value);

    public static ValuePattern OfToken(string value) => new(Placeholder, [new(PartKind.Token, value)]);

    /// <param name="loss">The time of the loss. A number near it counts as seconds since 1970.</param>
    public static ValuePattern Parse(string value, DateTimeOffset loss)
    {
        List<ValuePart> parts = [];
        var wording = Part()
            .Replace(
                value,
                match =>
                {
                    parts.Add(new(Classify(match, loss), match.Value));
                    return Placeholder;
                }
            );
        return new(wording, [.. parts]);
    }

    /// <summary>Checks for a code such as "eostyg3c5r". That is reliable only for a whole column.</summary>
    public static bool LooksRandom(string value) =>
        Code().IsMatch(value) && ChangeOfClass().Count(value) >= Math.Max(3, value.Length / 6);

    public static bool HasRandomPart(string value) =>
        LooksRandom(value) || Part().Matches(value).Any(part => part.Groups["token"].Success);

    /// <summary>Checks for a value that an application leaves in a column until it has a real one.</summary>
    public static bool IsBlank(string? value) => value is null or "" or "0" or "0.00" or "false" or "{}" or "[]";

    /// <summary>Returns the value, and the parts that the merge's search for references compares with keys.</summary>
    public static IEnumerable<string> ListPossibleKeys(string value)
    {
        var rest = Date().Replace(value, " ");
        return NotAlphanumeric()
            .Split(rest)
            .Concat(NotOfName().Split(rest))
            .Concat(Separator().Split(rest))
            .Concat(rest.Split('"'))
            .Append(value)
            .Distinct();
    }

    static PartKind Classify(Match match, DateTimeOffset loss)
    {
        if (match.Groups["token"].Success)
            return PartKind.Token;
        if (match.Groups["time"].Success)
            return WholeMinute().IsMatch(match.Value) ? PartKind.ChosenTime : PartKind.ClockTime;
        if (!match.Groups["epoch"].Success)
            return PartKind.Number;
        var seconds = long.Parse(match.ValueSpan[..EpochDigits], CultureInfo.InvariantCulture);
        if (Math.Abs(seconds - loss.ToUnixTimeSeconds()) > SecondsPerYear)
            return PartKind.Number;
        return seconds % AppointmentSeconds == 0 ? PartKind.ChosenTime : PartKind.ClockTime;
    }

    [GeneratedRegex(
        """
            (?<![0-9A-Za-z])
            ( (?<time>  \d{4}-\d\d-\d\d[T\ ]\d\d:\d\d:\d\d (\.\d+)? (Z|[+-]\d\d(:?\d\d)?)?
                      | [A-Z][a-z]{2},\ \d\d?\ [A-Z][a-z]{2}\ \d{4}\ \d\d:\d\d:\d\d
                      | 20\d\d[01]\d[0-3]\d[0-2]\d[0-5]\d[0-5]\d )
            | (?<epoch> [0-9]{10} (\d{3}){0,3} (\.\d+)? )
            | (?<token> [0-9A-Fa-f]{8} (-[0-9A-Fa-f]{4}){3} -[0-9A-Fa-f]{12}
                      | (?=[A-Za-z]*\d) (?=\d*[A-Za-z]) ([0-9A-Za-z]{16,} | [0-9a-f]{12,}) )
            | \d[0-9A-Za-z]* )
            (?![0-9A-Za-z])
            """,
        RegexOptions.IgnorePatternWhitespace | RegexOptions.ExplicitCapture
    )]
    private static partial Regex Part();

    [GeneratedRegex(@"\d\d:\d\d:(00|59(?<=23:59:59))(?!\.0*[1-9])|^\d{12}00$")]
    private static partial Regex WholeMinute();

    [GeneratedRegex(@"^[0-9A-Za-z_+/=!$:.-]{8,}$")]
    private static partial Regex Code();

    [GeneratedRegex(@"\d(?=[A-Za-z])|[A-Za-z](?=\d)|[a-z](?=[A-Z][^a-z])")]
    private static partial Regex ChangeOfClass();

    [GeneratedRegex(@"\b\d{4}-\d\d-\d\d([T ]\d\d:\d\d[0-9:.+-]*|\b)|\\[nrt]")]
    private static partial Regex Date();

    [GeneratedRegex("[^0-9A-Za-z]+")]
    private static partial Regex NotAlphanumeric();

    [GeneratedRegex("[^0-9A-Za-z-]+")]
    private static partial Regex NotOfName();

    [GeneratedRegex("""[][{}(),:;=/"'\s]+""")]
    private static partial Regex Separator();

    [GeneratedRegex(@"\w+")]
    private static partial Regex Word();
}

/// <summary>A number, a time or a random token within a value.</summary>
internal readonly record struct ValuePart(PartKind Kind, string Text)
{
    public bool IsTime => Kind is PartKind.ClockTime or PartKind.ChosenTime;
}

/// <summary>The kinds of <see cref="ValuePart"/>.</summary>
internal enum PartKind
{
    Number,
    Token,

    /// <summary>A time with seconds, which follows from the moment of writing.</summary>
    ClockTime,

    /// <summary>A round time, such as that of an appointment.</summary>
    ChosenTime,
}
