using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>One side of a split: the changes on its branch, and the names of its tables in one database.</summary>
internal sealed class Branch(InstanceId instance, BranchChanges changes, CatalogDatabase database)
{
    readonly HashSet<(uint Database, uint Number)> _created =
    [
        .. changes.Files.Values.Where(file => file.IsCreated).Select(file => (file.Id.Database, file.Id.Number)),
    ];

    public InstanceId Instance => instance;

    public BranchChanges Changes => changes;

    public CatalogDatabase Database => database;

    /// <summary>A new table gets its OID as the number of its first file.</summary>
    public bool IsNew(CatalogRelation relation) => _created.Contains((database.Oid, relation.Oid));

    /// <summary>Returns whether a file was created after the fork.</summary>
    public bool IsCreated(RelationFile file) => _created.Contains((file.Database, file.Number));

    public BranchFile? Find(RelationFile file) => changes.Files.GetValueOrDefault(file);
}

/// <summary>A database and its relations.</summary>
/// <param name="Oid">The OID, by which WAL names it.</param>
/// <param name="Relations">Its tables, and all other relations that contain rows.</param>
internal sealed record CatalogDatabase(uint Oid, string Name, IReadOnlyList<CatalogRelation> Relations);

/// <summary>A relation that contains rows.</summary>
/// <param name="Oid">The OID, which the relation keeps when it is truncated or rewritten.</param>
/// <param name="IsTable">False for TOAST tables, materialized views and catalogs, which are not reported.</param>
/// <param name="File">Its present file.</param>
internal sealed record CatalogRelation(uint Oid, string Schema, string Name, bool IsTable, RelationFile File)
{
    /// <summary>True if Primacy's role may read the rows.</summary>
    public bool IsReadable { get; init; }

    /// <summary>repmgr's tables describe the cluster as one side saw it, and are not the work of a client.</summary>
    public bool IsOfRepmgr { get; init; }

    /// <summary>True if no merge applies its rows, because they are not the work of a client.</summary>
    public bool IsBookkeeping => IsOfRepmgr || JobLogs.IsTable(Schema, Name);

    /// <summary>True for a materialized view.</summary>
    public bool IsView { get; init; }

    /// <summary>A function of another role that a query of the table may run; null if there is none.</summary>
    public string? ForeignFunction { get; init; }

    /// <summary>True for a catalog that belongs to all databases.</summary>
    public bool IsShared => File.Database == 0;
}
