using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>
/// Keeps rows out of the memory of a branch whose commits are known in advance: those that are never committed, and
/// those of omitted transactions. Of the latter, a bit for each position shows the later changes.
/// </summary>
/// <param name="findCommit">Returns the transaction of an ID; 0 unless it was committed after the fork.</param>
internal sealed class ChangeFilter(Func<uint, uint> findCommit, IReadOnlySet<uint> omitted)
{
    const int PositionsPerWord = 64;

    readonly Dictionary<(RelationFile File, ulong Word), ulong> _written = [];
    readonly HashSet<(uint Transaction, RelationFile File)> _incomplete = [];
    readonly Dictionary<uint, int> _rowsBeforeFork = [];

    /// <summary>The transaction with the most rows before the fork that is not omitted; null for none.</summary>
    public uint? LargestBeforeFork => _rowsBeforeFork.Count == 0 ? null : _rowsBeforeFork.MaxBy(one => one.Value).Key;

    /// <summary>Returns what is left of a change. If both of its positions are the default value, nothing is.</summary>
    public FilteredChange Apply(uint id, RelationFile file, RowPosition from, RowPosition to, BranchChanges branch)
    {
        if (findCommit(id) is not (> 0 and var transaction))
            return default;
        if (CatalogFiles.IsDefinition(file.Number) || to == RowChange.Truncated)
            return new(id, from, to, IsFirstOmission: false);
        var isOmitted = omitted.Contains(transaction);
        if (!isOmitted && branch.To <= branch.Fork)
            _rowsBeforeFork[transaction] = _rowsBeforeFork.GetValueOrDefault(transaction) + 1;
        var changesOmittedRow = Exchange(file, from, isSet: false);
        _ = Exchange(file, to, isOmitted);
        var isFirstOmission = (isOmitted || changesOmittedRow) && _incomplete.Add((transaction, file));
        if (!isOmitted)
            return new(transaction, changesOmittedRow ? default : from, to, isFirstOmission);
        // A row of another transaction has to give up its position, which a later row may get.
        var isKnownRow = branch.Log?.Files.GetValueOrDefault(file)?.Find(from) is not null;
        return new(transaction, isKnownRow && !changesOmittedRow ? from : default, default, isFirstOmission);
    }

    /// <summary>Sets or clears the bit of a position, and returns its former state.</summary>
    bool Exchange(RelationFile file, RowPosition at, bool isSet)
    {
        if (at == default)
            return false;
        var (key, bit) = ((file, at.Value / PositionsPerWord), 1UL << at.Offset % PositionsPerWord);
        var word = _written.GetValueOrDefault(key);
        var wasSet = (word & bit) != 0;
        if (wasSet != isSet)
            _written[key] = word ^ bit;
        return wasSet;
    }
}

/// <summary>The result of a <see cref="ChangeFilter"/>.</summary>
/// <param name="IsFirstOmission">True for a transaction's first change of a file that is not kept as it is.</param>
internal readonly record struct FilteredChange(uint Id, RowPosition From, RowPosition To, bool IsFirstOmission);
