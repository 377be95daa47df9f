using System.Buffers.Binary;
using Primacy.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.RowDecoding;

/// <summary>The first pass over a recorded branch: its commits, and the files whose names are needed.</summary>
internal sealed class BranchSurvey(Lsn fork)
{
    /// <summary>In the record of a sequence, its file and the header of its row precede the value.</summary>
    const int SequenceValueAt = 12 + 24;

    /// <summary>The commits after the fork, by the IDs of their transactions and subtransactions.</summary>
    public Dictionary<uint, RecordedCommit> Commits { get; } = [];

    /// <summary>The files in which rows were changed.</summary>
    public HashSet<RelationFile> Changed { get; } = [];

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
            case ResourceManager.Transaction
                when record.Lsn >= fork && TransactionEnd.TryRead(record, out var end) && end.IsCommit:
                var commit = Commits[end.TransactionId] = new(end.TransactionId, end.At);
                for (var i = 0; i < end.SubtransactionCount; i++)
                    Commits[end.Subtransaction(i)] = commit;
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
                Changed.Add(content.First.File);
                break;
        }
    }
}

/// <summary>A committed transaction.</summary>
/// <param name="At">Time by the server's clock, in microseconds since 2000.</param>
internal readonly record struct RecordedCommit(uint Transaction, long At);
