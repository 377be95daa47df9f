using Primacy.Export.RowComparison;
using Primacy.Export.RowDecoding;
using Primacy.Postgres;

namespace Primacy.Export.Writing;

/// <summary>
/// Lists what a side has done in a database that no merge applies. The rows of the catalogs come from its WAL, which
/// also has the names of dropped objects, and needs neither that server nor privileges on the catalogs.
/// </summary>
internal static class UnappliedReader
{
    /// <summary>Limits the memory for a table that is truncated all the time. Its last writer is named then.</summary>
    const int VersionsPerRowMax = 100;

    /// <summary>The content of large objects is left out.</summary>
    const string ColumnsSql = """
        SELECT attname::text, attlen::int4, CASE attalign WHEN 'd' THEN 8 WHEN 'i' THEN 4 WHEN 's' THEN 2 ELSE 1 END
          FROM pg_attribute WHERE attnum > 0 AND (attnum = 1 OR attrelid <> 'pg_largeobject'::regclass) AND attrelid =
        """;

    const string NamesSql = """
        SELECT DISTINCT ON (o.oid) o.oid::int8, concat(n.nspname || '.', o.name)
          FROM (SELECT oid, relname, relnamespace FROM pg_class
                UNION ALL SELECT oid, typname, typnamespace FROM pg_type
                UNION ALL SELECT oid, proname, pronamespace FROM pg_proc
                UNION ALL SELECT oid, cfgname, cfgnamespace FROM pg_ts_config
                UNION ALL SELECT oid, nspname, 0::oid FROM pg_namespace
                UNION ALL SELECT oid, datname, 0::oid FROM pg_database UNION ALL
                SELECT oid, rolname, 0::oid FROM pg_roles) AS o (oid, name, schema)
          LEFT JOIN pg_namespace AS n ON n.oid = o.schema
         WHERE o.oid = ANY
        """;

    public static async Task<CatalogEffects> ReadAsync(
        ExportedSide side,
        BranchCatalog followed,
        CancellationToken cancellation
    )
    {
        var changes = await ReadChangesAsync(side, cancellation);
        var byTransaction = changes.ToLookup(change => change.Transaction);
        if (changes is [])
            return new(Name(side, DescribeOtherChanges(side)), new(side), FindDefining(side, []));
        var oids = changes.SelectMany(one =>
            (uint[])
                [
                    one.Parent,
                    one.Schema,
                    one.Row?.GetNumber("setdatabase") ?? 0,
                    one.Old?.GetNumber(one.Catalog.SchemaColumn) ?? 0,
                ]
        );
        var names = await side
            .Session.ReadAsync($"{NamesSql} ('{{{string.Join(',', oids.Distinct())}}}'::oid[])")
            .ToDictionaryAsync(row => (uint)row.GetInt64(0), row => row.GetString(1), null, cancellation);
        var created = side.Wal.Changes.Files.Values.Where(file =>
            file.IsCreated && file.Id.Database == side.Database.Oid
        );
        var catalog = new CatalogChanges(changes, names, created);
        var merges = new LostMerges(side);
        await merges.ReadAsync(changes, catalog, cancellation);
        var defining = FindDefining(
            side,
            byTransaction
                .Where(one => one.Key != UncountedChanges.NoTransaction && one.Any(catalog.IsLasting))
                .Select(one => one.Key)
        );
        // A merge defines only its history, and rights that it takes back.
        if (defining.All(merges.Contains))
            catalog = new([.. byTransaction[UncountedChanges.NoTransaction]], names, []);
        var lines = catalog.Describe().Union(DescribeTruncations(followed)).Union(DescribeOtherChanges(side)).ToList();
        var unapplied = Name(side, lines.Where(line => !line.Kind.IsManaged));
        // The net changes do not show the purpose of a file that was replaced again, unless it was only a copy.
        var isMaintenance =
            unapplied.TrueForAll(change => change.Database is null)
            && !created.Any(file => file is { RemovedAt: not null, HasCopiedPages: false })
            && !byTransaction.Any(one => ChangesRolesAndDatabase(side, one));
        return new(unapplied, merges, defining)
        {
            IsMaintenance = isMaintenance,
            Managed = Name(side, lines.Where(line => line.Kind.IsManaged)),
            OnlyManaging =
            [
                .. from step in changes.SelectMany(change => change.Steps.DefaultIfEmpty(change))
                group step by step.Transaction into own
                where catalog.AreManaged([.. own])
                select own.Key,
            ],
        };
    }

    static bool ChangesRolesAndDatabase(ExportedSide side, IGrouping<int, CatalogChange> transaction) =>
        transaction.Key != UncountedChanges.NoTransaction
        && side.Log.Transactions[transaction.Key].Database == side.Database.Oid
        && transaction.Any(change => change.Table.IsShared);

    static List<UnappliedChange> Name(ExportedSide side, IEnumerable<DescribedChange> lines) =>
        [
            .. lines
                .OrderBy(line => line.Text, StringComparer.Ordinal)
                .Select(line => new UnappliedChange(
                    side.Wal.Instance,
                    line.IsShared ? null : side.Database.Name,
                    line.Kind,
                    HiddenCharacters.ReplaceWithSpaces(line.Text)
                )
                {
                    Transaction =
                        line.Transaction == UncountedChanges.NoTransaction
                            ? null
                            : side.Log.Transactions[line.Transaction].Id,
                }),
        ];

    /// <summary>The last file of a table does not show a truncation that a rewrite has followed.</summary>
    static IEnumerable<DescribedChange> DescribeTruncations(BranchCatalog followed) =>
        from table in followed.Tables.Values
        where table is { IsNew: false, DroppedBy: null }
        from file in table.Files
        where file.Origin is FileOrigin.Truncated
        let kind = new DdlKind(DdlAction.Truncated, DdlKind.TableType, table.Name)
        {
            IsManaged = CatalogChanges.IsManaged(table.Name),
        }
        select new DescribedChange(kind, $"truncated table {table.Name}", file.Transaction);

    /// <summary>Returns the changes that no catalog shows. A concurrent refresh keeps the view's file.</summary>
    static IEnumerable<DescribedChange> DescribeOtherChanges(ExportedSide side)
    {
        if (side.Wal.Changes.Uncounted.HasMessages)
            yield return new(
                new(DdlAction.Sent),
                "sent messages to logical consumers with pg_logical_emit_message",
                UncountedChanges.NoTransaction
            )
            {
                IsShared = true,
            };
        foreach (var view in side.Database.Relations.Where(one => one.IsView && side.Log.Files.ContainsKey(one.File)))
        {
            if (!side.Wal.Changes.Files[view.File].IsCreated)
                yield return new(
                    new(DdlAction.Refreshed, "materialized view"),
                    $"refreshed materialized view {view.Schema}.{view.Name}",
                    side.Log.Files[view.File].Transactions[^1]
                );
        }
    }

    /// <summary>Returns the layouts of catalogs, by their files.</summary>
    public static async Task<Dictionary<Wal.RelationFile, List<StoredColumn>>> ReadColumnsAsync(
        ExportedSide side,
        IEnumerable<CatalogRelation> catalogs,
        CancellationToken cancellation
    )
    {
        var columns = new Dictionary<Wal.RelationFile, List<StoredColumn>>();
        foreach (var table in catalogs.Distinct())
            columns[table.File] = await ReadColumnsAsync(side.Session.ReadAsync, table.Oid, cancellation);
        return columns;
    }

    public static ValueTask<List<StoredColumn>> ReadColumnsAsync(
        Func<string, IAsyncEnumerable<ResultRow>> query,
        uint catalog,
        CancellationToken cancellation = default
    ) =>
        query($"{ColumnsSql} {catalog} ORDER BY attnum")
            .Select(row => new StoredColumn(row.GetString(0), new("", row.GetInt32(1), row.GetInt32(2)), false))
            .ToListAsync(cancellation);

    /// <summary>Adds the writers of unread catalogs, unless ANALYZE or temporary tables write there.</summary>
    static HashSet<int> FindDefining(ExportedSide side, IEnumerable<int> known)
    {
        var others =
            from table in side.Database.Relations
            where table.Schema == "pg_catalog" && StoredCatalog.Find(table.Name) is null
            where
                table.Name is not ("pg_shdepend" or "pg_partitioned_table" or "pg_statistic" or "pg_statistic_ext_data")
            from transaction in side.Log.Files.GetValueOrDefault(table.File)?.Transactions ?? []
            select transaction;
        return side.Log.WithEarlierDefiners(known.Concat(others));
    }

    static async Task<List<CatalogChange>> ReadChangesAsync(ExportedSide side, CancellationToken cancellation)
    {
        var changed = side
            .Database.Relations.Where(table =>
                table.Schema == "pg_catalog" && StoredCatalog.Find(table.Name) is not null
            )
            .SelectMany(table => ListVersions(side, table))
            .ToList();
        var columns = await ReadColumnsAsync(side, changed.Select(row => row.Table), cancellation);
        var found = new Dictionary<RowVersion, StoredCatalogRow?>();
        var largeObjects = new Dictionary<uint, StoredCatalogRow>();
        var wanted = changed
            .SelectMany(row => row.Steps.Select(step => step.New).Append(row.Old).Append(row.New))
            .OfType<RowVersion>()
            .Distinct();
        await ForkValues.ReplayAsync(side, [.. wanted], Add, cancellation);
        foreach (var row in changed.Where(row => row.Transaction == UncountedChanges.NoTransaction))
        {
            if ((row.Old ?? row.New) is { } first && DatabaseOptions.IsOfClient(Read(row)))
                side.Wal.Changes.Uncounted.CountOption(first.At);
        }
        return [.. changed.Select(Read).Distinct()];

        CatalogChange Read(ChangedVersions row) =>
            new(row.Table, row.Operation, Find(row.Old), Find(row.New))
            {
                Transaction = row.Transaction,
                Steps = [.. row.Steps.Select(Read)],
            };

        void Add(RowVersion version, StoredRow stored)
        {
            var row = StoredCatalogRow.Split(stored.Bytes, columns[version.File]);
            // A large object has a row for every 2 kB, of which one is kept in memory.
            if (row is not null && row.GetNumber("loid") != 0 && !largeObjects.TryAdd(row.Oid, row))
                row = largeObjects[row.Oid];
            found[version] = row;
        }

        StoredCatalogRow? Find(RowVersion? version) => version is { } known ? found.GetValueOrDefault(known) : null;
    }

    static IEnumerable<ChangedVersions> ListVersions(ExportedSide side, CatalogRelation table)
    {
        var history = UncountedChanges.AreOptions(table.File)
            ? side.Wal.Changes.Uncounted.FindHistory(table.File, side.Log.Contains)
            : side.Log.Files.GetValueOrDefault(table.File);
        if (history is null)
            yield break;
        foreach (var (origin, row) in history.Deleted)
            yield return new(
                table,
                row.Transaction,
                RowOperation.Delete,
                new RowVersion(table.File, origin, row.First),
                null
            );
        foreach (var (at, row) in history.Present)
        {
            var present = new RowVersion(table.File, at, row.Last);
            ChangedVersions net =
                row.Origin == default
                    ? new(table, row.Transaction, RowOperation.Insert, null, present)
                    : new(
                        table,
                        row.Transaction,
                        RowOperation.Update,
                        new RowVersion(table.File, row.Origin, row.First),
                        present
                    );
            var versions = history.Revisions?.OfPresent(at).Where(one => one.Writer != one.Successor).ToList();
            yield return versions is { Count: > 0 and <= VersionsPerRowMax }
                ? net with
                {
                    Steps = [.. ListSteps(net, versions)],
                }
                : net;
        }
    }

    /// <summary>The last writer of a table's row in pg_class need not be the one that has truncated it.</summary>
    static IEnumerable<ChangedVersions> ListSteps(ChangedVersions net, List<ReplacedVersion> versions)
    {
        var rest = net;
        foreach (var version in versions)
        {
            var written = new RowVersion(net.Table.File, version.At, version.Written);
            yield return rest with
            {
                Transaction = version.Writer,
                New = written,
            };
            rest = net with { Operation = RowOperation.Update, Old = written };
        }
        yield return rest;
    }

    /// <summary>Where the WAL has a changed row as it was at the fork, and as it is now.</summary>
    sealed record ChangedVersions(
        CatalogRelation Table,
        int Transaction,
        RowOperation Operation,
        RowVersion? Old,
        RowVersion? New
    )
    {
        public IReadOnlyList<ChangedVersions> Steps { get; init; } = [];
    }
}

/// <summary>What the changes of a database's catalogs mean for its merge.</summary>
/// <param name="Defining">The numbers of the transactions that changed other than temporary objects.</param>
internal sealed record CatalogEffects(List<UnappliedChange> Unapplied, LostMerges Merges, HashSet<int> Defining)
{
    /// <summary>True if there is nothing to repeat, as after REINDEX. No transaction has to wait then.</summary>
    public bool IsMaintenance { get; init; }

    /// <summary>The changes of objects that TimescaleDB manages. They must not be repeated.</summary>
    public List<UnappliedChange> Managed { get; init; } = [];

    /// <summary>The numbers of the transactions that have defined only such objects.</summary>
    public HashSet<int> OnlyManaging { get; init; } = [];
}
