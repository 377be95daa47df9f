using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Finds the oldest transaction ID that a server has used since its promotion. A promoted server continues after the
/// newest ID in the WAL that it has replayed, so no transaction from that ID on has a record before the fork.
/// </summary>
/// <param name="start">The start of a page, at or before the fork.</param>
internal sealed class FirstIdScan(Lsn start, Lsn fork)
{
    /// <summary>IDs are used in their order, so the oldest one has a record soon after the promotion.</summary>
    const ulong BytesMax = 16 << 20;

    TransactionBaseline _baseline;

    public WalReader Reader { get; } = new(start);

    /// <summary>The oldest ID so far, also of a transaction that was rolled back; null if there is none.</summary>
    public uint? First { get; private set; }

    /// <summary>Reads the available records. Returns false after an error, or if it has read enough.</summary>
    public bool Advance()
    {
        while (Reader.Read() == WalReadResult.Record)
        {
            var record = Reader.Current;
            if (record.Lsn < fork)
                continue;
            // A server that has continued as the primary also ends the transactions that were open at the fork.
            if (!_baseline.IsFresh)
                _baseline = _baseline.With(record, Reader.Start);
            else if (record.TransactionId is var id and not 0 && (First is not { } first || (int)(id - first) < 0))
                First = id;
        }
        return Reader.Error is null && Reader.Position.BytesSince(fork) < BytesMax;
    }
}
