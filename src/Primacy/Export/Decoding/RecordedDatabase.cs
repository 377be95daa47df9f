using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;

namespace Primacy.Export.Decoding;

/// <summary>Writes the transactions of a database from recorded WAL.</summary>
/// <param name="side">The recorded WAL and its relations, with a session on the kept primary.</param>
/// <param name="log">Has seen all changes of the catalogs.</param>
/// <param name="gaps">Gets what the export lacks.</param>
internal sealed class RecordedDatabase(
    ExportedSide side,
    RecordedCatalog catalog,
    TransactionFileWriter writer,
    ChangeLog log,
    TableDecoder decoder,
    List<Gap> gaps
)
{
    readonly BranchChanges _changes = side.Wal.Changes;
    readonly BranchCatalog _changed = catalog.Changed ?? new();
    readonly RedefinedTables _redefined = new(side, writer, decoder, gaps);

    /// <summary>The changes that a merge does not apply.</summary>
    public IReadOnlyList<UnappliedChange> Unapplied { get; private set; } = [];

    public async Task ExportAsync(BranchSurvey survey, CancellationToken cancellation)
    {
        writer.Migrations.Catalog = _changed;
        decoder.Use(side, catalog.Values);
        var fork = new ForkCatalog(side, survey.PresumedNewest, catalog.Columns);
        var tables = await OpenTablesAsync(fork);
        if (survey.PresumedNewest is { } newest)
            writer.Successors = await SwappedTables.ReadAsync(
                side.Session,
                tables.Select(table => table.Changes.Relation!.Oid).Union(_changed.Tables.Keys),
                newest
            );
        await HoldOmittedAsync();
        await _redefined.WriteAsync(_changed.Redefined, cancellation);
        await decoder.WriteAsync(side, writer, tables, cancellation);
        await NameReplacedColumnsAsync(fork);
        await side.Wal.RecogniseJobLogsAsync(side.Session, side.Database);
        // A merge gives a sequence another file. Its first one has its OID.
        var sequences =
            from sequence in await side.Session.ListSequencesAsync()
            from file in (uint[])[sequence.File, sequence.Oid]
            join logged in survey.Sequences on (side.Database.Oid, file) equals (logged.Key.Database, logged.Key.Number)
            where !survey.Created.Contains(logged.Key)
            select sequence with
            {
                Value = logged.Value,
                File = file,
            };
        var redefined =
            from sequence in _changed.Sequences
            join logged in survey.Sequences on sequence.File equals logged.Key
            select new SequenceState(
                sequence.Schema,
                sequence.Name,
                IsReadable: true,
                logged.Value,
                logged.Key.Number,
                sequence.Oid
            );
        sequences = redefined.UnionBy(sequences, sequence => (sequence.Schema, sequence.Name));
        var hasDefinitions = side.Database.Relations.Any(relation =>
            relation is { Schema: "pg_catalog", IsTable: false, IsShared: false } && FindRows(relation) is { }
        );
        var catalogs = await UnappliedReader.ReadAsync(side, _changed, cancellation);
        Unapplied = catalogs.Unapplied;
        writer.Finish(side.Database, sequences, hasDefinitions, catalogs);
    }

    /// <summary>Returns the changed tables, including those whose rows are held back.</summary>
    public IEnumerable<DivergedTable> CountRows() =>
        from changes in ListChanges()
        let relation = changes.Relation!
        where changes.Inserted + changes.Updated + changes.Deleted > 0
        orderby (relation.Schema, relation.Name)
        select new DivergedTable
        {
            Database = side.Database.Name,
            Schema = relation.Schema,
            Name = relation.Name,
            Conflicts = null,
            Sides = [DivergenceBuilder.Describe(side.Wal, changes)],
        };

    IEnumerable<TableChanges> ListChanges() =>
        side
            .Database.Relations.Where(IsPlainTable)
            .Select(table => TableChanges.Of(table, TableChangeKind.Kept, FindRows(table)))
            .Concat(_changed.Redefined.Select(_redefined.Count));

    /// <summary>A column that the kept primary has dropped has no type any more, and is not decoded.</summary>
    async Task NameReplacedColumnsAsync(ForkCatalog fork)
    {
        var written = ListChanges().Where(one => one.Inserted + one.Updated > 0).Select(one => one.Relation!).ToList();
        var replaced = await fork.FindReplacedColumnsAsync(written.Select(table => table.Oid));
        gaps.AddRange(
            from table in written
            let history = _changed.Tables.GetValueOrDefault(table.Oid)
            where history is not { IsNew: true }
            where replaced[table.Oid].Any(index => history?.Columns.ElementAtOrDefault(index)?.DroppedBy is null)
            let name = $"{table.Schema}.{table.Name}"
            select new Gap(
                GapKind.PartlyReadTable,
                side.SubjectOf(name),
                $"The export of database {side.Database.Name} lacks the values of a column of {name} that the current "
                    + "primary has dropped. If another column has replaced it, correct that in the lost rows, "
                    + "or merge an export from before that migration."
            )
        );
    }

    RowChanges? FindRows(CatalogRelation relation) =>
        _changes.Files.GetValueOrDefault(relation.File) is { IsCreated: false, Rows: { IsEmpty: false } rows }
            ? rows
            : null;

    /// <summary>Checks for a table whose rows the definitions of the kept primary describe.</summary>
    bool IsPlainTable(CatalogRelation relation) =>
        relation.IsTable && _changed.Tables.GetValueOrDefault(relation.Oid) is not { IsRedefined: true };

    bool MayHaveOtherColumns(CatalogRelation table) =>
        catalog.Changed is null
        && (
            catalog.Replaced.Any(relation => relation is { Schema: "pg_catalog", Name: "pg_attribute" })
            || log.Printer.IsAltered(side.Database.Name, table.Oid)
        );

    async Task<List<ExportedTable>> OpenTablesAsync(ForkCatalog fork)
    {
        foreach (
            var relation in catalog.Replaced.Where(relation => relation is { IsTable: true, IsBookkeeping: false })
        )
            Hold(relation, "may have been dropped, truncated or rewritten");
        var tables = new List<ExportedTable>();
        var transient = side.ListTransientTables()
            .Where(table => MayRead(table) && !MayHaveOtherColumns(table))
            .ToHashSet();
        foreach (var relation in side.Database.Relations.Where(IsPlainTable).Except(catalog.Replaced))
        {
            var rows = FindRows(relation);
            if (relation.IsBookkeeping || (rows is null && !transient.Contains(relation)))
                continue;
            if (!MayRead(relation))
                Hold(relation, "Primacy's role may not read");
            else if (relation.Schema == "pg_catalog")
                Hold(relation, "has large objects");
            else if (MayHaveOtherColumns(relation))
                Hold(relation, "may have had other columns");
            else
                tables.Add(
                    new(
                        side,
                        TableChanges.Of(relation, TableChangeKind.Kept, rows),
                        await RowSource.OpenAsync(side.Session, relation, mayLock: false)
                    )
                    {
                        CertainColumns =
                            _changed.Tables.GetValueOrDefault(relation.Oid)?.CertainColumns
                            ?? await fork.CountColumnsAsync(relation.Oid),
                    }
                );
        }
        return tables;
    }

    void Hold(CatalogRelation table, string reason) => gaps.Add(writer.HoldTable(table, [table.File], reason));

    /// <summary>Holds back the omitted transactions, and those that changed their rows or refer to them.</summary>
    async Task HoldOmittedAsync()
    {
        foreach (var relation in side.Database.Relations)
        {
            if (side.Log.Files.GetValueOrDefault(relation.File)?.Incomplete is not [_, ..] transactions)
                continue;
            foreach (var transaction in transactions)
                writer.Hold(transaction, "changed more rows than the decoder had room for, or one of these rows");
            if (relation.IsTable && !IsPlainTable(relation))
                writer.HoldReferences(relation);
            if (!IsPlainTable(relation))
                continue;
            var rows = await RowSource.OpenAsync(side.Session, relation, mayLock: false);
            var keys =
                rows.Columns.Where(column => column.IsKey).ToArray() is [var key]
                && rows.Storage[key.Stored].Type.IsInteger
                && MayRead(relation)
                && !transactions.Exists(MayPrecedeRecording)
                    ? log.OmittedKeys.Find(relation.File, key.Stored, key.Name)
                    : null;
            writer.HoldReferences(relation, keys);
        }
    }

    /// <summary>The range of omitted keys has only those that are in the recording.</summary>
    bool MayPrecedeRecording(int number) =>
        side.Log.Transactions[number].HasUnknownStart
        || (side.Log.Transactions[number].BeganBeforeFork && side.Wal.StartsBeforeRecording);

    bool MayRead(CatalogRelation table) => table.IsReadable || side.Wal.Recorded is { IsLocal: true };
}
