using Primacy.Export.Writing;

namespace Primacy.Merge.Decisions;

/// <summary>A line of a <see cref="DecisionText"/>, with its place in that text.</summary>
/// <param name="database">That of the heading above it; null if there is none.</param>
internal sealed class DecisionLine(string text, string? database = null, bool isHeading = false)
{
    public string Text => text;

    public string? Database => database;

    public bool IsHeading => isHeading;

    /// <summary>Counts from 1; 0 for a line that was not read from a text.</summary>
    public int Number { get; init; }

    /// <summary>Most uses of a text only select its lines, so these are parsed on demand.</summary>
    public ParsedLine Parsed => field ??= DecisionParser.Parse(isHeading ? "" : text);

    /// <summary>Null for any other line than a valid one about transactions.</summary>
    public TransactionDecision? Transactions => Parsed.Decision as TransactionDecision;

    /// <summary>Null for any other line than a valid one about tables, columns or slots.</summary>
    public NameDecision? Names => Parsed.Decision as NameDecision;

    public EquatableArray<long> Ids => Transactions?.Ids ?? [];

    /// <summary>True if it counts beside any file: it skips transactions, or lets them wait.</summary>
    public bool IsLasting => Parsed.Verb is Verb.Skip or Verb.Wait;

    /// <summary>True if it only makes a merge more careful: a waiting pair, or a declined sum.</summary>
    public bool IsCaution =>
        Parsed.Decision is { Verb: Verb.Wait or Verb.Decline } or TransactionDecision { Choice.Verb: Verb.Wait };

    /// <summary>
    /// Returns the part of a decision that outlasts its merge; null if there is none. A pair that was skipped, or
    /// decided in a report, then waits again: its twin may have changed, so that the search no longer finds it.
    /// </summary>
    public string? ToCaution() =>
        Transactions switch
        {
            { Verb: Verb.Same } pair => (pair with { Verb = Verb.Wait }).Format(),
            { Choice: { Verb: Verb.Same or Verb.Distinct } choice } review => (
                review with
                {
                    Choice = choice with { Verb = Verb.Wait },
                }
            ).Format(),
            _ => IsCaution ? text : null,
        };

    /// <summary>Returns the answer in a choice from a report if it states what a column is; otherwise null.</summary>
    public string? ToSchemaAnswer() =>
        Transactions?.Choice?.Answer is NameDecision { IsSchemaAnswer: true } answer ? answer.Format() : null;

    public bool IsSkipOf(MergeResult result) =>
        Transactions is { Verb: Verb.Skip } skip && result.SkipAnchors.Contains(skip.Time);

    public static DecisionLine HeadingOf(string database) =>
        new($"[{ExportDirectory.Escape(database)}]", database, isHeading: true);

    public bool AppliesTo(string name) => !isHeading && (database is null || database == name);

    /// <summary>
    /// Compares the first name or ID. That also finds a line with an error, so that it can be removed.
    /// </summary>
    public bool IsAbout(string name, StringComparison comparison)
    {
        if (Parsed.Verb is Verb.Review)
            return Parsed.Words.ElementAtOrDefault(2) == name;
        return Parsed.Words is [_, var subject, ..] && $".{Bare(subject)}".EndsWith($".{Bare(name)}", comparison);

        static string Bare(string typed) => typed.TrimEnd(',', ';').Replace("\"", "", StringComparison.Ordinal);
    }
}
