using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Counts the transactions of one server after the fork that a timeline history names, without the other server's WAL.
/// </summary>
/// <param name="fork">The start of the count. It may also be the start of a later segment.</param>
internal sealed class BranchCounter(Lsn fork, ulong segmentBytes, Bookkeeping? bookkeeping)
{
    readonly TransactionCounter _common = new(fork.SegmentStart(segmentBytes), bookkeeping);

    TransactionCounter? _branch;

    public WalReader Reader { get; } = new(fork.SegmentStart(segmentBytes));

    /// <summary>The count; null until the fork is reached.</summary>
    public TransactionCounts? Counts => _branch?.ListCommits();

    /// <summary>Returns how far its transaction IDs are beyond the first of another branch; null if unknown.</summary>
    public long? CountIdsSince(BranchCounter other) =>
        (_branch?.LastId, other._branch?.FirstId) is ({ } last, { } first)
            ? Math.Max(0, (int)(last - first) + 1L)
            : null;

    /// <summary>Counts the records that the reader has. Returns false if this WAL cannot belong to that fork.</summary>
    public bool Advance()
    {
        while (Reader.Read() == WalReadResult.Record)
        {
            var record = Reader.Current;
            // A promotion begins after a record, so this is another timeline with the same number.
            if (record.Lsn < fork && fork < record.End)
                return false;
            if (record.End <= fork)
                _common.Add(record);
            if (record.End >= fork)
                _branch ??= _common.Branch(fork);
            if (record.End > fork)
                _branch?.Add(record);
        }
        if (Reader.Error is null)
            _branch?.ExtendTo(Reader.Position);
        return Reader.Error is null;
    }
}
