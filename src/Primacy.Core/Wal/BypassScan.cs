using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Finds commits of clients that have ended during a hold. A snapshot alone would also show those of ANALYZE, of HA
/// managers and of temporary tables, and the WAL alone those that still wait.
/// </summary>
/// <param name="from">The end of the WAL at the first snapshot.</param>
/// <param name="first">A snapshot from after the start of the hold.</param>
internal sealed class BypassScan(Lsn from, TransactionSnapshot first, Bookkeeping bookkeeping)
{
    readonly TransactionCounter _counter = new(from, bookkeeping, first.Next);

    public WalReader Reader { get; } = new(new(from.Value - (from.Value % WalReader.PageBytes)));

    /// <summary>Reads the available records. Returns false after an error.</summary>
    public bool Advance()
    {
        while (Reader.Read() == WalReadResult.Record)
            _counter.Add(Reader.Current);
        return Reader.Error is null;
    }

    /// <summary>
    /// A commit that waits for a standby is not visible yet. A transaction that is older than the first snapshot is
    /// left out, because the changes that would show whose it is may not have been read.
    /// </summary>
    public bool HasEndedCommit(TransactionSnapshot present) =>
        _counter
            .ListCommits()
            .Newest.Select(commit => commit.Transaction)
            .Any(id => id != 0 && (int)(id - first.Next) >= 0 && present.Contains(id));
}
