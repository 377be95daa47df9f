using Primacy.Analysis;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowComparison;

/// <summary>
/// Compares a database on two branches, table by table. Tables that existed at the fork have the same OID on both
/// sides; new ones are matched by name, because both sides assign the same OIDs to different tables.
/// </summary>
internal sealed class BranchComparer
{
    readonly Branch _one;
    readonly Branch _other;
    readonly List<ComparedTable> _tables = [];
    readonly List<Gap> _gaps = [];
    readonly HashSet<RelationFile> _known = [];

    BranchComparer(Branch one, Branch other) => (_one, _other) = (one, other);

    /// <summary>Returns the tables with differences, and what could not be determined.</summary>
    public static (IReadOnlyList<ComparedTable> Tables, IReadOnlyList<Gap> Gaps) Compare(Branch one, Branch other)
    {
        var comparer = new BranchComparer(one, other);
        comparer.CompareTables();
        comparer.CheckFiles(one);
        comparer.CheckFiles(other);
        return (
            [.. comparer._tables.CountBy(NameOf).Join(comparer._tables, name => name.Key, NameOf, Rename)],
            comparer._gaps
        );

        static (string, string, string) NameOf(ComparedTable table) => (table.Database, table.Schema, table.Name);
    }

    /// <summary>Returns the changes of the tables that one branch has now, without regard to another branch.</summary>
    public static (IReadOnlyList<(CatalogRelation Table, TableChanges Changes)> Tables, IReadOnlyList<Gap> Gaps) List(
        Branch branch
    )
    {
        var comparer = new BranchComparer(branch, branch);
        var tables = Tables(branch)
            .Select(table =>
                (
                    table,
                    Changes: comparer.Describe(branch, table, comparer.FileAtFork(table, null), branch.IsNew(table))
                )
            )
            .Where(one => one.Changes.HasChanges)
            .ToList();
        comparer.CheckFiles(branch);
        return (tables, comparer._gaps);
    }

    /// <summary>A table that the other side has renamed and replaced by a new one gets its name from there.</summary>
    static ComparedTable Rename(KeyValuePair<(string, string, string), int> uses, ComparedTable table) =>
        uses.Value > 1 && table.Other.Relation is { } other
            ? table with
            {
                Schema = other.Schema,
                Name = other.Name,
            }
            : table;

    void CompareTables()
    {
        var others = Tables(_other).ToDictionary(table => KeyOf(_other, table));
        foreach (var table in Tables(_one))
        {
            others.Remove(KeyOf(_one, table), out var counterpart);
            Compare(table, counterpart);
        }
        foreach (var table in others.Values)
            Compare(null, table);
    }

    static IEnumerable<CatalogRelation> Tables(Branch branch) =>
        branch.Database.Relations.Where(relation => relation.IsTable);

    static (uint, string, string) KeyOf(Branch branch, CatalogRelation table) =>
        branch.IsNew(table) ? (0, table.Schema, table.Name) : (table.Oid, "", "");

    void Compare(CatalogRelation? one, CatalogRelation? other)
    {
        var table = (one ?? other)!;
        var file = FileAtFork(one, other);
        _known.Add(file);
        var isNew =
            one is { } && _one.IsNew(one)
            || other is { } && _other.IsNew(other)
            // Its creation was in progress at the fork, and was only completed on one side.
            || one is null && _one.Changes.RemovalOf(file) is null
            || other is null && _other.Changes.RemovalOf(file) is null;
        var (ones, others) = (Describe(_one, one, file, isNew), Describe(_other, other, file, isNew));
        if (ones.HasChanges || others.HasChanges)
            _tables.Add(new ComparedTable(_one.Database.Name, table.Schema, table.Name, ones, others));
    }

    /// <summary>Returns the file that the table had at the fork.</summary>
    RelationFile FileAtFork(CatalogRelation? one, CatalogRelation? other)
    {
        if (one is { } && !_one.IsCreated(one.File))
            return one.File;
        if (other is { } && !_other.IsCreated(other.File))
            return other.File;
        // Both sides have replaced it. Unless that had happened before, it was the first one.
        return FirstFile((one ?? other)!);
    }

    /// <summary>The number of a relation's first file is its OID.</summary>
    RelationFile FirstFile(CatalogRelation relation) => new(relation.File.Tablespace, _one.Database.Oid, relation.Oid);

    TableChanges Describe(Branch branch, CatalogRelation? table, RelationFile atFork, bool isNew)
    {
        var before = branch.Find(atFork)?.Rows;
        if (table is null)
            return isNew
                ? TableChanges.None
                : TableChanges.None with
                {
                    Kind = TableChangeKind.Dropped,
                    RowsOfFork = before,
                };
        var present = branch.Find(table.File);
        if (isNew)
        {
            if (present is { HasCopiedPages: true })
                AddGap(branch, table, "is new and was rewritten, so that its rows were not counted");
            var rows = present?.Rows;
            return new TableChanges
            {
                Kind = TableChangeKind.Created,
                Inserted = (present?.InitialRows ?? 0) + (rows?.InsertedCount ?? 0) - (rows?.DeletedCount ?? 0),
                Relation = table,
            };
        }
        if (table.File == atFork)
            return TableChanges.Of(table, TableChangeKind.Kept, before);
        if (present is { Content: FileContent.Emptied, HasCopiedPages: false })
            return TableChanges.Of(table, TableChangeKind.Truncated, present.Rows) with { RowsOfFork = before };
        // The copy has its rows at other positions.
        var isExact =
            present is { Content: not FileContent.Unknown, Rows.IsEmpty: true, InitialRows: 0 }
            && branch.Changes.RemovalOf(atFork) is { } removed
            && present.CreatedAt == removed;
        if (!isExact)
            AddGap(branch, table, "was rewritten, and rows may have been changed in the same transaction or later");
        return TableChanges.Of(table, TableChangeKind.Rewritten, before);
    }

    /// <summary>Looks for changes that belong to none of the tables.</summary>
    void CheckFiles(Branch branch)
    {
        foreach (var relation in _one.Database.Relations.Concat(_other.Database.Relations))
            _known.UnionWith([relation.File, FirstFile(relation)]);
        // The TOAST table of a replaced table is replaced with it.
        var replacements = _known.Select(branch.Changes.RemovalOf).OfType<Lsn>().ToHashSet();
        var unknown = branch
            .Changes.Files.Values.Where(file => !file.Rows.IsEmpty && !_known.Contains(file.Id))
            .Where(file => file.Id.Database == branch.Database.Oid)
            .Where(file =>
                file.RemovedAt is not { } removed
                || (file.IsCreated ? file.WasCopiedElsewhere : !replacements.Contains(removed))
            )
            .Sum(file => (long)file.Rows.InsertedCount + file.Rows.UpdatedCount + file.Rows.DeletedCount);
        if (unknown > 0)
            _gaps.Add(
                new(
                    GapKind.UnknownChanges,
                    $"{branch.Instance}/{branch.Database.Name}",
                    $"{branch.Instance} changed {HumanReadable.Count(unknown, "row")} in files that belong to no table "
                        + "any more.",
                    unknown
                )
            );
    }

    void AddGap(Branch branch, CatalogRelation table, string what) =>
        _gaps.Add(
            new(
                GapKind.RewrittenTable,
                $"{branch.Instance}/{branch.Database.Name}/{table.Schema}.{table.Name}",
                $"{table.Schema}.{table.Name} {what} on {branch.Instance}."
            )
        );
}

/// <summary>A table that was changed on at least one of two sides.</summary>
internal sealed record ComparedTable(string Database, string Schema, string Name, TableChanges One, TableChanges Other)
{
    /// <summary>
    /// The positions at the fork of the rows that were updated or deleted on both sides. If one side has removed all
    /// rows, each one that the other has changed conflicts.
    /// </summary>
    public IEnumerable<RowPosition> Conflicts
    {
        get
        {
            var (one, other) = (One.RowsOfFork, Other.RowsOfFork);
            if (One.IsEmptied != Other.IsEmptied)
                return (One.IsEmptied ? other : one)?.ChangedRows ?? [];
            return One.IsEmptied || one is null || other is null ? [] : one.FindConflicts(other);
        }
    }
}

/// <summary>The changes of a table on one side.</summary>
internal sealed record TableChanges
{
    public static TableChanges None { get; } = new();

    public TableChangeKind Kind { get; init; }

    public long Inserted { get; init; }

    public long Updated { get; init; }

    public long Deleted { get; init; }

    /// <summary>The table on this side; null if it does not exist there.</summary>
    public CatalogRelation? Relation { get; init; }

    /// <summary>The changed rows, at their present positions; null if there are none or all rows are new.</summary>
    public RowChanges? Rows { get; init; }

    /// <summary>The changes of rows that existed at the fork; null if there are none.</summary>
    public RowChanges? RowsOfFork { get; init; }

    /// <summary>True if all rows of the fork were removed with their file.</summary>
    public bool IsEmptied => Kind is TableChangeKind.Truncated or TableChangeKind.Dropped;

    /// <summary>True if the rows can be read at the positions in <see cref="Rows"/>.</summary>
    public bool HasPositions => Kind != TableChangeKind.Rewritten;

    public bool HasChanges => Kind != TableChangeKind.Kept || Inserted + Updated + Deleted > 0;

    public static TableChanges Of(CatalogRelation table, TableChangeKind kind, RowChanges? rows) =>
        new()
        {
            Kind = kind,
            Inserted = rows?.InsertedCount ?? 0,
            Updated = rows?.UpdatedCount ?? 0,
            Deleted = rows?.DeletedCount ?? 0,
            Relation = table,
            Rows = rows,
            RowsOfFork = rows,
        };
}

/// <summary>Changes of a table as a whole since the fork.</summary>
internal enum TableChangeKind
{
    /// <summary>Only rows were changed, if at all.</summary>
    Kept,
    Created,
    Dropped,

    /// <summary>All rows of the fork were removed; those that exist are new.</summary>
    Truncated,

    /// <summary>The rows were copied to a new file, as by VACUUM FULL and some forms of ALTER TABLE.</summary>
    Rewritten,
}
