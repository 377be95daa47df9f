using Primacy.Incidents;
using Primacy.Losses.Copies;
using Primacy.Losses.Exporting;
using Primacy.Losses.Fetching;
using Primacy.Losses.Recording;
using Primacy.Monitoring;

namespace Primacy.Losses;

/// <summary>
/// The loop that records WAL, exports rows and collects evidence for the ledger. Whatever asks a server or decodes runs
/// beside it, so that it delays neither a recording nor an alert.
/// </summary>
internal sealed partial class LossWorker(
    LossRegistry losses,
    SnapshotFeed feed,
    SplitRecorder recorder,
    WalRetainer retainer,
    EndedRecordings recordings,
    WalFetcher fetcher,
    DivergenceMonitor divergences,
    CopyCatalog catalog,
    LossEvidenceReader evidence,
    TimeProvider time,
    ILogger<LossWorker> logger
)
{
    static readonly TimeSpan LedgerInterval = TimeSpan.FromMilliseconds(400);
    static readonly TimeSpan PauseMin = TimeSpan.FromSeconds(1);
    static readonly TimeSpan PauseMax = TimeSpan.FromSeconds(30);

    /// <summary>The pause between two readings is this part of the age of a loss, and no shorter than one.</summary>
    const int PausesPerAge = 20;

    readonly Dictionary<string, Reading> _readings = [];
    Task _fetching = Task.CompletedTask;
    Task _decoding = Task.CompletedTask;

    public async Task RunAsync(CancellationToken stop)
    {
        losses.ListCopies = catalog.List;
        var followedAt = time.GetTimestamp();
        while (!stop.IsCancellationRequested)
        {
            var interval = await recorder.StepAsync();
            retainer.Step(stop);
            if (time.GetElapsedTime(followedAt) >= LedgerInterval)
            {
                followedAt = time.GetTimestamp();
                FollowAll(stop);
            }
            await Task.Delay(interval, time, stop).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }
        await recorder.StopAllAsync();
        await retainer.WaitAsync();
        await Task.WhenAll(_readings.Values.Select(one => one.Run).Append(_fetching).Append(_decoding));
    }

    void FollowAll(CancellationToken stop)
    {
        losses.Synchronize();
        losses.AddShared();
        foreach (var cluster in losses.Clusters)
        {
            if (feed.Newest.GetValueOrDefault(cluster) is { IsComplete: true } snapshot)
                Follow(snapshot, stop);
        }
        divergences.StartDue();
        if (_fetching.IsCompleted)
            _fetching = Task.Run(() => TryAsync(() => fetcher.FetchDueAsync(stop), stop), CancellationToken.None);
        if (_decoding.IsCompleted)
            _decoding = Task.Run(() => TryAsync(() => recordings.ProcessAsync(stop), stop), CancellationToken.None);
    }

    /// <summary>A cluster whose losses are settled costs no reading.</summary>
    void Follow(ClusterSnapshot snapshot, CancellationToken stop)
    {
        var (cluster, now) = (snapshot.Cluster, time.GetUtcNow());
        if (losses.Of(cluster).LastOrDefault(one => LossEvidenceReader.IsWanted(one, now)) is not { } newest)
            return;
        losses.Change(cluster, ledger => ledger.Observe(snapshot.View, snapshot.Branches));
        fetcher.MarkAwaited(snapshot);
        if (!_readings.TryGetValue(cluster, out var reading) || reading.Newest != newest.Key)
            _readings[cluster] = reading = new(newest.Key) { Run = reading?.Run ?? Task.CompletedTask };
        var isIdle = reading.Run.IsCompleted;
        if (reading.EndedAt == 0 || fetcher.IsPending(cluster))
            losses.Change(cluster, ledger => ledger.WithReading(true));
        var entries = losses.Change(cluster, ledger => ledger.Fire(snapshot.Branches)).Losses;
        if (isIdle && time.GetElapsedTime(reading.EndedAt) >= reading.Pause)
            reading.Run = Task.Run(() => ReadAsync(snapshot, newest, reading, stop), CancellationToken.None);
        // Notifications wait for the end of a fetch, so that is noticed without a pause.
        else if (isIdle && entries.Any(one => one is { Outcome: null, Copies.ReadingSince: not null }))
            reading.Run = Task.Run(() => TryAsync(() => ReadCopies(snapshot), stop), CancellationToken.None);
    }

    async Task ReadAsync(ClusterSnapshot snapshot, Incident newest, Reading reading, CancellationToken stop)
    {
        var started = time.GetTimestamp();
        await TryAsync(() => evidence.ReadAsync(snapshot, stop), stop);
        await TryAsync(() => ReadCopies(snapshot), stop);
        var pause = Math.Max(
            (time.GetUtcNow() - newest.Since).Ticks / PausesPerAge,
            time.GetElapsedTime(started).Ticks
        );
        reading.Pause = TimeSpan.FromTicks(Math.Clamp(pause, PauseMin.Ticks, PauseMax.Ticks));
        reading.EndedAt = time.GetTimestamp();
    }

    /// <summary>A reading is noted before the ledger gets its first copy, and ends after the last one.</summary>
    Task ReadCopies(ClusterSnapshot snapshot)
    {
        var cluster = snapshot.Cluster;
        var isRunning = false;
        try
        {
            recordings.Add(cluster);
            isRunning = fetcher.IsPending(cluster) || recordings.IsPending(cluster);
            if (isRunning)
                losses.Change(cluster, ledger => ledger.WithReading(true));
            catalog.Synchronize(cluster);
            fetcher.MarkAwaited(feed.NewestOf(snapshot));
        }
        finally
        {
            losses.Change(cluster, ledger => ledger.WithReading(isRunning));
        }
        return Task.CompletedTask;
    }

    async Task TryAsync(Func<Task> read, CancellationToken stop)
    {
        try
        {
            await read();
        }
        // Whatever has failed, the loss is notified and stays open.
        catch (Exception fault)
        {
            if (stop.IsCancellationRequested)
                return;
            logger.LogIfDefect("Reading the state of a loss", fault);
            LogUnread(fault.Message);
        }
    }

    [LoggerMessage(Level = LogLevel.Warning, Message = "Reading the state of a loss failed, will retry: {Reason}")]
    partial void LogUnread(string reason);

    /// <summary>The readings of a cluster since this process has first seen its newest loss.</summary>
    /// <param name="Newest">The key of that loss.</param>
    sealed record Reading(string Newest)
    {
        public required Task Run { get; set; }

        /// <summary>The timestamp of the end of the last reading; 0 until the first one has ended.</summary>
        public long EndedAt { get; set; }

        public TimeSpan Pause { get; set; }
    }
}
