namespace Primacy.Export.RowDecoding;

/// <summary>The indexes that were replaced by one with the same name, as REINDEX CONCURRENTLY does.</summary>
internal sealed class RebuiltIndexes
{
    /// <summary>Whether the definition is proven to be the same, by the OIDs of the old and the new index.</summary>
    readonly Dictionary<uint, bool> _isUnchanged = [];

    public RebuiltIndexes(IReadOnlyList<CatalogChange> changes)
    {
        var definitions = changes
            .Where(change => change.Table.Name is StoredCatalog.Indexes)
            .ToLookup(change => change.Parent, change => change.Row);
        var namesakes = changes
            .Where(change => change.Operation is not RowOperation.Update && change.Row?.GetText("relkind") is "i")
            .GroupBy(change => (change.Schema, change.Row!.GetText("relname")), change => change.Row!);
        foreach (var rows in namesakes)
        {
            if (rows.ToArray() is [var one, var other])
                _isUnchanged[one.Oid] = _isUnchanged[other.Oid] =
                    !one.Differs(other, "relam")
                    && !one.Differs(other, "reloptions")
                    && !one.Differs(other, "reltablespace")
                    && AreEqual(definitions[one.Oid].FirstOrDefault(), definitions[other.Oid].FirstOrDefault());
        }
    }

    public bool Contains(uint oid) => _isUnchanged.ContainsKey(oid);

    public bool IsUnchanged(uint oid) => _isUnchanged.GetValueOrDefault(oid);

    static bool AreEqual(StoredCatalogRow? one, StoredCatalogRow? other) =>
        one is not null
        && other is not null
        && one.Columns.All(column => column is "indexrelid" or "indcheckxmin" || !one.Differs(other, column));
}
