using System.Numerics;
using System.Runtime.CompilerServices;

namespace Primacy.Export.RowComparison;

/// <summary>
/// The changed blocks of one file, by number: a hash table with linear probing. A Dictionary needs one more access to
/// memory for each row, and cannot load a block in advance.
/// </summary>
internal sealed class BlockTable
{
    /// <summary>2³² divided by the golden ratio, which spreads consecutive numbers evenly.</summary>
    const uint Multiplier = 0x9E3779B9;

    BlockRows[] _slots = new BlockRows[2];
    int _used;

    /// <summary>The blocks that have rows, in no particular order.</summary>
    public IEnumerable<BlockRows> Blocks => _slots.Where(block => block.Count > 0);

    /// <summary>Returns a block, which is empty if it is new. The result is valid until the next call.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ref BlockRows GetOrAdd(uint number)
    {
        ref var block = ref Find(number);
        return ref block.IsDefault ? ref Add(number) : ref block;
    }

    /// <summary>Returns a block, or the free slot for it, which has no rows.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public ref BlockRows Find(uint number)
    {
        for (var index = FirstSlot(number); ; index = (index + 1) & (_slots.Length - 1))
        {
            ref var block = ref _slots[index];
            if (block.Number == number || block.IsDefault)
                return ref block;
        }
    }

    /// <inheritdoc cref="BlockRows.Preload"/>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public int Preload(uint number) => _slots[FirstSlot(number)].Preload();

    int FirstSlot(uint number) => (int)(Math.BigMul(number * Multiplier, (uint)_slots.Length) >> 32);

    ref BlockRows Add(uint number)
    {
        if (_used >= _slots.Length * 3L / 4)
            Rebuild();
        _used++;
        ref var block = ref Find(number);
        block = new BlockRows(number);
        return ref block;
    }

    /// <summary>Drops the blocks that have become empty, and leaves at least half of the slots free.</summary>
    void Rebuild()
    {
        var former = _slots;
        _used = 0;
        foreach (var block in former)
            _used += Math.Sign(block.Count);
        _slots = new BlockRows[BitOperations.RoundUpToPowerOf2(2 * ((uint)_used + 1))];
        foreach (var block in former)
        {
            if (block.Count > 0)
                Find(block.Number) = block;
        }
    }
}
