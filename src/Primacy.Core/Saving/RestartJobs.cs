using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>The jobs that look for <see cref="UnseenPromotions"/>, once for each restart of a standby.</summary>
internal static class RestartJobs
{
    /// <summary>The journal may no longer have the entry that explains an older restart.</summary>
    static readonly TimeSpan AgeMax = TimeSpan.FromDays(1);

    public static void Inspect(SavingStep step)
    {
        foreach (var job in List(step.Facts.View, step.Facts.Branches))
            step.TryStart(job, RevertJobs.PauseAfter);
    }

    public static bool IsDue(SavingState state, ClusterView view, BranchTracker branches) =>
        List(view, branches).Any(job => state.Attempts.GetValueOrDefault(job)?.Outcome is not JobOutcome.Done);

    static IEnumerable<SavingJob.Inspect> List(ClusterView view, BranchTracker branches)
    {
        if (branches.Branches is not [_] || RevertJobs.FindPrimary(view, branches) is not { } primary)
            yield break;
        foreach (var standby in view.Standbys)
        {
            if (
                standby is { State.Upstream.IsStreaming: true, LastKnown: { PreviousPostmasterSeenAt: { } seen } known }
                && view.At - known.StartObservedAt < AgeMax
                && known.RoleSince <= seen
                && !view.IsRemote(standby.Id)
                && Lineage.Of(view, primary) is { } history
            )
                yield return new(
                    new RestartedStandby(standby.Id, FindStart(known, seen), known.System, primary.Id, history),
                    known.StartedAt
                );
        }
    }

    /// <summary>Includes recent restarts before the last one, after which the standby may not have streamed.</summary>
    static DateTimeOffset FindStart(LastKnownState standby, DateTimeOffset seen) =>
        seen - standby.RoleSince < AgeMax ? standby.RoleSince : seen - AgeMax;
}
