using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Web.Pages;

/// <summary>The state of a cluster with the next action, on its page and on the overview.</summary>
/// <param name="Split">The split that the state is about; null if there is none.</param>
/// <param name="Run">The repair of that split; null if there is none.</param>
internal sealed record StateSection(ClusterSnapshot Snapshot, IncidentStatus Status, Incident? Split, RepairRun? Run)
{
    public IReadOnlyList<ForkBranch> Branches { get; } = ForkBranch.Of(Snapshot.View, Snapshot.Assessment.Headline);

    /// <summary>The plan of a current split; null on the overview, whose button leads to the cluster's page.</summary>
    public PlanSection? Plan { get; init; }

    public Verdict Verdict => Snapshot.Assessment.Headline;

    /// <summary>The incident of the verdict; null if there is none.</summary>
    public Incident? Incident => Snapshot.Incidents.FirstOrDefault(one => one.Code == Verdict.Code);

    /// <summary>The way to rejoin a fenced loser if its plan does not do that; otherwise null.</summary>
    public string? ManualRejoin =>
        Status is { Action: NextAction.Plan, IsContained: true, Detail: null }
            ? Plan?.Status?.Plan?.ManualRejoin
            : null;

    /// <summary>The detail of the state, or the refusal without the advice that follows as the next step.</summary>
    public string? Notice =>
        ManualRejoin is { } next
            ? Status.Refusal?.Replace($" {next}", "", StringComparison.Ordinal)
            : Status.Detail ?? Status.Refusal;

    /// <summary>The stages of a repair, each with its state: done, begun, failed or waiting.</summary>
    public IEnumerable<(string Name, RepairStepState State)> Stages =>
        [
            ("detected", RepairStepState.Done),
            ("fenced", StateOfFence()),
            ("data saved", Plan is { HasSavedRows: true } ? RepairStepState.Done : StateOf("complete-branch")),
            ("rejoined", Run?.State is RepairRunState.Verified ? RepairStepState.Done : StateOf("rejoin")),
            ("verified", StateOf("verify")),
        ];

    /// <summary>Returns what a merge has left of the only loser's transactions; null for other branches.</summary>
    public long? CountUnmerged(ForkBranch branch) =>
        Branches.Count == 2
        && branch.Side is { IsFenced: true, ClientCommits: { } all }
        && Split is { MergedCommits: > 0 and var merged }
            ? Math.Max(0, all - merged)
            : null;

    RepairStepState StateOfFence()
    {
        if (Status.IsContained)
            return RepairStepState.Done;
        var step = StateOf("fence");
        return step is RepairStepState.Done ? RepairStepState.Waiting : step;
    }

    RepairStepState StateOf(string step) => Run?.Steps.FirstOrDefault(one => one.Slug == step)?.State ?? default;
}
