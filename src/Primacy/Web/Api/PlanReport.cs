using System.Text.Json.Serialization;
using Primacy.Repair;
using Primacy.Saving.Copies;

namespace Primacy.Web.Api;

/// <summary>The repair plan for a cluster, as <c>/api/v1/clusters/{name}/plan</c> returns it.</summary>
internal sealed record PlanReport
{
    public required string Cluster { get; init; }

    /// <summary>The time of the observation that the plan rests on.</summary>
    public required DateTimeOffset At { get; init; }

    /// <summary>observe, propose or protect.</summary>
    public required string Mode { get; init; }

    /// <summary>The hash by which the plan is approved; null without a plan.</summary>
    public required string? Hash { get; init; }

    /// <summary>The reason why no plan may run now; null if one may.</summary>
    public required string? Objection { get; init; }

    public required PlanContentReport? Plan { get; init; }

    /// <summary>The reasons why there is no plan; empty if there is one.</summary>
    public required IReadOnlyList<RefusalReport> Refusals { get; init; }

    /// <summary>The current or last run; null if there was none.</summary>
    public required RunReport? Run { get; init; }

    /// <summary>The rows that each side has changed; null if that is not known yet.</summary>
    public RowComparisonReport? Divergence { get; init; }

    /// <summary>The state of automatic repair; null if it is not configured.</summary>
    public AutomationReport? Automation { get; init; }

    /// <summary>The order to close an unreachable server, as a sentence; null if there is none.</summary>
    public string? StandingOrder { get; init; }

    /// <summary>The state and the next action.</summary>
    public required StateReport State { get; init; }

    public static PlanReport From(RepairStatus shown, StateReport state, RowComparisonReport? divergence) =>
        new()
        {
            State = state,
            Divergence = divergence,
            Cluster = shown.Cluster,
            At = shown.At,
            Mode = shown.Mode.Word,
            Hash = shown.Hash,
            Objection = shown.Objection,
            Plan = shown.Plan is { } plan ? PlanContentReport.From(plan) : null,
            Refusals = shown.Proposal is PlanResult.Refused refused
                ? [.. refused.Refusals.Select(RefusalReport.From)]
                : [],
            Run = shown.Run is { } run ? RunReport.From(run) : null,
        };
}

internal sealed record PlanContentReport
{
    public required string Incident { get; init; }

    public required string Keep { get; init; }

    public required string Stop { get; init; }

    /// <summary>The start of the branch that is stopped.</summary>
    public required string Fork { get; init; }

    /// <summary>The reason for keeping that primary.</summary>
    public required string Decision { get; init; }

    public required bool ByPerson { get; init; }

    public required IReadOnlyList<string> Votes { get; init; }

    /// <summary>The data that will be lost, in sentences.</summary>
    public required IReadOnlyList<string> Loss { get; init; }

    /// <summary>Bytes of WAL past the fork; null if unknown.</summary>
    public required ulong? LostBytes { get; init; }

    /// <summary>Transactions past the fork; null if not counted.</summary>
    public required long? LostCommits { get; init; }

    /// <summary>Client transactions among them; null if not counted.</summary>
    public required long? LostClientCommits { get; init; }

    public required IReadOnlyList<PlanStepReport> Steps { get; init; }

    /// <summary>Work that is left to the operator.</summary>
    public required IReadOnlyList<string> Remains { get; init; }

    /// <summary>Manual work before the steps; null if there is none.</summary>
    public string? Preparation { get; init; }

    /// <summary>The facts that the hash covers.</summary>
    public required IReadOnlyList<string> Basis { get; init; }

    public static PlanContentReport From(RepairPlan plan) =>
        new()
        {
            Incident = plan.Case.Incident,
            Keep = plan.Case.Keep.Instance.Name,
            Stop = plan.Case.Loser.Instance.Name,
            Fork = plan.Case.Fork.ToString(),
            Decision = plan.Case.Decision,
            ByPerson = plan.Case.IsOperatorDecision,
            Votes = plan.Case.Votes,
            Loss = plan.Loss,
            LostBytes = plan.Case.LoserSide.Bytes,
            LostCommits = plan.Case.LoserSide.Commits,
            LostClientCommits = plan.Case.LoserSide.ClientCommits,
            Steps = [.. plan.Steps.Select(PlanStepReport.From)],
            Remains = plan.RemainingWork,
            Preparation = plan.Preparation,
            Basis = plan.Basis,
        };
}

/// <summary>Request body that approves a plan. The approver is the authenticated user.</summary>
internal sealed record PlanApprovalBody
{
    /// <summary>The hash of the plan that was reviewed.</summary>
    public required string Hash { get; init; }

    /// <summary>The reason, for the audit log.</summary>
    public required string Reason { get; init; }

    /// <summary>The primary to keep, if the evidence does not decide.</summary>
    public string? Keep { get; init; }
}

/// <summary>One step of a plan as the API returns it.</summary>
/// <param name="Kind">keep-branch, fence, move-router, count-rows, complete-branch, rejoin or verify.</param>
/// <param name="Method">The fence's name; null if the step uses none.</param>
/// <param name="Precondition">The condition that is checked right before the step.</param>
/// <param name="Effect">The expected result.</param>
internal sealed record PlanStepReport(
    string Kind,
    [property: JsonPropertyName("means")] string? Method,
    string Precondition,
    string Action,
    string Effect
)
{
    /// <summary>True if its effect holds already, so that a run only verifies it.</summary>
    [JsonIgnore(Condition = JsonIgnoreCondition.WhenWritingDefault)]
    public bool Done { get; init; }

    /// <summary>A step that is done stays in a list, so that the numbers are those of a run, and have no gap.</summary>
    public string Title() =>
        Done ? $"{Kind} (already done)"
        : Method is null ? Kind
        : $"{Kind} ({Method})";

    public static PlanStepReport From(PlanStep step) =>
        new(step.Slug, step.Method, step.Precondition, step.Action, step.Effect) { Done = step.IsDone };
}

/// <summary>A reason why there is no plan, as the API returns it.</summary>
/// <param name="Code">A code for programs, "partners-disagree".</param>
/// <param name="Why">The obstacle.</param>
/// <param name="Remedy">The action that removes it.</param>
internal sealed record RefusalReport(string Code, string Why, string Remedy)
{
    public static RefusalReport From(Refusal refusal) => new(refusal.Slug, refusal.Reason, refusal.Remedy);
}

/// <summary>An approved plan and its progress, as the API returns it.</summary>
internal sealed record RunReport
{
    public required string Id { get; init; }

    public required string Cluster { get; init; }

    public required string Incident { get; init; }

    /// <summary>The hash by which the plan was approved.</summary>
    public required string Hash { get; init; }

    public required string Keep { get; init; }

    public required string Stop { get; init; }

    public required string ApprovedBy { get; init; }

    public required string Reason { get; init; }

    /// <summary>running, verified, not-verified, stopped or interrupted.</summary>
    public required string State { get; init; }

    public required DateTimeOffset StartedAt { get; init; }

    public required DateTimeOffset? EndedAt { get; init; }

    /// <summary>The result; null while it runs.</summary>
    public required string? Outcome { get; init; }

    public required IReadOnlyList<RunStepReport> Steps { get; init; }

    /// <summary>Work that is left to the operator while the result is awaited; empty before and after.</summary>
    public IReadOnlyList<string> Remains { get; init; } = [];

    public static RunReport From(RepairRun run) =>
        new()
        {
            Id = run.Id,
            Cluster = run.Cluster,
            Incident = run.Incident,
            Hash = run.Hash,
            Keep = run.Keep,
            Stop = run.Loser,
            ApprovedBy = run.Actor.Name,
            Reason = run.Reason,
            State = run.State.Word,
            StartedAt = run.StartedAt,
            EndedAt = run.EndedAt,
            Outcome = run.Outcome,
            Steps = [.. run.Steps.Select(RunStepReport.From)],
            Remains = run.IsVerifying ? run.RemainingWork : [],
        };
}

/// <summary>One step of a run as the API returns it.</summary>
/// <param name="Kind">keep-branch, fence, move-router, count-rows, complete-branch, rejoin or verify.</param>
/// <param name="Method">The fence's name; null if the step uses none.</param>
/// <param name="State">waiting, begun, done or failed.</param>
/// <param name="Outcome">The result; null before the end.</param>
internal sealed record RunStepReport(
    string Kind,
    [property: JsonPropertyName("means")] string? Method,
    string Action,
    string State,
    DateTimeOffset? BegunAt,
    DateTimeOffset? EndedAt,
    string? Outcome
)
{
    public static RunStepReport From(RepairRunStep step) =>
        new(step.Slug, step.Method, step.Action, step.State.Word, step.BegunAt, step.EndedAt, step.Outcome);
}
