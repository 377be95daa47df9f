using System.Text.Json.Serialization;
using Primacy.Merge.Proposals;
using Primacy.Merge.Review;

namespace Primacy.Merge;

/// <summary>The result of a merge or an undo in one database, or of its dry run.</summary>
internal sealed record MergeResult(string Database)
{
    /// <summary>The transactions that this run applies, or that an undo takes back.</summary>
    public long Applied { get; init; }

    public long Held { get; init; }

    /// <summary>The transactions that an earlier merge has applied.</summary>
    public long Earlier { get; init; }

    /// <summary>The transactions that a person has left out for good. They do not count as held back.</summary>
    public long Skipped { get; init; }

    /// <summary>The place at which a restore has left the transactions out; null if they were lost otherwise.</summary>
    public string? Restore { get; init; }

    /// <summary>True if all are held back, until a person has chosen those of a restore that stay out.</summary>
    public bool NeedsChoice { get; init; }

    /// <summary>True if the run changes which transactions stay out.</summary>
    [JsonIgnore]
    public bool ChangesChoice { get; init; }

    /// <summary>The decision that keeps the skipped transactions out of later runs; empty if there are none.</summary>
    [JsonIgnore]
    public string SkipLine { get; init; } = "";

    /// <summary>The last words of the earlier such decisions for this copy.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> SkipAnchors { get; init; } = [];

    /// <summary>The IDs in such decisions whose transactions an earlier merge has applied.</summary>
    [JsonIgnore]
    public IReadOnlyList<long> AppliedSkips { get; init; } = [];

    public bool Committed { get; init; }

    /// <summary>The reason why the run failed; null if it succeeded.</summary>
    public string? Error { get; init; }

    public DateTimeOffset? FirstCommit { get; init; }

    public DateTimeOffset? LastCommit { get; init; }

    /// <summary>The time that writers of the tables are expected to wait for a real run.</summary>
    public double ExpectedWaitSeconds { get; init; }

    public IReadOnlyList<MergedTable> Tables { get; init; } = [];

    public IReadOnlyList<HeldTransactions> HeldBack { get; init; } = [];

    public IReadOnlyList<NewKey> Keys { get; init; } = [];

    /// <summary>The rows that both sides have changed.</summary>
    public IReadOnlyList<OverlappingRow> Overlaps { get; init; } = [];

    /// <summary>The effects of applying only some transactions of a row.</summary>
    public IReadOnlyList<MergeCaveat> Caveats { get; init; } = [];

    /// <summary>The open questions. Pairs come first, and then what holds back the most.</summary>
    public IReadOnlyList<MergeQuestion> Questions { get; init; } = [];

    /// <summary>The tables in which a dry run has searched only a part of the rows for repeated work.</summary>
    public IReadOnlyList<string> PartlyCompared { get; init; } = [];

    /// <summary>The lines for pairs that a decision "repeated" confirms, and that this run has not used yet.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> ImpliedDecisions { get; init; } = [];

    /// <summary>The choices from a report that this run refuses, or that an earlier one has followed.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> UnusedReviews { get; init; } = [];

    /// <summary>The lines "wait" for the pairs that a dry run has found, which its merge needs.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> Waits { get; init; } = [];

    /// <summary>The suggested sums, accepted or not.</summary>
    public IReadOnlyList<Proposal> Proposals { get; init; } = [];

    /// <summary>What a dry run has found in the rows of both servers.</summary>
    [JsonIgnore]
    public RowEvidence? Evidence { get; init; }

    [JsonIgnore]
    public IReadOnlyList<OverwrittenColumn> Overwritten { get; init; } = [];

    /// <summary>The word after "at" in the decisions that hold only for this loss.</summary>
    [JsonIgnore]
    public string Fork { get; init; } = "";

    /// <summary>Changes that are not rows, such as definitions and truncations.</summary>
    public IReadOnlyList<string> NotApplied { get; init; } = [];

    /// <summary>The other such changes: those of skipped transactions, and of an extension's own objects.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> NotToRepeat { get; init; } = [];

    /// <summary>The tables that a decision omits; null if there are none.</summary>
    public string? Omitted { get; init; }

    /// <summary>The first rows of each table, if they were requested.</summary>
    public IReadOnlyList<ChangedRow> Rows { get; init; } = [];

    /// <summary>All transactions in the order of their commits, if a dry run has listed them.</summary>
    public IReadOnlyList<LostTransaction> Transactions { get; init; } = [];

    /// <summary>All rows with their values uncut, if they were requested.</summary>
    [JsonIgnore]
    public IReadOnlyList<LostRow> LostRows { get; init; } = [];

    [JsonPropertyName("lostRows")]
    public IEnumerable<MaskedRow> MaskedRows => LostRows.Select(row => row.Parse());

    /// <summary>The decisions for which transactions wait, if they were requested.</summary>
    [JsonIgnore]
    public IReadOnlyList<ReviewCase> Cases { get; init; } = [];

    /// <summary>The given lines from a report that later runs need.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> ReviewLines { get; init; } = [];

    /// <summary>The waiting pairs, accepted sums and choices from a report in the undo logs of this loss.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> LoggedLines { get; init; } = [];

    /// <summary>True if it failed because a client changed a row of a report just before the locks.</summary>
    [JsonIgnore]
    public bool IsOvertaken { get; init; }

    /// <summary>True if it failed because the transactions are those of the primary's own history.</summary>
    [JsonIgnore]
    public bool IsOwnBranch { get; init; }

    /// <summary>True if it failed because of a line of the decisions.</summary>
    [JsonIgnore]
    public bool HasInvalidDecision { get; init; }

    [JsonIgnore]
    public long Total => Applied + Held + Earlier + Skipped;
}

/// <param name="NewKeys">The renumbered rows without those that only refer to a new key.</param>
internal sealed record MergedTable(
    string Table,
    long Inserted,
    long Updated,
    long Deleted,
    long Renumbered,
    long NewKeys
);

internal sealed record HeldTransactions(string Reason, IReadOnlyList<long> Transactions)
{
    /// <summary>True if they wait for an answer about pairs.</summary>
    [JsonIgnore]
    public bool ArePairs { get; init; }
}

/// <param name="Rows">The rows in which an answer replaces a newer value by the lost one.</param>
internal sealed record OverwrittenColumn(string Name, long Rows);

internal sealed record NewKey(string Table, string Column, long Old, long New);

/// <param name="Lost">The change of the former primary.</param>
/// <param name="Kept">The change of the current primary.</param>
internal sealed record OverlappingRow(string Table, string Key, string Lost, string Kept, string Result);

/// <param name="Code">tainted, doubled or unmigrated, as Caveats.sql describes them.</param>
internal sealed record MergeCaveat(string Code, string Table, string Text, IReadOnlyList<long> Transactions);

/// <param name="Subject">Identifies the question in every run.</param>
/// <param name="Transactions">The number of transactions that it is about.</param>
internal sealed record MergeQuestion(
    string Subject,
    string Question,
    string Example,
    long Transactions,
    IReadOnlyList<MergeChoice> Choices
)
{
    /// <summary>True if answers to earlier questions may make this one unnecessary.</summary>
    public bool Dependent { get; init; }

    /// <summary>
    /// True if only an answer about pairs can make this question unnecessary. It is still <see cref="Dependent"/> while
    /// a pair is open.
    /// </summary>
    [JsonIgnore]
    public bool IsCause { get; init; }

    /// <summary>All that the first transactions of a conflict have written, one sentence each.</summary>
    public IReadOnlyList<string> Work { get; init; } = [];

    /// <summary>Work that may have been done twice, which can be answered one by one.</summary>
    public IReadOnlyList<QuestionItem> Items { get; init; } = [];

    /// <summary>The number of these pairs that chance alone would give; null if it is unknown.</summary>
    public double? Chance { get; init; }

    /// <summary>The table of these pairs.</summary>
    [JsonIgnore]
    public string? Table { get; init; }

    /// <summary>A conflict as a heading, and a line each for the former, the lost and the present value.</summary>
    [JsonIgnore]
    public IReadOnlyList<string> Overview { get; init; } = [];

    /// <summary>True for the pairs, which only a dry run searches for.</summary>
    [JsonIgnore]
    public bool IsAboutPairs { get; init; }

    /// <summary>Set if it asks what a column is. Such an answer also holds for later losses.</summary>
    public SchemaGuess? Schema { get; init; }

    /// <summary>Returns the questions about the schema, beginning with the one that holds back the most.</summary>
    public static MergeQuestion[] ListSchema(IEnumerable<MergeQuestion> all) =>
        [.. all.Where(one => one.Schema is not null).OrderByDescending(one => one.Schema!.Holds)];
}

/// <param name="Column">Its name, with the words that limit the question to some of its values.</param>
/// <param name="Guess">What it may be, such as "a count or sum".</param>
/// <param name="Holds">The transactions of the question, with all that depend on them.</param>
internal sealed record SchemaGuess(string Column, string Guess, string Evidence, long Holds)
{
    /// <summary>The lines that confirm the guess; null if that needs the full question.</summary>
    public string? Yes { get; init; }

    /// <summary>The line that denies it; null if the work then simply keeps waiting.</summary>
    public string? No { get; init; }

    /// <summary>"yes" or "no" if the evidence points to an answer; otherwise null.</summary>
    public string? Suggestion { get; init; }
}

/// <param name="Number">The number to type. A rule for a conflict has the same one in every question.</param>
/// <param name="Line">The answer as a line in a file of decisions; several lines for pairs and sums.</param>
internal sealed record MergeChoice(int Number, string Label, string Line);

/// <param name="Same">The line of the decision that it was done again.</param>
/// <param name="Other">The line of the decision that it is other work.</param>
internal sealed record QuestionItem(
    IReadOnlyList<long> Transactions,
    DateTimeOffset? Committed,
    string Content,
    string Same,
    string Other
)
{
    /// <summary>The keys of the newer rows, as in the decision "wait"; empty if they are unknown.</summary>
    [JsonIgnore]
    public string Twins { get; init; } = "";

    /// <summary>The time of the repetition, if its rows show that.</summary>
    public DateTimeOffset? Again { get; init; }

    /// <summary>The number of other lost transactions that would use the newer rows.</summary>
    public int Dependents { get; init; }

    /// <summary>The columns, or the table, of each step that both servers took. A pair has none.</summary>
    public IReadOnlyList<string> Steps { get; init; } = [];

    public IReadOnlyList<string> Differences { get; init; } = [];

    /// <summary>The later lost changes that would go to the newer rows.</summary>
    public IReadOnlyList<string> LaterChanges { get; init; } = [];

    /// <summary>The lost rows, each followed by the newer one.</summary>
    public IReadOnlyList<string> Rows { get; init; } = [];
}

/// <param name="Held">True if it is not applied, for any reason.</param>
/// <param name="Skipped">True if it stays out for good, as a mistake or as repeated work.</param>
internal sealed record ChangedRow(
    string Table,
    string Change,
    bool Held,
    string Values,
    long Transaction,
    bool Skipped
);

/// <summary>The lists that a dry run reads. Each includes the one before it.</summary>
internal enum MergeListing
{
    None,
    Transactions,
    Rows,
    Cases,
}
