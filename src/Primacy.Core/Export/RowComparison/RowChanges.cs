using System.Globalization;
using System.Runtime.CompilerServices;

namespace Primacy.Export.RowComparison;

/// <summary>The position of a row version in its table: block, and number within the block (ctid).</summary>
internal readonly record struct RowPosition(ulong Value)
{
    const int OffsetBits = 16;
    const int RowsPerBlockMax = 291;

    public RowPosition(uint block, ushort offset)
        : this(((ulong)block << OffsetBits) | offset) { }

    public uint Block => (uint)(Value >> OffsetBits);

    public ushort Offset => (ushort)Value;

    /// <summary>Parses a ctid.</summary>
    public static RowPosition Parse(ReadOnlySpan<byte> text)
    {
        var comma = text.IndexOf((byte)',');
        return new RowPosition(
            uint.Parse(text[1..comma], NumberStyles.None, CultureInfo.InvariantCulture),
            ushort.Parse(text[(comma + 1)..^1], NumberStyles.None, CultureInfo.InvariantCulture)
        );
    }

    /// <summary>Rows of a block are changed together, and get adjacent places in a hash table.</summary>
    public override int GetHashCode() => (int)(Block * RowsPerBlockMax + Offset);

    public override string ToString() => $"({Block},{Offset})";
}

/// <summary>A row that exists now and was changed since the fork.</summary>
/// <param name="At">Its present position.</param>
/// <param name="Origin">Its position at the fork; null for an inserted row.</param>
internal readonly record struct ChangedRow(RowPosition At, RowPosition? Origin);

/// <summary>
/// The net effect of committed transactions on the rows of one file. Physical replicas have the same rows at the same
/// positions up to the fork, so a position identifies a row on all sides, without a key.
/// </summary>
internal sealed class RowChanges
{
    static RowPosition Inserted => new(uint.MaxValue, ushort.MaxValue);
    static RowPosition Deleted => default;

    /// <summary>The present rows by block, each with its position at the fork or <see cref="Inserted"/>.</summary>
    BlockTable _blocks = new();

    readonly List<RowPosition> _deleted = [];
    Dictionary<RowPosition, RowPosition>? _successors;

    /// <summary>Number of inserted rows that still exist.</summary>
    public int InsertedCount { get; private set; }

    /// <summary>Number of rows that existed at the fork, were changed, and still exist.</summary>
    public int UpdatedCount { get; private set; }

    /// <summary>Number of rows that existed at the fork and do not exist any more.</summary>
    public int DeletedCount => _deleted.Count;

    public bool IsEmpty => Size == 0;

    /// <summary>The number of changed rows.</summary>
    public int Size => InsertedCount + UpdatedCount + DeletedCount;

    /// <summary>
    /// The present position, or <see cref="Deleted"/>, by the one at the fork. It is built when needed, since a row may
    /// be updated many times before.
    /// </summary>
    Dictionary<RowPosition, RowPosition> Successors => _successors ??= FindSuccessors();

    /// <summary>The inserted and updated rows, in the order of their blocks.</summary>
    public IEnumerable<ChangedRow> Present
    {
        get
        {
            foreach (var rows in _blocks.Blocks.OrderBy(block => block.Number))
            {
                for (var i = 0; i < rows.Count; i++)
                {
                    var (offset, origin) = rows[i];
                    yield return new ChangedRow(
                        new RowPosition(rows.Number, offset),
                        origin == Inserted ? null : origin
                    );
                }
            }
        }
    }

    /// <summary>The positions at the fork of the deleted rows.</summary>
    public IEnumerable<RowPosition> DeletedRows => _deleted;

    public static RowChanges Of(IEnumerable<ChangedRow> present, IEnumerable<RowPosition> deleted)
    {
        var changes = new RowChanges();
        foreach (var (at, origin) in present)
        {
            changes._blocks.GetOrAdd(at.Block).Add(at.Offset, origin ?? Inserted);
            if (origin is null)
                changes.InsertedCount++;
            else
                changes.UpdatedCount++;
        }
        changes._deleted.AddRange(deleted);
        return changes;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Insert(RowPosition at)
    {
        _blocks.GetOrAdd(at.Block).Add(at.Offset, Inserted);
        InsertedCount++;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Update(RowPosition from, RowPosition to)
    {
        _successors = null;
        var origin = from.Block == to.Block ? null : Remove(from);
        ref var rows = ref _blocks.GetOrAdd(to.Block);
        if (from.Block == to.Block && rows.TryMove(from.Offset, to.Offset))
            return;
        rows.Add(to.Offset, origin ?? from);
        if (origin is null)
            UpdatedCount++;
    }

    public void Delete(RowPosition from)
    {
        _successors = null;
        if (Remove(from) is not { } origin)
            _deleted.Add(from);
        else if (origin == Inserted)
            InsertedCount--;
        else
        {
            _deleted.Add(origin);
            UpdatedCount--;
        }
    }

    /// <summary>Deletes the inserted and updated rows from a block on, as when a file is truncated.</summary>
    public void DeleteFrom(uint block)
    {
        foreach (var at in Present.Select(row => row.At).Where(at => at.Block >= block).ToArray())
            Delete(at);
    }

    /// <summary>Forgets the changes: the present rows are the initial content of the file.</summary>
    public void Clear()
    {
        _blocks = new();
        _deleted.Clear();
        (_successors, InsertedCount, UpdatedCount) = (null, 0, 0);
    }

    /// <summary>Returns whether a row that existed at the fork was updated or deleted.</summary>
    public bool HasChanged(RowPosition origin) => Successors.ContainsKey(origin);

    /// <summary>Returns the present position of a changed row of the fork; null if it was deleted.</summary>
    public RowPosition? Find(RowPosition origin) =>
        Successors.TryGetValue(origin, out var at) && at != Deleted ? at : null;

    /// <summary>The positions at the fork of the updated and deleted rows.</summary>
    public IEnumerable<RowPosition> ChangedRows => Successors.Keys;

    /// <summary>
    /// Returns the positions of the rows that existed at the fork and were updated or deleted on both sides.
    /// </summary>
    public IEnumerable<RowPosition> FindConflicts(RowChanges other)
    {
        var (fewer, more) = Successors.Count < other.Successors.Count ? (this, other) : (other, this);
        return fewer.Successors.Keys.Where(more.HasChanged);
    }

    /// <inheritdoc cref="BlockRows.Preload"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Preload(RowPosition at) => _blocks.Preload(at.Block);

    /// <summary>Removes a present row and returns its origin; null if it was not changed before.</summary>
    RowPosition? Remove(RowPosition at) => _blocks.Find(at.Block).Remove(at.Offset);

    Dictionary<RowPosition, RowPosition> FindSuccessors()
    {
        var successors = new Dictionary<RowPosition, RowPosition>(UpdatedCount + DeletedCount);
        foreach (var (at, origin) in Present)
        {
            if (origin is { } former)
                successors[former] = at;
        }
        foreach (var origin in _deleted)
            successors[origin] = Deleted;
        return successors;
    }
}
