namespace Primacy.Export.RowComparison;

/// <summary>Sets of the numbers from 0 on, by union-find. The lowest number of a set stands for it.</summary>
internal sealed class DisjointSets
{
    /// <summary>For each number, a lower one of its set, or itself.</summary>
    readonly List<int> _lower = [];

    /// <summary>Adds the next number, in a set of its own.</summary>
    public void Add() => _lower.Add(_lower.Count);

    public int Find(int number)
    {
        while (_lower[number] != number)
            number = _lower[number] = _lower[_lower[number]];
        return number;
    }

    public void Join(int one, int other)
    {
        (one, other) = (Find(one), Find(other));
        _lower[Math.Max(one, other)] = Math.Min(one, other);
    }
}
