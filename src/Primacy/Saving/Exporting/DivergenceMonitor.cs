using System.Collections.Concurrent;
using Primacy.Analysis;
using Primacy.Export;
using Primacy.Export.RowComparison;
using Primacy.Incidents;
using Primacy.Ledger;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Exporting;

/// <summary>
/// Determines what each side has written as soon as servers diverge, and again while that lasts, since servers remove
/// their WAL within minutes.
/// </summary>
/// <param name="logger">The log, which never contains values of rows.</param>
internal sealed partial class DivergenceMonitor(
    SnapshotFeed feed,
    IServerLookup lookup,
    DivergenceReader reader,
    DivergenceHistory history,
    TimeProvider time,
    ILogger<DivergenceMonitor> logger,
    ServerExports? exports = null
) : IAsyncDisposable
{
    /// <summary>Limits one reading, whatever the amount of WAL.</summary>
    static readonly TimeSpan Deadline = TimeSpan.FromMinutes(2);

    /// <summary>Requests within this time get the same report.</summary>
    static readonly TimeSpan ReuseFor = TimeSpan.FromSeconds(5);

    /// <summary>A plan ends a split, so it waits no longer than this for its rows.</summary>
    static readonly TimeSpan PlanWaitMax = TimeSpan.FromSeconds(4);

    /// <summary>Reading takes at most a twentieth of the time, to add little load to a server in trouble.</summary>
    const int PausePerDuration = 20;

    readonly ConcurrentDictionary<string, Reading> _latest = new();
    readonly CancellationTokenSource _stop = new();
    readonly Lock _gate = new();

    /// <summary>The shortest pause between the readings that no one has requested.</summary>
    public TimeSpan PauseMin { get; set; } = TimeSpan.FromSeconds(30);

    /// <inheritdoc cref="ServerExports.Describe"/>
    public string? DescribeExports(string cluster, string incident) => exports?.Describe(cluster, incident);

    /// <inheritdoc cref="ServerExports.HasRoom"/>
    public bool HasRoom(string cluster) => exports?.HasRoom(cluster) is true;

    /// <summary>Describes the last reading of a cluster; null if no servers are diverged.</summary>
    public SideReadings? DescribeReadings(ClusterSnapshot snapshot)
    {
        if (snapshot.Incidents.Count == 0 || DivergedServers.Of(snapshot.View).Count == 0)
            return null;
        if (!_latest.TryGetValue(snapshot.Cluster, out var latest) || latest.Incident != FindIncident(snapshot))
            return new(null, PauseMin);
        var isFarBehind =
            latest.Report is { IsCompletedSuccessfully: true, Result: var report }
            && report.IsFarBehind(snapshot.Assessment.Split?.Split?.Sides ?? []);
        return new(
            latest.EndedAt is { } ended ? time.GetElapsedTime(ended) : TimeSpan.Zero,
            PauseMin,
            latest.PauseForLoad,
            isFarBehind,
            latest.LackedRoom
        );
    }

    /// <summary>Counts and exports the diverged servers, or waits for a reading in progress.</summary>
    public Task ExportAsync(string cluster, CancellationToken cancellation) =>
        feed.Newest.GetValueOrDefault(cluster) is { } snapshot && DivergedServers.Of(snapshot.View).Count > 0
            ? Start(snapshot, TimeSpan.Zero).WaitAsync(cancellation)
            : Task.CompletedTask;

    /// <inheritdoc cref="GetLatest(ClusterSnapshot)"/>
    public RowComparisonReport? GetLatest(string cluster) =>
        feed.Newest.GetValueOrDefault(cluster) is { } snapshot ? GetLatest(snapshot) : null;

    /// <summary>
    /// Returns the latest result for the current incident without reading any server; null if there is none.
    /// </summary>
    public RowComparisonReport? GetLatest(ClusterSnapshot snapshot) =>
        FindIncident(snapshot) is { } incident ? history.GetLatest(snapshot.Cluster, incident) : null;

    /// <summary>Returns the latest result, marked as incomplete if it lacks most of the commits by now.</summary>
    public RowComparisonReport? GetForPlan(ClusterSnapshot snapshot) =>
        GetLatest(snapshot)?.ComparedWith(snapshot.Assessment.Split?.Split?.Sides ?? []);

    /// <summary>Returns the rows for a plan, and counts them again first if clients have committed since.</summary>
    /// <inheritdoc cref="ReadAsync(string, bool, CancellationToken)" path="/param"/>
    public async Task<RowComparisonReport?> ReadForPlanAsync(
        string cluster,
        bool isTrusted,
        CancellationToken cancellation
    )
    {
        if (feed.Newest.GetValueOrDefault(cluster) is not { } snapshot)
            return null;
        if (GetLatest(snapshot)?.IsBehind(snapshot.Assessment.Split?.Split?.Sides ?? []) is true)
        {
            Task reading = ReadAsync(cluster, isTrusted, cancellation).WaitAsync(PlanWaitMax, time, cancellation);
            await reading.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        return GetForPlan(snapshot);
    }

    /// <summary>
    /// Reads what each side has written up to now, or returns the latest result if a side cannot be read any more; null
    /// if the cluster is not monitored.
    /// </summary>
    /// <param name="isTrusted">False if the caller may not cause more load than the regular readings may.</param>
    public async Task<RowComparisonReport?> ReadAsync(string cluster, bool isTrusted, CancellationToken cancellation)
    {
        if (feed.Newest.GetValueOrDefault(cluster) is not { } snapshot)
            return null;
        var last = _latest.GetValueOrDefault(cluster);
        var isLimited = !isTrusted && last?.Incident == FindIncident(snapshot) && last?.PauseForLoad > ReuseFor;
        var report =
            DivergedServers.Of(snapshot.View).Count == 0
                ? RowComparisonReport.None(snapshot)
                : await Start(snapshot, isLimited ? last!.PauseForLoad : ReuseFor).WaitAsync(cancellation);
        if (report.Sides.Count > 0 || GetLatest(snapshot) is not { } latest)
            return report;
        // An incident stays open for a while after its repair.
        return report.Complete && latest.Sides.All(IsInLine) ? report : latest.AsOutdated(report);

        bool IsInLine(DivergedSideReport side) =>
            snapshot.View[new(side.Instance)]?.State is { Role: ServerRole.Primary } or { Upstream.IsStreaming: true };
    }

    /// <summary>
    /// Reads the final numbers of a server whose writes are blocked, before a repair stops or rewinds it. Returns
    /// false if they were not read in time.
    /// </summary>
    public async Task<bool> ReadAfterFenceAsync(string cluster, TimeSpan timeout, CancellationToken cancellation)
    {
        var isRead = false;
        await ReadAgainAsync()
            .WaitAsync(timeout, time, cancellation)
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        cancellation.ThrowIfCancellationRequested();
        return isRead;

        async Task ReadAgainAsync()
        {
            // A reading in progress may lack the last commits.
            if (_latest.TryGetValue(cluster, out var latest))
                await latest.Report;
            if (feed.Newest.GetValueOrDefault(cluster) is { } snapshot && DivergedServers.Of(snapshot.View).Count > 0)
                isRead = (await Start(snapshot, TimeSpan.Zero)).Sides.Count > 0;
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (_stop.IsCancellationRequested)
            return;
        await _stop.CancelAsync();
        Task readings = Task.WhenAll(_latest.Values.Select(reading => reading.Report));
        await readings.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        _stop.Dispose();
    }

    /// <summary>Starts reading, unless that is in progress or has just been done.</summary>
    Task<RowComparisonReport> Start(ClusterSnapshot snapshot, TimeSpan reuseFor)
    {
        lock (_gate)
        {
            if (
                _latest.TryGetValue(snapshot.Cluster, out var latest)
                && (latest.EndedAt is not { } ended || time.GetElapsedTime(ended) < reuseFor)
            )
                return latest.Report;
            var reading = new Reading(FindIncident(snapshot));
            reading.Report = Task.Run(() => ReadAsync(snapshot, reading));
            _latest[snapshot.Cluster] = reading;
            return reading.Report;
        }
    }

    async Task<RowComparisonReport> ReadAsync(ClusterSnapshot snapshot, Reading reading)
    {
        using var deadline = new Deadline(Deadline, time, _stop.Token);
        var started = time.GetTimestamp();
        try
        {
            var servers = DivergedServers
                .Of(snapshot.View)
                .Select(instance => (instance, Settings: lookup.FindInstance(snapshot.Cluster, instance)?.Connection))
                .ToArray();
            if (servers.Any(server => server.Settings is null))
                return Failed("a server is no longer monitored. Add it to the configuration again");
            var sides = new ServerSource(reader, [.. servers.Select(server => (server.instance, server.Settings!))])
            {
                View = snapshot.View,
            };
            var divergence = await sides.CountAsync(deadline.Token);
            var report = RowComparisonReport.From(snapshot.Cluster, reading.Incident, divergence);
            history.Save(report);
            var writers = divergence.Sides.Where(side =>
                side.Commits > 0 || side.HasWorkWithoutRows || side.Prepared is not []
            );
            var mayBeLost = ExportPolicy.MayBeLost(writers.Select(side => side.Instance), snapshot.View);
            if (exports is not null && reading.Incident is { } incident && mayBeLost)
            {
                // The timelines may have become known while the rows were counted.
                var source = sides with
                {
                    View = feed.NewestOf(snapshot).View,
                };
                if (!await exports.SaveSidesAsync(snapshot.Cluster, incident, divergence, source, deadline.Token))
                    reading.LackedRoom = !exports.HasRoom(snapshot.Cluster);
            }
            return report;
        }
        catch (OperationCanceledException) when (deadline.HasExpired)
        {
            return Failed($"reading was not finished within {Deadline.TotalMinutes:0} minutes");
        }
        catch (Exception fault) when (fault is not OperationCanceledException && ConnectionErrors.IsExpected(fault))
        {
            return Failed(ConnectionErrors.Describe(fault));
        }
        catch (Exception fault) when (fault is not OperationCanceledException)
        {
            LogFailed(snapshot.Cluster, fault);
            return Failed("an internal error occurred; the log has it");
        }
        finally
        {
            reading.PauseForLoad = time.GetElapsedTime(started) * PausePerDuration;
            reading.EndedAt = time.GetTimestamp();
        }

        RowComparisonReport Failed(string why) =>
            RowComparisonReport.From(snapshot.Cluster, reading.Incident, Fail(why));
    }

    DataDivergence Fail(string why) =>
        new()
        {
            At = time.GetUtcNow(),
            Sides = [],
            Gaps = [new(GapKind.UnreadServer, "", $"The servers were not compared, because {why}.")],
        };

    /// <summary>Returns the key of the incident that concerns the diverged servers; null if there is none.</summary>
    static string? FindIncident(ClusterSnapshot snapshot) =>
        snapshot.Incidents.Where(incident => IsAboutDivergence(incident.Code)).MinBy(incident => incident.Code)?.Key;

    static bool IsAboutDivergence(VerdictCode code) =>
        code is VerdictCode.MultiplePrimaries or VerdictCode.StandbyOnLosingBranch or VerdictCode.ReplicationBroken;

    [LoggerMessage(Level = LogLevel.Error, Message = "{Cluster}: comparing the rows of the diverged servers failed")]
    partial void LogFailed(string cluster, Exception fault);

    /// <summary>The reading of a cluster that is in progress or was done last.</summary>
    sealed class Reading(string? incident)
    {
        public string? Incident => incident;

        public Task<RowComparisonReport> Report { get; set; } = null!;

        /// <summary>Timestamp of the end; null while it is in progress.</summary>
        public long? EndedAt { get; set; }

        /// <summary>The shortest pause that keeps the share of the time spent reading.</summary>
        public TimeSpan PauseForLoad { get; set; }

        public bool LackedRoom { get; set; }
    }
}
