using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Reads the WAL of a promoted server up to the first commit of a client. Each call continues the last one. Not
/// thread-safe.
/// </summary>
/// <param name="readBookkeeping">Returns the changes that are not the work of clients.</param>
internal sealed class CommitPauseReader(
    InstanceId instance,
    ConnectionSettings settings,
    Lsn fork,
    Func<ComparedServer, CancellationToken, Task<Bookkeeping>> readBookkeeping,
    TimeProvider time
)
{
    /// <summary>A fork in the first part of a segment has too few commits before it, as after a shutdown.</summary>
    const ulong PartsOfSegment = 16;

    CommitPauseScan? _scan;
    bool _lacksEarlierSegment;

    public (InstanceId Instance, Lsn Fork) Promotion => (instance, fork);

    /// <summary>True if the commit was found, or cannot be found.</summary>
    public bool IsDone { get; private set; }

    /// <summary>Returns null if the WAL cannot be read now.</summary>
    public async Task<CommitPause?> ReadAsync(CancellationToken cancellation)
    {
        var result = await ScanAsync(cancellation);
        return IsDone && result?.FirstAfter is null
            ? (result ?? new(instance, fork, fork, time.GetUtcNow())) with
            {
                IsUnreadable = true,
            }
            : result;
    }

    async Task<CommitPause?> ScanAsync(CancellationToken cancellation)
    {
        using var deadline = new Deadline(WalEvidenceReader.Deadline, time, cancellation);
        await using var server = new ComparedServer(instance, settings, WalEvidenceReader.Deadline, time);
        var at = time.GetUtcNow();
        try
        {
            await server.IdentifyAsync(deadline.Token);
            IsDone = server.MissingPrivilege is not null;
            if (server is not { Error: null, Info: { } info })
                return null;
            _scan ??= new(StartOf(info.SegmentBytes), fork, await readBookkeeping(server, deadline.Token));
            while (!IsDone && await server.ReadIntoAsync(_scan.Reader, deadline.Token))
                IsDone = !_scan.Advance();
            var result = _scan.ResultOf(instance, at);
            // Only a complete reading proves that there was no commit until now.
            return result is { FirstAfter: not null } || (server.Error ?? _scan.Reader.Error) is null ? result : null;
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            if (ReplicationErrors.IsWalRemoved(fault))
                (IsDone, _lacksEarlierSegment, _scan) = (_lacksEarlierSegment, true, null);
            return null;
        }
    }

    Lsn StartOf(ulong segmentBytes)
    {
        var earlier = _lacksEarlierSegment ? 0 : Math.Min(segmentBytes / PartsOfSegment, fork.Value);
        return new Lsn(fork.Value - earlier).SegmentStart(segmentBytes);
    }
}
