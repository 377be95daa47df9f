using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving.Fetching;

/// <summary>
/// Runs <see cref="SavingJob.Search"/>: it opens a loss for each copy on a member that has a commit after its fork.
/// The usual fetch then saves that WAL.
/// </summary>
internal sealed class EarlierCopySearch(LossRegistry losses, IServerLookup lookup)
{
    public async Task<JobResult> SearchAsync(InstanceId member, ClusterView view, CancellationToken stop)
    {
        if (
            lookup.FindCluster(view.Cluster) is not { } cluster
            || lookup.FindInstance(view.Cluster, member) is not { } instance
            || view is not { Primaries: [{ State.System: var system } primary] }
            || Lineage.Of(view, primary) is not { } history
        )
            return new(JobOutcome.Interrupted);
        try
        {
            // The state of protection names a missing privilege. The search is repeated until it is granted.
            await using var files = await MemberFiles.OpenAsync(cluster, instance.Connection, stop);
            if (files is null)
                return new(JobOutcome.Refused);
            var holder = new RestartedStandby(member, view.At, system, primary.Id, history);
            foreach (var branch in await RemoteBranch.ListKeptAsync(files, system, TimeSpan.MaxValue))
            {
                if (
                    branch.Lineage.FindFork(history) is { } fork
                    && !losses.LedgerOf(view.Cluster).HasEntry(holder, branch.Lineage)
                    && await HasCommitAfterAsync(branch, member, fork)
                )
                    losses.Change(view.Cluster, ledger => ledger.AddUnknown(holder, branch.Lineage));
            }
            return JobResult.Done;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            return new(JobOutcome.Failed, ConnectionErrors.Describe(fault));
        }
    }

    /// <summary>A copy that did not fit on its volume may have a gap after the fork.</summary>
    static async Task<bool> HasCommitAfterAsync(RemoteBranch branch, InstanceId member, Lsn fork) =>
        await branch.ScanAsync(member, fork) is { LastCommit: not null }
        || await branch.ScanAfterGapsAsync(member, fork) is [_, ..];
}
