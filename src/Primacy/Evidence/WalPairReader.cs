using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>Reads the WAL of two servers in parallel until it differs or ends, and then the rest of each.</summary>
internal sealed class WalPairReader(ComparedServer one, ComparedServer other)
{
    /// <summary>Number of segments that are read before the fork only to learn when transactions began.</summary>
    const int BaselineAttemptsMax = 3;

    public ComparedServer One => one;

    public ComparedServer Other => other;

    /// <summary>The changes that are not the work of clients; null for none.</summary>
    public Bookkeeping? Bookkeeping { get; set; }

    /// <summary>The reason why reading stopped early, as a sentence without a full stop.</summary>
    public string? Error { get; private set; }

    /// <summary>Connects to both servers, and returns why they cannot be compared; null if they can.</summary>
    public async Task<string?> IdentifyAsync(CancellationToken cancellation)
    {
        await Task.WhenAll(one.IdentifyAsync(cancellation), other.IdentifyAsync(cancellation));
        var error = one.Error ?? other.Error;
        return error is null && one.Info!.System != other.Info!.System
            ? $"{one.Instance} and {other.Instance} have different system identifiers"
            : error;
    }

    /// <summary>Returns the error in the WAL of a server or in its connection; null if there is none.</summary>
    public string? FindFailure(WalComparer? comparer) =>
        comparer?.One.Error ?? comparer?.Other.Error ?? one.Error ?? other.Error;

    /// <summary>Starts at the presumed fork, and goes back until both servers agree.</summary>
    public async Task<WalComparer?> StartAsync(Lsn? presumed, CancellationToken cancellation)
    {
        var segment = Math.Max(one.Info!.SegmentBytes, other.Info!.SegmentBytes);
        var last = (long)(Lsn.Min(one.Info.FlushedLsn, other.Info.FlushedLsn).Value / segment);
        var search = new SegmentSearch(presumed is { } fork ? (long)(fork.Value / segment) : last, last);
        WalComparer? best = null;
        Error = null;
        for (var attempts = 0; search.Candidate is { } candidate; attempts++)
        {
            var comparer = new WalComparer(new Lsn((ulong)candidate * segment), Bookkeeping);
            if (!await TryReadAsync(comparer, cancellation))
            {
                search.ExcludeRemoved();
                continue;
            }
            comparer.Promotions = [.. one.Promotions, .. other.Promotions];
            best = comparer;
            var isEnough =
                comparer.HasCommonPast
                && (!comparer.HasForked || comparer.HasBaseline || attempts >= BaselineAttemptsMax);
            if (isEnough || FindFailure(comparer) is { })
                return comparer;
            search.GoBack();
        }
        await Task.WhenAll(one.StopStreamAsync(), other.StopStreamAsync());
        Error = best is { HasCommonPast: true } ? null : DescribeMissingWal();
        return best;
    }

    /// <summary>Reads on to the position that each server had flushed.</summary>
    public async Task ContinueAsync(WalComparer comparer, CancellationToken cancellation)
    {
        try
        {
            await ReadAsync(comparer, cancellation);
            await Task.WhenAll(
                CountAsync(one, comparer.One, comparer.CountOne, cancellation),
                CountAsync(other, comparer.Other, comparer.CountOther, cancellation)
            );
        }
        catch (ServerErrorException e) when (ReplicationErrors.IsWalRemoved(e))
        {
            Error = ConnectionErrors.Describe(e);
        }
        Error ??= FindFailure(comparer);
        Error ??= comparer.HasCommonPast ? null : DescribeMissingWal();
    }

    /// <summary>Starts reading; false if a server has already removed the WAL at the start position.</summary>
    async Task<bool> TryReadAsync(WalComparer comparer, CancellationToken cancellation)
    {
        try
        {
            await Task.WhenAll(one.StopStreamAsync(), other.StopStreamAsync());
            await ReadAsync(comparer, cancellation);
            return true;
        }
        catch (ServerErrorException e) when (ReplicationErrors.IsWalRemoved(e))
        {
            return false;
        }
    }

    async Task ReadAsync(WalComparer comparer, CancellationToken cancellation)
    {
        for (var hasMore = true; hasMore; )
        {
            comparer.Advance();
            if (comparer.HasForked || FindFailure(comparer) is { })
                return;
            // Each new stream begins with a login, so both are started at once.
            hasMore = (comparer.NeedsOne, comparer.NeedsOther) switch
            {
                (true, true) => await Task.WhenAll(
                    one.ReadIntoAsync(comparer.One, cancellation),
                    other.ReadIntoAsync(comparer.Other, cancellation)
                )
                    is [true, true],
                (true, false) => await one.ReadIntoAsync(comparer.One, cancellation),
                (false, true) => await other.ReadIntoAsync(comparer.Other, cancellation),
                _ => true,
            };
        }
    }

    static async Task CountAsync(
        ComparedServer side,
        WalReader reader,
        Func<bool> count,
        CancellationToken cancellation
    )
    {
        while (count() && reader.Error is null && await side.ReadIntoAsync(reader, cancellation)) { }
    }

    string DescribeMissingWal() =>
        $"{one.Instance} or {other.Instance} no longer has the WAL that shows where they diverged";
}

/// <summary>
/// Selects the segment at which to start reading, so that both servers still agree there: first the presumed fork, then
/// further and further back, as long as the segments exist. Segments are counted from the start of WAL.
/// </summary>
/// <param name="first">The first segment to try.</param>
/// <param name="last">The last segment that both servers have.</param>
internal sealed class SegmentSearch(long first, long last)
{
    long _removed = -1;
    long _step = 1;
    long? _read;

    /// <summary>The next segment to try; null if there is none.</summary>
    public long? Candidate { get; private set; } = Math.Min(first, last);

    /// <summary>Goes back: the servers had diverged before, or too little was read before the fork.</summary>
    public void GoBack()
    {
        _read = Candidate;
        var back = Math.Max((_read ?? 0) - _step, _removed + 1);
        _step *= 2;
        Candidate = back < _read ? back : null;
    }

    /// <summary>Excludes the candidate, which one of the servers has removed.</summary>
    public void ExcludeRemoved()
    {
        _removed = Candidate ?? _removed;
        // Until a segment could be read, try the newest; then halve the range between the removed and the read one.
        var next = _read is { } read ? _removed + (read - _removed + 1) / 2 : last;
        Candidate = next > _removed && next < (_read ?? long.MaxValue) ? next : null;
    }
}
