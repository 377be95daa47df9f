using Primacy.Analysis;
using Primacy.Incidents;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Ledger;

/// <summary>The next step for a diverged standby whose rows are all back, as after a failed pg_rewind.</summary>
internal static class MergedStandby
{
    /// <summary>Replaces the advice to save its rows. A rejoin, and the step of an open loss, stay.</summary>
    /// <param name="losses">The open and closed losses of the cluster.</param>
    public static IncidentStatus Apply(
        IncidentStatus status,
        ClusterView view,
        Verdict headline,
        EquatableArray<Incident> losses
    )
    {
        if (
            headline is not { Code: VerdictCode.StandbyOnLosingBranch, Subjects: [var standby] }
            || headline.Has(CauseCode.RejoinPossible)
            || losses.Any(one => one.ResolvedAt is null)
        )
            return status;
        var branches = view.DivergedMembers.Where(one => one.Instance == standby).ToList();
        return branches.Count > 0 && branches.TrueForAll(branch => losses.Any(one => HasMerged(one.Loss, branch)))
            ? status with
            {
                Next = $"The rows of {standby} are merged, so {PlatformAdvice.Rebuild(view.Platform)}.",
            }
            : status;
    }

    /// <summary>The merge of an earlier branch of the same member must not lead to a rebuild.</summary>
    static bool HasMerged(Loss? loss, DivergedMember branch) =>
        loss is { State: LossState.Merged, Outcome.Kind: LossEnding.Merged, Fork: not null }
        && (loss.Instance, loss.Timeline, loss.Fork) == (branch.BranchPrimary, branch.Timeline, branch.Fork);
}
