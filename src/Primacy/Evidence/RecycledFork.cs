using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Counts the branches of a former primary and its successor, if their WAL cannot be compared any more. With default
/// settings, a busy server recycles the WAL of its promotion within minutes, and a server that starts after a crash
/// keeps only its last segment. The timeline history still names the fork.
/// </summary>
internal sealed class RecycledFork(Lsn fork, bool isOneOlder, ulong segmentBytes, Bookkeeping? bookkeeping)
{
    BranchCounter _older = new(fork, segmentBytes, bookkeeping);

    /// <summary>Null once the successor turns out to have removed its WAL at the fork.</summary>
    BranchCounter? _newer = new(fork, segmentBytes, bookkeeping);

    /// <summary>False if the WAL of the former primary does not fit the history.</summary>
    public bool IsIntact { get; private set; } = true;

    /// <summary>Returns null unless the history of one server contains the timeline of the other.</summary>
    /// <param name="comparedFrom">The start of the WAL that both have; null if there is none.</param>
    public static async Task<RecycledFork?> FindAsync(
        WalPairReader pair,
        Lsn? comparedFrom,
        CancellationToken cancellation
    )
    {
        var isOneOlder = pair.One.Info?.Timeline < pair.Other.Info?.Timeline;
        var (older, newer) = isOneOlder ? (pair.One, pair.Other) : (pair.Other, pair.One);
        if (older.Info is not { } info)
            return null;
        try
        {
            var fork = TimelineHistories.FindFork(
                await older.ReadHistoryAsync(cancellation),
                await newer.ReadHistoryAsync(cancellation)
            );
            // WAL that differs before the promotion refutes the history.
            if (fork is not { IsNested: true, At: var at } || comparedFrom < at)
                return null;
            return new(at, isOneOlder, info.SegmentBytes, pair.Bookkeeping);
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            return null;
        }
    }

    /// <summary>Reads on to the position that each server had flushed.</summary>
    public Task ContinueAsync(WalPairReader pair, CancellationToken cancellation)
    {
        var (older, newer) = isOneOlder ? (pair.One, pair.Other) : (pair.Other, pair.One);
        return Task.WhenAll(CountOlderAsync(older, cancellation), CountNewerAsync(newer, cancellation));
    }

    /// <summary>Adds the fork and the counts to a comparison that has found neither.</summary>
    public WalComparison Complete(WalComparison comparison) =>
        IsIntact && _older.Counts is { } counts
            ? comparison with
            {
                IsForkRecycled = true,
                Relation = WalRelation.Forked,
                Fork = fork,
                OneWrote = isOneOlder ? counts : _newer?.Counts,
                OtherWrote = isOneOlder ? _newer?.Counts : counts,
                // Both servers have given out the same IDs after the fork.
                OlderTransactionIds = counts.From > fork && _newer is not null ? _older.CountIdsSince(_newer) : null,
                UnknownReason =
                    counts.From > fork
                        ? $"{(isOneOlder ? comparison.One : comparison.Other)} has removed WAL after the fork"
                        : comparison.UnknownReason,
            }
            : comparison with
            {
                IsForkRecycled = !IsIntact,
            };

    static async Task<CountEnd> CountAsync(ComparedServer server, BranchCounter counter, CancellationToken cancellation)
    {
        var end = CountEnd.Current;
        try
        {
            do end = counter.Advance() ? CountEnd.Current : CountEnd.Invalid;
            while (end is CountEnd.Current && await server.ReadIntoAsync(counter.Reader, cancellation));
        }
        catch (ServerErrorException fault) when (ReplicationErrors.IsWalRemoved(fault))
        {
            end = CountEnd.Removed;
        }
        await server.StopStreamAsync();
        return end;
    }

    /// <summary>
    /// Without the start of the branch, its end is counted. That still shows when the server had clients, and whether a
    /// fence holds. Each attempt costs a login, so it halves the distance to the newest segment.
    /// </summary>
    async Task CountOlderAsync(ComparedServer older, CancellationToken cancellation)
    {
        var last = older.Info!.FlushedLsn.Value / segmentBytes;
        CountEnd end;
        while ((end = await CountAsync(older, _older, cancellation)) is CountEnd.Removed)
        {
            var removed = _older.Reader.Position.Value / segmentBytes;
            if (removed >= last)
                break;
            var next = removed + Math.Max(1, (last - removed) / 2);
            _older = new(new(next * segmentBytes), segmentBytes, bookkeeping);
        }
        IsIntact = end is CountEnd.Current;
    }

    async Task CountNewerAsync(ComparedServer newer, CancellationToken cancellation)
    {
        if (_newer is { } counter && await CountAsync(newer, counter, cancellation) is not CountEnd.Current)
            _newer = null;
    }

    enum CountEnd
    {
        /// <summary>All WAL was counted that the server has sent.</summary>
        Current,

        /// <summary>The server no longer has the next segment.</summary>
        Removed,

        /// <summary>The WAL is damaged, or has no record that ends at the fork.</summary>
        Invalid,
    }
}
