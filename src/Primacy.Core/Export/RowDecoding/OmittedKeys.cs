using System.Numerics;
using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// The range of the new values that omitted transactions have written to each integer column. A row that refers to a
/// key outside of it does not depend on them.
/// </summary>
internal sealed class OmittedKeys
{
    readonly Dictionary<(RelationFile File, int Column), (long Low, long High)> _ranges = [];
    readonly HashSet<RelationFile> _unknown = [];

    public void Add(StoredTable table, StoredChange change)
    {
        if (change.Operation is RowOperation.Delete)
            return;
        var types = table.Columns.Select(column => column.Type);
        if (change.New is null || StoredRow.TrySplit(change.New, types) is not { } values)
        {
            _unknown.Add(change.File);
            return;
        }
        var olds = change.Old is null ? null : StoredRow.TrySplit(change.Old, types);
        for (var i = 0; i < values.Count; i++)
        {
            var value = values[i].Span;
            var isUnchanged = i < olds?.Count && value.SequenceEqual(olds[i].Span);
            if (!table.Columns[i].Type.IsInteger || value.IsEmpty || isUnchanged)
                continue;
            var number = (long)new BigInteger(value);
            var (low, high) = _ranges.GetValueOrDefault((change.File, i), (number, number));
            _ranges[(change.File, i)] = (Math.Min(low, number), Math.Max(high, number));
        }
    }

    /// <summary>Returns null if the values are not all known.</summary>
    public KeyRange? Find(RelationFile file, int column, string name)
    {
        var (low, high) = _ranges.GetValueOrDefault((file, column), (1, 0));
        return _unknown.Contains(file) ? null : new(name, low, high);
    }
}

/// <summary>The lowest and the highest value of a column. If there are none, the lowest is the greater one.</summary>
internal sealed record KeyRange(string Column, long Low, long High);
