using Primacy.Topology;

namespace Primacy.Export.RowDecoding;

/// <summary>A version of a row of a system catalog.</summary>
/// <param name="Transaction">The number of its writer in the log; <see cref="AtFork"/> if it is older.</param>
/// <param name="At">The end of the record that wrote it.</param>
internal sealed record CatalogVersion(StoredCatalogRow Row, int Transaction, Lsn At)
{
    public const int AtFork = -1;
}

/// <summary>The versions of a changed row of a system catalog, oldest first.</summary>
/// <param name="DeletedBy">The number of the transaction that deleted it; null if it still exists.</param>
internal sealed record CatalogRowHistory(IReadOnlyList<CatalogVersion> Versions, int? DeletedBy)
{
    public bool IsNew => Versions[0].Transaction != CatalogVersion.AtFork;

    public StoredCatalogRow First => Versions[0].Row;

    public StoredCatalogRow Last => Versions[^1].Row;
}

/// <summary>
/// A branch's changes of the catalogs that give stored rows their meaning. Objects that it has both created and
/// dropped are left out.
/// </summary>
/// <param name="rows">The changed rows, by the name of their catalog.</param>
internal sealed class CatalogHistory(ILookup<string, CatalogRowHistory> rows)
{
    const string Attributes = "pg_attribute";

    public ILookup<uint, CatalogRowHistory> Relations { get; } =
        rows[StoredCatalog.Relations].ToLookup(row => row.Last.Oid);

    /// <summary>The columns other than system columns, by the OID of their relation.</summary>
    public ILookup<uint, CatalogRowHistory> Columns { get; } =
        rows[Attributes]
            .Where(row => row.Last.GetSmallNumber("attnum") > 0)
            .ToLookup(row => row.Last.GetNumber("attrelid"));

    public IEnumerable<CatalogRowHistory> Types => rows["pg_type"];

    public IEnumerable<CatalogRowHistory> Labels => rows["pg_enum"];

    public IEnumerable<CatalogRowHistory> Schemas => rows["pg_namespace"];

    public static bool Includes(string catalog) =>
        catalog is StoredCatalog.Relations or Attributes or "pg_type" or "pg_enum" or "pg_namespace";
}
