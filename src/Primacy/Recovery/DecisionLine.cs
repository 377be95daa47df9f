using System.Globalization;
using System.Text.Json.Nodes;
using System.Text.RegularExpressions;
using Primacy.Rows.Exporting;

namespace Primacy.Recovery;

/// <summary>A line of a <see cref="DecisionText"/>, as far as it can be read without a server.</summary>
/// <param name="Database">That of the heading above it; null if there is none.</param>
internal sealed partial record DecisionLine(string Text, string? Database, bool IsHeading)
{
    /// <summary>Counts from 1; 0 for a line that was not read from a text.</summary>
    public int Number { get; init; }

    public string[] Words => Text.Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries);

    public string Verb => Words is [var verb, ..] ? verb.ToLowerInvariant() : "";

    public bool IsSkip => Verb is "skip" && Words.Length > 1;

    public bool IsReview => Words is ["review", ..];

    public bool IsRefusal => Verb is "decline";

    /// <summary>True if it only makes a merge more careful: a waiting pair, or the refusal of a proposal.</summary>
    public bool IsCaution => Verb is "wait" or "decline" || Words is ["review", "wait", ..];

    public bool IsAboutTransactions => DecisionText.IsAboutTransactions(Verb);

    /// <summary>True if it has IDs and the time of a commit.</summary>
    public bool IsWellFormed => Ids is [_, ..] ids && ids.All(Id().IsMatch) && Time().IsMatch(Anchor ?? "");

    /// <summary>The time or the fork by which a line names its loss.</summary>
    public string? Anchor => Words.SkipWhile(IsNotAt).ElementAtOrDefault(1)?.Trim('\'');

    /// <summary>The transactions that a line about transactions names.</summary>
    public string[] Ids => [.. Words.Skip(1).TakeWhile(IsNotAt).Select(word => word.Trim('\''))];

    /// <summary>Returns a time as the function exact_time does.</summary>
    public static string FormatAnchor(DateTimeOffset committed) =>
        committed.UtcDateTime.ToString("yyyyMMddHHmmss.ffffff", CultureInfo.InvariantCulture);

    public static DecisionLine HeadingOf(string database) =>
        new($"[{ExportDirectory.Escape(database)}]", database, IsHeading: true);

    /// <summary>
    /// Returns the part of a decision that outlasts its merge; null if there is none. A pair that was skipped, or
    /// decided in a report, then waits again: its twin may have changed, so that the search no longer finds it.
    /// </summary>
    public static string? ToCaution(string text) =>
        new DecisionLine(text, null, IsHeading: false).IsCaution ? text
        : PairChoice().IsMatch(text) ? PairChoice().Replace(text, "wait")
        : null;

    /// <summary>Returns the answer in a choice from a report if it states what a column is; otherwise null.</summary>
    public static string? ToSchemaAnswer(string text) =>
        text.StartsWith("review answer ", StringComparison.Ordinal)
        && text.Split('\'') is [_, var facts, ..]
        && (string?)JsonNode.Parse(facts)?["line"] is { } line
        && IsSchemaAnswer(line)
            ? line
            : null;

    /// <summary>
    /// Checks whether an answer states what a column is, and so holds for later losses. One that ends with "otherwise"
    /// is about the rows that a proposal has left open today, and must not cover those of tomorrow.
    /// </summary>
    public static bool IsSchemaAnswer(string line) =>
        line.Split(' ')[0] is "reference" or "plain" or "add" or "sequence"
        && !line.EndsWith(" otherwise", StringComparison.Ordinal);

    public bool IsSkipOf(MergeResult result) => IsSkip && result.SkipAnchors.Contains(Anchor);

    public bool AppliesTo(string database) => !IsHeading && (Database is null || Database == database);

    /// <summary>Compares the word after the verb, which is in quotes if it has spaces.</summary>
    public bool IsAbout(string name, StringComparison comparison)
    {
        if (IsReview)
            return Words.ElementAtOrDefault(2) == name;
        var verbAndRest = Text.Split([' ', '\t'], 2, StringSplitOptions.TrimEntries);
        if (IsHeading || Text.StartsWith('#') || verbAndRest is not [_, var rest])
            return false;
        var subject = rest.StartsWith('\'') ? rest.Split('\'')[1] : rest.Split(' ', '\t')[0];
        return $".{Bare(subject)}".EndsWith($".{Bare(name)}", comparison);

        static string Bare(string typed) => typed.TrimEnd(',', ';').Replace("\"", "", StringComparison.Ordinal);
    }

    static bool IsNotAt(string word) => !word.Equals("at", StringComparison.OrdinalIgnoreCase);

    [GeneratedRegex("^[1-9][0-9]*$")]
    private static partial Regex Id();

    [GeneratedRegex(@"^[0-9]{14}\.[0-9]{6}$")]
    private static partial Regex Time();

    [GeneratedRegex(@"^same(?=\s)|(?<=^review )(same|distinct)(?= )", RegexOptions.IgnoreCase)]
    private static partial Regex PairChoice();
}
