using System.Collections.Concurrent;
using Primacy.Files;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Saving.Copies;
using Primacy.Topology;

namespace Primacy.Saving.Recording;

/// <summary>Runs <see cref="SavingJob.KeepSegment"/>.</summary>
internal sealed class SegmentKeeper(IServerLookup lookup, SplitStore store, TimeProvider time)
{
    readonly ConcurrentDictionary<RepairTarget, KeptSegment> _segments = [];

    string StateDirectory => Path.GetDirectoryName(store.Root) ?? store.Root;

    /// <summary>Returns the last segment of a standby as it was without a primary; null if none is kept.</summary>
    public KeptSegment? Find(RepairTarget standby) => _segments.GetValueOrDefault(standby);

    public async Task<JobResult> KeepAsync(SavingJob.KeepSegment job, ClusterView view, CancellationToken stop)
    {
        if (
            view[job.Standby] is not { KnownTimeline: { } timeline } standby
            || lookup.FindInstance(view.Cluster, standby.Id) is not { Connection: var settings }
        )
            return JobResult.Done;
        var target = RepairCaseFinder.TargetOnAnyTimeline(view, standby) with { Timeline = timeline };
        try
        {
            using var file = CreateNamelessFile();
            var start = await CopyAsync(target, settings, job.End, file, stop);
            var segment = _segments[target] = new(file, start, job.End);
            await Task.Delay(Timeout.InfiniteTimeSpan, time, stop)
                .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            _segments.TryRemove(new(target, segment));
            return new(JobOutcome.Interrupted);
        }
        // The standby still has the segment, and mostly no revert follows.
        catch (Exception fault)
            when (fault is BranchStorageException or UnauthorizedAccessException || ReplicationErrors.IsExpected(fault))
        {
            return new(JobOutcome.Failed, fault.Message);
        }
    }

    /// <summary>A file without a name ends with its job, also if the service is killed.</summary>
    FileStream CreateNamelessFile()
    {
        var path = Path.Combine(StateDirectory, Path.GetRandomFileName());
        PrivateFile.Create(path).Dispose();
        var file = new FileStream(path, FileMode.Open, FileAccess.ReadWrite, FileShare.None, bufferSize: 0);
        File.Delete(path);
        return file;
    }

    /// <summary>Returns the start of the segment.</summary>
    async Task<Lsn> CopyAsync(
        RepairTarget standby,
        ConnectionSettings settings,
        Lsn end,
        FileStream file,
        CancellationToken stop
    )
    {
        await using var transfer = new WalTransfer(new(() => false, () => RecordingNeed.SpareSenders), time, stop);
        var source = await transfer.OpenAsync(standby, settings);
        var range = source.GetRange(source.GetSegmentStart(end)) with { To = end };
        if (SplitStore.MeasureFree(StateDirectory) < (long)end.BytesSince(range.From))
            throw new BranchStorageException($"the disk of {StateDirectory} is too full");
        if (await transfer.CopyAsync(range, (_, data) => file.Write(data.Span)))
            throw new IOException("it was shut down");
        return range.From;
    }
}

/// <summary>The last WAL of a standby, which a reverted primary may have overwritten there since.</summary>
internal sealed class KeptSegment(FileStream file, Lsn start, Lsn end)
{
    public Lsn End => end;

    /// <summary>Returns a part of one segment as the standby had it, given what it sends now.</summary>
    public ReadOnlyMemory<byte> Restore(Lsn at, ReadOnlyMemory<byte> sent)
    {
        if (at < start)
            return sent;
        var kept = new byte[sent.Length];
        try
        {
            return RandomAccess.Read(file.SafeFileHandle, kept, (long)at.BytesSince(start)) == kept.Length
                ? kept
                : throw new IOException("the copy of its last segment is too short");
        }
        catch (ObjectDisposedException)
        {
            throw new IOException("it was restarted or promoted");
        }
    }
}
