using Primacy.Repair;
using Primacy.Saving.Copies;

namespace Primacy.Web.Pages;

/// <summary>The repair plan for a split, or the reasons why there is none, and the last repair.</summary>
/// <param name="Status">The current proposal; null without a split, and while the fences are being checked.</param>
/// <param name="Rows">The rows that each side has changed; null if not known.</param>
internal sealed record PlanSection(
    string Cluster,
    RepairRun? Run,
    RepairStatus? Status = null,
    RowComparisonReport? Rows = null
)
{
    public const int LinesMax = 12;

    /// <summary>True if no row of the fenced server is left to export, with or without a run.</summary>
    public bool HasSavedRows { get; init; }

    /// <summary>The reasons why there is no plan, each with a remedy.</summary>
    public IEnumerable<Refusal> Refusals => ((Status?.Proposal as PlanResult.Refused)?.Refusals ?? []).Take(LinesMax);

    /// <summary>The reason why no plan can be approved now; null if one can, or if that is not known yet.</summary>
    public string? Obstacle => Status?.Objection ?? Refusals.FirstOrDefault(one => !one.IsTransient)?.Reason;
}
