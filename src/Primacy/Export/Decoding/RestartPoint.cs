using Primacy.Export.Reading;
using Primacy.Wal;

namespace Primacy.Export.Decoding;

/// <summary>
/// Recognises the position at which a snapshot was started, if the common WAL before it has no commit. By default, that
/// start removes all but the last segment, which may have nothing but its checkpoint.
/// </summary>
/// <remarks>
/// That checkpoint names the position of the record before it, and the next transaction ID. Both must fit the saved
/// WAL. They would not if the servers had diverged earlier, and the primary lacked a commit from before this position.
/// </remarks>
internal static class RestartPoint
{
    /// <param name="comparer">It has the saved WAL first, and has stopped at the first records that differ.</param>
    public static bool IsAtFork(WalComparer comparer, RecordedServer saved, CancellationToken cancellation)
    {
        if (!comparer.HasForked)
            return false;
        var own = comparer.One.Current;
        var restart = comparer.Other.Current;
        if (
            own.Lsn != restart.Lsn
            || WalRecord.PreviousOf(own.Bytes) != WalRecord.PreviousOf(restart.Bytes)
            || default(TransactionBaseline).With(restart, restart.Lsn) is not { IsFresh: true, Next: { } next }
        )
            return false;
        var reader = new WalReader(saved.Wal.FindDecodingStart(restart.Lsn, cancellation));
        while (reader.Error is null && reader.Position < restart.Lsn && saved.Wal.TryReadInto(reader, restart.Lsn))
        {
            cancellation.ThrowIfCancellationRequested();
            while (reader.Read() is WalReadResult.Record)
            {
                if (IsCommitFrom(reader.Current, next))
                    return false;
            }
        }
        return reader.Error is null && reader.Position >= restart.Lsn;
    }

    /// <summary>Transaction IDs wrap around.</summary>
    static bool IsCommitFrom(in WalRecord record, uint id) =>
        record.ResourceManager is ResourceManager.Transaction
        && TransactionEnd.TryRead(record, out var end)
        && end.IsCommit
        && (int)(end.TransactionId - id) >= 0;
}
