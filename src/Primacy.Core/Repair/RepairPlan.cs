using Primacy.Analysis;

namespace Primacy.Repair;

/// <summary>The steps that end a split. A plan is data; creating it has no side effects.</summary>
internal sealed record RepairPlan
{
    public required RepairCase Case { get; init; }

    /// <summary>Manual work before the steps, as sentences; null if there is none.</summary>
    public string? Preparation { get; init; }

    public required EquatableArray<PlanStep> Steps { get; init; }

    public bool Rejoins => Steps.Any(step => step.Kind is PlanStepKind.Rejoin);

    /// <summary>Data that exists only on the losing primary, in sentences.</summary>
    public required EquatableArray<string> Loss { get; init; }

    /// <summary>
    /// The most client transactions that the losing primary may have when it is stopped or rejoined; null for any
    /// number. Clients can commit between the decision and the fence.
    /// </summary>
    public long? LossLimit { get; init; }

    /// <summary>True if the losing primary may only be stopped or rejoined after all its rows are exported.</summary>
    public bool NeedsRows { get; init; }

    /// <summary>Manual work after the repair, one sentence per item.</summary>
    public required EquatableArray<string> RemainingWork { get; init; }

    /// <summary>True if the first item of <see cref="RemainingWork"/> is the merge of the loser's rows.</summary>
    public bool LeavesMerge { get; init; }

    /// <summary>The part of that work that makes the loser a standby; null if a step does it.</summary>
    public string? ManualRejoin { get; init; }

    /// <summary>
    /// Everything the plan depends on, one line each. Operators approve the hash of it, so it must not contain values
    /// that change on their own, such as WAL positions.
    /// </summary>
    public required EquatableArray<string> Basis { get; init; }

    /// <summary>Restates the manual work for a loser whose rows are saved.</summary>
    public RepairPlan AfterSaving()
    {
        return this with
        {
            RemainingWork = [.. RemainingWork.Select(Restate)],
            ManualRejoin = ManualRejoin is null ? null : Restate(ManualRejoin),
        };

        string Restate(string advice) => PlatformAdvice.AfterSaving(advice, Case.Loser.Instance);
    }
}

/// <summary>A step of a repair plan. Its sentences do not change as long as the situation does not.</summary>
/// <param name="Method">Name of the fence or of the way to rejoin; null for other steps.</param>
/// <param name="Precondition">Conditions that are verified immediately before the step.</param>
/// <param name="Effect">The expected result. If it does not occur, the repair stops.</param>
internal sealed record PlanStep(PlanStepKind Kind, string? Method, string Precondition, string Action, string Effect)
{
    /// <summary>The action that was selected; null for steps that need none.</summary>
    public ActionAvailability.Possible? Availability { get; init; }

    /// <summary>True if its effect holds already. It stays in the plan, because a run verifies that effect.</summary>
    public bool IsDone { get; init; }

    /// <summary>The effect of a fence; null for other steps.</summary>
    public FenceEffect? FenceEffect { get; init; }

    /// <inheritdoc cref="AvailableRejoin.IsPassive"/>
    public bool IsPassive { get; init; }

    /// <summary>True if it changes a server, or is the precondition of such a change.</summary>
    public bool IsGuarded =>
        Kind is PlanStepKind.KeepBranch or PlanStepKind.Fence or PlanStepKind.MoveRouter
        || (Kind is PlanStepKind.Rejoin && !IsPassive);

    /// <summary>The name in JSON: "keep-branch".</summary>
    public string Slug =>
        Kind switch
        {
            PlanStepKind.KeepBranch => "keep-branch",
            PlanStepKind.Fence => "fence",
            PlanStepKind.MoveRouter => "move-router",
            PlanStepKind.CountRows => "count-rows",
            PlanStepKind.CompleteBranch => "complete-branch",
            PlanStepKind.Rejoin => "rejoin",
            PlanStepKind.Verify => "verify",
            _ => throw new System.Diagnostics.UnreachableException(),
        };
}

/// <summary>A plan, or all reasons why there is none.</summary>
internal abstract record PlanResult
{
    PlanResult() { }

    public sealed record Ready(RepairPlan Plan) : PlanResult;

    /// <summary>No plan is possible, for the given reasons.</summary>
    public sealed record Refused(EquatableArray<Refusal> Refusals) : PlanResult;
}

/// <summary>Permitted repair actions for a cluster.</summary>
internal enum RepairMode
{
    /// <summary>Plans are displayed but cannot be carried out.</summary>
    Observe,

    /// <summary>Plans are carried out after approval by an operator.</summary>
    Propose,

    /// <summary>
    /// A primary that has returned or was passed over is fenced at once. Its rows are saved, and it is made a standby
    /// if little is lost.
    /// </summary>
    Protect,
}

/// <summary>The kinds of steps.</summary>
internal enum PlanStepKind
{
    /// <summary>Starts recording the WAL that the losing primary has written since the fork.</summary>
    KeepBranch,

    /// <summary>Stops the losing primary.</summary>
    Fence,

    /// <summary>Makes the router send writes to the kept primary.</summary>
    MoveRouter,

    /// <summary>Counts and exports the rows that each side has changed, before the losing primary ends.</summary>
    CountRows,

    /// <summary>Waits until all WAL of the losing primary is recorded.</summary>
    CompleteBranch,

    /// <summary>Makes the fenced server a standby of the kept primary.</summary>
    Rejoin,

    /// <summary>Verifies the result.</summary>
    Verify,
}
