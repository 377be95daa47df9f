using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>
/// Runs the recording of a repair, whose steps wait until WAL is durable. Any interruption ends it.
/// </summary>
internal sealed class BranchRecording : IBranchRecording
{
    const string Blocked = "blocked";

    const string StoppedEarly = "Saving was stopped before the server ended its stream.";

    readonly WalRecording _wal;
    readonly ILogger _logger;
    readonly CancellationTokenSource _cancellation;
    readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    readonly Task<RecordingResult> _run;
    readonly Lsn _initialLsn;
    TaskCompletionSource _progress = new(TaskCreationOptions.RunContinuationsAsynchronously);
    ulong _flushedLsn;
    bool _isDisposed;
    Exception? _failure;
    Lsn? _blockedAt;

    /// <param name="source">The server as it is at this moment.</param>
    /// <param name="recorded">Its complete segments that the service has already.</param>
    public BranchRecording(
        WalRecording wal,
        BranchSource source,
        Dictionary<Lsn, string> recorded,
        ILogger logger,
        CancellationTokenSource cancellation
    )
    {
        (_wal, _initialLsn, _logger, _cancellation) = (wal, source.Server.FlushedLsn, logger, cancellation);
        wal.Flush = Sync;
        _run = Task.Run(() => RunAsync(source, recorded));
    }

    public bool HasEnded => _run.IsCompleted;

    public bool HasCaughtUp => FlushedLsn >= _initialLsn;

    public string Directory => _wal.Directory ?? throw new InvalidOperationException("Recording has not started.");

    public Lsn FlushedLsn => new(Volatile.Read(ref _flushedLsn));

    public string? Fault => _run.IsCompletedSuccessfully ? _run.Result.Fault : null;

    /// <summary>Completes when the first bytes are durable; fails if recording fails before that.</summary>
    public Task Started => _started.Task;

    public async Task<string?> CatchUpAsync(CancellationToken cancellation)
    {
        if (!await WaitUntilDurableAsync(_initialLsn, cancellation))
            return Fault ?? $"{_wal.Target.Instance} stopped before all WAL that it had written was saved.";
        _wal.Archive?.SetState(BranchManifest.Recording, BranchManifest.RecordingReason, FlushedLsn);
        return null;
    }

    public async Task<RecordingResult> CompleteAsync(Lsn? stoppedAt, CancellationToken cancellation)
    {
        if (stoppedAt is not { } position || !await WaitUntilDurableAsync(position, cancellation))
            return await _run.WaitAsync(cancellation);
        _blockedAt = position;
        _wal.Archive?.SetState(Blocked, DescribeBlocked(position), FlushedLsn);
        return new RecordingResult(FlushedLsn, null);
    }

    /// <summary>Waits until WAL is durable up to a position; false if recording ends before that.</summary>
    async Task<bool> WaitUntilDurableAsync(Lsn position, CancellationToken cancellation)
    {
        while (true)
        {
            var progress = Volatile.Read(ref _progress).Task;
            if (FlushedLsn >= position)
                return true;
            if (_run.IsCompleted)
                return false;
            await Task.WhenAny(progress, _run).WaitAsync(cancellation);
        }
    }

    public async ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, true))
            return;
        await _cancellation.CancelAsync();
        await _run;
        _cancellation.Dispose();
    }

    /// <summary>Stops recording and deletes the files.</summary>
    public async Task AbandonAsync()
    {
        await DisposeAsync();
        try
        {
            _wal.Archive?.Delete();
        }
        catch (BranchStorageException)
        {
            // The directory that stays behind is marked as incomplete by its manifest.
        }
    }

    async Task<RecordingResult> RunAsync(BranchSource source, Dictionary<Lsn, string> recorded)
    {
        RecordingResult result;
        try
        {
            _wal.TakeOver(source, recorded, _cancellation.Token);
            await _wal.RecordAsync(source.Settings, _cancellation.Token);
            Sync();
            result = new RecordingResult(FlushedLsn, null);
        }
        // Expected or not: a repair that is about to fence the server has to learn that recording has failed.
        catch (Exception fault)
        {
            _logger.LogIfDefect("Recording WAL for a repair", fault);
            _failure = fault;
            result = new RecordingResult(FlushedLsn, DescribeError(fault));
        }
        result = SaveResult(result);
        if (_failure is { } failure)
            _started.TrySetException(failure);
        _started.TrySetResult();
        _ = _started.Task.Exception;
        return result;
    }

    void Sync()
    {
        _wal.Archive?.Sync();
        if (_wal.Archive?.FlushedLsn is not { } flushed || flushed == FlushedLsn)
            return;
        Volatile.Write(ref _flushedLsn, flushed.Value);
        _started.TrySetResult();
        Interlocked
            .Exchange(ref _progress, new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously))
            .TrySetResult();
    }

    RecordingResult SaveResult(RecordingResult result)
    {
        try
        {
            if (result.Fault is not { } reason)
                _wal.End(BranchManifest.Complete, BranchManifest.CompleteReason);
            else if (_blockedAt is { } position)
                _wal.End(Blocked, DescribeBlocked(position));
            else
                _wal.End("incomplete", reason);
            return result;
        }
        catch (Exception fault)
        {
            _logger.LogIfDefect("Closing the recording of a repair", fault);
            _failure ??= fault;
            return result.Fault is null ? new(FlushedLsn, fault.Message) : result;
        }
        finally
        {
            _wal.Dispose();
        }
    }

    static string DescribeBlocked(Lsn position) =>
        $"Writes were blocked at {position}, and all WAL up to there is saved.";

    string DescribeError(Exception fault) =>
        _cancellation.IsCancellationRequested ? StoppedEarly
        : fault is BranchStorageException ? fault.Message
        : !ReplicationErrors.IsExpected(fault) ? $"Saving the WAL failed because of an internal error: {fault.Message}"
        : $"{_wal.Target.Instance} ended its stream without shutting down: {ConnectionErrors.Describe(fault)}.";
}
