using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Evidence;

/// <summary>
/// Counts the branch of a former primary whose WAL cannot be compared with its successor's any more. With default
/// settings, a busy server recycles the WAL of its promotion within minutes; its history still names the position.
/// </summary>
internal sealed class RecycledFork(Lsn fork, bool isOneOlder, BranchCounter counter)
{
    /// <summary>True if reading can continue where it has ended.</summary>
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
            return new(at, isOneOlder, new BranchCounter(at, info.SegmentBytes, pair.Bookkeeping));
        }
        catch (Exception fault) when (ReplicationErrors.IsExpected(fault))
        {
            return null;
        }
    }

    /// <summary>Reads on to the position that the former primary had flushed.</summary>
    public async Task ContinueAsync(WalPairReader pair, CancellationToken cancellation)
    {
        var older = isOneOlder ? pair.One : pair.Other;
        try
        {
            do IsIntact = counter.Advance();
            while (IsIntact && await older.ReadIntoAsync(counter.Reader, cancellation));
        }
        catch (ServerErrorException fault) when (ReplicationErrors.IsWalRemoved(fault))
        {
            IsIntact = false;
        }
        await older.StopStreamAsync();
    }

    /// <summary>Adds the fork and the count to a comparison that has found neither.</summary>
    public WalComparison Complete(WalComparison comparison) =>
        IsIntact && counter.Counts is { } counts
            ? comparison with
            {
                IsForkRecycled = true,
                Relation = WalRelation.Forked,
                Fork = fork,
                OneWrote = isOneOlder ? counts : null,
                OtherWrote = isOneOlder ? null : counts,
            }
            : comparison with
            {
                IsForkRecycled = !IsIntact,
            };
}
