namespace Primacy.Repair;

/// <summary>The result of an action on a server.</summary>
/// <param name="IsDone">Whether its effect was confirmed.</param>
/// <param name="Outcome">The result as a sentence.</param>
internal sealed record StepResult(bool IsDone, string Outcome)
{
    /// <summary>True for a failure that has changed nothing, and that the end of a partition may cure.</summary>
    public bool IsPassing { get; init; }

    /// <summary>True for a command that was killed at its time limit.</summary>
    public bool HasTimedOut { get; init; }

    public static StepResult Done(string outcome) => new(true, outcome);

    public static StepResult OfAll(IReadOnlyList<StepResult> results) =>
        new(results.All(one => one.IsDone), string.Join(' ', results.Select(one => one.Outcome)));

    public static StepResult Failed(string outcome) => new(false, outcome);

    public static StepResult Of(FenceResult result) =>
        result switch
        {
            FenceResult.Fenced fenced => Done(fenced.Evidence),
            FenceResult.Refused refused => Failed($"Refused, nothing was changed: {refused.Reason}"),
            FenceResult.Unknown unknown => Failed($"It is unknown whether the server has stopped: {unknown.Reason}"),
            _ => throw new System.Diagnostics.UnreachableException(),
        };
}
