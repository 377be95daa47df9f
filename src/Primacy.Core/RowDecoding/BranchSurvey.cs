using System.Buffers.Binary;
using Primacy.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.RowDecoding;

/// <summary>The first pass over a recorded branch: its commits, and the pages that they have changed.</summary>
internal sealed class BranchSurvey(Lsn fork)
{
    /// <summary>In the record of a sequence, its file and the header of its row precede the value.</summary>
    const int SequenceValueAt = 12 + 24;

    /// <summary>The pages that each open transaction or subtransaction has changed.</summary>
    readonly Dictionary<uint, HashSet<(RelationFile, uint)>> _open = [];

    /// <summary>The commits after the fork, by the IDs of their transactions and subtransactions.</summary>
    public Dictionary<uint, RecordedCommit> Commits { get; } = [];

    /// <summary>The pages that they have changed.</summary>
    public HashSet<(RelationFile File, uint Block)> Pages { get; } = [];

    /// <summary>The files that are new since the fork. Another server may have given their numbers to others.</summary>
    public HashSet<RelationFile> Created { get; } = [];

    /// <summary>The values of sequences as a crash would leave them, which is up to 32 steps ahead.</summary>
    public Dictionary<RelationFile, long> Sequences { get; } = [];

    /// <summary>The end of the last record.</summary>
    public Lsn End { get; private set; }

    public void Add(in WalRecord record)
    {
        End = record.End;
        var content = WalRecordContent.Of(record);
        switch (record.ResourceManager)
        {
            case ResourceManager.Transaction when TransactionEnd.TryRead(record, out var end):
                AddEnd(end, isLost: end.IsCommit && record.Lsn >= fork);
                break;
            case ResourceManager.Storage when record.Lsn >= fork && record.Operation == HeapRecord.CreateFile:
                var cursor = new ByteCursor(content.Main);
                if (BlockReference.TryReadFile(ref cursor, out var file))
                    Created.Add(file);
                break;
            case ResourceManager.Sequence when content.Main.Length >= SequenceValueAt + sizeof(long):
                Sequences[content.First.File] = BinaryPrimitives.ReadInt64LittleEndian(content.Main[SequenceValueAt..]);
                break;
            case ResourceManager.Heap or ResourceManager.Heap2 when record.TransactionId != 0:
                if (!_open.TryGetValue(record.TransactionId, out var pages))
                    _open[record.TransactionId] = pages = [];
                pages.Add((content.First.File, content.First.Block));
                if (content.Second is { File.Number: not 0, Fork: 0 } former)
                    pages.Add((former.File, former.Block));
                break;
        }
    }

    void AddEnd(in TransactionEnd end, bool isLost)
    {
        for (var i = 0; i <= end.SubtransactionCount; i++)
        {
            var id = i == 0 ? end.TransactionId : end.Subtransaction(i - 1);
            if (_open.Remove(id, out var pages) && isLost)
                Pages.UnionWith(pages);
            if (isLost)
                Commits[id] = new(end.TransactionId, end.At);
        }
    }
}

/// <summary>A committed transaction.</summary>
/// <param name="At">Time by the server's clock, in microseconds since 2000.</param>
internal readonly record struct RecordedCommit(uint Transaction, long At);
