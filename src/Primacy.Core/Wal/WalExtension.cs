using Primacy.Topology;
using CollectionsMarshal = System.Runtime.InteropServices.CollectionsMarshal;

namespace Primacy.Wal;

/// <summary>The end of the valid WAL in the files of a standby.</summary>
/// <param name="LastRecord">The start of its last complete record.</param>
/// <param name="End">The end of that record.</param>
/// <param name="Received">The end of the bytes that it has received, which may be within the next record.</param>
internal sealed record WalTail(
    SystemIdentifier System,
    TimelineId Timeline,
    uint SegmentBytes,
    Lsn LastRecord,
    Lsn End,
    Lsn Received
)
{
    const ulong OverlapBytes = 8 * WalReader.PageBytes;

    /// <summary>True if the last record ends its segment, whose rest the standby may not have received.</summary>
    public bool EndsSegment { get; init; }

    /// <summary>The page before the last record from which a source must have the same WAL.</summary>
    public Lsn OverlapStart =>
        new Lsn(LastRecord.Value - Math.Min(OverlapBytes, LastRecord.Value % SegmentBytes)).SegmentStart(
            WalReader.PageBytes
        );

    public Lsn OverlapEnd => Lsn.Max(End, Received);

    public WalTail With(in WalRecord last) =>
        this with
        {
            LastRecord = last.Lsn,
            End = last.End,
            EndsSegment = WalReader.EndsSegment(last),
        };

    public bool IsPadding(Lsn at) => EndsSegment && at.BytesSince(LastRecord) >= WalRecord.HeaderBytes && at < End;
}

/// <summary>
/// Decides which bytes of a source may be appended to the WAL of a standby. The source first has to repeat the end of
/// that WAL. After it, whole records are released as long as their checksums, links and pages are right.
/// </summary>
internal sealed class WalExtension(WalTail tail)
{
    const byte ParameterChange = 0x60;
    const byte CreateTablespace = 0;

    readonly WalTail _own = tail;
    readonly WalReader _reader = new(tail.OverlapStart) { SegmentBytes = tail.SegmentBytes };
    readonly TransactionCounter _counter = new(tail.OverlapStart);

    /// <summary>The bytes from <see cref="_taken"/> on.</summary>
    readonly List<byte> _pending = [];

    Lsn _taken = tail.OverlapEnd;
    Lsn _checkedPages = tail.OverlapEnd.SegmentStart(WalReader.PageBytes);
    long _commonTransactions;

    /// <summary>The position that no released record reaches, with the reason; null if there is none.</summary>
    public (Lsn End, string Reason)? Limit { get; init; }

    /// <summary>The position of the next byte to add.</summary>
    public Lsn Position => _reader.Position;

    /// <summary>The end of the standby's WAL, once all released bytes are appended.</summary>
    public WalTail Tail { get; private set; } = tail;

    /// <summary>The transactions of clients that the released records commit.</summary>
    public long Transactions => _counter.Counts.ClientCommits - _commonTransactions;

    /// <summary>The position up to which the source has no further complete record.</summary>
    public Lsn Reach => Objection is null ? Lsn.Max(Tail.End, _reader.UnfinishedAt ?? default) : Tail.End;

    /// <summary>The reason why WAL that may be valid is not released; null if there is none.</summary>
    public string? Objection { get; private set; }

    /// <summary>As for PostgreSQL, the first invalid record is the end of the WAL.</summary>
    public bool HasEnded => Objection is not null || _reader.Error is not null;

    /// <summary>A record that ends its segment is complete before the zeros after it have arrived.</summary>
    public int ReleasedBytes => (int)Lsn.Min(Tail.End, Position).BytesSince(_taken);

    /// <summary>Returns how many of the next bytes the standby has itself.</summary>
    public int CountOverlap(int bytes) => (int)Math.Min((ulong)bytes, _own.OverlapEnd.BytesSince(Position));

    /// <param name="own">The standby's bytes at the same position; see <see cref="CountOverlap"/>.</param>
    public void Add(ReadOnlySpan<byte> data, ReadOnlySpan<byte> own)
    {
        if (HasEnded)
            return;
        var overlap = CountOverlap(data.Length);
        for (var i = data[..overlap].CommonPrefixLength(own); i < overlap; i++)
        {
            var at = new Lsn(Position.Value + (ulong)i);
            if (data[i] == own[i] || _own.IsPadding(at))
                continue;
            Objection = $"its WAL differs from the standby's at {at}";
            return;
        }
        _pending.AddRange(data[overlap..]);
        data.CopyTo(_reader.GetMemory(data.Length).Span);
        _reader.Advance(data.Length);
        while (Objection is null && _reader.Read() is WalReadResult.Record)
            Add(_reader.Current);
    }

    /// <summary>Returns the bytes that were released since the last call, and their position.</summary>
    public (Lsn At, byte[] Bytes) Take()
    {
        var (at, bytes) = (_taken, CollectionsMarshal.AsSpan(_pending)[..ReleasedBytes].ToArray());
        _pending.RemoveRange(0, bytes.Length);
        _taken = new(at.Value + (ulong)bytes.Length);
        return (at, bytes);
    }

    void Add(in WalRecord record)
    {
        if (record.End <= _own.End)
        {
            _counter.Add(record);
            _commonTransactions = _counter.Counts.ClientCommits;
            return;
        }
        Objection =
            WalRecord.PreviousOf(record.Bytes) != Tail.LastRecord
                ? $"its record at {record.Lsn} does not follow the standby's last one"
                : FindForeignPage(record)
                    ?? FindReplayRisk(record)
                    ?? (record.End >= Limit?.End ? Limit?.Reason : null);
        if (Objection is not null)
            return;
        _counter.Add(record);
        Tail = Tail.With(record);
    }

    /// <summary>Checks the new page headers up to the end of a record. No checksum covers them.</summary>
    string? FindForeignPage(in WalRecord record)
    {
        // The pages after a record that ends its segment have no headers.
        var end = WalReader.EndsSegment(record) ? new(record.Lsn.Value + record.Length) : record.End;
        for (var at = _checkedPages; at < end; at = new(at.Value + WalReader.PageBytes))
        {
            if (at < _taken)
                continue;
            var page = CollectionsMarshal.AsSpan(_pending)[(int)at.BytesSince(_taken)..];
            if (!IsOwn(page, isFirst: at.Value % _own.SegmentBytes == 0))
                return $"its page at {at} belongs to another timeline or cluster";
        }
        _checkedPages = new Lsn(record.End.Value + WalReader.PageBytes - 1).SegmentStart(WalReader.PageBytes);
        return null;
    }

    bool IsOwn(ReadOnlySpan<byte> page, bool isFirst) =>
        WalPageHeader.Timeline(page) == _own.Timeline
        && (
            !isFirst
            || (WalPageHeader.System(page), WalPageHeader.SegmentBytes(page)) == (_own.System, _own.SegmentBytes)
        );

    /// <summary>A standby with a lower limit, or without the directory, would stop instead of taking over.</summary>
    static string? FindReplayRisk(in WalRecord record) =>
        (record.ResourceManager, record.Operation) switch
        {
            (ResourceManager.Xlog, ParameterChange) => $"the change of settings at {record.Lsn} could stop the standby",
            (ResourceManager.Tablespace, CreateTablespace) =>
                $"the new tablespace at {record.Lsn} could stop the standby",
            _ => null,
        };
}
