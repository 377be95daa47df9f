using Primacy.Evidence;
using Primacy.Incidents;
using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Rows.Merging;
using Primacy.Topology;

namespace Primacy.Losses;

/// <summary>Collects the evidence about each open loss until it is closed. Without one, it asks no server.</summary>
internal sealed partial class LossMonitor(
    LossRegistry losses,
    SnapshotFeed feed,
    ServerLookup lookup,
    DivergenceMonitor divergences,
    SplitStore store,
    TimeProvider time,
    ILogger<LossMonitor> logger
)
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(500);
    static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    /// <summary>The pause between two readings is this part of the age of a loss, and no shorter than one.</summary>
    const int PausesPerAge = 20;

    readonly Dictionary<string, Task> _readers = [];

    public async Task RunAsync(CancellationToken stop)
    {
        while (!stop.IsCancellationRequested)
        {
            losses.Synchronize();
            foreach (var incident in losses.All)
            {
                if (incident.Phase is IncidentPhase.Resolved)
                    FollowClosed(incident, stop);
                else
                    Follow(incident, stop);
            }
            await Task.Delay(PollInterval, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        await Task.WhenAll(_readers.Values);
    }

    /// <summary>A split decides again which branch is lost, so a loss rests during one.</summary>
    void Follow(Incident incident, CancellationToken stop)
    {
        if (
            feed.Newest.GetValueOrDefault(incident.Cluster) is not { IsComplete: true } snapshot
            || snapshot.FindSplit() is not null
        )
            return;
        // After a restart, the delay may be over before any evidence was read.
        var hasRead = _readers.TryGetValue(incident.Key, out var reader) && reader.IsCompleted;
        var report = divergences.GetLatest(snapshot);
        var (view, primary, since) = (snapshot.View, snapshot.Succession.Primary?.Instance, incident.Since);
        incident = losses.Update(
            incident,
            loss => WithReport(loss.WithView(view, primary, since), report, view),
            mayFire: hasRead || incident.Loss is { IsCertain: true }
        );
        if (reader is null || hasRead)
            StartReader(incident, () => ReadEvidenceAsync(incident, view, stop), stop);
    }

    void FollowClosed(Incident closed, CancellationToken stop)
    {
        if (_readers.GetValueOrDefault(closed.Key) is { IsCompleted: false })
            return;
        if (LossTracker.AwaitsRecording(losses.Of(closed.Cluster), closed, time.GetUtcNow()))
            StartReader(closed, () => ReopenAsync(closed), stop);
        else
            _readers.Remove(closed.Key);
    }

    Task ReopenAsync(Incident closed)
    {
        if (closed.Loss is { } loss && lookup.FindCluster(closed.Cluster) is { } cluster)
        {
            var exported = store.FindExports(cluster.Name).Aggregate(loss, WithExport);
            if (LossTracker.Reopen(exported, cluster.Bookkeeping) is { } reopened)
                losses.Add(cluster.Name, reopened);
        }
        return Task.CompletedTask;
    }

    /// <summary>A former primary that runs as a standby has the whole branch, and adds nothing to it.</summary>
    static Loss WithReport(Loss loss, RowComparisonReport? report, ClusterView view)
    {
        if (report is null)
            return loss;
        foreach (var side in report.Sides.Where(one => loss.IsBranchOf(new(one.Instance), one.Fork)))
        {
            var own = SavedSide.Of(report, side);
            var isExact =
                report.Complete
                && side.Instance == loss.Instance.Name
                && view[loss.Instance]?.LastKnown is { Role: ServerRole.Standby } former
                && report.At > former.RoleSince
                && Lsn.Parse(side.To) >= loss.Reached;
            loss = loss.WithCount(side.Commits, isExact, [.. own.Tables], [.. own.Databases ?? []]);
        }
        return loss;
    }

    void StartReader(Incident incident, Func<Task> read, CancellationToken stop) =>
        _readers[incident.Key] = Task.Run(() => ReadAndPauseAsync(incident, read, stop), CancellationToken.None);

    async Task ReadAndPauseAsync(Incident incident, Func<Task> read, CancellationToken stop)
    {
        var started = time.GetTimestamp();
        try
        {
            await read();
        }
        // Whatever has failed, the loss is notified and stays open.
        catch (Exception fault)
        {
            if (!stop.IsCancellationRequested)
                LogUnread(incident.Cluster, fault.Message);
        }
        var pause = Math.Clamp(
            Math.Max((time.GetUtcNow() - incident.Since).Ticks / PausesPerAge, time.GetElapsedTime(started).Ticks),
            PauseMin.Ticks,
            PauseMax.Ticks
        );
        await Task.Delay(TimeSpan.FromTicks(pause), time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    async Task ReadEvidenceAsync(Incident incident, ClusterView view, CancellationToken stop)
    {
        await ReadShutdownAsync(incident, view, stop);
        await ReadMergesAsync(ReadExports(incident), view, stop);
    }

    async Task ReadShutdownAsync(Incident incident, ClusterView view, CancellationToken stop)
    {
        if (incident.Loss is not { MayBeSwitchover: true, Fork: { } fork } loss)
            return;
        bool? isShutdown = null;
        if (
            view.Primaries is [var primary]
            && view.HistoryOf(primary) is { Switches: not null }
            && FindConnection(view, primary.Id) is { } kept
        )
            isShutdown = await ShutdownEvidence.ReadWalAsync(primary.Id, kept, fork, time, stop);
        if (
            isShutdown is null
            && view[loss.Instance] is { State.Upstream.IsStreaming: true }
            && FindConnection(view, loss.Instance) is { } former
        )
            isShutdown = await ShutdownEvidence.ReadControlFileAsync(former, fork, time, stop) ? true : null;
        if (isShutdown is { } found)
            losses.Update(incident, one => found ? one.WithShutdownAtFork() : one with { EndsAbruptly = true });
    }

    /// <summary>The exports of the service are replaced by newer ones, and may be deleted.</summary>
    Incident ReadExports(Incident incident)
    {
        var exports = store.FindExports(incident.Cluster).ToArray();
        return losses.Update(
            incident,
            loss => exports.Aggregate(loss.Export is { Host: null } ? loss with { Export = null } : loss, WithExport)
        );
    }

    static Loss WithExport(Loss loss, (string Directory, ExportSummary Summary) export)
    {
        foreach (var side in export.Summary.Sides.Where(one => loss.IsBranchOf(new(one.Instance), one.Fork)))
            loss = loss.WithExport(
                new(null, export.Directory, side.Commits, [.. export.Summary.Gaps]),
                [.. side.Tables],
                [.. side.Databases ?? []]
            );
        return loss;
    }

    async Task ReadMergesAsync(Incident incident, ClusterView view, CancellationToken stop)
    {
        if (
            incident is not { Phase: IncidentPhase.Firing, Loss: { Fork: { } fork } loss }
            || view.Primaries is not [var primary]
            || FindConnection(view, primary.Id) is not { } settings
        )
            return;
        // Without an exact count, further databases may have lost rows.
        string[] databases = loss.IsExact ? [.. loss.Databases] : [];
        using var deadline = new Deadline(PauseMax, time, stop);
        var merges = await MergeHistory.ReadAsync(settings, databases, fork, loss.Timeline, deadline.Token);
        if (
            losses.Update(incident, one => one.WithMerges([.. merges])).Loss is { IsMerged: true, Commits: { } commits }
        )
            store.MarkMerged(incident.Cluster, loss.Instance, fork, commits);
    }

    ConnectionSettings? FindConnection(ClusterView view, InstanceId instance) =>
        lookup.FindInstance(view.Cluster, instance)?.Connection;

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: reading the state of a loss failed, will retry: {Reason}"
    )]
    partial void LogUnread(string cluster, string reason);
}
