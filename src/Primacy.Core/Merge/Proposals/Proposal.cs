namespace Primacy.Merge.Proposals;

/// <summary>The suggested answer that a column is a sum. Only a person or --auto accepts it.</summary>
/// <param name="Subject">The column, as a word of a decision.</param>
/// <param name="Lines">Its lines in a file of decisions.</param>
internal sealed record Proposal(string Subject, string Evidence, IReadOnlyList<string> Lines)
{
    /// <summary>The kind of answer, for programs that read JSON.</summary>
    public string Rule { get; } = "sum";

    public bool Accepted { get; init; }
}
