using System.Runtime.CompilerServices;
using Primacy.Topology;

namespace Primacy.Export.RowComparison;

/// <summary>
/// The transactions that have not ended yet, by ID. IDs are consecutive and most transactions are short, so that they
/// take turns in a few slots, without hashing or allocation.
/// </summary>
internal sealed class OpenTransactions
{
    const int Slots = 64;
    const long NoId = -1;

    /// <summary>The memory of a transaction with more rows is not used again.</summary>
    const int ReusedRowsMax = 128;

    readonly Slot[] _slots = [.. Enumerable.Repeat(new Slot(NoId, null), Slots)];

    /// <summary>Transactions whose slot was needed for another one.</summary>
    readonly Dictionary<uint, OpenTransaction> _displaced = [];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public OpenTransaction GetOrAdd(uint id)
    {
        ref var slot = ref _slots[id % Slots];
        return slot.Id == id ? slot.Transaction! : Occupy(ref slot, id);
    }

    public OpenTransaction? Find(uint id) =>
        _slots[id % Slots] is var slot && slot.Id == id ? slot.Transaction : _displaced.GetValueOrDefault(id);

    /// <summary>Removes a transaction. The result is valid until the next one is added.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public OpenTransaction? Remove(uint id)
    {
        ref var slot = ref _slots[id % Slots];
        if (slot.Id != id)
            return _displaced.Remove(id, out var displaced) ? displaced : null;
        var transaction = slot.Transaction!;
        slot.Id = NoId;
        if (transaction.Rows.Length > ReusedRowsMax)
            slot.Transaction = null;
        return transaction;
    }

    OpenTransaction Occupy(ref Slot slot, uint id)
    {
        if (_displaced.Count > 0 && _displaced.TryGetValue(id, out var displaced))
            return displaced;
        if (slot.Id != NoId)
            (_displaced[(uint)slot.Id], slot.Transaction) = (slot.Transaction!, null);
        slot.Id = id;
        var transaction = slot.Transaction ??= new OpenTransaction();
        transaction.Clear();
        return transaction;
    }

    /// <summary>A transaction; without an ID, only its memory.</summary>
    record struct Slot(long Id, OpenTransaction? Transaction);
}

/// <summary>Changes of a transaction that has not ended yet.</summary>
internal sealed class OpenTransaction
{
    /// <summary>Not a List, which would overwrite its items each time it is cleared.</summary>
    RowChange[] _rows = new RowChange[1];
    int _count;

    public Span<RowChange> Rows => _rows.AsSpan(0, _count);

    /// <summary>The files that it created; null if there are none.</summary>
    public List<BranchFile>? Created { get; private set; }

    /// <summary>The database in which it has moved a sequence; null if it has not.</summary>
    public uint? DrewIn => Drawn?.First().Id.Database;

    /// <summary>The sequences that it has moved; null if there are none.</summary>
    public HashSet<BranchFile>? Drawn { get; private set; }

    public void AddDrawn(BranchFile sequence) => (Drawn ??= []).Add(sequence);

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(RowChange change)
    {
        if (_count == _rows.Length)
            Array.Resize(ref _rows, 2 * _count);
        _rows[_count++] = change;
    }

    public void AddCreated(BranchFile file) => (Created ??= []).Add(file);

    public void Add(OpenTransaction subtransaction)
    {
        foreach (var change in subtransaction.Rows)
            Add(change);
        subtransaction.Created?.ForEach(AddCreated);
        if (subtransaction.Drawn is { } drawn)
            (Drawn ??= []).UnionWith(drawn);
    }

    /// <summary>Apart from shared catalogs, a transaction changes one database only. Null if it changed none.</summary>
    public uint? FindDatabase()
    {
        foreach (var change in Rows)
        {
            if (change.File.Id.Database != 0)
                return change.File.Id.Database;
        }
        return Created?[0].Id.Database ?? DrewIn;
    }

    /// <summary>Checks for a VACUUM that has only cut empty blocks off a file.</summary>
    public bool IsVacuum()
    {
        foreach (ref readonly var change in Rows)
        {
            if (change.To != RowChange.Truncated || change.From == RowChange.Omitted)
                return false;
        }
        return Created is null && DrewIn is null;
    }

    public void Clear() => (_count, Created, Drawn) = (0, null, null);
}

/// <summary>A change of one row.</summary>
/// <param name="From">The former position; the default value for an inserted row.</param>
/// <param name="To">The new position; the default value for a deleted row.</param>
/// <param name="RecordEnd">The end of its WAL record, which orders the changes of subtransactions.</param>
internal readonly record struct RowChange(BranchFile File, RowPosition From, RowPosition To, Lsn RecordEnd)
{
    /// <summary>As the new position: the file was cut off before the block of the former one.</summary>
    public static RowPosition Truncated => new(ulong.MaxValue);

    /// <summary>A truncation from this position on removes nothing, and stands for changes that are omitted.</summary>
    public static RowPosition Omitted => new(uint.MaxValue, 0);
}
