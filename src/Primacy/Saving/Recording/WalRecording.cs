using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>
/// Copies the WAL of one primary: first what may be lost, and on request, backwards, the earlier WAL for decoding.
/// </summary>
/// <remarks>
/// A server waits with its shutdown until its WAL is received. So WAL is reported as written, but never as flushed,
/// which would release commits that wait for a synchronous standby.
/// </remarks>
/// <param name="root">The directory in which that of the recording is created.</param>
internal sealed class WalRecording(RepairTarget target, RecordingNeed need, string root, TimeProvider time)
    : IRunningRecording,
        IDisposable
{
    /// <summary>
    /// Guards the start, which both streams and the store change. The store's lock must not be taken under it.
    /// </summary>
    readonly Lock _gate = new();

    /// <summary>The server as it was when the first WAL arrived, and the files.</summary>
    Started? _started;
    Lsn _position;
    Lsn _first;
    Lsn? _checkpoint;

    /// <summary>The WAL before this position has given way during this lag, and is not fetched again.</summary>
    Lsn _yieldedTo;

    /// <summary>The ends of the parts that are missing for lack of space. Replaced under the lock.</summary>
    Lsn[] _holeEnds = [];

    /// <summary>The position at which the stream last had to stop for space.</summary>
    Lsn? _stoppedAt;

    /// <summary>The reason why the stream waits for space; null if it does not.</summary>
    string? _refusal;

    public RepairTarget Target => target;

    public string Cluster => target.Cluster;

    public bool IsReplicated => Need.IsReplicated;

    public string? Shortage =>
        _refusal is { } refusal ? $"Saving WAL has stopped. {refusal}"
        : Array.Exists(_holeEnds, end => Need.UrgentFrom < end)
            ? $"Space was short, so the saved WAL of {target.Instance} lacks a part that no other member has. "
                + "A merge would end there. Restore its replication."
        : null;

    /// <summary>The newest decision about this server.</summary>
    public RecordingNeed Need { get; set; } = need;

    /// <summary>Its space. With a share it takes what it can get; without one, all WAL of its need or none.</summary>
    public RecordingShare? Share { get; init; }

    /// <inheritdoc cref="TransferLimits"/>
    public TransferLimits? Limits { get; init; }

    /// <inheritdoc cref="WalTransfer.Flush"/>
    public Action? Flush { get; set; }

    /// <inheritdoc cref="WalTransfer.Received"/>
    public Action? Received { get; set; }

    /// <inheritdoc cref="BranchManifest.AfterRevert"/>
    public DateTimeOffset? AfterRevert { get; init; }

    /// <summary>For the copy of a standby, the segment to end with instead of the one that it has now.</summary>
    public KeptSegment? LastSegment { get; init; }

    /// <summary>True if it has all WAL that <see cref="RecordingNeed.EndsWhenCurrent"/> asks for.</summary>
    public bool IsSatisfied => Need.EndsWhenCurrent && HasCaughtUp;

    /// <summary>True if its rows may be exported, which needs the page images since the last checkpoint.</summary>
    public bool IsDecoded { get; init; }

    /// <summary>The files; null while nothing is recorded.</summary>
    public BranchArchive? Archive => _started?.Archive;

    public string? Directory => Archive?.Directory;

    /// <summary>The size of a file for which there was no space; 0 if there is none.</summary>
    public long AwaitedBytes { get; private set; }

    /// <summary>The newest stream of <see cref="RecordAsync"/>. Nothing of it is written after its end.</summary>
    public Task Stream { get; private set; } = Task.CompletedTask;

    bool HasCaughtUp => _position >= (LastSegment?.End ?? _started?.Source.Server.FlushedLsn);

    /// <summary>
    /// Records until the server has shut down. After an error, another call continues the recording. WAL that the
    /// server has removed meanwhile leaves a hole.
    /// </summary>
    /// <exception cref="BranchStorageException">There is no space for more.</exception>
    /// <returns>False if it has ended earlier, because it <see cref="IsSatisfied"/>.</returns>
    public async Task<bool> RecordAsync(ConnectionSettings settings, CancellationToken cancellation)
    {
        if (AwaitedBytes > 0)
            Allocate(AwaitedBytes, () => { });
        var (from, skipped) = (_started is null ? (Lsn?)null : _position, 0UL);
        while (true)
        {
            await using var transfer = new WalTransfer(Limits, time, cancellation)
            {
                Flush = Flush,
                Received = Received,
                IsEnough = () => IsSatisfied,
            };
            var source = await transfer.OpenAsync(target, settings);
            var checkpoint = await transfer.ReadCheckpointAsync();
            _checkpoint ??= checkpoint;
            var range = source.GetRange(Skip(from ?? FindStart(source), skipped, checkpoint, source));
            range = range with { To = Lsn.Min(range.To, LastSegment?.End ?? range.To) };
            // No WAL would arrive to create the files, for which a repair waits.
            if (Share is null && range.From >= source.Server.FlushedLsn)
                Begin(source, range.From);
            try
            {
                var copy = transfer.CopyAsync(range, (at, data) => Append(source, range.Timeline, at, data));
                Stream = copy;
                if (await copy)
                    return true;
                if (_position < range.To || IsSatisfied)
                    return false;
                (from, skipped) = (range.To, 0);
            }
            // A server reports removed WAL only when it is requested.
            catch (Exception fault) when (Share is not null && ReplicationErrors.IsWalRemoved(fault))
            {
                if (range.From == from && skipped > 0 && _position <= from)
                    throw;
                (from, skipped) = _position > range.From ? (_position, 1) : (range.From, 2 * skipped + 1);
            }
        }
    }

    /// <summary>Begins with the segments that another recording has, so that they are not streamed again.</summary>
    public void TakeOver(BranchSource source, Dictionary<Lsn, string> segments, CancellationToken cancellation)
    {
        var size = source.Server.SegmentBytes;
        var piece = new byte[1 << 20];
        for (var start = FindStart(source); segments.TryGetValue(start, out var path); start = _position)
        {
            var end = new Lsn(start.Value + size);
            // The server still has what is damaged here, or was deleted for space.
            if (
                new RecordedWal(new() { [start] = path }, size).Survey(start, end, cancellation)
                is not { Tail: null, Holes: [] }
            )
                return;
            try
            {
                using var file = SegmentFile.Open(path);
                for (var at = start; at < end; at = _position)
                {
                    file.ReadExactly(piece);
                    Append(source, source.GetRange(start).Timeline, at, piece);
                }
            }
            catch (IOException)
            {
                return;
            }
            Flush?.Invoke();
        }
    }

    /// <summary>Adds the segment before the first, beside <see cref="RecordAsync"/>; false if none is due.</summary>
    /// <exception cref="BranchStorageException">There is no space for it.</exception>
    public async Task<bool> TryRecordEarlierAsync(ConnectionSettings settings, CancellationToken cancellation)
    {
        // Without a lag, earlier WAL would only give way again. The next lag needs it, whatever has given way before.
        if (Need.IsReplicated)
        {
            _yieldedTo = default;
            return false;
        }
        if (_started is not var (source, archive) || !HasCaughtUp)
            return false;
        var end = _first;
        var yielded = Lsn.Min(_yieldedTo, source.GetSegmentStart(Need.From));
        if (Share is not { } share || end <= Lsn.Max(yielded, FindEarliestNeeded(source, share)))
            return false;
        var start = new Lsn(end.Value - source.Server.SegmentBytes);
        if (!share.Store.FindLasting(target.Instance, source.Server).Contains(start))
            await CopySegmentAsync(settings, archive, share, start, cancellation);
        lock (_gate)
        {
            _first = start;
            _holeEnds = Array.FindAll(_holeEnds, one => one != end);
            UpdateManifest();
        }
        return true;
    }

    /// <summary>Writes the start and the fork to the manifest if they have changed.</summary>
    public void UpdateManifest()
    {
        lock (_gate)
            Archive?.Describe(_first, Need);
    }

    /// <summary>Writes the final state to the manifest, if anything was recorded.</summary>
    public void End(string state, string why)
    {
        UpdateManifest();
        Archive?.End(state, why);
    }

    public long MeasureYielding() =>
        _started is var (source, archive) && Share?.GetWindow(Need, source.Server.SegmentBytes) is { } window
            ? window.SelectYielding(archive.ListSegments(onlyFinished: true)).Sum(one => one.Bytes)
            : 0;

    public void GiveWay()
    {
        if (
            _started is not var (source, archive)
            || Share?.GetWindow(Need, source.Server.SegmentBytes) is not { } window
        )
            return;
        if (window.FindYielding(archive.ListSegments(onlyFinished: true)) is not { } start)
            return;
        GiveUp(start);
        AddHole(new Lsn(start.Value + source.Server.SegmentBytes));
    }

    public void Dispose() => Archive?.Dispose();

    /// <summary>Skips removed segments, but not that of the last checkpoint, which a server always keeps.</summary>
    static Lsn Skip(Lsn from, ulong segments, Lsn? checkpoint, BranchSource source)
    {
        var kept = source.GetSegmentStart(checkpoint ?? source.Server.FlushedLsn);
        var next = new Lsn(source.GetSegmentStart(from).Value + segments * source.Server.SegmentBytes);
        return Lsn.Max(from, Lsn.Min(next, kept));
    }

    Lsn FindStart(BranchSource source)
    {
        if (Share is null)
            return source.GetSegmentStart(Need.From);
        var first = source.GetSegmentStart(
            Lsn.Min(Share.GetWindow(Need, source.Server.SegmentBytes).Start, source.Server.FlushedLsn)
        );
        // After a restart of Primacy, or in a second split.
        var recorded = Share.Store.FindLasting(target.Instance, source.Server);
        while (recorded.Contains(first))
            first = new Lsn(first.Value + source.Server.SegmentBytes);
        return first;
    }

    /// <summary>The first change of a page after a checkpoint has its image. A promotion starts a checkpoint.</summary>
    Lsn FindEarliestNeeded(BranchSource source, RecordingShare share)
    {
        var images = Lsn.Max(_checkpoint is { } at && at <= Need.From ? at : default, source.TimelineStart);
        return share.GetWindow(Need, source.Server.SegmentBytes).FindEarliestNeeded(IsDecoded ? images : Need.From);
    }

    async Task CopySegmentAsync(
        ConnectionSettings settings,
        BranchArchive archive,
        RecordingShare share,
        Lsn start,
        CancellationToken cancellation
    )
    {
        await using var transfer = new WalTransfer(Limits, time, cancellation);
        var source = await transfer.OpenAsync(target, settings);
        // The checkpoint at the start of a continuous recording may be months old.
        if (await transfer.ReadCheckpointAsync() is { } checkpoint && checkpoint <= Need.From)
            _checkpoint = checkpoint;
        var segment = source.Server.SegmentBytes;
        var range = source.GetRange(start) with { To = new Lsn(start.Value + segment) };
        using var file = archive.CreateWriter(start);
        try
        {
            await transfer.CopyAsync(range, Write);
        }
        catch
        {
            archive.DeleteSegment(start);
            throw;
        }

        void Write(Lsn at, ReadOnlyMemory<byte> data)
        {
            if (at == start)
                share.Allocate(
                    target.Cluster,
                    archive,
                    (long)segment,
                    SpacePriority.Precaution,
                    () => file.Append(range.Timeline, at, data.Span)
                );
            else
                file.Append(range.Timeline, at, data.Span);
        }
    }

    void Append(BranchSource source, TimelineId timeline, Lsn at, ReadOnlyMemory<byte> data)
    {
        var segment = source.Server.SegmentBytes;
        while (!data.IsEmpty)
        {
            var offset = at.Value % segment;
            var part = data[..(int)Math.Min((ulong)data.Length, segment - offset)];
            part = LastSegment?.Restore(at, part) ?? part;
            if (offset == 0)
                Allocate((long)segment, () => Begin(source, at).Append(timeline, at, part));
            else
                Archive?.Append(timeline, at, part);
            _position = at = new Lsn(at.Value + (ulong)part.Length);
            data = data[part.Length..];
        }
    }

    /// <summary>Prepares the files for the segment at a position.</summary>
    BranchArchive Begin(BranchSource source, Lsn at)
    {
        AwaitedBytes = 0;
        if (_started is null)
            (_started, _first) = (new(source, new BranchArchive(root, source, Need.From, at, AfterRevert, time)), at);
        else if (at != _position)
        {
            _started.Archive.SkipTo(at);
            if (_position == _stoppedAt)
                AddHole(at);
        }
        _position = at;
        UpdateManifest();
        return _started.Archive;
    }

    /// <summary>Creates the next segment. It takes the place of WAL that other members have, if necessary.</summary>
    void Allocate(long bytes, Action create)
    {
        if (Share is null)
        {
            create();
            return;
        }
        var window = Share.GetWindow(Need, (ulong)bytes);
        foreach (var segment in Archive?.ListSegments() ?? [])
        {
            if (segment.Start < window.EarliestKept)
                Delete(segment.Start);
        }
        for (AwaitedBytes = bytes; ; )
        {
            try
            {
                var priority = Need.IsSplit ? SpacePriority.Split : SpacePriority.Precaution;
                Share.Allocate(target.Cluster, Archive, bytes, priority, create);
                _refusal = null;
                return;
            }
            catch (BranchStorageException shortage) when (AwaitedBytes > 0)
            {
                if (window.FindDispensable(Archive?.ListSegments() ?? []) is not { } start)
                {
                    (_refusal, _stoppedAt) = (shortage.Message, _position);
                    throw;
                }
                GiveUp(start);
            }
        }
    }

    void GiveUp(Lsn start)
    {
        Delete(start);
        if (!Need.IsReplicated)
            _yieldedTo = _first;
    }

    /// <summary>A hole matters only until another member has its WAL.</summary>
    void AddHole(Lsn end)
    {
        lock (_gate)
            _holeEnds = [.. _holeEnds.Append(end).Where(one => Need.UrgentFrom < one)];
    }

    void Delete(Lsn start)
    {
        if (_started is not var (source, archive))
            return;
        lock (_gate)
        {
            if (start == _first || (Need.IsReplicated && start > _first))
                _first = new Lsn(start.Value + source.Server.SegmentBytes);
            UpdateManifest();
            archive.DeleteSegment(start);
        }
    }

    sealed record Started(BranchSource Source, BranchArchive Archive);
}

/// <summary>The part of the store that the recording of one server may fill.</summary>
internal sealed record RecordingShare(SplitStore Store, long BytesMax)
{
    public RecordingWindow GetWindow(RecordingNeed need, ulong segmentBytes) => new(need, segmentBytes, BytesMax);

    /// <summary>Creates a file if there is space for it, at the latest when the others are compressed.</summary>
    /// <exception cref="BranchStorageException">There is none.</exception>
    public void Allocate(string cluster, BranchArchive? archive, long bytes, SpacePriority priority, Action create)
    {
        if (IsUsedUp() || !Store.HasSpace(bytes, priority))
            archive?.WaitForCompression();
        if (IsUsedUp())
            throw new BranchStorageException(
                $"The space for the WAL of one server, {BytesMax >> 20} MiB, is used up. "
                    + "For more space, raise 'maxMiB' under 'splits'."
            );
        Store.Allocate(cluster, bytes, priority, create);

        bool IsUsedUp() => (archive?.ListSegments().Sum(segment => segment.Bytes) ?? 0) + bytes > BytesMax;
    }
}
