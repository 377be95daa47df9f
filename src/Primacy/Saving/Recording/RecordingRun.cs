using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>Runs a recording, and connects again as long as its server may return.</summary>
internal sealed partial class RecordingRun(
    WalRecording recording,
    SnapshotFeed feed,
    IServerLookup lookup,
    TimeProvider time,
    ILogger logger
)
{
    static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(100);
    static readonly TimeSpan RetryIntervalMax = TimeSpan.FromSeconds(10);

    readonly RepairTarget _target = recording.Target;

    public WalRecording Recording => recording;

    /// <summary>Why WAL is not recorded although the server responds; null if it is.</summary>
    public string? Failure { get; private set; }

    public bool HasEnded { get; private set; }

    ClusterView? View => feed.Newest.GetValueOrDefault(_target.Cluster)?.View;

    public async Task<JobResult> RunAsync(CancellationToken stop)
    {
        var (outcome, isServerGone) = (JobOutcome.Interrupted, false);
        using var files = recording;
        using var stopEarlier = CancellationTokenSource.CreateLinkedTokenSource(stop);
        using var timer = new PeriodicTimer(PollInterval, time);
        var earlier = RecordEarlierAsync(timer, stopEarlier.Token);
        var (state, why) = ("incomplete", "Saving ended before the server shut down.");
        try
        {
            isServerGone = !await RecordWithRetriesAsync(stop);
            if (!isServerGone)
                (outcome, state, why) = (JobOutcome.Done, BranchManifest.Complete, BranchManifest.CompleteReason);
            await stopEarlier.CancelAsync();
        }
        catch (Exception) when (stop.IsCancellationRequested) { }
        // Whatever has failed, monitoring continues.
        catch (Exception fault)
        {
            logger.LogIfDefect("Recording WAL", fault);
            Failure = why = fault.Message;
            outcome = JobOutcome.Failed;
            LogEnded(_target.Cluster, _target.Instance, why);
        }
        timer.Dispose();
        await earlier.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (earlier.Exception?.InnerException is { } failure)
            logger.LogIfDefect("Recording earlier WAL", failure);
        try
        {
            recording.End(state, why);
        }
        catch (BranchStorageException fault)
        {
            LogEnded(_target.Cluster, _target.Instance, fault.Message);
            // A compression writes the manifest, and would undo the later close.
            recording.Archive?.WaitForCompression();
        }
        if (recording.Directory is null && isServerGone)
            LogEnded(_target.Cluster, _target.Instance, "it was gone before any WAL had arrived");
        HasEnded = true;
        return new(outcome, Failure);
    }

    /// <summary>Returns true at the server's shutdown, and false if it is gone without one.</summary>
    async Task<bool> RecordWithRetriesAsync(CancellationToken stop)
    {
        var (failedAt, pause) = (time.GetTimestamp(), TimeSpan.Zero);
        for (string? logged = null; ; await Task.Delay(PollInterval, time, stop))
        {
            // A plan streams the WAL.
            if (recording.IsSatisfied)
                continue;
            if (View is not { } view || RecordingNeed.IsGone(view, _target.Instance, _target.StartedAt))
                return false;
            if (time.GetElapsedTime(failedAt) < pause || FindConnection() is not { } settings)
                continue;
            var startedAt = time.GetTimestamp();
            try
            {
                Failure = null;
                if (await recording.RecordAsync(settings, stop))
                    return true;
            }
            catch (Exception fault) when (IsTransient(fault))
            {
                stop.ThrowIfCancellationRequested();
                if (fault.Message != logged)
                    LogInterrupted(_target.Cluster, _target.Instance, ConnectionErrors.Describe(fault));
                logged = fault.Message;
                pause = time.GetElapsedTime(startedAt) > 2 * BranchSource.Timeout ? PollInterval : Lengthen(pause);
                if (fault is BranchStorageException || (pause == RetryIntervalMax && recording.Directory is { }))
                    Failure = fault.Message;
                failedAt = time.GetTimestamp();
            }
        }
    }

    /// <summary>A failure here never ends the recording. The export names the rows that it costs.</summary>
    async Task RecordEarlierAsync(PeriodicTimer timer, CancellationToken stop)
    {
        var (failedAt, pause) = (time.GetTimestamp(), TimeSpan.Zero);
        while (await timer.WaitForNextTickAsync(stop))
        {
            try
            {
                recording.UpdateManifest();
                // A recording outlasts many lags, and each needs other WAL.
                if (recording.Need.IsReplicated)
                    pause = TimeSpan.Zero;
                if (time.GetElapsedTime(failedAt) < pause)
                    continue;
                while (FindConnection() is { } settings && await recording.TryRecordEarlierAsync(settings, stop))
                    pause = TimeSpan.Zero;
            }
            catch (Exception fault) when (fault is BranchStorageException || ReplicationErrors.IsExpected(fault))
            {
                var isFinal = fault is BranchStorageException || ReplicationErrors.IsWalRemoved(fault);
                (failedAt, pause) = (time.GetTimestamp(), isFinal ? TimeSpan.MaxValue : Lengthen(pause));
            }
        }
    }

    static TimeSpan Lengthen(TimeSpan pause) =>
        TimeSpan.FromTicks(Math.Clamp(pause.Ticks, PollInterval.Ticks, RetryIntervalMax.Ticks / 2) * 2);

    bool IsTransient(Exception fault) =>
        fault is BranchStorageException ? recording.AwaitedBytes > 0 : ConnectionErrors.IsExpected(fault);

    /// <summary>A server that does not answer its probe gets no further connection. Its address may change.</summary>
    ConnectionSettings? FindConnection() =>
        View?[_target.Instance] is { State: { } server, Instance: var address } && server.StartedAt == _target.StartedAt
            ? lookup.FindConnection(_target with { Host = address.Host, Port = address.Port })
            : null;

    [LoggerMessage(
        Level = LogLevel.Warning,
        Message = "{Cluster}: saving the WAL of {Instance} failed, will retry: {Reason}"
    )]
    partial void LogInterrupted(string cluster, InstanceId instance, string reason);

    [LoggerMessage(Level = LogLevel.Warning, Message = "{Cluster}: saving the WAL of {Instance} has ended: {Reason}")]
    partial void LogEnded(string cluster, InstanceId instance, string reason);
}
