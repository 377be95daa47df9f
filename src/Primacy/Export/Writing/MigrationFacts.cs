using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Postgres;
using Primacy.Wal;

namespace Primacy.Export.Writing;

/// <summary>Collects how the rows of an export depend on the side's migrations, for Migrations.sql.</summary>
internal sealed class MigrationFacts(TransactionLog log)
{
    const string ChangedType = "type";
    const string DroppedColumn = "column";
    const string RemovedRows = "rows";

    readonly HashSet<(int Transaction, int Cause, string Kind)> _waiting = [];
    readonly Dictionary<RelationFile, (int First, int Last)> _rows = [];

    /// <summary>The missing values of each table as the source of its rows prints them.</summary>
    readonly Dictionary<uint, string?[]> _missing = [];

    /// <summary>The staged tables, with the place of each exported column in stored rows.</summary>
    readonly List<(CatalogRelation Table, uint OidAtFork, int[] Stored)> _layouts = [];

    public BranchCatalog Catalog { get; set; } = new();

    /// <summary>The name of each table for changes, by the OID of the side's table.</summary>
    public Dictionary<uint, string> Staged { get; } = [];

    /// <summary>True if <see cref="Wait"/> or <see cref="Discard"/> has added a transaction.</summary>
    public bool HasWaiting => _waiting.Count > 0;

    IEnumerable<TableHistory> Tables => Catalog.Redefined.Where(table => Staged.ContainsKey(table.Relation.Oid));

    /// <summary>Returns the name of a new table for changes.</summary>
    public string AddTable(CatalogRelation table, uint oidAtFork, Reading.RowSource rows)
    {
        _layouts.Add((table, oidAtFork, [.. rows.Columns.Select(column => column.Stored)]));
        _missing[table.Oid] = [.. rows.Storage.Select(column => column.Missing)];
        return Staged[table.Oid] = $"merge_rows_{Staged.Count + 1}";
    }

    public bool IsNew(CatalogRelation table) => Catalog.Tables.GetValueOrDefault(table.Oid) is { IsNew: true };

    /// <summary>
    /// Returns the quoted name of a table that the side has renamed or dropped; null for others. A new table may have
    /// the name of a dropped one, and must not get its rows.
    /// </summary>
    public string? FindName(CatalogRelation table) =>
        Catalog.Tables.GetValueOrDefault(table.Oid) switch
        {
            { DroppedBy: not null } => SqlText.QuoteName(table.Schema, $"(dropped) {table.Name}"),
            { RenamedFrom: not null } renamed => SqlText.QuoteName(renamed.Relation),
            _ => null,
        };

    /// <summary>Adds transactions that must not be applied before the definitions of another one are.</summary>
    public void Wait(IEnumerable<int> transactions, int cause) =>
        _waiting.UnionWith(transactions.Select(transaction => (transaction, cause, ChangedType)));

    /// <summary>Notes that the export lacks the rows of a file, which is right only if their removal stands.</summary>
    public void Discard(RelationFile file, int removedBy) =>
        _waiting.UnionWith(
            from writer in ListWriters(file)
            where writer != removedBy
            select (writer, removedBy, RemovedRows)
        );

    /// <summary>Notes the numbers of the changes of a file, and of the rewrites that follow it.</summary>
    public void AddRows(RelationFile file, int first, int last) => _rows[file] = (first, last);

    /// <summary>Returns the rows of merge_waiting.</summary>
    public IEnumerable<object?[]> ListWaiting() =>
        from waiting in Tables.SelectMany(ListIncompatible).Union(_waiting)
        select new object?[] { IdOf(waiting.Transaction), IdOf(waiting.Cause), waiting.Kind };

    /// <summary>Returns the rows of merge_namesakes.</summary>
    public IEnumerable<object?[]> ListNamesakes() =>
        from table in Tables
        where table.Namesake is not null
        select new object?[] { Staged[table.Relation.Oid], table.Namesake };

    /// <summary>Returns the rows of merge_creations.</summary>
    public IEnumerable<object?[]> ListCreations() =>
        from table in Tables
        where table.IsNew
        select new object?[] { Staged[table.Relation.Oid], IdOf(table.Files[0].Transaction) };

    /// <summary>Returns the rows of merge_redefined.</summary>
    public IEnumerable<object?[]> ListColumns() =>
        from table in Tables
        let atFork = table.Columns.Count(column => !column.IsAdded)
        from column in table.Exported
        where column.IsAdded ? column.Missing is not null || !table.IsNew : column.IsDropped || column.IsRenamed
        select new object?[]
        {
            Staged[table.Relation.Oid],
            OidAtFork(table),
            table.NameOf(column),
            column.IsAdded ? "added"
            : column.IsDropped ? "dropped"
            : "renamed",
            column.IsAdded ? atFork : column.Stored + 1,
            column.IsAdded ? _missing[table.Relation.Oid][column.Stored] ?? column.Missing : null,
            IdOf(column.IsAdded ? column.Versions[0].Transaction : column.DroppedBy),
        };

    /// <summary>Returns the rows of merge_layouts.</summary>
    public IEnumerable<object?[]> ListLayouts() =>
        from layout in _layouts
        let table = Catalog.Tables.GetValueOrDefault(layout.Table.Oid)
        from stored in layout.Stored.Index()
        let column = table?.Columns.ElementAtOrDefault(stored.Item)
        let isRewritten = table is { HasLeftFile: true } && column is { IsAdded: true } or { Versions.Count: > 1 }
        select new object?[]
        {
            Staged[layout.Table.Oid],
            layout.OidAtFork,
            stored.Index + 1,
            column is { IsAdded: true } ? null : stored.Item + 1,
            isRewritten ? null : (table?.Relation ?? layout.Table).File.Number,
            column is null ? null : $"{{{string.Join(',', table.ListTypeChanges(column).Select(one => IdOf(one)))}}}",
        };

    /// <summary>Returns the rows of merge_generations.</summary>
    public IEnumerable<object?[]> ListGenerations() =>
        from table in Tables
        where table.DroppedBy is not null || table.Files[^1].Generation > 0
        from file in table.Files.DistinctBy(file => file.Generation)
        let next = table.Files.FirstOrDefault(later => later.Generation > file.Generation)
        let rows = _rows.GetValueOrDefault(file.File)
        select new object?[]
        {
            Staged[table.Relation.Oid],
            OidAtFork(table),
            file.Generation,
            rows.First,
            rows.Last,
            IdOf(next?.Transaction ?? table.DroppedBy),
            next is null ? null : table.Files[0].File.Number,
        };

    static uint OidAtFork(TableHistory table) => table.IsNew ? 0 : table.Relation.Oid;

    IEnumerable<(int Transaction, int Cause, string Kind)> ListIncompatible(TableHistory table) =>
        ListLater(table, table.TypeChanges, ChangedType)
            .Concat(ListLater(table, table.ColumnDrops, DroppedColumn))
            .Concat(ListErased(table));

    /// <summary>Returns the writers of dropped columns that the export lacks, such as one that was new.</summary>
    IEnumerable<(int Transaction, int Cause, string Kind)> ListErased(TableHistory table) =>
        from column in table.Columns
        where column.DroppedBy is not null
        where !_layouts.Exists(one => one.Table.Oid == table.Relation.Oid && one.Stored.Contains(column.Stored))
        from file in table.Files
        from writer in ListWriters(file.File)
        where writer >= column.Versions[0].Transaction && writer < column.DroppedBy
        select (writer, column.DroppedBy!.Value, RemovedRows);

    IEnumerable<(int Transaction, int Cause, string Kind)> ListLater(
        TableHistory table,
        IEnumerable<int> causes,
        string kind
    ) =>
        from cause in causes
        from file in table.Files
        from transaction in ListWriters(file.File)
        where transaction >= cause
        select (transaction, cause, kind);

    List<int> ListWriters(RelationFile file) => log.Files.GetValueOrDefault(file)?.Transactions ?? [];

    uint? IdOf(int? transaction) => transaction is { } number ? log.Transactions[number].Id : null;
}
