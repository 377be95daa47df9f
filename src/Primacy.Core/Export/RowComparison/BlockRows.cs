using System.Numerics;
using System.Runtime.CompilerServices;
using System.Runtime.Intrinsics;

namespace Primacy.Export.RowComparison;

/// <summary>
/// The changed rows of one block: the offset of each, and its origin. A block has at most 291 rows, whose offsets are
/// searched faster than a hash table of all rows, which does not fit into the processor's cache.
/// </summary>
/// <remarks>
/// An offset can occur twice while a transaction is applied: the place of a row that ON CONFLICT has withdrawn is free
/// at once, and may belong to a transaction that committed earlier. So the row that was added last is found first.
/// </remarks>
internal struct BlockRows(uint number)
{
    /// <summary>The number of words that are compared in one step. The smallest block has that many.</summary>
    const int WordsAtOnce = 32;

    /// <summary>More than any block holds; only invalid WAL gets there.</summary>
    const int CountMax = ushort.MaxValue;
    const int Growth = 2;
    const int OriginWords = 3;

    /// <summary>The offsets, and from the end the origins, so that a block is one object.</summary>
    ushort[] _words = new ushort[WordsAtOnce];

    public readonly uint Number => number;

    public int Count { get; private set; }

    public readonly bool IsDefault => _words is null;

    readonly int Capacity => (int)((uint)_words.Length / (1 + OriginWords));

    public readonly (ushort Offset, RowPosition Origin) this[int index]
    {
        get
        {
            var origin = Origin(index);
            return (_words[index], new RowPosition((uint)origin[0] << 16 | origin[1], origin[2]));
        }
    }

    /// <summary>Loads the first offsets into the processor's cache. The result has no meaning.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly int Preload() => Count == 0 ? 0 : _words[WordsAtOnce - 1];

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public void Add(ushort offset, RowPosition origin)
    {
        if (Count == CountMax)
            return;
        if (Count == Capacity)
            Resize();
        var words = Origin(Count);
        (words[0], words[1], words[2]) = ((ushort)(origin.Block >> 16), (ushort)origin.Block, origin.Offset);
        _words[Count++] = offset;
    }

    /// <summary>Gives a row another offset; false if the row is not found.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    public readonly bool TryMove(ushort from, ushort to)
    {
        var index = LastIndexOf(from);
        if (index >= 0)
            _words[index] = to;
        return index >= 0;
    }

    /// <summary>Removes a row and returns its origin; null if the row is not found.</summary>
    public RowPosition? Remove(ushort offset)
    {
        var index = LastIndexOf(offset);
        if (index < 0)
            return null;
        var origin = this[index].Origin;
        _words[index] = _words[--Count];
        Origin(Count).CopyTo(Origin(index));
        if (Count == 0)
            _words = [];
        else if (Count * Growth * Growth < Capacity && _words.Length > WordsAtOnce)
            Resize();
        return origin;
    }

    /// <summary>Unlike the method of spans, takes the same branches for all small blocks.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    readonly int LastIndexOf(ushort offset)
    {
        for (var start = (Count - 1) & -WordsAtOnce; start >= 0; start -= WordsAtOnce)
        {
            var words = _words.AsSpan(start, WordsAtOnce);
            var used = (uint)((1UL << Math.Min(Count - start, WordsAtOnce)) - 1);
            var matches = (Match16(words, offset) | Match16(words[16..], offset) << 16) & used;
            if (matches != 0)
                return start + BitOperations.Log2(matches);
        }
        return -1;
    }

    /// <summary>Returns a bit for each of 16 words, which is set if the word has the value.</summary>
    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    static uint Match16(ReadOnlySpan<ushort> words, ushort value)
    {
        var lower = Vector128.Equals(Vector128.Create(words), Vector128.Create(value));
        var upper = Vector128.Equals(Vector128.Create(words[8..]), Vector128.Create(value));
        return Vector128.NarrowWithSaturation(lower.AsInt16(), upper.AsInt16()).ExtractMostSignificantBits();
    }

    /// <summary>Leaves room for more rows, in proportion to their number.</summary>
    void Resize()
    {
        var words = new ushort[Math.Max(WordsAtOnce, Count * Growth * (1 + OriginWords))];
        _words.AsSpan(0, Count).CopyTo(words);
        _words.AsSpan(^(Count * OriginWords)).CopyTo(words.AsSpan(^(Count * OriginWords)));
        _words = words;
    }

    [MethodImpl(MethodImplOptions.AggressiveInlining)]
    readonly Span<ushort> Origin(int index) => _words.AsSpan(_words.Length - (index + 1) * OriginWords, OriginWords);
}
