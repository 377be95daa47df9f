using System.Text.RegularExpressions;
using Primacy.Export.RowComparison;

namespace Primacy.Export.RowDecoding;

/// <summary>The net change of a row of a system catalog since the fork.</summary>
/// <param name="Old">Null if the row is new, or if the WAL does not have it.</param>
/// <param name="New">Null if the row is deleted, or if the WAL does not have it.</param>
internal sealed record CatalogChange(
    CatalogRelation Table,
    RowOperation Operation,
    StoredCatalogRow? Old,
    StoredCatalogRow? New
)
{
    public StoredCatalog Catalog { get; } = StoredCatalog.Find(Table.Name)!;

    /// <summary>A dropped column keeps its row, but not its name.</summary>
    public bool IsDrop => Operation is RowOperation.Delete || New?.IsTrue("attisdropped") is true;

    public StoredCatalogRow? Row => IsDrop ? Old : New ?? Old;

    public uint Oid => Row?.Oid ?? 0;

    public uint Schema => Row?.GetNumber(Catalog.SchemaColumn) ?? 0;

    public uint Parent => Row?.GetNumber(Catalog.ParentColumn) ?? 0;

    /// <summary>The number of the last transaction that changed the row.</summary>
    public int Transaction { get; init; }

    /// <summary>The share of each transaction, if there were several and their versions are known.</summary>
    public EquatableArray<CatalogChange> Steps { get; init; }
}

/// <summary>A change in codes, and in words such as "created column paid of public.orders".</summary>
/// <param name="Transaction">The number of the transaction that made it.</param>
internal sealed record DescribedChange(DdlKind Kind, string Text, int Transaction)
{
    public bool IsShared { get; init; }
}

/// <summary>
/// Describes the changed rows of a database's catalogs in words. It leaves out temporary objects, maintenance, and what
/// comes and goes with another object, such as the columns of a new table and the functions of an extension.
/// </summary>
internal sealed partial class CatalogChanges
{
    readonly IReadOnlyList<CatalogChange> _changes;
    readonly Dictionary<uint, string> _names;
    readonly HashSet<uint> _createdOrDropped = [];
    readonly HashSet<uint> _internal = [];
    readonly Dictionary<uint, BranchFile> _newFiles;
    readonly RebuiltIndexes _rebuilt;

    /// <param name="names">The names of schemas and parents on a server. Those in the WAL replace them.</param>
    /// <param name="newFiles">The files that the branch has created in the database.</param>
    public CatalogChanges(
        IReadOnlyList<CatalogChange> changes,
        Dictionary<uint, string> names,
        IEnumerable<BranchFile> newFiles
    )
    {
        _changes = changes;
        _names = new(names);
        _newFiles = newFiles.DistinctBy(file => file.Id.Number).ToDictionary(file => file.Id.Number);
        _rebuilt = new(changes);
        // Schemas come first, because they are a part of other names.
        foreach (var change in changes.OrderBy(one => one.Schema != 0))
        {
            if (change.Row is not { } row)
                continue;
            if (row.GetText("deptype") is "i" or "e" && row.GetNumber("objsubid") == 0)
                _internal.Add(row.GetNumber("objid"));
            if (row.Oid == 0 || change.Table.Name is StoredCatalog.LargeObjects)
                continue;
            if (change.Operation is not RowOperation.Update)
                _createdOrDropped.Add(row.Oid);
            if (change.Catalog.NameColumn is not null)
                _names[row.Oid] = QualifiedName(change, row);
        }
    }

    /// <summary>Describes the net changes, once for each transaction that has a share in them.</summary>
    public IEnumerable<DescribedChange> Describe() =>
        from change in _changes
        where change.Table.Name is not StoredCatalog.Dependencies && !IsImplied(change)
        from one in Describe(change)
        from step in FindSteps(change, one.Kind.Action)
        select new DescribedChange(one.Kind with { IsManaged = IsManaged(change) }, one.Text, step.Transaction)
        {
            IsShared = change.Table.IsShared,
        };

    /// <summary>Checks for the qualified name of an object that TimescaleDB manages, such as a chunk.</summary>
    public static bool IsManaged(string name) => ManagedName().IsMatch(name);

    /// <summary>Checks whether a transaction has defined only such objects, as an insert into a new chunk.</summary>
    public bool AreManaged(IReadOnlyList<CatalogChange> changes) =>
        changes.Any(IsManaged)
        && changes.All(one => IsManaged(one) || !IsLasting(one) || _internal.Contains(one.Oid) || !Describe(one).Any());

    /// <summary>Checks for a change that outlasts its session. Dependencies only accompany other changes.</summary>
    public bool IsLasting(CatalogChange change) =>
        change.Table.Name is not StoredCatalog.Dependencies
        && !IsTemporaryOrToast(change.Oid)
        && !IsTemporaryOrToast((change.Row ?? change.New)?.GetNumber(change.Catalog.ParentColumn) ?? 0);

    [GeneratedRegex(@"^_timescaledb_[a-z]+\.|\._hyper_[0-9]+_[0-9]+_chunk")]
    private static partial Regex ManagedName();

    bool IsManaged(CatalogChange change) =>
        IsManaged(NameOf(change.Oid))
        || IsManaged(NameOf((change.Row ?? change.New)?.GetNumber(change.Catalog.ParentColumn) ?? 0));

    /// <summary>Returns the steps with an action. The name of the object may have changed since.</summary>
    IEnumerable<CatalogChange> FindSteps(CatalogChange change, DdlAction action) =>
        change.Steps.Where(step => Describe(step).Any(own => AreAlike(own.Kind.Action, action))).DefaultIfEmpty(change);

    static bool AreAlike(DdlAction one, DdlAction other) => one == other || (MayTruncate(one) && MayTruncate(other));

    static bool MayTruncate(DdlAction action) => action is DdlAction.Truncated or DdlAction.TruncatedOrRewrote;

    IEnumerable<(DdlKind Kind, string Text)> Describe(CatalogChange change) =>
        change switch
        {
            { Table.Name: StoredCatalog.Databases, Old: { } old, New: { } row } =>
                from one in DatabaseOptions.DescribeDatabase(old, row)
                select (new DdlKind(one.Action, change.Catalog.Type), one.Text),
            { Table.Name: StoredCatalog.Settings, Row: not null } => from text in DatabaseOptions.DescribeSettings(
                change,
                NameOf
            )
            select (new DdlKind(DdlAction.Altered, change.Catalog.Type), text),
            _ when _rebuilt.IsUnchanged(change.Oid) => [],
            // The new index may be the result of a later REINDEX, so the drop names the transaction.
            _ when _rebuilt.Contains(change.Oid) => change.IsDrop
                ? [(new(DdlAction.Replaced, "index"), $"replaced index {NameOf(change.Oid)}")]
                : [],
            _ => DescribeObject(change),
        };

    IEnumerable<(DdlKind Kind, string Text)> DescribeObject(CatalogChange change)
    {
        if (change.Row is not { } row)
        {
            var text = $"changed an object in {change.Table.Name} whose name is not in the remaining WAL";
            yield return (new(DdlAction.Altered), text);
            yield break;
        }
        if (change.Table.Name is StoredCatalog.LargeObjects)
            yield return Describe(change, row, DdlAction.Wrote);
        else if (change.IsDrop)
            yield return Describe(change, row, DdlAction.Dropped);
        else if (change.Operation is RowOperation.Insert)
            yield return Describe(change, row, DdlAction.Created);
        else if (change is not { Old: { } old, New: not null })
            yield return Describe(change, row, DdlAction.Altered);
        else if (QualifiedName(change, old) != QualifiedName(change, row))
            yield return Describe(change, old, DdlAction.Renamed, $" to {QualifiedName(change, row)}");
        else if (row.Columns.Any(column => IsDefining(change, column) && row.Differs(old, column)))
            yield return Describe(change, row, DdlAction.Altered);

        var keepsFile = change.Old?.Differs(row, "relfilenode") is false;
        if (change.Operation is RowOperation.Update && !keepsFile && ExplainNewFile(row) is { } action)
            yield return Describe(change, row, action);
    }

    /// <summary>The words of an action are those of its name: "truncated or rewrote".</summary>
    (DdlKind Kind, string Text) Describe(CatalogChange change, StoredCatalogRow row, DdlAction action, string end = "")
    {
        var type = TypeOf(change, row);
        var table = type switch
        {
            DdlKind.TableType => QualifiedName(change, row),
            DdlKind.ColumnType => NameOf(change.Parent),
            _ => null,
        };
        var verb = action is DdlAction.TruncatedOrRewrote ? "truncated or rewrote" : $"{action}".ToLowerInvariant();
        return (new(action, type, table), $"{verb} {Subject(change, row)}{end}");
    }

    /// <summary>Returns why a relation has a new file; null if it has none, or only a copy as by VACUUM FULL.</summary>
    DdlAction? ExplainNewFile(StoredCatalogRow relation) =>
        (relation.GetText("relkind"), _newFiles.GetValueOrDefault(relation.GetNumber("relfilenode"))) switch
        {
            (_, null or { HasCopiedPages: true }) => null,
            ("r", { Content: FileContent.Emptied }) => DdlAction.Truncated,
            ("r", { InitialRows: > 0 }) => DdlAction.Rewrote,
            ("r", { Content: FileContent.Unknown }) => DdlAction.TruncatedOrRewrote,
            ("m", _) => DdlAction.Refreshed,
            ("S", _) => DdlAction.Altered,
            _ => null,
        };

    bool IsImplied(CatalogChange change)
    {
        if (change.Row is not { } row)
            // A column was added and dropped again.
            return change is { Operation: RowOperation.Insert, IsDrop: true };
        if (change.Table.Name is StoredCatalog.LargeObjects)
            return _createdOrDropped.Contains(change.Oid);
        var isTypeOfTableOrArray = row.GetNumber("typrelid") != 0 || row.GetNumber("typelem") != 0;
        // A composite type is listed by its row in pg_class, and a replaced view by its rule.
        var isInternal =
            _internal.Contains(change.Oid)
            && row.GetText("relkind") is not "c"
            && change.Table.Name is not "pg_rewrite";
        return isTypeOfTableOrArray
            || isInternal
            || _createdOrDropped.Contains(change.Parent)
            || IsTemporaryOrToast(change.Oid)
            || IsTemporaryOrToast(change.Parent);
    }

    bool IsTemporaryOrToast(uint oid) =>
        _names.TryGetValue(oid, out var name)
        && (
            name.StartsWith("pg_temp_", StringComparison.Ordinal)
            || name.StartsWith("pg_toast", StringComparison.Ordinal)
        );

    /// <summary>Maintenance changes the other columns.</summary>
    static bool IsDefining(CatalogChange change, string column) =>
        change.Table.Name switch
        {
            StoredCatalog.Relations => column
                is "relowner"
                    or "relacl"
                    or "reloptions"
                    or "reltablespace"
                    or "relam"
                    or "relpartbound"
                    or "relpersistence"
                    or "relreplident"
                    or "relrowsecurity"
                    or "relforcerowsecurity",
            StoredCatalog.Indexes => column is "indisreplident",
            _ => column is not ("conindid" or "tgconstrindid"),
        };

    static string TypeOf(CatalogChange change, StoredCatalogRow row) =>
        row.GetText("relkind") switch
        {
            "i" or "I" => "index",
            "S" => "sequence",
            "v" => "view",
            "m" => "materialized view",
            "c" => "type",
            _ => change.Catalog.Type,
        };

    string Subject(CatalogChange change, StoredCatalogRow row)
    {
        var type = TypeOf(change, row);
        var parent = change.Parent == 0 ? "" : $" of {NameOf(change.Parent)}";
        if (change.Catalog.NameColumn is not null)
            return $"{type} {QualifiedName(change, row)}{parent}";
        return change.Parent == 0 ? $"{type} {row.Oid}" : $"{type}{parent}";
    }

    string QualifiedName(CatalogChange change, StoredCatalogRow row)
    {
        var name = row.GetText(change.Catalog.NameColumn);
        return row.GetNumber(change.Catalog.SchemaColumn) is not 0 and var schema ? $"{NameOf(schema)}.{name}" : name;
    }

    public string NameOf(uint oid) => _names.GetValueOrDefault(oid) ?? $"OID {oid}";
}
