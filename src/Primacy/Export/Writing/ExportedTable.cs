using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Wal;

namespace Primacy.Export.Writing;

/// <summary>A side whose rows are exported.</summary>
/// <param name="Session">A session in the exported database.</param>
/// <param name="Database">Its relations.</param>
internal sealed record ExportedSide(BranchReader Wal, DatabaseSession Session, CatalogDatabase Database)
{
    public string Name => Wal.Instance.Name;

    public TransactionLog Log => Wal.Changes.Log!;

    /// <summary>Returns the subject of a gap in one of its tables.</summary>
    public string SubjectOf(string table) => $"{Name}/{Database.Name}/{table}";

    /// <summary>Returns the tables whose changed rows were all inserted and deleted again, as in a queue.</summary>
    public IEnumerable<CatalogRelation> ListTransientTables() =>
        from table in Database.Relations
        where table is { IsTable: true, IsBookkeeping: false, Schema: not "pg_catalog" }
        where
            Log.Files.GetValueOrDefault(table.File) is { Transient: not [], Deleted.Count: 0 } file
            && !file.Present.Any()
        select table;

    public Branch ToBranch() => new(Wal.Instance, Wal.Changes, Database);

    public async Task<ExportedTable> OpenAsync(TableChanges changes) =>
        new(this, changes, changes.Relation is { } table ? await RowSource.OpenAsync(Session, table) : null);
}

/// <summary>A table on one side of an export.</summary>
/// <param name="Changes">Its changes on this side.</param>
/// <param name="Rows">Reads its rows; null if this side does not have the table.</param>
internal sealed record ExportedTable(ExportedSide Side, TableChanges Changes, RowSource? Rows)
{
    public RelationFile File { get; } = Changes.Relation?.File ?? default;

    public FileHistory? History { get; init; } = Side.Log.Files.GetValueOrDefault(Changes.Relation?.File ?? default);

    /// <summary>The number of stored columns that this side certainly had. Another may have added the rest.</summary>
    public int CertainColumns { get; init; } = int.MaxValue;

    public bool HasChangedRows => Rows is { } && Changes.Inserted + Changes.Updated + Changes.Deleted > 0;

    /// <summary>The rows that were inserted and deleted again.</summary>
    public IReadOnlyList<RowHistory> TransientRows => History?.Transient ?? [];

    /// <summary>Returns the rows that have intermediate versions.</summary>
    public IEnumerable<VersionedRow> ListVersionedRows() =>
        History is { Replaced: not [] } file
            ? file
                .Present.Select(row => new VersionedRow(this, row.Key, row.Value))
                .Concat(file.Deleted.Values.Concat(file.Transient).Select(row => new VersionedRow(this, null, row)))
                .Where(row => row.History.Previous > 0)
            : [];

    /// <summary>Returns the present position of a changed row of the fork; null if it was removed.</summary>
    public RowPosition? FindPosition(RowPosition origin) => Changes.IsEmptied ? null : Changes.RowsOfFork?.Find(origin);

    /// <summary>Returns the changes of a row of the fork; null if it was removed with its file.</summary>
    public RowHistory? FindHistory(RowPosition origin) =>
        FindPosition(origin) is { } at ? History?.Find(at)
        : !Changes.IsEmptied && History is { } file && file.Deleted.TryGetValue(origin, out var row) ? row
        : null;

    /// <summary>Returns the last transaction that changed a row.</summary>
    public CommittedTransaction? FindTransaction(RowHistory? row) =>
        row is { } known ? Side.Log.Transactions[known.Transaction] : null;
}

/// <summary>One side's version of a row that both have changed, or of a clashing key.</summary>
/// <param name="Values">Null if the table does not have the row any more.</param>
internal sealed record ConflictingRow(ExportedTable Table, string?[]? Values, RowHistory? History)
{
    /// <summary>inserted, updated, deleted, or moved to another partition.</summary>
    public string Change =>
        (Values, History) switch
        {
            (null, { IsMoved: true }) => "moved",
            (null, _) => "deleted",
            (_, { Origin.Value: > 0 }) => "updated",
            _ => "inserted",
        };
}
