using Primacy.Evidence;
using Primacy.Export.Reading;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.Decoding;

/// <summary>
/// The result of comparing saved WAL with that of the primary. Their timeline histories are equal if a standby or a
/// snapshot was started without a promotion, or if two standbys were promoted at the same position.
/// </summary>
/// <param name="At">The end of the last common record, if different ones follow; otherwise null.</param>
/// <param name="IsContained">True if the primary has the last saved segment.</param>
internal readonly record struct ComparedFork(Lsn? At, bool IsContained)
{
    /// <summary>
    /// The end of the earliest record of the primary that was seen to differ. It is also set if <see cref="At"/> is not
    /// known, because the files before it are missing.
    /// </summary>
    public Lsn? DiffersBy { get; private init; }

    /// <summary>True if the saved WAL continues that of the primary, which has written nothing else yet.</summary>
    public bool IsAhead { get; private init; }

    /// <summary>Starts with the last segment, and goes back until both have a common past.</summary>
    /// <param name="isRevert">True if one server has written both, so that no two shutdowns share a second.</param>
    public static async Task<ComparedFork> FindAsync(
        RecordedServer saved,
        ComparedServer primary,
        CancellationToken cancellation,
        bool isRevert = false
    )
    {
        var size = saved.Info.SegmentBytes;
        var last = (long)(Lsn.Min(saved.Info.FlushedLsn, primary.Info!.FlushedLsn).Value / size);
        var search = new SegmentSearch(last, last);
        Lsn? differsBy = null;
        while (search.Candidate is { } number && primary.Error is null)
        {
            var comparer = new WalComparer(new Lsn((ulong)number * size));
            if (!await TryCompareAsync(comparer, saved.Wal, primary, cancellation))
                search.ExcludeRemoved();
            else if (!comparer.HasCommonPast && !(isRevert && ShowsRevert(comparer)))
            {
                differsBy = comparer.HasForked ? comparer.Other.Current.End : differsBy;
                search.GoBack();
            }
            else if (comparer.HasForked)
                return new(comparer.To ?? comparer.From, IsContained: false) { DiffersBy = comparer.Other.Current.End };
            else if (primary.Error is null)
                return new(null, comparer.NeedsOne && comparer.To >= saved.Info.FlushedLsn)
                {
                    IsAhead = !comparer.NeedsOne,
                };
        }
        return new() { DiffersBy = differsBy };

        bool ShowsRevert(WalComparer comparer) =>
            comparer.HasCommonShutdown || RestartPoint.IsAtFork(comparer, saved, cancellation);
    }

    /// <summary>Reads until the records differ or end. Returns false if one side lacks the first segment.</summary>
    static async Task<bool> TryCompareAsync(
        WalComparer comparer,
        RecordedWal saved,
        ComparedServer primary,
        CancellationToken cancellation
    )
    {
        try
        {
            for (var hasMore = true; hasMore && !comparer.HasForked; comparer.Advance())
            {
                cancellation.ThrowIfCancellationRequested();
                hasMore = comparer.NeedsOne
                    ? comparer.One.Error is null && saved.TryReadInto(comparer.One, new(ulong.MaxValue))
                    : comparer.Other.Error is null && await primary.ReadIntoAsync(comparer.Other, cancellation);
            }
            comparer.Promotions = [.. primary.Promotions];
            return comparer.One.Position > comparer.One.Start;
        }
        catch (ServerErrorException fault) when (ReplicationErrors.IsWalRemoved(fault))
        {
            return false;
        }
        finally
        {
            await primary.StopStreamAsync();
        }
    }
}
