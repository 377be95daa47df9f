using Primacy.Losses.Copies;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Losses.Recording;

/// <summary>
/// Records one branch in the background until the server ends its stream, recording fails, or it is disposed of.
/// </summary>
internal sealed class BranchRecording : IBranchRecording
{
    const string Blocked = "blocked";

    const string StoppedEarly = "Recording was stopped before the server ended its stream.";

    readonly BranchSource _source;
    readonly BranchArchive _archive;
    readonly CancellationTokenSource _cancellation;
    readonly TaskCompletionSource _started = new(TaskCreationOptions.RunContinuationsAsynchronously);
    readonly Task<RecordingResult> _run;
    readonly Lsn _initialLsn;
    TaskCompletionSource _progress = new(TaskCreationOptions.RunContinuationsAsynchronously);
    ulong _flushedLsn;
    bool _isDisposed;
    Exception? _failure;
    Lsn? _blockedAt;

    public BranchRecording(
        BranchSource source,
        BranchArchive archive,
        PostgresConnection connection,
        CancellationTokenSource cancellation
    )
    {
        (_source, _archive, _cancellation) = (source, archive, cancellation);
        _flushedLsn = archive.FlushedLsn.Value;
        _initialLsn = source.Server.FlushedLsn;
        _run = Task.Run(() => RunAsync(connection));
    }

    public string Directory => _archive.Directory;

    public Lsn FlushedLsn => new(Volatile.Read(ref _flushedLsn));

    public string? Fault => _run.IsCompletedSuccessfully ? _run.Result.Fault : null;

    /// <summary>Completes when the first bytes are durable; fails if recording fails before that.</summary>
    public Task Started => _started.Task;

    public async Task<string?> CatchUpAsync(CancellationToken cancellation)
    {
        if (!await WaitUntilDurableAsync(_initialLsn, cancellation))
            return Fault ?? $"{_source.Target.Instance} stopped before all WAL that it had written was recorded.";
        _archive.SetState(BranchManifest.Recording, BranchManifest.RecordingReason, FlushedLsn);
        return null;
    }

    public async Task<RecordingResult> CompleteAsync(Lsn? stoppedAt, CancellationToken cancellation)
    {
        if (stoppedAt is not { } position || !await WaitUntilDurableAsync(position, cancellation))
            return await _run.WaitAsync(cancellation);
        _blockedAt = position;
        _archive.SetState(Blocked, DescribeBlocked(position), FlushedLsn);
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
            _archive.Delete();
        }
        catch (BranchStorageException)
        {
            // The directory that stays behind is marked as incomplete by its manifest.
        }
    }

    async Task<RecordingResult> RunAsync(PostgresConnection connection)
    {
        RecordingResult result;
        try
        {
            result = await RecordAsync(connection);
        }
        // Expected or not: a repair that is about to fence the server has to learn that recording has failed.
        catch (Exception fault)
        {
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

    async Task<RecordingResult> RecordAsync(PostgresConnection connection)
    {
        var at = _archive.FlushedLsn;
        while (true)
        {
            await using var closed = connection;
            var range = _source.GetRange(at);
            if (await RecordAsync(new WalStream(connection), range) is { } result)
                return result;
            at = range.To;
            connection = await _source.OpenAsync();
        }
    }

    /// <summary>Records one range of WAL; null when it is complete and another range follows.</summary>
    async Task<RecordingResult?> RecordAsync(WalStream stream, WalRange range)
    {
        await stream.StartAsync(range);
        if (range.From >= _source.Server.FlushedLsn)
            _started.TrySetResult();
        while (true)
        {
            var next = stream.ReadNextAsync();
            if (!next.IsCompleted)
                Sync();
            switch (await next)
            {
                case WalStreamMessage.Data when Record(stream, range):
                    Sync();
                    return null;
                case WalStreamMessage.ReplyRequest:
                    Sync();
                    await stream.ReportWrittenAsync(FlushedLsn);
                    break;
                case WalStreamMessage.Shutdown:
                    Sync();
                    return new RecordingResult(FlushedLsn, null);
                case WalStreamMessage.TimelineEnd:
                    Sync();
                    return new(FlushedLsn, $"{_source.Target.Instance} has left timeline {range.Timeline}.");
            }
        }
    }

    /// <summary>Appends the received data; true when the range is complete.</summary>
    bool Record(WalStream stream, WalRange range)
    {
        var left = range.To.BytesSince(stream.Position);
        var data = (ulong)stream.Data.Length < left ? stream.Data : stream.Data[..(int)left];
        _archive.Append(range.Timeline, stream.Position, data);
        return (ulong)data.Length == left;
    }

    void Sync()
    {
        _archive.Sync();
        if (_archive.FlushedLsn == FlushedLsn)
            return;
        Volatile.Write(ref _flushedLsn, _archive.FlushedLsn.Value);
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
                _archive.End(BranchManifest.Complete, BranchManifest.CompleteReason);
            else if (_blockedAt is { } position)
                _archive.End(Blocked, DescribeBlocked(position));
            else
                _archive.End("incomplete", reason);
            return result;
        }
        catch (Exception fault)
        {
            _failure ??= fault;
            return result.Fault is null ? new(FlushedLsn, fault.Message) : result;
        }
        finally
        {
            _archive.Dispose();
        }
    }

    static string DescribeBlocked(Lsn position) =>
        $"Writes were blocked at {position}, and all WAL up to there is recorded.";

    string DescribeError(Exception fault) =>
        _cancellation.IsCancellationRequested ? StoppedEarly
        : fault is BranchStorageException ? fault.Message
        : !ReplicationErrors.IsExpected(fault) ? $"Recording failed because of an internal error: {fault.Message}"
        : $"{_source.Target.Instance} ended its stream without shutting down: {ConnectionErrors.Describe(fault)}.";
}
