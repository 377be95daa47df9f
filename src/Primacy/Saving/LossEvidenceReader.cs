using Primacy.Evidence;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Losses;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Saving.Exporting;
using Primacy.Topology;

namespace Primacy.Saving;

/// <summary>Asks the servers about the losses of a cluster: shutdowns, settings, counts and merges.</summary>
internal sealed class LossEvidenceReader(
    LossRegistry losses,
    IServerLookup lookup,
    DivergenceMonitor divergences,
    CopyCatalog catalog,
    MergeReader merges,
    TimeProvider time
)
{
    /// <summary>The settings of roles and databases are replicated, so the former primary had the same.</summary>
    const string SettingsSql = """
        SELECT bool_or(value ~* '^(off|false|no|0)$'), bool_or(value ~* '^local$')
          FROM (SELECT current_setting('synchronous_commit')
                 UNION ALL
                SELECT split_part(item, '=', 2) FROM pg_catalog.pg_db_role_setting, unnest(setconfig) AS item
                 WHERE item ~* '^synchronous_commit=') AS settings (value)
        """;

    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(30);

    /// <remarks>It throws the errors of <see cref="ConnectionErrors"/> if the primary does not respond.</remarks>
    public Task ReadAsync(ClusterSnapshot snapshot, CancellationToken cancellation) =>
        ReadAsync(
            snapshot,
            one => CopyJobs.NeedsEvidence(one, time.GetUtcNow()) || MayHaveLostMerge(one, snapshot.View),
            isRequested: false,
            cancellation
        );

    /// <summary>Includes all merged losses, because a merge or an undo has just ended.</summary>
    public async Task RefreshAsync(ClusterSnapshot snapshot, CancellationToken cancellation)
    {
        // Directly after a start, the saved copies may not have been compared with the primary yet.
        catalog.Synchronize(snapshot.Cluster);
        await ReadAsync(
            snapshot,
            one => one.Loss?.Outcome?.Kind is null or LossEnding.Merged,
            isRequested: true,
            cancellation
        );
        // The rows of a fenced primary can be merged before its split ends.
        losses.Change(
            snapshot.Cluster,
            ledger => ledger.AddLosers(snapshot.FindSplit(), snapshot.View, snapshot.Branches)
        );
        using var deadline = new Deadline(Timeout, time, cancellation);
        foreach (var (incident, loss) in losses.LedgerOf(snapshot.Cluster).Entries)
        {
            if (
                snapshot.Branches.IsLive(loss)
                && snapshot.View.Primaries.FirstOrDefault(one => one.Id == loss.Kept) is { } kept
            )
                await ReadMergesAsync(snapshot, incident, kept, isRequested: true, deadline.Token);
        }
    }

    async Task ReadAsync(
        ClusterSnapshot snapshot,
        Func<Incident, bool> isWanted,
        bool isRequested,
        CancellationToken cancellation
    )
    {
        var view = snapshot.View;
        var counts = FindCounts(snapshot).ToArray();
        foreach (var (incident, loss) in losses.LedgerOf(view.Cluster).Entries.Where(one => isWanted(one.Incident)))
        {
            var primary = view.Primaries is [var only]
                ? only
                : view.Primaries.FirstOrDefault(one => one.Id == loss.Kept);
            if (
                snapshot.Branches.IsLive(loss)
                || primary is null
                || FindConnection(view, primary.Id) is not { } settings
            )
                continue;
            using var deadline = new Deadline(Timeout, time, cancellation);
            Update(one => one.WithReadingsOf(counts.Where(count => count.IsOf(one))));
            if (loss is { Branch.LowestSetting: CommitSetting.Unknown, Branch.Split: null })
            {
                var lowest = await ReadSettingAsync(settings, deadline.Token);
                Update(one => one with { Branch = one.Branch with { LowestSetting = lowest } });
            }
            if (await ReadShutdownAsync(loss, view, primary, deadline.Token) is { } isShutdown)
                Update(one => one with { Branch = one.Branch with { IsShutdownAtFork = isShutdown } });
            if (await ReadRecoveryPointAsync(loss, view, deadline.Token) is { } point)
                Update(one => one.WithRecoveryPoint(point.Timeline, point.At));
            if (loss.IsCertain || loss.IsMerged || incident.FiredAt is { })
                await ReadMergesAsync(snapshot, incident, primary, isRequested, deadline.Token);

            void Update(Func<Loss, Loss> change) =>
                losses.Change(view.Cluster, ledger => ledger.Update(incident.Key, change));
        }
    }

    async Task ReadMergesAsync(
        ClusterSnapshot snapshot,
        Incident incident,
        Member primary,
        bool isRequested,
        CancellationToken stop
    )
    {
        if (
            incident.Loss is not { Fork: { } fork } loss
            || (loss.Outcome is not null && !IsClosedAfterMerge(loss))
            || FindConnection(snapshot.View, primary.Id) is not { } settings
        )
            return;
        var reading = new MergeReading(
            primary.Id,
            Lineage.Of(snapshot.View, primary),
            time.GetUtcNow(),
            IsUndisputed: snapshot.Branches.Undisputed == primary.Id,
            await merges.ReadAsync(snapshot.Cluster, loss, settings, isRequested, stop)
        );
        var hasTwin = MergeResults.ListTwins(losses.LedgerOf(snapshot.Cluster), loss).Any();
        var copies = hasTwin ? catalog.List(snapshot.Cluster) : [];
        losses.Change(snapshot.Cluster, ledger => ledger.Update(incident.Key, one => WithResults(ledger, one)));

        // A comparison may have corrected the fork of a revert in the meantime.
        Loss WithResults(LossLedger ledger, Loss one) =>
            one.Fork == fork ? MergeResults.Apply(ledger, one, reading, copies) : one;
    }

    /// <summary>A dismissal after a merge has accepted only the rest.</summary>
    static bool IsClosedAfterMerge(Loss loss) =>
        loss is { Outcome.Kind: LossEnding.Merged } or { Outcome.Kind: LossEnding.Accepted, Merges.Count: > 0 };

    bool MayHaveLostMerge(Incident incident, ClusterView view) =>
        incident.Loss is { } loss
        && IsClosedAfterMerge(loss)
        && view.Primaries is [var primary]
        && loss.Merges.Any(merge =>
            merge.MayBeLostOn(Lineage.Of(view, primary), losses.LedgerOf(view.Cluster).ListReverts(loss))
        );

    /// <summary>A former primary that runs as a standby has the whole branch, and adds nothing to it.</summary>
    IEnumerable<SavedCopy> FindCounts(ClusterSnapshot snapshot)
    {
        if (divergences.GetLatest(snapshot) is not { } report)
            return [];
        var bookkeeping = lookup.FindCluster(snapshot.Cluster)?.Bookkeeping ?? [];
        return from copy in ExportSummary.Of(report, snapshot.View).ToCopies("", bookkeeping)
            let known = snapshot.View[copy.Instance]?.LastKnown
            select copy with
            {
                Kind = CopyKind.Count,
                ReachesEnd = report.Complete && known is { Role: ServerRole.Standby } && report.At > known.RoleSince,
            };
    }

    static async Task<CommitSetting> ReadSettingAsync(ConnectionSettings primary, CancellationToken cancellation)
    {
        await using var session = await PostgresConnection.OpenAsync(primary, Timeout, cancellation);
        return await session.QueryRowAsync(SettingsSql) switch
        {
            ["t", _] => CommitSetting.Off,
            [_, "t"] => CommitSetting.Local,
            _ => CommitSetting.Remote,
        };
    }

    /// <summary>Returns null if the record before the fork does not matter, or cannot be read.</summary>
    async Task<bool?> ReadShutdownAsync(Loss loss, ClusterView view, Member primary, CancellationToken stop)
    {
        if (loss is not { Outcome: null, MayBeSwitchover: true, Branch.IsShutdownAtFork: null, Fork: { } fork })
            return null;
        // The primary's record is the last one of the branch only if its history leaves that very timeline there.
        if (
            loss.Timeline is { } timeline
            && view.HistoryOf(primary)?.SwitchPointOf(timeline) == fork
            && FindConnection(view, primary.Id) is { } kept
            && await ShutdownEvidence.ReadWalAsync(primary.Id, kept, fork, time, stop) is { } isShutdown
        )
            return isShutdown;
        var isProven =
            HasStreamed(view[loss.Instance]?.State, fork)
            && FindConnection(view, loss.Instance) is { } former
            && await ShutdownEvidence.ReadControlFileAsync(former, fork, time, stop);
        return isProven ? true : null;
    }

    /// <summary>A role without pg_monitor sees only that a standby has received all that it has replayed.</summary>
    static bool HasStreamed(ServerState? standby, Lsn fork) =>
        standby is { Upstream.IsStreaming: true }
        || (
            standby is { Role: ServerRole.Standby, IsReplicationHidden: true }
            && standby.ReceivedLsn >= standby.Lsn
            && standby.Lsn > fork
        );

    async Task<RecoveryPoint?> ReadRecoveryPointAsync(Loss loss, ClusterView view, CancellationToken stop) =>
        loss is { Outcome: null, MayBeIdleCrash: true, Count.ReachesEnd: false }
        && view[loss.Instance] is { State.Upstream.IsStreaming: true }
        && FindConnection(view, loss.Instance) is { } former
            ? await RecoveryPoint.ReadAsync(former, time, stop)
            : null;

    ConnectionSettings? FindConnection(ClusterView view, InstanceId instance) =>
        lookup.FindInstance(view.Cluster, instance)?.Connection;
}
