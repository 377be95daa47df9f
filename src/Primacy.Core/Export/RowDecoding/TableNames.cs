using Primacy.Wal;

namespace Primacy.Export.RowDecoding;

/// <summary>The names of a database's tables by their files: from a server, and from WAL for former files.</summary>
/// <param name="layouts">The columns of the catalogs whose rows are read, by their OIDs.</param>
internal sealed class TableNames(
    string database,
    Dictionary<uint, string> schemas,
    Dictionary<uint, List<StoredColumn>> layouts
)
{
    readonly Dictionary<uint, uint> _relationsByFile = [];
    readonly Dictionary<uint, string> _tables = [];

    public string Database => database;

    /// <param name="name">Null unless the relation is a table.</param>
    public void Add(uint oid, uint file, uint schema, string? name)
    {
        _relationsByFile[file] = oid;
        if (name is not null && !CatalogFiles.IsInitial(oid))
            _tables[oid] = schemas.TryGetValue(schema, out var prefix) ? $"{prefix}.{name}" : name;
    }

    /// <summary>Adds a row of pg_class. A rewrite passes a table's files through a relation of its own.</summary>
    public void Add(StoredCatalogRow row)
    {
        if (row.GetText("relpersistence") is "p" && row.GetNumber("relrewrite") == 0)
            Add(
                row.Oid,
                row.GetNumber("relfilenode"),
                row.GetNumber("relnamespace"),
                row.GetText("relkind") is "r" ? row.GetText("relname") : null
            );
    }

    /// <summary>Returns the OID of a file's relation. The first file of a relation has that number.</summary>
    public uint FindRelation(uint file) => _relationsByFile.GetValueOrDefault(file, file);

    /// <summary>Returns null for other files than those of the catalogs whose rows are read.</summary>
    public List<StoredColumn>? FindLayout(uint file) => layouts.GetValueOrDefault(FindRelation(file));

    /// <summary>Returns null unless the relation is a logged table of an application.</summary>
    public string? FindTable(uint oid) => _tables.GetValueOrDefault(oid);

    /// <summary>Returns null if a file is known not to be that of such a table.</summary>
    public string? DescribeFile(uint file) =>
        FindTable(FindRelation(file))
        ?? (_relationsByFile.ContainsKey(file) ? null : $"the relation with the file {file}");
}
