using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Repair;
using Primacy.Web.Api;

namespace Primacy.Web.Pages;

/// <summary>The repair plan for a split, or the reasons why there is none, and the last repair.</summary>
internal sealed record PlanSection
{
    const int LinesMax = 12;

    public required string Cluster { get; init; }

    /// <summary>The plan in a few words; null if there is none.</summary>
    public string? Title { get; init; }

    /// <summary>The reason for keeping that primary.</summary>
    public string? Decision { get; init; }

    /// <summary>True if an operator chose the primary, and thereby accepted the loss.</summary>
    public bool IsByPerson { get; init; }

    public IReadOnlyList<string> Loss { get; init; } = [];

    /// <summary>The rows that each side has changed, a sentence for each table.</summary>
    public IReadOnlyList<string> ChangedRows { get; init; } = [];

    public DateTimeOffset? RowsCountedAt { get; init; }

    public IReadOnlyList<PlanStepReport> Steps { get; init; } = [];

    public IReadOnlyList<string> Remains { get; init; } = [];

    /// <summary>The reasons why there is no plan, each with a remedy.</summary>
    public IReadOnlyList<RefusalReport> Refusals { get; init; } = [];

    /// <summary>The primaries that an operator may choose if the evidence does not decide.</summary>
    public IReadOnlyList<string> Choices { get; init; } = [];

    /// <summary>The reason why the plan may not run now; null if it may.</summary>
    public string? Objection { get; init; }

    /// <summary>The hash by which the plan is approved; null without a plan.</summary>
    public string? Hash { get; init; }

    public RepairRunSummary? Run { get; init; }

    public bool IsChecking { get; init; }

    public string ApproveUrl => Links.ToPlan(Cluster, null);

    public bool MayBeApproved => Hash is not null && Objection is null;

    /// <summary>Returns the names of the current primaries.</summary>
    public static IReadOnlyList<string> NamesOfPrimaries(ClusterSnapshot snapshot) =>
        snapshot.Assessment.Of(VerdictCode.MultiplePrimaries) is Detection.Present { Verdict: var split }
            ? [.. split.Primaries.Select(primary => primary.Name)]
            : [];

    /// <param name="shown">The current proposal; null while the available fences are being checked.</param>
    /// <param name="primaries">The current primaries.</param>
    /// <param name="last">The current or last run.</param>
    /// <param name="divergence">The rows that each side has changed; null if not known.</param>
    public static PlanSection Of(
        RepairStatus? shown,
        string cluster,
        IReadOnlyList<string> primaries,
        RepairRun? last,
        RowComparisonReport? divergence
    ) =>
        Of(shown, cluster, primaries, last) with
        {
            ChangedRows = [.. DivergenceSummary.Describe(divergence).Select(Cut)],
            RowsCountedAt = divergence?.At,
        };

    static PlanSection Of(RepairStatus? shown, string cluster, IReadOnlyList<string> primaries, RepairRun? last)
    {
        var run = last is null ? null : RepairRunSummary.Of(last);
        return shown?.Proposal switch
        {
            null => new PlanSection
            {
                Cluster = cluster,
                Run = run,
                IsChecking = true,
            },
            PlanResult.Refused refused => new PlanSection
            {
                Cluster = cluster,
                Run = run,
                Refusals = [.. refused.Refusals.Take(LinesMax).Select(Shortened)],
                Choices = refused.Refusals.Any(one =>
                    one.Code is RefusalCode.Undecidable or RefusalCode.MembersDisagree
                )
                    // A link needs the full name; primaries with a longer one can be chosen on the command line.
                    ? [.. primaries.Where(name => name.Length <= PageText.NameMax).Take(LinesMax)]
                    : [],
            },
            PlanResult.Ready { Plan: var plan } => Of(shown, plan) with { Run = run },
            _ => throw new System.Diagnostics.UnreachableException(),
        };
    }

    static PlanSection Of(RepairStatus shown, RepairPlan plan) =>
        new()
        {
            Cluster = shown.Cluster,
            Title = $"Keep {Name(plan.Case.Keep)}, stop {Name(plan.Case.Loser)}",
            Decision = Cut(plan.Case.Decision),
            IsByPerson = plan.Case.IsOperatorDecision,
            Loss = [.. plan.Loss.Take(LinesMax).Select(Cut)],
            Steps = [.. plan.Steps.Select(PlanStepReport.From).Select(Shortened)],
            Remains = [.. plan.RemainingWork.Take(LinesMax).Select(Cut)],
            Objection = shown.Objection is { } objection ? Cut(objection) : null,
            Hash = shown.Hash,
        };

    static PlanStepReport Shortened(PlanStepReport step) =>
        step with
        {
            Precondition = Cut(step.Precondition),
            Action = Cut(step.Action),
            Effect = Cut(step.Effect),
        };

    static RefusalReport Shortened(Refusal refusal) => new(refusal.Slug, Cut(refusal.Reason), Cut(refusal.Remedy));

    static string Name(RepairTarget target) => PageText.Name(target.Instance.Name);

    static string Cut(string text) => PageText.Cut(text, PageText.SentenceMax);
}

/// <summary>A repair run and its progress.</summary>
internal sealed record RepairRunSummary
{
    public required string Title { get; init; }

    /// <summary>good, grave, doubtful or plain.</summary>
    public required string Tone { get; init; }

    public required string Reason { get; init; }

    /// <summary>The result; null while it runs.</summary>
    public string? Outcome { get; init; }

    public required IReadOnlyList<RepairStepLine> Steps { get; init; }

    public static RepairRunSummary Of(RepairRun run) =>
        new()
        {
            Title =
                $"Repair started by {PageText.Name(run.Actor.Name)} at {run.StartedAt:yyyy-MM-dd HH:mm:ss} UTC: "
                + $"stop {PageText.Name(run.Loser)}, keep {PageText.Name(run.Keep)} ({run.State.Word})",
            Tone = run.State switch
            {
                RepairRunState.Running => "plain",
                RepairRunState.Verified => "good",
                RepairRunState.Interrupted => "grave",
                _ => "doubtful",
            },
            Reason = PageText.Cut(run.Reason, PageText.SentenceMax),
            Outcome = run.Outcome is { } outcome ? PageText.Cut(outcome, PageText.SentenceMax) : null,
            Steps = [.. run.Steps.Select(RepairStepLine.Of)],
        };
}

/// <summary>One step of a repair run.</summary>
internal sealed record RepairStepLine(string Title, string Text, string Tone)
{
    public static RepairStepLine Of(RepairRunStep step) =>
        step.State switch
        {
            RepairStepState.Waiting => new(step.Title, "waiting", "plain"),
            RepairStepState.Begun => new(
                step.Title,
                $"started at {step.BegunAt:HH:mm:ss} UTC: {Cut(step.Action)}",
                "doubtful"
            ),
            RepairStepState.Done => new(
                step.Title,
                $"done at {step.EndedAt:HH:mm:ss} UTC: {Cut(step.Outcome)}",
                "good"
            ),
            _ => new(step.Title, $"failed at {step.EndedAt:HH:mm:ss} UTC: {Cut(step.Outcome)}", "grave"),
        };

    static string Cut(string? text) => PageText.Cut(text ?? "", PageText.SentenceMax);
}
