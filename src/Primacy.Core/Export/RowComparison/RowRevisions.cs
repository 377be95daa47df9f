namespace Primacy.Export.RowComparison;

/// <summary>
/// All replaced versions of the rows of a catalog, oldest first. Those of a row that is inserted and deleted are
/// forgotten, so that temporary tables take no memory.
/// </summary>
internal sealed class RowRevisions
{
    readonly Dictionary<RowPosition, List<ReplacedVersion>> _present = [];
    readonly Dictionary<RowPosition, List<ReplacedVersion>> _deleted = [];

    public IEnumerable<ReplacedVersion> OfPresent(RowPosition at) => _present.GetValueOrDefault(at) ?? [];

    public IEnumerable<ReplacedVersion> OfDeleted(RowPosition origin) => _deleted.GetValueOrDefault(origin) ?? [];

    public void Add(RowHistory former, in RowChange change, int transaction)
    {
        var versions = _present.Remove(change.From, out var earlier) ? earlier : [];
        versions.Add(new(former.Transaction, transaction, change.From, former.Last));
        if (change.To != default)
            _present[change.To] = versions;
        else if (former.Origin != default)
            _deleted[former.Origin] = versions;
    }
}
