using System.Runtime.CompilerServices;
using Primacy.Topology;
using CollectionsMarshal = System.Runtime.InteropServices.CollectionsMarshal;

namespace Primacy.Export.RowComparison;

/// <summary>
/// Applies committed transactions to their files, in a batch for each file. Rows are spread over more blocks than the
/// processor's cache holds, so the blocks of a batch are loaded first, all at the same time.
/// </summary>
internal sealed class CommitApplier
{
    const int BatchSize = 128;

    /// <summary>The number of empty batches that are kept for the next files.</summary>
    const int SpareBatchesMax = 64;

    readonly List<BranchFile> _filesWithBatch = [];
    readonly Stack<List<(RowPosition, RowPosition)>> _spareBatches = [];

    /// <summary>The number of changed rows in the files and their batches. Applying a batch never adds any.</summary>
    public long Size { get; private set; }

    /// <summary>Adds a transaction. The rows of its files are up to date after <see cref="Flush"/>.</summary>
    public void Add(OpenTransaction transaction, Lsn committedAt)
    {
        foreach (ref readonly var change in transaction.Rows)
        {
            if (change.To != RowChange.Truncated)
                AddToBatch(change.File, change.From, change.To);
            // VACUUM only removes empty blocks, and others may have filled them again before it commits.
            else if (transaction.Created?.Contains(change.File) is true)
                Truncate(change.File.Rows, change.From.Block);
        }
        if (transaction.Created is { } created)
            Create(created, committedAt);
    }

    public void Flush()
    {
        foreach (var file in _filesWithBatch)
        {
            ApplyBatch(file);
            if (_spareBatches.Count < SpareBatchesMax)
                _spareBatches.Push(file.Batch!);
            file.Batch = null;
        }
        _filesWithBatch.Clear();
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    void AddToBatch(BranchFile file, RowPosition from, RowPosition to)
    {
        var batch = file.Batch ?? StartBatch(file);
        if (batch.Count == BatchSize)
            ApplyBatch(file);
        batch.Add((from, to));
        Size++;
    }

    List<(RowPosition, RowPosition)> StartBatch(BranchFile file)
    {
        _filesWithBatch.Add(file);
        return file.Batch = _spareBatches.TryPop(out var spare) ? spare : [];
    }

    void ApplyBatch(BranchFile file)
    {
        var rows = file.Rows;
        var batch = CollectionsMarshal.AsSpan(file.Batch);
        Size -= rows.Size + batch.Length;
        _ = Preload(rows, batch);
        foreach (var (from, to) in batch)
        {
            if (from == default)
                rows.Insert(to);
            else if (to == default)
                rows.Delete(from);
            else
                rows.Update(from, to);
        }
        Size += rows.Size;
        file.Batch!.Clear();
    }

    /// <summary>The result only keeps the compiler from leaving out the loads.</summary>
    [MethodImpl(MethodImplOptions.NoInlining)]
    static int Preload(RowChanges rows, ReadOnlySpan<(RowPosition From, RowPosition To)> batch)
    {
        var sum = 0;
        foreach (var change in batch)
            sum += rows.Preload(change.From);
        return sum;
    }

    void Truncate(RowChanges rows, uint block)
    {
        Flush();
        Size -= rows.Size;
        rows.DeleteFrom(block);
        Size += rows.Size;
    }

    void Create(List<BranchFile> files, Lsn at)
    {
        Flush();
        foreach (var file in files)
        {
            (file.IsCreated, file.CreatedAt) = (true, at);
            if (file.Content != FileContent.NewRelation)
                continue;
            file.InitialRows = file.Rows.InsertedCount;
            Size -= file.Rows.Size;
            file.Rows.Clear();
        }
    }
}
