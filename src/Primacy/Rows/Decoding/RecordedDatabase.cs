using Primacy.RowComparison;
using Primacy.RowDecoding;
using Primacy.Rows.Exporting;
using Primacy.Rows.Merging;
using Primacy.Rows.Reading;

namespace Primacy.Rows.Decoding;

/// <summary>
/// Writes the merge script of a database from recorded WAL. Names and columns are those of the kept primary, so only
/// tables are merged that have the file of the fork on both sides, and whose columns the recorded side has not changed.
/// </summary>
/// <param name="side">The recorded WAL, with a session on the kept primary and those of its files that are old.</param>
/// <param name="log">Has seen all changes of the catalogs.</param>
/// <param name="gaps">Gets what the script lacks.</param>
internal sealed class RecordedDatabase(
    ExportedSide side,
    MergeScript script,
    ChangeLog log,
    TableDecoder decoder,
    List<Gap> gaps
)
{
    readonly BranchChanges _changes = side.Wal.Changes;

    /// <summary>The changes that the script does not apply.</summary>
    public IReadOnlyList<UnappliedChange> Unapplied { get; private set; } = [];

    /// <param name="relations">All relations of the kept primary.</param>
    public async Task ExportAsync(
        IReadOnlyList<CatalogRelation> relations,
        ValuePrinter printer,
        BranchSurvey survey,
        CancellationToken cancellation
    )
    {
        var tables = await OpenTablesAsync(relations, new(side.Session, survey.PresumedNewest));
        if (survey.PresumedNewest is { } newest)
            script.Successors = await SwappedTables.ReadAsync(
                side.Session,
                tables.Select(table => table.Changes.Relation!.Oid),
                newest
            );
        await HoldOmittedAsync();
        await decoder.WriteAsync(side, script, tables, printer, cancellation);
        var sequences =
            from sequence in await side.Session.ReadSequencesAsync()
            join logged in survey.Sequences
                on (side.Database.Oid, sequence.File) equals (logged.Key.Database, logged.Key.Number)
            where !survey.Created.Contains(logged.Key)
            select sequence with
            {
                Value = logged.Value,
            };
        var hasDefinitions = relations.Any(relation =>
            relation is { Schema: "pg_catalog", IsTable: false, IsShared: false } && FindRows(relation) is { }
        );
        var catalogs = await UnappliedReader.ReadAsync(side, cancellation);
        Unapplied = catalogs.Unapplied;
        script.Finish(side.Database, sequences, hasDefinitions, catalogs);
    }

    /// <summary>Returns the changed tables, including those whose rows are held back.</summary>
    public IEnumerable<DivergedTable> CountRows() =>
        from relation in side.Database.Relations
        let rows = FindRows(relation)
        where relation.IsTable && rows is not null
        orderby (relation.Schema, relation.Name)
        select new DivergedTable
        {
            Database = side.Database.Name,
            Schema = relation.Schema,
            Name = relation.Name,
            Conflicts = null,
            Sides = [DivergenceBuilder.Describe(side.Wal, TableChanges.Of(relation, TableChangeKind.Kept, rows))],
        };

    RowChanges? FindRows(CatalogRelation relation) =>
        _changes.Files.GetValueOrDefault(relation.File) is { IsCreated: false, Rows: { IsEmpty: false } rows }
            ? rows
            : null;

    async Task<List<ExportedTable>> OpenTablesAsync(IReadOnlyList<CatalogRelation> relations, ForkCatalog fork)
    {
        var replaced = FindReplaced(relations);
        var hasColumns = !replaced.Any(relation => relation is { Schema: "pg_catalog", Name: "pg_attribute" });
        var tables = new List<ExportedTable>();
        foreach (var relation in relations.Where(relation => relation is { IsTable: true, IsOfRepmgr: false }))
        {
            if (replaced.Contains(relation))
                Hold(relation, "may have been dropped, truncated or rewritten");
            else if (FindRows(relation) is not { } rows)
                continue;
            else if (!MayRead(relation))
                Hold(relation, "Primacy's role may not read");
            else if (relation.Schema == "pg_catalog")
                Hold(relation, "has large objects");
            else if (!hasColumns || log.Printer.IsAltered(side.Database.Name, relation.Oid))
                Hold(relation, "may have had other columns");
            else
                tables.Add(
                    new(
                        side,
                        TableChanges.Of(relation, TableChangeKind.Kept, rows),
                        await RowSource.OpenAsync(side.Session, relation, mayLock: false)
                    )
                    {
                        CertainColumns = await fork.CountColumnsAsync(relation.Oid),
                    }
                );
        }
        return tables;
    }

    /// <summary>
    /// Returns the relations whose rows may be in another file on the recorded side. A changed file that the kept
    /// primary lacks may belong to any relation that does not have its first file there.
    /// </summary>
    HashSet<CatalogRelation> FindReplaced(IReadOnlyList<CatalogRelation> relations)
    {
        var hasUnknownFiles = _changes
            .Files.Values.Where(file =>
                file is { IsCreated: false, Rows.IsEmpty: false } && file.Id.Database == side.Database.Oid
            )
            .ExceptBy(relations.Select(relation => relation.File), file => file.Id)
            .Any();
        return
        [
            .. side.Database.Relations.Where(relation => _changes.RemovalOf(relation.File) is { }),
            .. relations.Where(relation =>
                hasUnknownFiles && relation.File.Number != relation.Oid && FindRows(relation) is null
            ),
        ];
    }

    void Hold(CatalogRelation table, string reason)
    {
        gaps.Add(
            new(
                GapKind.UnreadTable,
                side.SubjectOf($"{table.Schema}.{table.Name}"),
                $"The script of database {side.Database.Name} lacks {table.Schema}.{table.Name}, which {reason}."
            )
        );
        script.Hold(table.File, $"changed {table.Schema}.{table.Name}, which {reason}");
        script.HoldReferences(table);
    }

    /// <summary>Holds back the omitted transactions, and those that changed their rows or refer to them.</summary>
    async Task HoldOmittedAsync()
    {
        foreach (var relation in side.Database.Relations)
        {
            if (side.Log.Files.GetValueOrDefault(relation.File)?.Incomplete is not [_, ..] transactions)
                continue;
            foreach (var transaction in transactions)
                script.Hold(transaction, "changed more rows than the decoder had room for, or one of these rows");
            if (!relation.IsTable)
                continue;
            var rows = await RowSource.OpenAsync(side.Session, relation, mayLock: false);
            var keys =
                rows.Columns.Where(column => column.IsKey).ToArray() is [var key]
                && rows.Storage[key.Stored].Type.IsInteger
                && MayRead(relation)
                && !transactions.Exists(MayPrecedeRecording)
                    ? log.OmittedKeys.Find(relation.File, key.Stored, key.Name)
                    : null;
            script.HoldReferences(relation, keys);
        }
    }

    /// <summary>The range of omitted keys has only those that are in the recording.</summary>
    bool MayPrecedeRecording(int number) =>
        side.Log.Transactions[number].HasUnknownStart
        || (side.Log.Transactions[number].BeganBeforeFork && side.Wal.StartsBeforeRecording);

    bool MayRead(CatalogRelation table) => table.IsReadable || side.Wal.Recorded is { IsLocal: true };
}
