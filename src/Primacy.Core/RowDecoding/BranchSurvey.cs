using Primacy.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.RowDecoding;

/// <summary>The first pass over a recorded branch: its commits, and the files whose names are needed.</summary>
internal sealed class BranchSurvey(Lsn fork)
{
    /// <summary>The commits after the fork, by the IDs of their transactions and subtransactions.</summary>
    public Dictionary<uint, RecordedCommit> Commits { get; } = [];

    /// <summary>The files in which rows were changed.</summary>
    public HashSet<RelationFile> Changed { get; } = [];

    /// <summary>The files that are new since the fork. Another server may have given their numbers to others.</summary>
    public HashSet<RelationFile> Created { get; } = [];

    public void Add(in WalRecord record)
    {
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
            case ResourceManager.Heap or ResourceManager.Heap2 when record.TransactionId != 0:
                Changed.Add(content.First.File);
                break;
        }
    }
}

/// <summary>A committed transaction.</summary>
/// <param name="At">Time by the server's clock, in microseconds since 2000.</param>
internal readonly record struct RecordedCommit(uint Transaction, long At);
