using System.Text.RegularExpressions;
using Primacy.RowComparison;

namespace Primacy.RowDecoding;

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

/// <summary>A change in words, such as "created column paid of public.orders".</summary>
/// <param name="Transaction">The number of the transaction that made it.</param>
internal sealed record DescribedChange(string Text, int Transaction)
{
    public bool IsShared { get; init; }

    /// <summary>True if TimescaleDB manages the object. Repeating its change by hand can destroy rows.</summary>
    public bool IsManaged { get; init; }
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
        from text in Describe(change)
        from step in FindSteps(change, text)
        select new DescribedChange(text, step.Transaction)
        {
            IsShared = change.Table.IsShared,
            IsManaged = IsManaged(change),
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

    /// <summary>Returns the steps with the verb of a text. The name of the object may have changed since.</summary>
    IEnumerable<CatalogChange> FindSteps(CatalogChange change, string text) =>
        change
            .Steps.Where(step => Describe(step).Any(own => own.Split(' ')[0] == text.Split(' ')[0]))
            .DefaultIfEmpty(change);

    IEnumerable<string> Describe(CatalogChange change) =>
        change switch
        {
            { Table.Name: StoredCatalog.Databases, Old: { } old, New: { } row } => DatabaseOptions.DescribeDatabase(
                old,
                row
            ),
            { Table.Name: StoredCatalog.Settings, Row: not null } => DatabaseOptions.DescribeSettings(change, NameOf),
            _ when _rebuilt.IsUnchanged(change.Oid) => [],
            // The new index may be the result of a later REINDEX, so the drop names the transaction.
            _ when _rebuilt.Contains(change.Oid) => change.IsDrop ? [$"replaced index {NameOf(change.Oid)}"] : [],
            _ => DescribeObject(change),
        };

    IEnumerable<string> DescribeObject(CatalogChange change)
    {
        if (change.Row is not { } row)
        {
            yield return $"changed an object in {change.Table.Name} whose name is not in the remaining WAL";
            yield break;
        }
        var subject = Subject(change, row);
        if (change.Table.Name is StoredCatalog.LargeObjects)
            yield return $"wrote {subject}";
        else if (change.IsDrop)
            yield return $"dropped {subject}";
        else if (change.Operation is RowOperation.Insert)
            yield return $"created {subject}";
        else if (change is not { Old: { } old, New: not null })
            yield return $"altered {subject}";
        else if (QualifiedName(change, old) != QualifiedName(change, row))
            yield return $"renamed {Subject(change, old)} to {QualifiedName(change, row)}";
        else if (row.Columns.Any(column => IsDefining(change, column) && row.Differs(old, column)))
            yield return $"altered {subject}";

        var keepsFile = change.Old?.Differs(row, "relfilenode") is false;
        if (change.Operation is RowOperation.Update && !keepsFile && DescribeNewFile(row) is { } verb)
            yield return $"{verb} {subject}";
    }

    /// <summary>Returns why a relation has a new file; null if it has none, or only a copy as by VACUUM FULL.</summary>
    string? DescribeNewFile(StoredCatalogRow relation) =>
        (relation.GetText("relkind"), _newFiles.GetValueOrDefault(relation.GetNumber("relfilenode"))) switch
        {
            (_, null or { HasCopiedPages: true }) => null,
            ("r", { Content: FileContent.Emptied }) => "truncated",
            ("r", { InitialRows: > 0 }) => "rewrote",
            ("r", { Content: FileContent.Unknown }) => "truncated or rewrote",
            ("m", _) => "refreshed",
            ("S", _) => "altered",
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

    string Subject(CatalogChange change, StoredCatalogRow row)
    {
        var type = row.GetText("relkind") switch
        {
            "i" or "I" => "index",
            "S" => "sequence",
            "v" => "view",
            "m" => "materialized view",
            "c" => "type",
            _ => change.Catalog.Type,
        };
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
