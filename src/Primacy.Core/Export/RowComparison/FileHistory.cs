using Primacy.Topology;

namespace Primacy.Export.RowComparison;

/// <summary>The changed rows of a file, and the transactions that changed them.</summary>
internal sealed class FileHistory
{
    readonly Dictionary<RowPosition, RowHistory> _present = [];

    /// <summary>Rows in a place that ON CONFLICT had used before, for a transaction that committed later.</summary>
    readonly Dictionary<RowPosition, RowHistory> _covered = [];

    public List<int> Transactions { get; } = [];

    /// <summary>Those of them that a <see cref="ChangeFilter"/> has omitted, or that changed an omitted row.</summary>
    public List<int> Incomplete { get; } = [];

    /// <summary>The deleted rows of the fork, by their position there.</summary>
    public Dictionary<RowPosition, RowHistory> Deleted { get; } = [];

    /// <summary>The rows that were inserted and deleted again.</summary>
    public List<RowHistory> Transient { get; } = [];

    /// <summary>The intermediate versions of all rows. Their numbers begin with 1.</summary>
    public List<ReplacedVersion> Replaced { get; } = [];

    /// <summary>True if there was no room for some of them.</summary>
    public bool LacksVersions { get; set; }

    /// <summary>Set for the catalogs of relations and columns.</summary>
    public RowRevisions? Revisions { get; init; }

    /// <summary>The transaction that has created the file and written its initial rows; null if none has.</summary>
    public int? Creator { get; init; }

    /// <summary>The first positions of changed initial rows, by the end of the record of their insert.</summary>
    public Dictionary<Lsn, RowPosition> ReplacedInitialRows { get; } = [];

    public List<RowHistory> DeletedInitialRows { get; } = [];

    /// <summary>The end of the rewrite that has filled it. A change of a copied row does not depend on that.</summary>
    public Lsn CopiedUntil { get; set; }

    public IEnumerable<KeyValuePair<RowPosition, RowHistory>> Present => _present;

    public RowHistory? Find(RowPosition at) => _present.TryGetValue(at, out var row) ? row : null;

    /// <summary>Returns the intermediate versions of a row, oldest first; none if a change is missing.</summary>
    public List<ReplacedVersion> ListVersions(RowHistory row)
    {
        List<ReplacedVersion> versions = [];
        // The change of an omitted transaction looks like a deletion, and a later one like an insert.
        if (Replaced is [] || CopiedUntil != default || IsIncomplete(row.Transaction))
            return versions;
        for (var number = row.Previous; number > 0; number = versions[^1].Previous)
            versions.Add(Replaced[number - 1]);
        versions.Reverse();
        return versions is [var first, ..] && IsIncomplete(first.Writer) ? [] : versions;

        bool IsIncomplete(int transaction) => Incomplete.BinarySearch(transaction) >= 0;
    }

    public void Add(RowPosition at, RowHistory row)
    {
        if (!_present.TryAdd(at, row))
            (_covered[at], _present[at]) = (_present[at], row);
    }

    /// <summary>Notes that a version which was written since the fork is updated or deleted.</summary>
    public void AddReplacement(RowHistory former, in RowChange change, int transaction)
    {
        Revisions?.Add(former, change, transaction);
        if (former.Transaction == Creator && former.Origin == default && former.First == former.Last)
            ReplacedInitialRows[former.First] = change.From;
    }

    public void Clear()
    {
        _present.Clear();
        _covered.Clear();
        Transient.Clear();
    }

    /// <summary>Returns the inserts of a rewrite that has filled the file up to a record.</summary>
    public FileHistory Until(Lsn filled)
    {
        var copies = new FileHistory();
        foreach (var (at, row) in _present.Where(row => row.Value.Last <= filled))
            copies.Add(at, row);
        foreach (var (written, at) in ReplacedInitialRows.Where(row => row.Key <= filled))
            copies.Add(at, new(Transactions[0], default, written, written, IsMoved: false));
        return copies;
    }

    /// <summary>Returns the changes after such a rewrite, whose rows take the place of those of the fork.</summary>
    public FileHistory Since(Lsn filled)
    {
        var later = new FileHistory();
        foreach (var (at, row) in _present.Where(row => row.Value.Last > filled))
            later.Add(at, row.First <= filled ? WithOrigin(row) : row);
        foreach (var row in DeletedInitialRows.Where(row => row.First <= filled).Select(WithOrigin))
            later.Deleted[row.Origin] = row;
        return later;

        RowHistory WithOrigin(RowHistory row) => row with { Origin = ReplacedInitialRows.GetValueOrDefault(row.First) };
    }

    public RowChanges ToChanges() =>
        RowChanges.Of(
            _present
                .OrderBy(row => row.Key.Value)
                .Select(row => new ChangedRow(row.Key, row.Value.Origin == default ? null : row.Value.Origin)),
            Deleted.Keys
        );

    public RowHistory? Remove(RowPosition at)
    {
        if (!_present.Remove(at, out var row))
            return null;
        if (_covered.Remove(at, out var covered))
            _present[at] = covered;
        return row;
    }
}
