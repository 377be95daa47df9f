namespace Primacy.Merge.Proposals;

/// <summary>Decisions that follow from the rows of both servers. A person or --auto accepts them.</summary>
/// <param name="Rule">sum, clock, unique or wait.</param>
/// <param name="Subject">The column, or the tables of the pairs.</param>
/// <param name="Lines">Its lines in a file of decisions.</param>
internal sealed record Proposal(string Rule, string Subject, string Evidence, IReadOnlyList<string> Lines)
{
    public const string Sum = "sum";
    public const string Clock = "clock";
    public const string Unique = "unique";
    public const string Wait = "wait";

    /// <summary>Fewer changes of a column can fit a rule by chance.</summary>
    public const int ChangesMin = 3;

    public bool Accepted { get; init; }
}
