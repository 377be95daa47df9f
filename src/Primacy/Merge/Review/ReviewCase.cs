namespace Primacy.Merge.Review;

/// <summary>One decision for the application's team. Secrets are masked in its values, texts and lines.</summary>
/// <param name="Kind">One of the constants.</param>
/// <param name="Table">The table by which a reader finds and groups the case.</param>
/// <param name="Question">One or two sentences for a reader who knows only the application.</param>
/// <param name="Transactions">The waiting transactions that the choice is about.</param>
internal sealed record ReviewCase(string Kind, string Table, string Question, IReadOnlyList<long> Transactions)
{
    /// <summary>The work may have been entered again.</summary>
    public const string Pair = "pair";

    /// <summary>Both servers have changed a row.</summary>
    public const string Conflict = "conflict";

    /// <summary>The primary has changed other values of its rows, their parents, or their children.</summary>
    public const string Touch = "touch";

    /// <summary>It is not known what a column is.</summary>
    public const string Schema = "schema";

    /// <summary>The transactions wait for another reason.</summary>
    public const string Other = "other";

    /// <summary>The other transactions that wait until this case is decided.</summary>
    public IReadOnlyList<long> Dependents { get; init; } = [];

    public IReadOnlyList<ReviewRow> Rows { get; init; } = [];

    /// <summary>The numbers of the changes that a conflict is about. Other cases are about all their rows.</summary>
    public IReadOnlyList<string>? Changes { get; init; }

    /// <summary>Set for the kind <see cref="Schema"/>.</summary>
    public SchemaGuess? Column { get; init; }

    /// <summary>
    /// The columns of a conflict, or the kinds of touches. It needs no choice if others settle all of them.
    /// </summary>
    public IReadOnlyList<string> Disputed { get; init; } = [];

    /// <summary>Further evidence, such as the time of the repetition; one sentence each.</summary>
    public IReadOnlyList<string> Notes { get; init; } = [];

    public IReadOnlyList<ReviewChoice> Choices { get; init; } = [];

    /// <summary>The lines for the file of decisions if the reader makes no choice.</summary>
    public IReadOnlyList<string> OpenLines { get; init; } = [];
}

/// <summary>A lost row beside the primary's.</summary>
/// <param name="HasBefore">True if the row existed before the servers diverged.</param>
/// <param name="HasLost">False if the lost transaction has deleted it.</param>
/// <param name="HasNow">False if the primary has no such row.</param>
internal sealed record ReviewRow(
    string Table,
    bool HasBefore,
    bool HasLost,
    bool HasNow,
    IReadOnlyList<ReviewCell> Cells
);

/// <summary>The values of a column as texts; null stands for NULL.</summary>
/// <param name="Differs">True if the lost and the present value differ, also if both are masked.</param>
/// <param name="IsIncidental">True if the difference does not matter, as that of two generated keys.</param>
internal sealed record ReviewCell(
    string Column,
    string? Before,
    string? Lost,
    string? Now,
    bool Differs,
    bool IsIncidental
);

/// <param name="Code">The same in all cases that offer this choice, so that a group can be decided at once.</param>
/// <param name="Label">A few words, the same for each code.</param>
/// <param name="Result">What the choice does in this case, as a sentence.</param>
/// <param name="Lines">The choice in a file of decisions, below the heading of its database.</param>
internal sealed record ReviewChoice(string Code, string Label, string Result, IReadOnlyList<string> Lines)
{
    /// <summary>The transactions that it skips, or the column that it decides, also for other cases.</summary>
    public IReadOnlyList<string> Settles { get; init; } = [];
}
