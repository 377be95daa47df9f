using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Compares the WAL of two servers. Records at the same position with the same checksum are identical. The end of the
/// last common record is the fork; from there on, the transactions of each server are counted separately.
/// </summary>
/// <remarks>
/// Timeline numbers and history files cannot distinguish two promotions at the same position. Their first records
/// afterwards differ at least in their timestamps. Shared WAL without a commit, a promotion or a base backup may be
/// equal by chance: the fork is then only an upper bound, and the loss is unknown or incomplete.
/// </remarks>
internal sealed class WalComparer
{
    const byte ShutdownCheckpoint = 0x00;
    const byte BackupEnd = 0x50;

    readonly TransactionCounter _common;
    readonly BufferedWalStream _one;
    readonly BufferedWalStream _other;
    TransactionCounter? _oneSince;
    TransactionCounter? _otherSince;
    bool _hasCommonBackup;

    /// <param name="start">Start of a segment that both servers have.</param>
    /// <param name="bookkeeping">The changes that are not the work of clients; null for none.</param>
    public WalComparer(Lsn start, Bookkeeping? bookkeeping = null)
    {
        _common = new TransactionCounter(start, bookkeeping);
        (_one, _other) = (new BufferedWalStream(start), new BufferedWalStream(start));
    }

    public WalReader One => _one.Reader;

    public WalReader Other => _other.Reader;

    /// <summary>Start of the first compared record.</summary>
    public Lsn? From { get; private set; }

    /// <summary>End of the last common record.</summary>
    public Lsn? To { get; private set; }

    public WalRelation Relation { get; private set; } = WalRelation.Unknown;

    /// <summary>True if the start of all transactions after the fork is known.</summary>
    public bool HasBaseline => _common.HasBaseline;

    /// <summary>
    /// Transactions of the first server after the fork, or while it is ahead of the second one; otherwise null.
    /// </summary>
    public TransactionCounter? OneSinceFork => _oneSince ?? _one.Ahead;

    /// <summary>
    /// Transactions of the second server after the fork, or while it is ahead of the first one; otherwise null.
    /// </summary>
    public TransactionCounter? OtherSinceFork => _otherSince ?? _other.Ahead;

    /// <summary>The positions at which either server's history changes the timeline.</summary>
    public IReadOnlyList<Lsn> Promotions { get; set; } = [];

    /// <summary>
    /// True if the equal records prove a common past: they include a commit, which contains its time, or the end of a
    /// base backup, or they reach a promotion. Others can be equal on diverged servers that do the same.
    /// </summary>
    public bool HasCommonPast =>
        _common.Counts.Commits > 0 || _hasCommonBackup || Promotions.Any(at => One.Start <= at && at <= To);

    /// <summary>True if the equal records include a shutdown checkpoint, which has its time in seconds.</summary>
    public bool HasCommonShutdown { get; private set; }

    /// <summary>The relation without the records that may be equal by chance.</summary>
    public WalRelation ProvenRelation =>
        HasCommonPast ? Relation
        : HasForked ? WalRelation.Apart
        : WalRelation.Unknown;

    public bool HasForked => _oneSince is { };

    /// <summary>True if the comparison needs more data of the first server.</summary>
    public bool NeedsOne => !_one.HasNext;

    /// <summary>True if the comparison needs more data of the second server.</summary>
    public bool NeedsOther => !_other.HasNext;

    /// <summary>
    /// Compares records until the servers diverge or more data is needed. The caller then has to check the <see
    /// cref="WalReader"/> that is behind or has failed.
    /// </summary>
    public void Advance()
    {
        while (!HasForked)
        {
            // Reads from both servers, so that it is known which one is behind.
            var (isOne, isOther) = (_one.TryPeek(out var one), _other.TryPeek(out var other));
            if (!isOne || !isOther)
                return;
            From ??= one.Lsn < other.Lsn ? one.Lsn : other.Lsn;
            if (one.Lsn != other.Lsn || one.Checksum != other.Checksum)
                Fork(From.Value);
            else
                AcceptCommon();
        }
    }

    /// <summary>Counts the records of the first server after the fork, or while it is ahead.</summary>
    /// <returns>True if more data would be counted.</returns>
    public bool CountOne() => Count(_one, _oneSince, isAlone: _one.HasNext && NeedsOther);

    /// <summary>Counts the records of the second server after the fork, or while it is ahead.</summary>
    /// <returns>True if more data would be counted.</returns>
    public bool CountOther() => Count(_other, _otherSince, isAlone: _other.HasNext && NeedsOne);

    /// <summary>At most one server was read ahead; the other reader still has the record.</summary>
    void AcceptCommon()
    {
        var record = (_one.IsAhead ? _other : _one).Reader.Current;
        _common.Add(record);
        _hasCommonBackup |= record is { ResourceManager: ResourceManager.Xlog, Operation: BackupEnd };
        HasCommonShutdown |= record is { ResourceManager: ResourceManager.Xlog, Operation: ShutdownCheckpoint };
        To = record.End;
        Relation = WalRelation.Same;
        _one.Skip(record);
        _other.Skip(record);
    }

    void Fork(Lsn first)
    {
        Relation = To is { } ? WalRelation.Forked : WalRelation.Apart;
        var fork = To ?? first;
        (_oneSince, _otherSince) = (_one.Since(_common, fork), _other.Since(_common, fork));
    }

    bool Count(BufferedWalStream stream, TransactionCounter? since, bool isAlone)
    {
        if (since is { } counter)
        {
            while (stream.Reader.Read() == WalReadResult.Record)
                counter.Add(stream.Reader.Current);
            if (stream.Reader.Error is null)
                counter.ExtendTo(stream.Reader.Position);
            return true;
        }
        if (!isAlone || To is not { } end)
            return false;
        stream.ReadAhead(_common, end);
        return !stream.IsAtLimit;
    }
}

/// <summary>The values that identify a record when comparing two servers.</summary>
/// <param name="End">Start of the next record.</param>
/// <param name="ClientCommitAt">Time of the client commit; null for other records.</param>
internal readonly record struct RecordFingerprint(
    Lsn Lsn,
    Lsn End,
    uint Checksum,
    DateTimeOffset? ClientCommitAt = null
)
{
    public static RecordFingerprint Of(in WalRecord record) => new(record.Lsn, record.End, record.Checksum);
}

/// <summary>
/// The WAL of one of two compared servers, with a buffer for records that were read ahead of the other one. Those are
/// already counted and belong to this server's branch if the two diverge there.
/// </summary>
internal sealed class BufferedWalStream(Lsn start)
{
    /// <summary>Limits the number of records that one server can be ahead.</summary>
    /// <remarks>Until the old primary writes something, the count of the new one can therefore be too low.</remarks>
    public const int RecordsAheadMax = 1 << 18;

    readonly Queue<RecordFingerprint> _fingerprints = new();
    TransactionCounter? _total;
    TransactionCounter? _skipped;

    public WalReader Reader { get; } = new(start);

    public bool HasNext => _fingerprints.Count > 0;

    /// <summary>True if records were read ahead, so that the reader is past the next one to compare.</summary>
    public bool IsAhead => _total is { };

    public bool IsAtLimit => _fingerprints.Count >= RecordsAheadMax;

    /// <summary>Transactions read ahead of the other server; null if there are none.</summary>
    public TransactionCounter? Ahead => _total is { } ahead ? ahead.Excluding(_skipped!, FirstClientCommitAt) : null;

    DateTimeOffset? FirstClientCommitAt
    {
        get
        {
            foreach (var fingerprint in _fingerprints)
            {
                if (fingerprint.ClientCommitAt is { } at)
                    return at;
            }
            return null;
        }
    }

    /// <summary>Returns the next record to compare, if enough data is available.</summary>
    public bool TryPeek(out RecordFingerprint next)
    {
        if (_fingerprints.Count == 0 && Reader.Read() == WalReadResult.Record)
            _fingerprints.Enqueue(RecordFingerprint.Of(Reader.Current));
        return _fingerprints.TryPeek(out next);
    }

    /// <summary>Moves past a record that both servers have.</summary>
    public void Skip(in WalRecord record)
    {
        _ = _fingerprints.Dequeue();
        _skipped?.Add(record);
        if (_fingerprints.Count == 0)
            _total = _skipped = null;
    }

    /// <summary>Reads and counts records ahead of the other server.</summary>
    /// <param name="common">The count of the common records.</param>
    /// <param name="end">End of the last common record.</param>
    public void ReadAhead(TransactionCounter common, Lsn end)
    {
        if (_total is null)
        {
            (_total, _skipped) = (common.Branch(end), common.Branch(end));
            _fingerprints.Clear();
            CountAhead(Reader.Current, _total);
        }
        while (!IsAtLimit && Reader.Read() == WalReadResult.Record)
            CountAhead(Reader.Current, _total);
    }

    /// <summary>Returns the count since a fork before the next record.</summary>
    public TransactionCounter Since(TransactionCounter common, Lsn fork)
    {
        if (Ahead is { } ahead)
            return ahead;
        var counter = common.Branch(fork);
        counter.Add(Reader.Current);
        return counter;
    }

    void CountAhead(in WalRecord record, TransactionCounter counter)
    {
        var before = counter.Counts.ClientCommits;
        counter.Add(record);
        var counts = counter.Counts;
        var clientCommitAt = counts.ClientCommits > before ? counts.LastCommitAt : null;
        _fingerprints.Enqueue(RecordFingerprint.Of(record) with { ClientCommitAt = clientCommitAt });
    }
}
