using System.Buffers.Binary;

namespace Primacy.Wal;

/// <summary>
/// Finds the open transactions that keep queries on a standby waiting until its primary ends them: those with an
/// exclusive lock, and those with so many subtransactions that no connection is admitted. Each checkpoint logs both
/// again. See storage/standbydefs.h of PostgreSQL.
/// </summary>
internal sealed class StandbyObstacles
{
    const byte Locks = 0x00;
    const byte RunningTransactions = 0x10;
    const int LockBytes = 12;
    const int OverflowAt = 8;

    readonly HashSet<uint> _locking = [];
    bool _hasOverflow;

    public bool Exist => _hasOverflow || _locking.Count > 0;

    public void Add(in WalRecord record)
    {
        if (record.ResourceManager is ResourceManager.Transaction && TransactionEnd.TryRead(record, out var end))
        {
            _locking.Remove(end.TransactionId);
            for (var i = 0; i < end.SubtransactionCount; i++)
                _locking.Remove(end.Subtransaction(i));
        }
        if (record.ResourceManager is not ResourceManager.Standby)
            return;
        var main = WalRecordContent.Of(record).Main;
        if (record.Operation == RunningTransactions && main.Length > OverflowAt)
            _hasOverflow = main[OverflowAt] != 0;
        for (var at = sizeof(int); record.Operation == Locks && at + LockBytes <= main.Length; at += LockBytes)
            _locking.Add(BinaryPrimitives.ReadUInt32LittleEndian(main[at..]));
    }
}
