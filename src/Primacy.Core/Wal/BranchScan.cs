using Primacy.Topology;

namespace Primacy.Wal;

/// <summary>
/// Finds how far the segment files of a stopped server have a branch, and how they end. A file has no length that
/// shows this: after the last record come zeros, and then empty pages or those of a recycled segment. Damage looks
/// alike, but is followed by further WAL. So the scan goes on for some pages, and then reads the next segment's first.
/// </summary>
/// <param name="start">The start of a segment.</param>
internal sealed class BranchScan(Lsn start, Lsn fork, ulong segmentBytes)
{
    const int PagesAfterEnd = 32;
    const byte ShutdownCheckpoint = 0x00;
    const byte SegmentSwitch = 0x40;
    const byte ImageForHint = 0xA0;

    readonly PreparedTransactions _prepared = new();
    WalReader _reader = new(start);
    int _emptyPages;
    Lsn? _lastCommit;
    long _commits;

    /// <summary>The position of the next page to add; null if the scan is finished.</summary>
    public Lsn? Next { get; private set; } = start;

    /// <summary>The end of the last valid record.</summary>
    public Lsn End { get; private set; } = start;

    public BranchEnding Ending { get; private set; } = BranchEnding.EndOfFile;

    /// <summary>True if a record begins or ends at the fork. Otherwise this is the WAL of another history.</summary>
    public bool HasFork { get; private set; }

    /// <summary>The end of the last of <see cref="Commits"/>; null if there is none.</summary>
    public Lsn? LastCommit => new[] { _lastCommit, _prepared.Last }.Max();

    /// <summary>The number of commits after the fork, and of the transactions that stay prepared there.</summary>
    public long Commits => _commits + _prepared.ListAfter(fork).Count;

    /// <summary>The start of the last checkpoint before the fork; null if none was read.</summary>
    public Lsn? Checkpoint { get; private set; }

    /// <summary>
    /// True if the last record, but for <see cref="IsHousekeeping"/>, ends a shutdown or the recovery from a crash.
    /// </summary>
    public bool EndsWithShutdown { get; private set; }

    /// <summary>True if the last record is a switch, so that <see cref="End"/> is the end of its padding.</summary>
    public bool EndsWithSwitch { get; private set; }

    /// <summary>Reads those of some whole pages that it needs.</summary>
    public void Add(Lsn at, ReadOnlySpan<byte> pages)
    {
        while (Next is { } next && next >= at && next.BytesSince(at) + WalReader.PageBytes <= (ulong)pages.Length)
            Next = AddPage(next, pages.Slice((int)next.BytesSince(at), WalReader.PageBytes));
    }

    Lsn? AddPage(Lsn at, ReadOnlySpan<byte> page)
    {
        var (isWritten, segment) = (WalPageHeader.Read(page).Address == at, at.SegmentStart(segmentBytes));
        if (isWritten && Ending is BranchEnding.EndOfFile)
            return ReadRecords(at, page);
        if (isWritten || at != segment)
            Ending = isWritten ? BranchEnding.Damage : BranchEnding.EndOfWal;
        if (isWritten || at == segment)
            return null;
        return new(++_emptyPages < PagesAfterEnd ? at.Value + WalReader.PageBytes : segment.Value + segmentBytes);
    }

    Lsn? ReadRecords(Lsn at, ReadOnlySpan<byte> page)
    {
        page.CopyTo(_reader.GetMemory(page.Length).Span);
        _reader.Advance(page.Length);
        while (_reader.Read() is WalReadResult.Record)
            AddRecord(_reader.Current);
        if (_reader.Error is not null)
        {
            var rest = page[Math.Max((int)End.BytesSince(at), WalPageHeader.Read(page).Bytes)..];
            Ending = rest.ContainsAnyExcept((byte)0) ? BranchEnding.Damage : BranchEnding.EndOfWal;
        }
        // A switch leaves the rest of its segment empty.
        if (End > _reader.Position)
            _reader = new(End);
        return Ending is BranchEnding.Damage ? null : _reader.Position;
    }

    void AddRecord(in WalRecord record)
    {
        HasFork |= End == fork || record.Lsn == fork || record.End == fork;
        End = record.End;
        EndsWithSwitch = record is { ResourceManager: ResourceManager.Xlog, Operation: SegmentSwitch };
        if (!IsHousekeeping(record))
            EndsWithShutdown = record is { ResourceManager: ResourceManager.Xlog, Operation: ShutdownCheckpoint };
        if (End <= fork)
            Checkpoint = TransactionBaseline.FindCheckpoint(record) ?? Checkpoint;
        else if (record.ResourceManager is ResourceManager.Transaction)
        {
            _prepared.Add(record);
            if (TransactionEnd.TryRead(record, out var end) && end.IsCommit)
                (_lastCommit, _commits) = (End, _commits + 1);
        }
    }

    /// <summary>The recovery before a rewind logs in, which sets hints and prunes pages, and then switches.</summary>
    static bool IsHousekeeping(in WalRecord record) =>
        record
            is { ResourceManager: ResourceManager.Xlog, Operation: SegmentSwitch or ImageForHint }
                or { ResourceManager: ResourceManager.Heap2, TransactionId: 0 };
}

/// <summary>The reason why a scan has found no further record.</summary>
internal enum BranchEnding
{
    /// <summary>The next segment is missing or empty, and the WAL may have continued there.</summary>
    EndOfFile,

    /// <summary>Nothing further was written to the last segment.</summary>
    EndOfWal,
    Damage,
}
