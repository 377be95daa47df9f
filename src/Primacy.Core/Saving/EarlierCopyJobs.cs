using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>
/// The jobs that search each pod once for commits that its hook has saved before Primacy watched the cluster. The
/// values for Bitnami's chart work without the service, which may be installed only after a failover.
/// </summary>
internal static class EarlierCopyJobs
{
    /// <summary>Later, the journal may no longer have the entry that shows a dismissal of such a loss.</summary>
    static readonly TimeSpan WatchedMax = TimeSpan.FromDays(7);

    public static void Search(SavingStep step)
    {
        // Like a fetch, a search reads WAL, so one member is asked at a time.
        if (!step.Facts.IsFetching)
            _ = List(step.Facts.View, step.Facts.Branches).Any(job => step.TryStart(job, RevertJobs.PauseAfter));
    }

    public static bool IsDue(SavingState state, ClusterView view, BranchTracker branches) =>
        List(view, branches).Any(job => state.Attempts.GetValueOrDefault(job)?.Outcome is not JobOutcome.Done);

    /// <summary>A role that has never changed dates from the first observation of its member.</summary>
    static bool IsNew(ClusterView view) =>
        view.Members.Any(one => one.LastKnown is { RoleChanged: false })
        && view.Members.All(one => one.LastKnown is not { } known || view.At - known.RoleSince <= WatchedMax);

    static IEnumerable<SavingJob.Search> List(ClusterView view, BranchTracker branches)
    {
        if (
            !view.InPods
            || branches.Branches is not [_]
            || RevertJobs.FindPrimary(view, branches) is not { } primary
            || Lineage.Of(view, primary) is null
            || !IsNew(view)
        )
            return [];
        return from member in view.Members
            where FetchPolicy.HasRejoined(member) && !view.IsRemote(member.Id)
            select new SavingJob.Search(member.Id);
    }
}
