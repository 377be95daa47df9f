using Primacy.Export.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// The first passes over a recorded branch: its commits, and the pages that they have changed. If not all rows fit,
/// the largest transactions are omitted. If the small ones alone do not fit, the survey ends early.
/// </summary>
/// <param name="sizeMax">The number of rows and transactions that fit into the memory and onto the disk.</param>
internal sealed class BranchSurvey(Lsn fork, int sizeMax)
{
    const int SmallRowsMax = 100;
    const int FirstCommitsMax = 1_000;

    /// <summary>The number of rows that each open transaction or subtransaction has changed.</summary>
    readonly Dictionary<uint, int> _open = [];

    /// <summary>The large transactions that fit so far, the largest first.</summary>
    readonly PriorityQueue<(uint Id, long Rows), long> _large = new();
    long _size;

    /// <summary>The commits after the fork, by the IDs of their transactions and subtransactions.</summary>
    public Dictionary<uint, RecordedCommit> Commits { get; } = [];

    /// <summary>The IDs of the first of them that were not prepared.</summary>
    public List<uint> FirstCommits { get; } = [];

    public PreparedTransactions Prepared { get; } = new();

    /// <summary>The transactions whose rows do not fit.</summary>
    public HashSet<uint> Omitted { get; } = [];

    /// <summary>True if there are further commits after <see cref="End"/>.</summary>
    public bool IsCutOff { get; private set; }

    /// <summary>The newest transaction that wrote before the fork; null if the WAL shows none.</summary>
    public uint? NewestBeforeFork { get; private set; }

    /// <summary>The same, or else the transaction before the first lost commit.</summary>
    public uint? PresumedNewest => NewestBeforeFork ?? FirstCommits.Min(id => (uint?)id) - 1;

    /// <summary>The pages that the commits have changed, each with the end of its last change.</summary>
    public Dictionary<(RelationFile File, uint Block), Lsn> Pages { get; } = [];

    /// <summary>The files that are new since the fork. Another server may have given their numbers to others.</summary>
    public HashSet<RelationFile> Created { get; } = [];

    /// <summary>The values of sequences as a crash would leave them, which is up to 32 steps ahead.</summary>
    public Dictionary<RelationFile, long> Sequences { get; } = [];

    /// <summary>The end of the last record.</summary>
    public Lsn End { get; private set; }

    public void Add(in WalRecord record)
    {
        if (_size > sizeMax)
        {
            IsCutOff |=
                record.ResourceManager is ResourceManager.Transaction
                && TransactionEnd.TryRead(record, out var next)
                && next.IsCommit;
            return;
        }
        End = record.End;
        var id = record.TransactionId;
        if (id != 0 && End <= fork && (int)(id - (NewestBeforeFork ?? id)) >= 0)
            NewestBeforeFork = id;
        AddContent(record);
    }

    /// <summary>Adds a record of the second pass, in which the commits are known.</summary>
    public void AddPages(in WalRecord record)
    {
        if (
            record.ResourceManager is not (ResourceManager.Heap or ResourceManager.Heap2)
            || !Commits.ContainsKey(record.TransactionId)
        )
            return;
        var content = WalRecordContent.Of(record);
        Pages[(content.First.File, content.First.Block)] = record.End;
        if (content.Second is { File.Number: not 0, Fork: 0 } former)
            Pages[(former.File, former.Block)] = record.End;
    }

    static int CountRows(in WalRecord record, in WalRecordContent content)
    {
        var (operation, count) = (record.Operation & HeapRecord.Operations, 0);
        if (record.ResourceManager is ResourceManager.Heap)
            return HeapRecord.TryRead(operation, content.Main, 0, 0, out _, out _) ? 1 : 0;
        if (operation == HeapRecord.MultiInsert)
            _ = HeapRecord.ReadOffsets(record, content.Main, out count);
        return count;
    }

    void AddContent(in WalRecord record)
    {
        var content = WalRecordContent.Of(record);
        switch (record.ResourceManager)
        {
            case ResourceManager.Transaction:
                Prepared.Add(record);
                if (TransactionEnd.TryRead(record, out var end))
                    AddEnd(end, isLost: end.IsCommit && record.Lsn >= fork);
                break;
            case ResourceManager.Storage when record.Lsn >= fork && record.Operation == HeapRecord.CreateFile:
                var cursor = new ByteCursor(content.Main);
                if (BlockReference.TryReadFile(ref cursor, out var file))
                    Created.Add(file);
                break;
            case ResourceManager.Sequence when SequenceRecord.Read(content.Main) is { } sequence:
                Sequences[content.First.File] = sequence.Value;
                break;
            case ResourceManager.Heap or ResourceManager.Heap2 when record.TransactionId != 0:
                if (!CatalogFiles.IsDefinition(content.First.File.Number))
                    _open[record.TransactionId] =
                        _open.GetValueOrDefault(record.TransactionId) + CountRows(record, content);
                break;
        }
    }

    void AddEnd(in TransactionEnd end, bool isLost)
    {
        var rows = 0L;
        for (var i = 0; i <= end.SubtransactionCount; i++)
        {
            var id = i == 0 ? end.TransactionId : end.Subtransaction(i - 1);
            rows += _open.Remove(id, out var count) ? count : 0;
            if (isLost)
                Commits[id] = new(end.TransactionId, end.At);
        }
        if (!isLost)
            return;
        if (end is { IsValid: true, WasPrepared: false } && FirstCommits.Count < FirstCommitsMax)
            FirstCommits.Add(end.TransactionId);
        _size += 1 + rows;
        if (rows > SmallRowsMax)
            _large.Enqueue((end.TransactionId, rows), -rows);
        while (_size > sizeMax && _large.TryDequeue(out var largest, out _))
        {
            Omitted.Add(largest.Id);
            _size -= largest.Rows;
        }
    }
}

/// <summary>A committed transaction.</summary>
/// <param name="At">Time by the server's clock, in microseconds since 2000.</param>
internal readonly record struct RecordedCommit(uint Transaction, long At);
