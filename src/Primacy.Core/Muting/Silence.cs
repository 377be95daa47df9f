using System.Text.RegularExpressions;

namespace Primacy.Muting;

/// <summary>
/// Mutes notifications of matching incidents for a time. Pages, metrics and the journal still show them.
/// </summary>
internal sealed record Silence
{
    public required string Id { get; init; }

    /// <summary>Conditions on the labels; all of them must match.</summary>
    public required EquatableArray<Matcher> Matchers { get; init; }

    public required DateTimeOffset StartsAt { get; init; }

    /// <summary>End of the silence; for one that was expired early, the time of that action.</summary>
    public required DateTimeOffset EndsAt { get; init; }

    public required string CreatedBy { get; init; }

    public required string Comment { get; init; }

    public required DateTimeOffset CreatedAt { get; init; }

    public MutePhase PhaseAt(DateTimeOffset now) => MutePhases.At(now, StartsAt, EndsAt);

    public bool Covers(EquatableArray<Label> labels) => Matchers.Count > 0 && Matchers.All(one => one.Matches(labels));

    /// <summary>Returns the silence expired now, or never started if it has not begun.</summary>
    public Silence Expired(DateTimeOffset now) =>
        PhaseAt(now) is MutePhase.Expired
            ? this
            : this with
            {
                StartsAt = StartsAt < now ? StartsAt : now,
                EndsAt = now,
            };

    /// <summary>Returns all problems of a new silence, one sentence each.</summary>
    public EquatableArray<string> Validate(DateTimeOffset now)
    {
        List<string> errors = [.. MuteValidation.FindErrors("comment", Comment)];
        errors.AddRange(
            from matcher in Matchers
            let error = matcher.FindError()
            where error is not null
            select $"The matcher {matcher} {error}."
        );
        if (Matchers.Count == 0)
            errors.Add("'matchers' must contain at least one matcher, such as cluster=\"orders\".");
        else if (errors.Count == 0 && Matchers.All(matcher => matcher.MatchesValue("")))
            errors.Add(
                "The matchers also match missing labels, and so every incident: at least one must require a value."
            );
        errors.AddRange(MuteValidation.FindErrors(StartsAt, EndsAt, now));
        return errors.ToEquatableArray();
    }
}

/// <summary>
/// A label matcher as in Alertmanager. Regular expressions are anchored. See
/// https://prometheus.io/docs/alerting/latest/configuration/#matcher.
/// </summary>
/// <param name="Value">The value or regular expression.</param>
/// <param name="IsEqual">False for a negated matcher.</param>
internal sealed record Matcher(string Name, string Value, bool IsRegex = false, bool IsEqual = true)
{
    // Without backtracking, matching takes linear time for every expression.
    const RegexOptions Options = RegexOptions.NonBacktracking | RegexOptions.CultureInvariant;

    Regex? _pattern;

    public bool Matches(EquatableArray<Label> labels) => MatchesValue(labels.ValueOf(Name));

    public bool MatchesValue(string value) => IsEqual == (IsRegex ? Pattern.IsMatch(value) : value == Value);

    /// <summary>
    /// Returns the problem, as the end of a sentence that starts with the matcher; null if it is valid.
    /// </summary>
    public string? FindError()
    {
        if (Name.Length == 0)
            return "has no label name";
        if (!IsRegex)
            return null;
        try
        {
            _ = Pattern;
            return null;
        }
        catch (ArgumentException exception)
        {
            return $"has an invalid regular expression: {exception.Message}";
        }
        catch (NotSupportedException)
        {
            return "has a regular expression that is too large, or that has a lookaround or backreference, which are not supported";
        }
    }

    /// <summary>Formats the matcher as in PromQL and amtool: cluster=~"orders|stock".</summary>
    public override string ToString() => $"{Name}{Operator}\"{Escaped}\"";

    public bool Equals(Matcher? other) =>
        other is { } && (Name, Value, IsRegex, IsEqual) == (other.Name, other.Value, other.IsRegex, other.IsEqual);

    public override int GetHashCode() => HashCode.Combine(Name, Value, IsRegex, IsEqual);

    Regex Pattern => _pattern ??= new Regex($"^(?:{Value})\\z", Options);

    string Operator =>
        (IsEqual, IsRegex) switch
        {
            (true, false) => "=",
            (true, true) => "=~",
            (false, false) => "!=",
            (false, true) => "!~",
        };

    string Escaped =>
        Value
            .Replace("\\", "\\\\", StringComparison.Ordinal)
            .Replace("\"", "\\\"", StringComparison.Ordinal)
            .Replace("\n", "\\n", StringComparison.Ordinal);
}
