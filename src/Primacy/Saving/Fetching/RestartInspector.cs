using System.Text;
using System.Text.RegularExpressions;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Saving.Fetching;

/// <summary>Runs <see cref="SavingJob.Inspect"/>: it reads the evidence for <see cref="UnseenPromotions"/>.</summary>
internal sealed partial class RestartInspector(LossRegistry losses, IServerLookup lookup)
{
    const string Label = "backup_label.old";

    /// <summary>A server states the time of a file in whole seconds, and its age is rounded again.</summary>
    static readonly TimeSpan Rounding = TimeSpan.FromSeconds(2);

    public async Task<JobResult> InspectAsync(RestartedStandby standby, ClusterView view, CancellationToken stop)
    {
        if (
            lookup.FindCluster(view.Cluster) is not { } cluster
            || lookup.FindInstance(view.Cluster, standby.Member) is not { } instance
            || view[standby.Member]?.State is not { } state
        )
            return JobResult.Done;
        var start = state.StartedAt - state.ClockOffset;
        var unseen = start - standby.SeenAt + Rounding;
        try
        {
            // The state of protection names a missing privilege.
            await using var files = await MemberFiles.OpenAsync(cluster, instance.Connection, stop);
            if (files is null)
                return JobResult.Done;
            var kept = await RemoteBranch.ListKeptAsync(files, state.System, unseen);
            losses.Change(view.Cluster, ledger => ledger.AddKept(standby, kept.Select(one => one.Lineage)));
            if (await ReadRewindAsync(files) is var (age, checkpoint) && age <= unseen)
                losses.Change(view.Cluster, ledger => ledger.AddRewind(standby, start - age, checkpoint));
            return JobResult.Done;
        }
        catch (Exception fault) when (ConnectionErrors.IsExpected(fault))
        {
            return new(JobOutcome.Failed, ConnectionErrors.Describe(fault));
        }
    }

    /// <summary>pg_rewind writes a label only if the server had diverged, and the next start renames it.</summary>
    static async Task<(TimeSpan Age, Lsn Checkpoint)?> ReadRewindAsync(MemberFiles files)
    {
        if (!(await files.ListAsync("/.")).TryGetValue(Label, out var age))
            return null;
        var label = RewindLabel().Match(Encoding.UTF8.GetString(await files.ReadAsync($"/{Label}", 0)));
        return label.Success ? (age, Lsn.Parse(label.Groups["checkpoint"].Value)) : null;
    }

    [GeneratedRegex(@"CHECKPOINT LOCATION: (?<checkpoint>[0-9A-F]{1,8}/[0-9A-F]{1,8})\nBACKUP METHOD: pg_rewind\n")]
    private static partial Regex RewindLabel();
}
