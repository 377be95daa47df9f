namespace Primacy.Repair;

/// <summary>The approval of a plan, by an operator or by automation.</summary>
/// <param name="Hash">The hash of the plan that the operator has reviewed.</param>
/// <param name="Keep">The primary to keep, if the operator has chosen it; null if the evidence decides.</param>
/// <param name="Reason">The reason, for the audit log.</param>
internal sealed record PlanApproval(string Cluster, string Hash, string? Keep, string Reason, Actor Actor)
{
    public const int ReasonMax = 1000;

    /// <summary>The number of the run under this approval: see <see cref="PlanRetry.IsCoveredBy"/>.</summary>
    public int Attempt { get; init; } = 1;

    /// <summary>The gravest action of an automatic plan, which the gate must keep allowing; else null.</summary>
    public RepairAction? AutomaticAction { get; init; }

    /// <summary>The vetoes before it. An operator's approval overrules these, but not a later one.</summary>
    public int EarlierVetoes { get; init; }

    /// <summary>Returns the approval of the plan that an effect starts.</summary>
    public static PlanApproval Of(RepairEffect effect, RepairPlan plan, string hash) =>
        effect.Repeats is { } earlier
            ? earlier with
            {
                Hash = hash,
                Attempt = earlier.Attempt + 1,
            }
            : new(plan.Case.Loser.Cluster, hash, null, plan.Case.Decision, RepairRun.Automation)
            {
                AutomaticAction = effect.Action,
            };

    /// <summary>Returns why a text is not accepted as the reason for an action; null if it is.</summary>
    public static string? CheckReason(string reason) =>
        string.IsNullOrWhiteSpace(reason) ? "A reason is required for the audit log."
        : reason.Length > ReasonMax ? $"The reason is longer than {ReasonMax} characters."
        : null;
}
