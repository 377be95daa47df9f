using Primacy.Export.RowComparison;
using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>The relations of a database whose definitions a branch has changed, as its WAL shows them.</summary>
internal sealed record BranchCatalog
{
    /// <summary>The tables of applications, by their OIDs.</summary>
    public Dictionary<uint, TableHistory> Tables { get; init; } = [];

    /// <summary>Their TOAST tables, once for each file.</summary>
    public IReadOnlyList<CatalogRelation> Toast { get; init; } = [];

    /// <summary>The new files whose rows are not needed: those that are gone, and of materialized views.</summary>
    public IReadOnlyList<RelationFile> Transient { get; init; } = [];

    /// <summary>The files of new tables that were dropped, with the transactions that removed their rows.</summary>
    public IReadOnlyList<(RelationFile File, int RemovedBy)> Discarded { get; init; } = [];

    /// <summary>The last names of the changed labels of enums that existed at the fork.</summary>
    public IReadOnlyList<(uint Oid, string? Name)> Labels { get; init; } = [];

    /// <summary>The sequences that are new or have a new file or name, with the last ones.</summary>
    public IReadOnlyList<CatalogRelation> Sequences { get; init; } = [];

    /// <summary>The tables that the definitions of the fork do not describe.</summary>
    public IEnumerable<TableHistory> Redefined => Tables.Values.Where(table => table.IsRedefined);

    /// <summary>Returns a server's database with a relation for each file that this catalog explains.</summary>
    public CatalogDatabase Extend(CatalogDatabase database)
    {
        var own = Redefined
            .SelectMany(table => table.Files, (table, file) => table.Relation with { File = file.File })
            .Concat(Toast)
            .Concat(Transient.Select(file => new CatalogRelation(0, "", "", IsTable: false, file)));
        return database with { Relations = [.. own.UnionBy(database.Relations, relation => relation.File)] };
    }

    /// <summary>Returns the layouts of those files.</summary>
    public Dictionary<RelationFile, StoredTable> ListLayouts(string database, ValuePrinter values)
    {
        var layouts = new Dictionary<RelationFile, StoredTable>();
        foreach (var file in Transient)
            layouts[file] = new(database, 0, "", StoredTableKind.Other, values);
        foreach (var toast in Toast)
            layouts[toast.File] = new(database, toast.Oid, toast.Name, StoredTableKind.Toast, values);
        foreach (var table in Redefined.Where(table => table.Obstacle is null))
        foreach (var file in table.Files)
        {
            var layout = layouts[file.File] = new(
                database,
                table.Relation.Oid,
                table.Name,
                StoredTableKind.Table,
                values
            )
            {
                IsReadable = table.Relation.IsReadable,
                HasLostColumns = true,
                OwnedFrom = file.From,
            };
            foreach (var column in table.Columns)
            {
                var version = table.FindVersion(column, file);
                layout.Columns.Add(new(table.NameOf(column), version.Type, !column.IsExported));
            }
        }
        return layouts;
    }
}
