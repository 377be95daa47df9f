using Primacy.Analysis;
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
/// <param name="printed">Has seen all changes of the catalogs.</param>
/// <param name="gaps">Gets what the script lacks, one sentence each.</param>
internal sealed class RecordedDatabase(ExportedSide side, MergeScript script, RowPrinter printed, List<string> gaps)
{
    readonly BranchChanges _changes = side.Wal.Changes;
    readonly ForkValues _values = new();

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
        var tables = await OpenTablesAsync(relations);
        await _values.ReadPresentAsync(side, tables, printer, cancellation);
        await _values.ReadAsync(
            side,
            [.. tables.SelectMany(table => table.Changes.Rows?.ChangedRows ?? [], (table, origin) => (table, origin))],
            cancellation
        );
        foreach (var table in tables)
            await WriteAsync(table);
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
        (Unapplied, var merges) = await UnappliedReader.ReadAsync(side, cancellation);
        script.Finish(side.Database, sequences, hasDefinitions, Unapplied, merges);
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

    async Task<List<ExportedTable>> OpenTablesAsync(IReadOnlyList<CatalogRelation> relations)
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
            else if (!relation.IsReadable)
                Hold(relation, "Primacy's role may not read");
            else if (relation.Schema == "pg_catalog")
                Hold(relation, "has large objects");
            else if (!hasColumns || printed.IsAltered(side.Database.Name, relation.Oid))
                Hold(relation, "may have had other columns");
            else
                tables.Add(await side.OpenAsync(TableChanges.Of(relation, TableChangeKind.Kept, rows)));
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
        gaps.Add($"The script of database {side.Database.Name} lacks {table.Schema}.{table.Name}, which {reason}.");
        script.Hold(table.File, $"changed {table.Schema}.{table.Name}, which {reason}");
        script.HoldReferences(table);
    }

    async Task WriteAsync(ExportedTable table)
    {
        if (table is not { Rows: { } rows, Changes: { Relation: { } relation, Rows: { } changes } })
            return;
        // A written row has all columns of its side. Further ones were added on the kept primary.
        var stored = changes.Present.Select(row => _values.SplitPresent(table, row.At).Count).DefaultIfEmpty().Max();
        rows = stored > 0 ? rows.Narrow(relation, stored) : rows;
        var fork = new ForkTable(table with { Rows = rows }, rows, _values);
        await fork.PrepareAsync(null, null, isCompared: false);
        using var merge = new MergeTable(script, fork.Own, fork.Increments);
        var incomplete = new List<RowHistory?>();
        foreach (var origin in changes.DeletedRows)
        {
            var old = fork.Find(origin, null, null);
            if (old is { })
                merge.Delete(table.FindHistory(origin), old);
            if (old?.IsComplete(rows) is not true)
                incomplete.Add(table.FindHistory(origin));
        }
        var lacksKeys = false;
        foreach (var changed in changes.Present)
        {
            var (row, unknown) = Decode(fork, changed);
            if (!TryWrite(merge, fork, changed, row) || unknown.Count > 0)
                incomplete.Add(table.History?.Find(changed.At));
            lacksKeys |= changed.Origin is null && unknown.Exists(column => column.IsKey);
        }
        if (lacksKeys)
            script.HoldReferences(relation);
        Hold($"{relation.Schema}.{relation.Name}", incomplete);
    }

    void Hold(string table, List<RowHistory?> rows)
    {
        foreach (var row in rows.OfType<RowHistory>())
            script.Hold(row, $"changed a row of {table} that could not be decoded from the recorded WAL");
        if (rows.Count > 0)
            gaps.Add(
                $"The script of database {side.Database.Name} holds back {HumanReadable.Count(rows.Count, "row")} of "
                    + $"{table} that could not be decoded."
            );
    }

    /// <summary>Returns false if the row's values at the fork are not all known.</summary>
    static bool TryWrite(MergeTable merge, ForkTable table, ChangedRow changed, string?[] row)
    {
        var history = table.Own.History?.Find(changed.At);
        if (changed.Origin is not { } origin)
        {
            merge.Insert(history, row);
            return true;
        }
        if (table.Find(origin, row, null) is not { } old)
            return false;
        merge.Update(history, old, row);
        return old.IsComplete(table.Rows);
    }

    /// <summary>Returns a present row with null for unknown values, and those of them that the script needs.</summary>
    (string?[] Row, List<RowColumn> Unknown) Decode(ForkTable table, ChangedRow changed)
    {
        var stored = _values.SplitPresent(table.Own, changed.At);
        var (row, unknown) = (new string?[table.Rows.Columns.Count], new List<RowColumn>());
        foreach (var (index, column) in table.Rows.Columns.Index())
        {
            if (column.Stored >= stored.Count)
                unknown.Add(column);
            else if (!stored[column.Stored].IsEmpty)
            {
                row[index] = _values.Print(side, table.Rows.Storage[column.Stored].Type, stored[column.Stored].Span);
                if (row[index] is null && IsNeeded(column))
                    unknown.Add(column);
            }
        }
        return (row, unknown);

        // An update needs the values that it has changed, and those that identify the row.
        bool IsNeeded(RowColumn column) =>
            changed.Origin is not { } origin
            || column.IsKey
            || !table.Rows.HasPrimaryKey
            || !_values.IsUnchanged(table.Own, origin, column);
    }
}
