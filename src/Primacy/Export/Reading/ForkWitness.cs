using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.Reading;

/// <summary>
/// The primary on the other side of a fork. It shows which transactions began after the fork, without any earlier WAL.
/// </summary>
/// <param name="timeout">Time limit for connecting and for the query.</param>
internal sealed class ForkWitness(
    InstanceId instance,
    ConnectionSettings primary,
    Lsn fork,
    TimeSpan timeout,
    TimeProvider time
)
{
    /// <summary>
    /// The primary regards a transaction that was open at the fork as aborted. An ID that it has committed itself, or
    /// not used yet, is newer than all of those. A standby has not ended them, so it proves nothing.
    /// </summary>
    const string FirstAfterForkSql = """
        SELECT id FROM ids, CAST(pg_snapshot_xmax(pg_current_snapshot())::text AS int8) AS next,
                       CAST(next + (id - next)::bit(32)::int4 AS int8) AS whole
         WHERE NOT pg_is_in_recovery()
           AND CASE WHEN whole >= next THEN true WHEN whole > 0 THEN pg_xact_status(whole::text::xid8) = 'committed' END
         ORDER BY whole LIMIT 1
        """;

    Task<uint?>? _firstInWal;

    /// <summary>Returns the oldest transaction that wrote nothing before the fork; null if none is proven.</summary>
    /// <param name="committed">IDs that the other side has committed after the fork, without preparing them.</param>
    public async Task<uint?> FindFirstAfterForkAsync(IReadOnlyList<uint> committed, CancellationToken cancellation)
    {
        var first = await QueryAsync(committed, cancellation);
        // Only WAL tells the primary's own rollbacks, such as those of a gap in the sequences, from open transactions.
        if (
            committed.All(id => IsAtLeast(id, first))
            || await (_firstInWal ??= ReadWalAsync(cancellation)) is not { } own
            || IsAtLeast(own, first)
        )
            return first;
        return committed.Where(id => IsAtLeast(id, own)).Select(id => (uint?)id).MinBy(id => id - own);
    }

    /// <summary>Transaction IDs wrap around.</summary>
    static bool IsAtLeast(uint id, uint? bound) => bound is { } known && (int)(id - known) >= 0;

    async Task<uint?> QueryAsync(IEnumerable<uint> committed, CancellationToken cancellation)
    {
        await using var connection = await PostgresConnection.OpenAsync(primary, timeout, cancellation);
        var ids = $"WITH ids (id) AS (SELECT unnest('{{{string.Join(',', committed)}}}'::int8[]))";
        return await new RowReader(connection)
            .ReadAllAsync($"{ids} {FirstAfterForkSql}")
            .Select(row => (uint?)row.GetInt64(0))
            .FirstOrDefaultAsync(cancellation);
    }

    /// <summary>Returns the oldest ID in the primary's WAL after the fork; null if that cannot be read.</summary>
    async Task<uint?> ReadWalAsync(CancellationToken cancellation)
    {
        await using var server = new ComparedServer(instance, primary, timeout, time);
        await server.IdentifyAsync(cancellation);
        if (server is not { Error: null, Info.SegmentBytes: var segmentBytes })
            return null;
        var scan = new FirstIdScan(fork.SegmentStart(segmentBytes), fork);
        try
        {
            var wantsMore = true;
            while (wantsMore && await server.ReadIntoAsync(scan.Reader, cancellation))
                wantsMore = scan.Advance();
            return scan.First;
        }
        catch (ServerErrorException e) when (ReplicationErrors.IsWalRemoved(e))
        {
            return scan.First;
        }
    }
}
