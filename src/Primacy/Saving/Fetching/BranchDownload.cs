using Primacy.Evidence;
using Primacy.Files;
using Primacy.Losses;
using Primacy.Saving.Copies;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Saving.Fetching;

/// <summary>Copies the segments of a branch from a member to a directory of the store, as far as they fit.</summary>
internal sealed class BranchDownload(RemoteBranch source, Lsn fork, SplitStore store, string directory)
{
    readonly ulong _size = source.Files.SegmentBytes;

    Lsn? _checkpoint;

    public Lsn From { get; private set; } = fork.SegmentStart(source.Files.SegmentBytes);

    public Lsn To { get; private set; } = fork.SegmentStart(source.Files.SegmentBytes);

    /// <summary>The reason why the last segment was not copied, as a sentence.</summary>
    public string? Obstacle { get; private set; }

    public async Task CopyBranchAsync(Lsn end)
    {
        if (source.History.Length > 0)
            DurableFile.Write(Path.Combine(directory, HistoryFile.NameOf(source.Lineage.Timeline)), source.History);
        while (To < end && await TryCopyAsync(source, To, Math.Min(_size, end.BytesSince(To)), SpacePriority.Split))
            To = new(Math.Min(To.Value + _size, end.Value));
    }

    /// <summary>
    /// Updates are decoded with the page images since the last checkpoint. One further segment has the start of the
    /// transactions that were open then. This WAL is common, so that of the running server serves as well.
    /// As in a recording, it may take half of the budget before its compression. <see cref="MemberWal"/> has the rest.
    /// </summary>
    public async Task CopyEarlierAsync()
    {
        var running = source with { Place = MemberFiles.OwnWal };
        var bytesMax = (ulong)store.BytesMax / 2;
        while (
            From.Value > _size
            && (_checkpoint?.SegmentStart(_size)).MayBeAtMost(From)
            && fork.BytesSince(From) < bytesMax
        )
        {
            var start = new Lsn(From.Value - _size);
            if (
                !await TryCopyAsync(source, start, _size, SpacePriority.Rows)
                && !await TryCopyAsync(running, start, _size, SpacePriority.Rows)
            )
                return;
            From = start;
        }
    }

    /// <summary>What follows the given bytes is stored as zeros: a recycled segment has old WAL there.</summary>
    async Task<bool> TryCopyAsync(RemoteBranch place, Lsn start, ulong bytes, SpacePriority priority)
    {
        var path = Path.Combine(directory, place.NameOf(start) + (bytes < _size ? WalSegmentWriter.PartialSuffix : ""));
        try
        {
            store.Allocate(SplitStore.ClusterOf(directory), (long)_size, priority, () => Reserve(path));
            if (await TryFillAsync(place, path, start, bytes))
            {
                SegmentFile.Compress(path);
                return true;
            }
            Obstacle = $"The member no longer has {place.NameOf(start)}.";
        }
        catch (BranchStorageException shortage)
        {
            Obstacle = shortage.Message;
        }
        File.Delete(path);
        return false;
    }

    void Reserve(string path)
    {
        using var file = PrivateFile.Create(path);
        file.SetLength((long)_size);
    }

    async Task<bool> TryFillAsync(RemoteBranch place, string path, Lsn start, ulong bytes)
    {
        using var file = File.OpenHandle(path, FileMode.Open, FileAccess.Write);
        var scan = _checkpoint is null && start < fork ? new BranchScan(start, fork, _size) : null;
        for (var offset = 0UL; offset < bytes; offset += MemberFiles.PieceBytes)
        {
            var at = new Lsn(start.Value + offset);
            if (await place.ReadAsync(at) is not { Length: MemberFiles.PieceBytes } pages)
                return false;
            scan?.Add(at, pages);
            await RandomAccess.WriteAsync(
                file,
                pages.AsMemory(0, (int)Math.Min(MemberFiles.PieceBytes, bytes - offset)),
                (long)offset
            );
        }
        _checkpoint ??= scan?.Checkpoint;
        return true;
    }
}
