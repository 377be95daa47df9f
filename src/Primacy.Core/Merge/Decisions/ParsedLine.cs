namespace Primacy.Merge.Decisions;

/// <summary>A line with its decision or its error. An empty line and a comment have neither.</summary>
/// <param name="Words">Without their quotes, and without a comment.</param>
/// <param name="Verb">Also set for a line with an error, if that begins with a verb.</param>
internal sealed record ParsedLine(EquatableArray<string> Words, Verb? Verb = null)
{
    public Decision? Decision { get; init; }

    /// <summary>The fault of the line, and its remedy.</summary>
    public string? Error { get; init; }

    /// <summary>Returns the decision; null for an empty line or a comment.</summary>
    /// <param name="place">The file and the line, such as "shop.txt, line 3".</param>
    /// <exception cref="DecisionException">The line has an error.</exception>
    public Decision? Require(string place) =>
        Error is null ? Decision : throw new DecisionException($"{place}: {Error}");
}

/// <summary>A line is not a valid decision.</summary>
internal sealed class DecisionException(string message) : Exception(message);
