using Primacy.Topology;

namespace Primacy.Repair;

/// <summary>The result of an action on a server, or of a <see cref="PlanEffect"/>.</summary>
/// <param name="IsDone">Whether its effect was confirmed.</param>
/// <param name="Outcome">The result as a sentence.</param>
internal sealed record StepResult(bool IsDone, string Outcome = "")
{
    /// <summary>True for a failure that has changed nothing, and that the end of a partition may cure.</summary>
    public bool IsPassing { get; init; }

    /// <summary>True for a command that was killed at its time limit.</summary>
    public bool HasTimedOut { get; init; }

    /// <summary>The position at which the fence of a plan has blocked writes; null if the server has ended.</summary>
    public Lsn? StoppedAt { get; init; }

    /// <summary>The plan with the pods that its fence has deleted; null for other actions.</summary>
    public RepairPlan? Plan { get; init; }

    public static StepResult Done(string outcome) => new(true, outcome);

    public static StepResult OfAll(IReadOnlyList<StepResult> results) =>
        new(results.All(one => one.IsDone), string.Join(' ', results.Select(one => one.Outcome)));

    public static StepResult Failed(string outcome) => new(false, outcome);

    /// <summary>Returns the result of a check, which has passed if there is no objection.</summary>
    public static StepResult Of(string? objection) => new(objection is null, objection ?? "");
}
