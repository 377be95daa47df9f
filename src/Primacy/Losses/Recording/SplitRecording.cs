using Primacy.Losses.Copies;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Topology;

namespace Primacy.Losses.Recording;

/// <summary>
/// Copies the WAL of one primary: first what may be lost, and then, backwards, the earlier WAL that decoding needs. No
/// fence waits for it, so unlike a <see cref="BranchRecording"/> it takes whatever the server still has, rarely
/// flushes, and can continue after a lost connection.
/// </summary>
/// <param name="bytesMax">This server's share of the store.</param>
internal sealed class SplitRecording(
    RepairTarget target,
    RecordingNeed need,
    long bytesMax,
    SplitStore store,
    TimeProvider time
) : IDisposable
{
    /// <summary>Transactions that commit after the fork may have changed rows before it.</summary>
    const ulong SegmentsBeforeFork = 2;

    /// <summary>Guards the first segment and the size, which both streams change.</summary>
    readonly Lock _gate = new();

    /// <summary>The server as it was when the first WAL arrived, and the files.</summary>
    Started? _started;
    Lsn _position;
    Lsn _first;
    Lsn? _checkpoint;
    long _bytes;

    public RepairTarget Target => target;

    /// <summary>The newest decision about this server.</summary>
    public RecordingNeed Need { get; set; } = need;

    /// <summary>True if its rows may be exported, which needs the page images since the last checkpoint.</summary>
    public bool IsDecoded { get; init; }

    /// <summary>Checks whether the server has ended the session of its probe for a shutdown.</summary>
    public required Func<bool> IsShuttingDown { get; init; }

    /// <summary>The directory of the files; null while nothing is recorded.</summary>
    public string? Directory => _started?.Archive.Directory;

    /// <summary>The size of a file for which the store had no space; 0 if there is none.</summary>
    public long AwaitedBytes { get; private set; }

    SpacePriority Priority => Need.IsSplit ? SpacePriority.Split : SpacePriority.Precaution;

    /// <summary>
    /// Records until the server has shut down. After an error of the connection, another call continues the recording.
    /// </summary>
    /// <exception cref="BranchStorageException">There is no space for more.</exception>
    public async Task RecordAsync(ConnectionSettings settings, CancellationToken cancellation)
    {
        if (AwaitedBytes > 0)
            store.EnsureSpace(AwaitedBytes, Priority);
        Queue<Lsn>? starts = null;
        while (true)
        {
            await using var transfer = new WalTransfer(IsShuttingDown, time, cancellation);
            var source = await transfer.OpenAsync(target, settings);
            starts ??= new Queue<Lsn>(FindStarts(source).Distinct());
            if (_started is null)
            {
                _first = _position = starts.Dequeue();
                _checkpoint = await transfer.ReadCheckpointAsync();
            }
            try
            {
                var range = source.GetRange(_position);
                if (await transfer.CopyAsync(range, (_, data) => Append(source, range.Timeline, data)))
                    return;
            }
            catch (Exception fault) when (_started is null && starts.Count > 0 && ReplicationErrors.IsWalRemoved(fault))
            {
                // A server reports removed WAL only when it is requested.
            }
        }
    }

    /// <summary>Adds the segment before the first, beside <see cref="RecordAsync"/>; false if none is due.</summary>
    /// <exception cref="BranchStorageException">There is no space for it.</exception>
    public async Task<bool> TryRecordEarlierAsync(ConnectionSettings settings, CancellationToken cancellation)
    {
        if (_started is not var (source, archive) || _position < source.Server.FlushedLsn || Need.IsEnding)
            return false;
        var (end, segment) = (_first, source.Server.SegmentBytes);
        if (end <= FindEarliestNeeded(source))
            return false;
        var start = new Lsn(end.Value - segment);
        if (!store.FindLasting(target.Instance, source.Server).Contains(start))
            await CopySegmentAsync(settings, archive, start, cancellation);
        lock (_gate)
        {
            _first = start;
            UpdateManifest();
        }
        return true;
    }

    /// <summary>Writes the start and the fork to the manifest if they have changed.</summary>
    public void UpdateManifest()
    {
        lock (_gate)
            _started?.Archive.Describe(_first, Need);
    }

    /// <summary>Writes the final state to the manifest, if anything was recorded.</summary>
    public void End(string state, string why)
    {
        UpdateManifest();
        _started?.Archive.End(state, why);
    }

    public void Dispose() => _started?.Archive.Dispose();

    /// <summary>Returns the positions at which recording could start, best first.</summary>
    IEnumerable<Lsn> FindStarts(BranchSource source)
    {
        var newest = source.GetSegmentStart(source.Server.FlushedLsn);
        var first = Lsn.Min(source.GetSegmentStart(Need.From), newest);
        // After a restart of Primacy, or in a second split.
        var recorded = store.FindLasting(target.Instance, source.Server);
        while (recorded.Contains(first))
            first = new Lsn(first.Value + source.Server.SegmentBytes);
        return [first, newest];
    }

    /// <summary>Earlier WAL may take half of the share.</summary>
    Lsn FindEarliestKept(BranchSource source) => GoBack(source, (ulong)bytesMax / source.Server.SegmentBytes / 2);

    /// <summary>The first change of a page after a checkpoint has its image. A promotion starts a checkpoint.</summary>
    Lsn FindEarliestNeeded(BranchSource source)
    {
        var needed = GoBack(source, SegmentsBeforeFork);
        var images = Lsn.Max(_checkpoint is { } at && at <= Need.From ? at : default, source.TimelineStart);
        return Lsn.Max(IsDecoded ? Lsn.Min(needed, source.GetSegmentStart(images)) : needed, FindEarliestKept(source));
    }

    /// <summary>WAL begins with the second segment.</summary>
    Lsn GoBack(BranchSource source, ulong segments)
    {
        var number = Need.From.Value / source.Server.SegmentBytes;
        return new Lsn((number > segments ? number - segments : 1) * source.Server.SegmentBytes);
    }

    async Task CopySegmentAsync(
        ConnectionSettings settings,
        BranchArchive archive,
        Lsn start,
        CancellationToken cancellation
    )
    {
        await using var transfer = new WalTransfer(IsShuttingDown, time, cancellation);
        var source = await transfer.OpenAsync(target, settings);
        var segment = source.Server.SegmentBytes;
        var range = source.GetRange(start) with { To = new Lsn(start.Value + segment) };
        using var file = new WalSegmentWriter(archive.Directory, segment, start);
        try
        {
            await transfer.CopyAsync(range, Write);
        }
        catch
        {
            lock (_gate)
                _bytes -= archive.DeleteSegment(range.Timeline, start);
            throw;
        }

        void Write(Lsn at, ReadOnlyMemory<byte> data)
        {
            if (at == start)
                Allocate((long)segment, SpacePriority.Precaution, () => file.Append(range.Timeline, at, data.Span));
            else
                file.Append(range.Timeline, at, data.Span);
        }
    }

    void Append(BranchSource source, TimelineId timeline, ReadOnlyMemory<byte> data)
    {
        var segment = source.Server.SegmentBytes;
        while (!data.IsEmpty)
        {
            var offset = _position.Value % segment;
            var part = data[..(int)Math.Min((ulong)data.Length, segment - offset)];
            if (offset == 0)
                BeginSegment(source, timeline, part);
            else
                _started?.Archive.Append(timeline, _position, part);
            _position = new Lsn(_position.Value + (ulong)part.Length);
            data = data[part.Length..];
        }
    }

    void BeginSegment(BranchSource source, TimelineId timeline, ReadOnlyMemory<byte> data)
    {
        var segment = (long)source.Server.SegmentBytes;
        lock (_gate)
        {
            DeleteReplicated();
            AwaitedBytes = _bytes + segment > bytesMax ? 0 : segment;
            Allocate(segment, Priority, Create);
        }

        void Create()
        {
            AwaitedBytes = 0;
            _started ??= new(source, new BranchArchive(store.Root, source, Need.From, _position, time));
            UpdateManifest();
            _started.Archive.Append(timeline, _position, data);
        }
    }

    /// <summary>Keeps the recording from growing while a standby follows at a distance.</summary>
    void DeleteReplicated()
    {
        while (_started is var (source, archive) && _first < Lsn.Min(FindEarliestKept(source), _position))
        {
            var start = _first;
            _first = new Lsn(start.Value + source.Server.SegmentBytes);
            UpdateManifest();
            _bytes -= archive.DeleteSegment(source.GetRange(start).Timeline, start);
        }
    }

    void Allocate(long bytes, SpacePriority priority, Action create)
    {
        lock (_gate)
        {
            if (_bytes + bytes > bytesMax)
                throw new BranchStorageException(
                    $"Its share of 'maxMiB' of 'splits', {bytesMax >> 20} MiB, is used up."
                );
            store.Allocate(bytes, priority, create);
            _bytes += bytes;
        }
    }

    sealed record Started(BranchSource Source, BranchArchive Archive);
}
