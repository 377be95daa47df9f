using System.Globalization;

namespace Primacy.Merge.Decisions;

/// <summary>A line of a file of decisions, whose names are not yet compared with a database or a loss.</summary>
internal abstract record Decision(Verb Verb)
{
    /// <summary>Returns a line that <see cref="DecisionParser"/> reads as this decision.</summary>
    public string Format() => string.Join(' ', ListWords().Prepend(Verb.ToWord()).Select(Quote));

    /// <summary>Returns the words after the verb.</summary>
    protected abstract IEnumerable<string> ListWords();

    /// <summary>Returns an optional clause; nothing without its value.</summary>
    protected static string[] Clause(string keyword, string? value) => value is null ? [] : [keyword, value];

    static string Quote(string word) =>
        word is [_, ..] && word.All(one => char.IsLetterOrDigit(one) || "_.:/-+=*".Contains(one))
            ? word
            : $"'{word.Replace("'", "''", StringComparison.Ordinal)}'";
}

/// <summary>A decision about tables, columns or slots. <see cref="Verbs"/> lists the clauses of each verb.</summary>
/// <param name="Names">As they were typed. Each may be a pattern.</param>
internal sealed record NameDecision(Verb Verb, EquatableArray<string> Names) : Decision(Verb)
{
    /// <summary>The key of a "reference", or the sequence of a "sequence".</summary>
    public string? Parent { get; init; }

    /// <summary>Limits the decision to the rows with a value in one column.</summary>
    public (string Column, string Value)? Condition { get; init; }

    /// <summary>Limits the decision to the keys that follow this text. An empty text is a limit, too.</summary>
    public string? Prefix { get; init; }

    /// <summary>True if it covers only the rows that "sum" or "later" leaves open.</summary>
    public bool IsOtherwise { get; init; }

    /// <summary>Limits the decision to the loss with this fork, which is in capitals.</summary>
    public string? Fork { get; init; }

    public SumTerm? Term { get; init; }

    /// <summary>The time by which each use renews the column of "later".</summary>
    public long? Seconds { get; init; }

    /// <summary>
    /// True if it states what a column is, and so holds for later losses. One that ends with "otherwise" is about the
    /// rows that a sum has left open today, and must not cover those of tomorrow.
    /// </summary>
    public bool IsSchemaAnswer =>
        Verb is Verb.Reference or Verb.Plain or Verb.Add or Verb.Sum or Verb.Sequence or Verb.Ignore
        && !IsOtherwise
        && Fork is null;

    public bool AppliesTo(string fork) => Fork is null || Fork == fork;

    protected override IEnumerable<string> ListWords()
    {
        string[] parent = Parent is null ? [] : [Parent];
        string[] condition = Condition is var (column, value) ? ["when", column, "=", value] : [];
        string[] otherwise = IsOtherwise ? ["otherwise"] : [];
        string[] term = Term is null
            ? []
            : [Term.Sign > 0 ? "+" : "-", Term.Amount ?? "1", "where", Term.Link, "=", Term.Key];
        return
        [
            .. Names,
            .. parent,
            .. condition,
            .. Clause("after", Prefix),
            .. otherwise,
            .. Clause("at", Fork),
            .. term,
            .. Clause("by", Seconds?.ToString(CultureInfo.InvariantCulture)),
        ];
    }
}

/// <summary>The child rows that explain the changes of a "sum".</summary>
/// <param name="Sign">1 if their amounts are added, and -1 if they are subtracted.</param>
/// <param name="Amount">Null if the rows are counted.</param>
/// <param name="Link">The child's column that refers to <paramref name="Key"/>.</param>
internal sealed record SumTerm(int Sign, string? Amount, string Link, string Key);

/// <summary>
/// A decision about single transactions. Different losses use the same IDs, so it applies only to a database in which
/// one of them was committed at its time.
/// </summary>
/// <param name="Time">As from <see cref="FormatTime"/>; null if the export of a report has lacked it.</param>
internal sealed record TransactionDecision(Verb Verb, EquatableArray<long> Ids, string? Time) : Decision(Verb)
{
    /// <summary>The word of a report for a time that its export lacks.</summary>
    public const string UnknownTime = "unknown";

    /// <summary>The newer rows that repeat the lost ones, as JSON.</summary>
    public string? Twins { get; init; }

    /// <summary>Set for the verb "review".</summary>
    public ReportChoice? Choice { get; init; }

    /// <summary>Returns the time of a commit as the function exact_time in the merge's SQL does.</summary>
    public static string FormatTime(DateTimeOffset committed) =>
        committed.UtcDateTime.ToString("yyyyMMddHHmmss.ffffff", CultureInfo.InvariantCulture);

    protected override IEnumerable<string> ListWords()
    {
        var ids = Ids.Select(id => id.ToString(CultureInfo.InvariantCulture));
        string?[] words = [Choice?.Word, .. ids, "at", Time ?? UnknownTime, Twins, Choice?.Facts];
        return words.OfType<string>();
    }
}

/// <summary>The choice that the reader of a report has made for a case.</summary>
/// <param name="Verb">Null if the choice is an <paramref name="Answer"/>.</param>
/// <param name="Facts">The JSON that identifies the case, and the rows that the reader has seen.</param>
/// <param name="Answer">Any other decision, which is a part of the facts.</param>
internal sealed record ReportChoice(Verb? Verb, string Facts, Decision? Answer = null)
{
    public const string AnswerWord = "answer";

    public string Word => Verb?.ToWord() ?? AnswerWord;
}
