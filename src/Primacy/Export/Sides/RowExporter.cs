using Primacy.Export.Decoding;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Export.Writing;
using Primacy.Wal;

namespace Primacy.Export.Sides;

/// <summary>The settings of the export of a database, and what its sides share.</summary>
/// <param name="IsForkKnown">False if the sides may have diverged earlier than is presumed.</param>
/// <param name="Gaps">Gets everything that was not exported.</param>
internal sealed record DatabaseExport(ExportDirectory Directory, bool IsForkKnown, List<Gap> Gaps)
{
    /// <summary>Gets the changes that no merge applies.</summary>
    public required List<UnappliedChange> Unapplied { get; init; }

    public ForkValues Fork { get; } = new();

    /// <summary>True if all changes of both sides are known.</summary>
    public bool IsCompared { get; init; }
}

/// <summary>Writes the rows that one side has changed in a database to files per table, and for the merge.</summary>
/// <param name="other">A side that may supply values of the fork; null if there is none.</param>
internal sealed class RowExporter(DatabaseExport export, ExportedSide side, ExportedSide? other)
{
    /// <summary>False if WAL is missing since the fork. A changed row may then be a new one, or refer to one.</summary>
    readonly bool _hasHistory = export.IsForkKnown && side.Wal.HasAllCommits;

    /// <summary>The tables whose rows for the merge come from the decoder, by their OIDs.</summary>
    readonly HashSet<uint> _followed = [];

    /// <summary>The conflicts that have files of their own, by the OID of the table.</summary>
    public Dictionary<uint, TableConflicts> Conflicts { get; init; } = [];

    /// <summary>Returns why the rows of a table cannot be exported; null if they can.</summary>
    public static string? FindObstacle(TableChanges table) =>
        table.Relation is { IsReadable: false }
            ? "Primacy's role may not read them. Connect as a role that may"
            : DatabaseSession.FindObstacle(table);

    /// <param name="hasDefinitions">False if the side's changes of catalogs concern only temporary objects.</param>
    public async Task ExportAsync(bool hasDefinitions, CancellationToken cancellation)
    {
        using var writer = BeginWriter();
        var decoder = new TableDecoder(TableDecoder.DefaultLimits, export.Gaps);
        var database = writer is null ? side.Database : await FollowCatalogAsync(writer, decoder, cancellation);
        var tables = new List<(CatalogRelation Relation, ForkTable Table)>();
        var decoded = new List<ExportedTable>();
        foreach (var (relation, changes) in BranchComparer.List(side.ToBranch()).Tables)
        {
            // The log of pg_cron has row security, so a query of it would leave a gap.
            if (JobLogs.IsTable(relation.Schema, relation.Name))
                continue;
            // Queries still write the files of a decoded table, if they can.
            if (_followed.Contains(relation.Oid) && !await CanQueryAsync(relation))
                continue;
            if (writer is not null && await NeedsDecodingAsync(relation, changes))
            {
                decoded.Add(new(side, changes, await RowSource.OpenAsync(side.Session, relation, mayLock: false)));
                continue;
            }
            var (table, obstacle) = await OpenAsync(relation, changes);
            if (!_followed.Contains(relation.Oid))
                HoldUnmerged(writer, relation, changes, obstacle);
            if (table is { Own.HasChangedRows: true })
                tables.Add((relation, table));
        }
        var unqueried = decoded.Select(table => table.Changes.Relation!.Oid).Concat(_followed).ToHashSet();
        unqueried.ExceptWith(tables.Select(table => table.Relation.Oid));
        var names = database.Relations.IntersectBy(unqueried, table => table.Oid).Select(NameOf);
        export.Directory.WriteList($"only-in-script.{side.Name}", names);
        if (_hasHistory)
            await ReadForkAsync(tables, cancellation);
        await WriteAsync(writer, decoder, tables, decoded, cancellation);
        var catalogs = await UnappliedReader.ReadAsync(side, writer?.Migrations.Catalog ?? new(), cancellation);
        export.Unapplied.AddRange(catalogs.Unapplied);
        writer?.Finish(database, await side.Session.ReadSequencesAsync(), hasDefinitions, catalogs);
    }

    static string NameOf(CatalogRelation table) => $"{table.Schema}.{table.Name}";

    /// <summary>Queries show all rows that are left of such a table, also of types that the decoder lacks.</summary>
    static bool IsNewAndTruncated(TableHistory table) =>
        table is { IsNew: true, DroppedBy: null, Obstacle: null, Files: [.., { Origin: FileOrigin.Truncated }] };

    /// <summary>Queries show only the last version of a row. The others always come from the WAL.</summary>
    async Task WriteAsync(
        TransactionFileWriter? writer,
        TableDecoder decoder,
        List<(CatalogRelation Relation, ForkTable Table)> queried,
        List<ExportedTable> decoded,
        CancellationToken cancellation
    )
    {
        var versions = writer is null
            ? null
            : await ReadVersionsAsync(decoder, queried.Select(one => one.Table.Own), decoded, cancellation);
        foreach (var (relation, table) in queried)
            await ExportAsync(_followed.Contains(relation.Oid) ? null : writer, relation, table, versions);
        if (writer is null)
            return;
        var written = queried.Select(one => one.Table.Own).Concat(decoded).Select(table => table.Changes.Relation!.Oid);
        foreach (
            var table in side.ListTransientTables()
                .ExceptBy([.. written, .. _followed], one => one.Oid)
                .Where(one => one.IsReadable)
        )
        {
            var rows = await RowSource.OpenAsync(side.Session, table, mayLock: false);
            decoded.Add(new(side, TableChanges.Of(table, TableChangeKind.Kept, null), rows));
        }
        if (decoded is not [])
            await decoder.WriteAsync(side, writer, decoded, cancellation);
    }

    /// <summary>If the versions do not fit into memory, the decoder takes the tables that it can read.</summary>
    async Task<RowVersions?> ReadVersionsAsync(
        TableDecoder decoder,
        IEnumerable<ExportedTable> queried,
        List<ExportedTable> decoded,
        CancellationToken cancellation
    )
    {
        var tables = queried
            .Where(table => IsMerged(table.Changes.Relation!) && table.ListVersionedRows().Any())
            .ToList();
        if (tables is [])
            return null;
        await ReadAsync();
        if (decoder.Versions.NeededBytes <= decoder.BytesMax)
            return decoder.Versions;
        foreach (var table in tables.FindAll(table => table.Changes is { Kind: TableChangeKind.Kept, Rows: not null }))
        {
            if (!await decoder.ReadAsync(table, cancellation).AllAsync(row => row.IsComplete, cancellation))
                continue;
            tables.Remove(table);
            decoded.Add(table);
            _followed.Add(table.Changes.Relation!.Oid);
        }
        await ReadAsync();
        return decoder.Versions;

        Task ReadAsync() =>
            decoder.Versions.ReadAsync(
                side,
                tables.SelectMany(table => table.ListVersionedRows()),
                decoder.BytesMax,
                [],
                cancellation
            );
    }

    /// <summary>Checks whether the queried rows of a table are written for the merge.</summary>
    bool IsMerged(CatalogRelation table) =>
        table is { Schema: not "pg_catalog", IsBookkeeping: false } && !_followed.Contains(table.Oid);

    async Task<bool> NeedsDecodingAsync(CatalogRelation relation, TableChanges changes) =>
        !_followed.Contains(relation.Oid)
        && changes is { Kind: TableChangeKind.Kept, Rows: not null }
        && relation is { Schema: not "pg_catalog", IsBookkeeping: false, IsReadable: true }
        && !await CanQueryAsync(relation);

    /// <summary>False under a lock or row security, and if a query could run a function of another role.</summary>
    async Task<bool> CanQueryAsync(CatalogRelation table) =>
        table.ForeignFunction is null && await side.Session.CanQueryAsync(table);

    /// <summary>No query shows the rows of a former file, or the values of a dropped column.</summary>
    async ValueTask<bool> NeedsDecodingAsync(
        TableHistory table,
        RedefinedTables decoder,
        CancellationToken cancellation
    ) =>
        (table.HasLeftFile && (!IsNewAndTruncated(table) || await decoder.CanDecodeAsync(table, cancellation)))
        || (table.Exported.Any(column => column.IsDropped) && await decoder.CanDecodeAsync(table, cancellation))
        || side.Database.Relations.FirstOrDefault(one => one.Oid == table.Relation.Oid) is not { } present
        || !await CanQueryAsync(present);

    /// <summary>Decodes the redefined tables that queries cannot read. Returns the database with their files.</summary>
    async Task<CatalogDatabase> FollowCatalogAsync(
        TransactionFileWriter writer,
        TableDecoder decoder,
        CancellationToken cancellation
    )
    {
        if (!side.Log.Files.Keys.Any(file => file.Database == side.Database.Oid))
            return side.Database;
        var values = await TypeReader.ReadAsync(side.Session.ReadAsync, cancellation);
        decoder.Use(side, values);
        if (await new ForkCatalog(side, newest: null).FollowAsync(values, cancellation) is not { } catalog)
            return side.Database;
        writer.Migrations.Catalog = catalog;
        var extended = side with { Database = catalog.Extend(side.Database) };
        var redefined = new RedefinedTables(extended, writer, decoder, export.Gaps);
        var tables = await catalog
            .Redefined.ToAsyncEnumerable()
            .Where((table, stop) => NeedsDecodingAsync(table, redefined, stop))
            .ToListAsync(cancellation);
        _followed.UnionWith(tables.Select(table => table.Relation.Oid));
        foreach (var queried in catalog.Redefined.Where(table => !_followed.Contains(table.Relation.Oid)))
        foreach (var former in queried.Files.SkipLast(1))
            writer.Migrations.Discard(former.File, queried.Files[^1].Transaction);
        await redefined.WriteAsync(tables, cancellation);
        return extended.Database;
    }

    void HoldUnmerged(TransactionFileWriter? writer, CatalogRelation relation, TableChanges changes, string? obstacle)
    {
        if (obstacle is { })
            Fail(
                writer,
                relation,
                changes,
                new(
                    GapKind.UnreadTable,
                    side.SubjectOf(NameOf(relation)),
                    $"Rows of {NameOf(relation)} were not exported, because {obstacle}."
                )
            );
        else if (changes.Kind is TableChangeKind.Truncated)
            writer?.Hold(relation.File, $"changed {NameOf(relation)}, which was truncated");
        else if (relation.Schema == "pg_catalog")
            writer?.Hold(relation.File, $"changed {NameOf(relation)}, which has large objects");
    }

    /// <summary>Returns null if the transactions are not all known.</summary>
    TransactionFileWriter? BeginWriter()
    {
        if (!_hasHistory || side.Log.IsFull)
        {
            export.Gaps.Add(
                new(
                    GapKind.NoScript,
                    side.Name,
                    _hasHistory
                        ? $"{side.Name} cannot be merged, because it has committed more than "
                            + $"{side.Log.Transactions.Count} transactions. Its rows are in the files of the tables."
                        : $"The export of {side.Name} has only new values, as CSV and JSON. Deleted rows, old "
                            + "values and a merge need all of its WAL since the fork."
                )
            );
            return null;
        }
        return new TransactionFileWriter(export.Directory, side);
    }

    async Task<(ForkTable? Table, string? Obstacle)> OpenAsync(CatalogRelation relation, TableChanges changes)
    {
        RowSource? rows = null;
        var obstacle =
            FindObstacle(changes)
            ?? await DatabaseSession.TryReadTableAsync(
                side.Session,
                null,
                async () => rows = await RowSource.OpenAsync(side.Session, relation)
            );
        return (rows is null ? null : new ForkTable(new(side, changes, rows), rows, export.Fork), obstacle);
    }

    /// <summary>Reads the WAL again for all tables at once. That of the other side is the last resort.</summary>
    async Task ReadForkAsync(List<(CatalogRelation Relation, ForkTable Table)> tables, CancellationToken cancellation)
    {
        var others = (other?.Database.Relations ?? []).Where(relation => relation.IsTable).ToArray();
        var byOid = others.ToDictionary(relation => relation.Oid);
        var byName = others.ToDictionary(relation => (relation.Schema, relation.Name));
        foreach (var (relation, table) in tables)
        {
            // Both sides give the same OIDs to different new tables.
            var counterpart =
                table.Own.Changes.Kind is TableChangeKind.Created
                    ? byName.GetValueOrDefault((relation.Schema, relation.Name))
                    : byOid.GetValueOrDefault(relation.Oid);
            await table.PrepareAsync(other, counterpart, export.IsCompared);
        }
        var all = tables.ConvertAll(one => one.Table);
        await export.Fork.ReadAsync(
            side,
            [.. all.SelectMany(table => table.Decoded, (table, origin) => (table.Own, origin))],
            cancellation
        );
        if (
            other is { }
            && all.FindAll(table => table.FindIncomplete().Any()) is [_, ..] incomplete
            && await other.Wal.TryReadAllAsync(side.Wal.Changes.Fork, other.Session, cancellation)
        )
            await export.Fork.ReadAsync(
                other,
                [.. incomplete.SelectMany(table => table.UseWalOf(other))],
                cancellation
            );
    }

    async Task ExportAsync(
        TransactionFileWriter? writer,
        CatalogRelation relation,
        ForkTable table,
        RowVersions? versions
    )
    {
        var name = NameOf(relation);
        var conflicts = Conflicts.GetValueOrDefault(relation.Oid) ?? new(export.Directory.ReserveName(name), [], []);
        var exporter = new TableExporter(
            export.Directory,
            name,
            table,
            conflicts,
            IsMerged(relation) ? writer : null,
            versions
        );
        var error = await DatabaseSession.TryReadTableAsync(
            side.Session,
            other?.Session,
            () => _hasHistory ? exporter.ExportAsync(withCsv: side.Log.IsFull) : exporter.ExportNewValuesAsync()
        );
        export.Gaps.AddRange(exporter.FindGaps());
        var problem = error is { }
            ? new(
                GapKind.PartlyReadTable,
                side.SubjectOf(name),
                $"Rows of {name} were not exported completely: {error}."
            )
            : exporter.Missing;
        if (problem is { })
            Fail(writer, relation, table.Own.Changes, problem);
    }

    void Fail(TransactionFileWriter? writer, CatalogRelation table, TableChanges changes, Gap gap)
    {
        export.Gaps.Add(gap);
        writer?.Hold(table.File, $"changed {NameOf(table)}, which was not exported");
        if (changes.Inserted + changes.Updated > 0 || !changes.HasPositions)
            writer?.HoldReferences(table);
    }
}
