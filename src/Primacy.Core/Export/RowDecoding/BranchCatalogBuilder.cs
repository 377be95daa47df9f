using Primacy.Export.RowComparison;
using Primacy.Topology;
using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>
/// Derives the definitions of a branch. A row of a catalog that the branch has changed is taken from its WAL, in all
/// versions, so that it does not matter whether the server has repeated a migration. The server supplies the others.
/// </summary>
internal sealed class BranchCatalogBuilder(
    CatalogHistory history,
    ServerCatalog server,
    BranchChanges changes,
    BranchTypes types
)
{
    const uint HeapMethod = 2;
    const string OtherColumns = "may have had other columns";

    readonly Dictionary<uint, CatalogRelation> _relations = server.Database.Relations.ToDictionary(one => one.Oid);

    readonly Dictionary<uint, CatalogRowHistory> _schemas = history.Schemas.ToDictionary(one => one.Last.Oid);

    /// <summary>The history of merges and repmgr's tables are not the work of an application.</summary>
    readonly HashSet<string> _ignoredSchemas =
    [
        "primacy_merge",
        .. server.Database.Relations.Where(one => one.IsOfRepmgr).Select(one => one.Schema),
    ];

    IEnumerable<CatalogRowHistory> Entries => history.Relations.SelectMany(entries => entries);

    public BranchCatalog Build()
    {
        var formerNames = Entries
            .Where(entry => !entry.IsNew)
            .ToLookup(entry => NameOf(entry.First), entry => (uint?)entry.First.Oid);
        var tables = Entries
            .Where(IsLoggedTable)
            .Select(entry => Follow(entry, formerNames))
            .Concat(FollowColumnsOnly())
            .Where(table => !CatalogFiles.IsInitial(table.Relation.Oid))
            .Where(table => !_ignoredSchemas.Contains(table.Relation.Schema))
            .ToDictionary(table => table.Relation.Oid);
        var named = Entries.SelectMany(entry => entry.Versions).Select(version => FileOf(version.Row));
        var toast = tables.Keys.SelectMany(ListToast).Distinct().ToList();
        var views = Entries.Where(IsView).SelectMany(ListNewFiles).ToList();
        var gone = changes
            .Files.Values.Where(file => file is { IsCreated: true, RemovedAt: not null })
            .Select(file => file.Id)
            .Where(file => file.Database == server.Database.Oid)
            .Except(named)
            .ToList();
        return new()
        {
            Tables = tables,
            Toast = toast,
            Transient = [.. gone.Union(views)],
            Discarded = [.. ListRemovals(gone.Except(views).Except(toast.Select(one => one.File)))],
            Labels =
            [
                .. from label in history.Labels
                where !label.IsNew
                select (label.Last.Oid, types.ReadName(label.Last, "enumlabel")),
            ],
            Sequences =
            [
                .. from entry in Entries
                where entry.DeletedBy is null && entry.Last.GetText("relkind") is "S"
                select Describe(entry.Last),
            ],
        };
    }

    static bool IsLogged(CatalogVersion version) => version.Row.GetText("relpersistence") is "p";

    static bool IsLoggedTable(CatalogRowHistory entry) =>
        entry.Last.GetText("relkind") is "r" && entry.Versions.Any(IsLogged);

    static TableHistory CheckColumns(TableHistory table)
    {
        var isKnown =
            table.Columns.Count >= table.CertainColumns
            && table.Columns.All(column => column.Versions.All(version => version.IsKnown))
            && table.Exported.CountBy(table.NameOf).All(name => name.Value == 1);
        return isKnown ? table : table with { Obstacle = OtherColumns };
    }

    /// <summary>The rows of a rewritten file last as long as the files that its rewrite has created.</summary>
    IEnumerable<(RelationFile File, int RemovedBy)> ListRemovals(IEnumerable<RelationFile> gone)
    {
        var endOfCopies = new Dictionary<Lsn, int>();
        foreach (var file in gone.Select(id => changes.Files[id]).OrderByDescending(file => file.RemovedBy))
        {
            if (file is not { RemovedAt: { } at, RemovedBy: { } remover })
                continue;
            var last = endOfCopies.GetValueOrDefault(at, remover);
            if (file is { Content: FileContent.NewRelation, CreatedAt: { } created })
                endOfCopies.TryAdd(created, last);
            yield return (file.Id, remover);
            if (last != remover)
                yield return (file.Id, last);
        }
    }

    (string Schema, string Name) NameOf(StoredCatalogRow row)
    {
        var oid = row.GetNumber("relnamespace");
        var schema = _schemas.TryGetValue(oid, out var changed)
            ? types.ReadName(changed.Last, "nspname")
            : server.Schemas.GetValueOrDefault(oid);
        return (schema ?? $"OID {oid}", types.ReadName(row, "relname") ?? $"OID {row.Oid}");
    }

    /// <summary>Checks for the former name of a renamed schema, whose tables may still have it on the server.</summary>
    bool IsFormerSchema(string name) =>
        _schemas.Values.Any(schema =>
            schema.First.Differs(schema.Last, "nspname") && types.ReadName(schema.First, "nspname") == name
        );

    RelationFile FileOf(StoredCatalogRow row) =>
        new(
            row.GetNumber("reltablespace") is not 0 and var own
                ? own
                : _relations[CatalogFiles.Relations].File.Tablespace,
            server.Database.Oid,
            row.GetNumber("relfilenode")
        );

    CatalogRelation Describe(StoredCatalogRow row)
    {
        var (schema, name) = NameOf(row);
        return new(row.Oid, schema, name, IsTable: row.GetText("relkind") is "r", FileOf(row));
    }

    bool IsView(CatalogRowHistory entry) =>
        entry.Last.GetText("relkind") is "m" && !_ignoredSchemas.Contains(NameOf(entry.Last).Schema);

    IEnumerable<RelationFile> ListNewFiles(CatalogRowHistory entry) =>
        entry
            .Versions.Select(version => FileOf(version.Row))
            .Concat(ListToast(entry.Last.Oid).Select(toast => toast.File))
            .Where(file => changes.Files.GetValueOrDefault(file) is { IsCreated: true });

    /// <summary>A TOAST table between two rewrites has no row left, but its first file has its OID.</summary>
    IEnumerable<CatalogRelation> ListToast(uint table)
    {
        var rows = history.Relations[table].SelectMany(entry => entry.Versions).Select(version => version.Row);
        foreach (var row in rows.DistinctBy(row => row.GetNumber("reltoastrelid")))
        {
            var oid = row.GetNumber("reltoastrelid");
            var first = FileOf(row) with { Number = oid };
            if (changes.Files.GetValueOrDefault(first) is { IsCreated: true })
                yield return new(oid, "pg_toast", $"pg_toast_{table}", IsTable: false, first);
            foreach (var version in history.Relations[oid].SelectMany(entry => entry.Versions))
                yield return Describe(version.Row);
        }
    }

    TableHistory Follow(CatalogRowHistory entry, ILookup<(string Schema, string Name), uint?> formerNames)
    {
        var known = entry.IsNew ? null : server.Tables.GetValueOrDefault(entry.Last.Oid);
        var files = ListFiles(entry);
        var relation = Describe(entry.Last) with
        {
            File = files[0].File,
            IsReadable = server.Roles is null || (known?.IsReadable ?? server.Roles.Overlaps(entry.Last.ListReaders())),
        };
        var count = entry.Last.GetSmallNumber("relnatts");
        var hasAllRows =
            entry.Versions.All(version => IsLogged(version) && version.Row.GetNumber("relam") == HeapMethod)
            && files.TrueForAll(file => file.Origin is not FileOrigin.Unknown);
        return CheckColumns(
            new(relation, files, [.. ListColumns(relation, known, count)])
            {
                DroppedBy = entry.DeletedBy,
                RenamedFrom = NameOf(entry.First) == NameOf(entry.Last) ? null : Describe(entry.First),
                Namesake = entry.IsNew ? formerNames[NameOf(entry.Last)].FirstOrDefault() : null,
                CertainColumns = count,
                Obstacle =
                    !hasAllRows ? "has had rows that the WAL does not show"
                    : entry.IsNew && IsFormerSchema(relation.Schema) ? "is in a schema that has replaced another one"
                    : null,
            }
        );
    }

    /// <summary>Renaming or dropping a column leaves the row in pg_class, and so the file, as it is.</summary>
    IEnumerable<TableHistory> FollowColumnsOnly()
    {
        foreach (var columns in history.Columns.Where(columns => !history.Relations.Contains(columns.Key)))
        {
            if (
                _relations.GetValueOrDefault(columns.Key) is not { IsTable: true } relation
                || !server.Tables.TryGetValue(columns.Key, out var known)
            )
                continue;
            yield return CheckColumns(
                new(
                    relation with
                    {
                        IsReadable = server.Roles is null || known.IsReadable,
                    },
                    [new(relation.File, FileOrigin.First, CatalogVersion.AtFork, default, 0)],
                    [.. ListColumns(relation, known, known.Columns.Count)]
                )
                {
                    CertainColumns = Math.Max(
                        known.CertainColumns,
                        columns.Max(one => one.Last.GetSmallNumber("attnum"))
                    ),
                }
            );
        }
    }

    List<TableFile> ListFiles(CatalogRowHistory entry)
    {
        List<TableFile> files = [];
        var generation = 0;
        foreach (var version in entry.Versions.DistinctBy(version => FileOf(version.Row)))
        {
            var file = FileOf(version.Row);
            var origin = files is [] ? FileOrigin.First : FindOrigin(file, version.Transaction);
            if (origin is FileOrigin.Truncated)
                generation++;
            files.Add(new(file, origin, version.Transaction, version.At, generation));
        }
        return files;
    }

    /// <summary>pg_repack swaps in a file that earlier transactions have filled, by rules that WAL lacks.</summary>
    FileOrigin FindOrigin(RelationFile file, int transaction)
    {
        var rows = changes.Log!.Files.GetValueOrDefault(file);
        return changes.Files.GetValueOrDefault(file) switch
        {
            _ when rows?.Transactions[0] < transaction => FileOrigin.Unknown,
            { Content: FileContent.Emptied, HasCopiedPages: false } => FileOrigin.Truncated,
            { WasEmptiedInPlace: true } => FileOrigin.Unknown,
            { HasCopiedPages: true } => FileOrigin.Copied,
            { Content: FileContent.NewRelation } when rows is not { Deleted.Count: > 0 } => FileOrigin.Converted,
            _ => FileOrigin.Unknown,
        };
    }

    /// <summary>Ends before an unknown column. Only a rewrite lets the server change how a column is stored.</summary>
    IEnumerable<ColumnHistory> ListColumns(CatalogRelation table, ServerTable? known, int count)
    {
        var changed = history.Columns[table.Oid].ToLookup(column => column.Last.GetSmallNumber("attnum") - 1);
        var isRewritten = known?.File != table.File.Number;
        var hasWholeKey = known?.Columns.Skip(count).Any(column => column.IsKey) is false;
        for (var i = 0; i < count; i++)
        {
            var column = known?.Columns.ElementAtOrDefault(i);
            var isKey = hasWholeKey && column is { IsKey: true };
            if (changed[i].FirstOrDefault() is { } row)
                yield return new(i, [.. row.Versions.Select(types.ReadColumn)], isKey);
            else if (column is not null && (column.IsUnchanged || !isRewritten))
                yield return new(i, [column.Version], isKey);
            else
                yield break;
        }
    }
}
