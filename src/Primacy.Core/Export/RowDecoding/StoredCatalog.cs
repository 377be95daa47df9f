using System.Buffers.Binary;
using System.Text;
using Primacy.Export.RowComparison;

namespace Primacy.Export.RowDecoding;

/// <summary>A system catalog, and the columns by which its stored rows name an object.</summary>
/// <param name="Type">The word for its objects.</param>
/// <param name="NameColumn">Null if the objects have no name.</param>
/// <param name="ParentColumn">The OID of the object that a row is a part of; null if there is none.</param>
/// <remarks>See https://www.postgresql.org/docs/current/catalogs-overview.html.</remarks>
internal sealed record StoredCatalog(
    string Type,
    string? NameColumn,
    string? SchemaColumn = null,
    string? ParentColumn = null
)
{
    public const string Relations = "pg_class";
    public const string Dependencies = "pg_depend";
    public const string Indexes = "pg_index";
    public const string Databases = "pg_database";
    public const string Settings = "pg_db_role_setting";
    public const string LargeObjects = "pg_largeobject";

    /// <summary>Returns null for other catalogs. Their rows accompany those of a listed one.</summary>
    public static StoredCatalog? Find(string name) => ByName.GetValueOrDefault(name);

    // Stryker disable once all: a static would keep the mutant alive for later tests (eng/check/mutate).
    static readonly Dictionary<string, StoredCatalog> ByName = new()
    {
        [Relations] = new(DdlKind.TableType, "relname", "relnamespace"),
        [Dependencies] = new("dependency", null),
        [LargeObjects] = new("large object", null),
        [Indexes] = new("options", null, ParentColumn: "indexrelid"),
        [Databases] = new("database", "datname"),
        [Settings] = new("settings", null, ParentColumn: "setrole"),
        ["pg_am"] = new("access method", "amname"),
        ["pg_amop"] = new("operator", null, ParentColumn: "amopfamily"),
        ["pg_amproc"] = new("support function", null, ParentColumn: "amprocfamily"),
        ["pg_attrdef"] = new("default value", null, ParentColumn: "adrelid"),
        ["pg_attribute"] = new(DdlKind.ColumnType, "attname", ParentColumn: "attrelid"),
        ["pg_auth_members"] = new("membership", null, ParentColumn: "member"),
        ["pg_authid"] = new("role", "rolname"),
        ["pg_cast"] = new("cast", null),
        ["pg_collation"] = new("collation", "collname", "collnamespace"),
        ["pg_constraint"] = new("constraint", "conname", ParentColumn: "conrelid"),
        ["pg_conversion"] = new("conversion", "conname", "connamespace"),
        ["pg_default_acl"] = new("default privileges", null, ParentColumn: "defaclrole"),
        ["pg_description"] = new("comment", null, ParentColumn: "objoid"),
        ["pg_enum"] = new("label", "enumlabel", ParentColumn: "enumtypid"),
        ["pg_event_trigger"] = new("event trigger", "evtname"),
        ["pg_extension"] = new("extension", "extname"),
        ["pg_foreign_data_wrapper"] = new("foreign-data wrapper", "fdwname"),
        ["pg_foreign_server"] = new("server", "srvname"),
        ["pg_foreign_table"] = new("options", null, ParentColumn: "ftrelid"),
        ["pg_inherits"] = new("inheritance", null, ParentColumn: "inhrelid"),
        ["pg_language"] = new("language", "lanname"),
        ["pg_largeobject_metadata"] = new("large object", null),
        ["pg_namespace"] = new("schema", "nspname"),
        ["pg_opclass"] = new("operator class", "opcname", "opcnamespace"),
        ["pg_operator"] = new("operator", "oprname", "oprnamespace"),
        ["pg_opfamily"] = new("operator family", "opfname", "opfnamespace"),
        ["pg_parameter_acl"] = new("privileges on parameter", null),
        ["pg_policy"] = new("policy", "polname", ParentColumn: "polrelid"),
        ["pg_proc"] = new("function", "proname", "pronamespace"),
        ["pg_publication"] = new("publication", "pubname"),
        ["pg_publication_namespace"] = new("publication", null, ParentColumn: "pnnspid"),
        ["pg_publication_rel"] = new("publication", null, ParentColumn: "prrelid"),
        ["pg_rewrite"] = new("rule", "rulename", ParentColumn: "ev_class"),
        ["pg_seclabel"] = new("security label", null, ParentColumn: "objoid"),
        ["pg_sequence"] = new("options", null, ParentColumn: "seqrelid"),
        ["pg_shdescription"] = new("comment", null, ParentColumn: "objoid"),
        ["pg_shseclabel"] = new("security label", null, ParentColumn: "objoid"),
        ["pg_statistic_ext"] = new("statistics", "stxname", ParentColumn: "stxrelid"),
        ["pg_subscription"] = new("subscription", "subname"),
        ["pg_tablespace"] = new("tablespace", "spcname"),
        ["pg_transform"] = new("transform", null, ParentColumn: "trftype"),
        ["pg_trigger"] = new("trigger", "tgname", ParentColumn: "tgrelid"),
        ["pg_ts_config"] = new("text search configuration", "cfgname", "cfgnamespace"),
        ["pg_ts_config_map"] = new("text search mapping", null, ParentColumn: "mapcfg"),
        ["pg_ts_dict"] = new("text search dictionary", "dictname", "dictnamespace"),
        ["pg_ts_parser"] = new("text search parser", "prsname", "prsnamespace"),
        ["pg_ts_template"] = new("text search template", "tmplname", "tmplnamespace"),
        ["pg_type"] = new("type", "typname", "typnamespace"),
        ["pg_user_mapping"] = new("user mapping", null, ParentColumn: "umuser"),
    };
}

/// <summary>The stored values of a row of a system catalog, by column.</summary>
internal sealed class StoredCatalogRow(Dictionary<string, byte[]> values)
{
    /// <summary>The OID of its object; 0 if it has none.</summary>
    public uint Oid => GetNumber(values.ContainsKey("loid") ? "loid" : "oid");

    public IEnumerable<string> Columns => values.Keys;

    /// <summary>Returns null if the row does not have these columns.</summary>
    public static StoredCatalogRow? Split(byte[] row, IReadOnlyList<StoredColumn> columns) =>
        StoredRow.TrySplit(row, columns.Select(column => column.Type)) is { } stored
            ? new(columns.Zip(stored).ToDictionary(pair => pair.First.Name, pair => pair.Second.ToArray()))
            : null;

    /// <summary>Returns an OID or an integer; 0 if there is no such column.</summary>
    public uint GetNumber(string? column) =>
        BinaryPrimitives.TryReadUInt32LittleEndian(Get(column), out var number) ? number : 0;

    /// <summary>Returns a name or a letter. The result is valid in the encoding of any database.</summary>
    public string GetText(string? column) => Encoding.UTF8.GetString(Get(column)).Split('\0')[0].Replace('\uFFFD', '?');

    public bool IsTrue(string column) => Get(column) is [1];

    public bool Differs(StoredCatalogRow other, string column) => !Get(column).SequenceEqual(other.Get(column));

    public int GetSmallNumber(string column) =>
        BinaryPrimitives.TryReadInt16LittleEndian(Get(column), out var number) ? number : 0;

    /// <summary>Returns the roles that may read the relation of a row of pg_class. See utils/acl.h.</summary>
    public List<uint> ListReaders()
    {
        const int CountAt = 12;
        const int PrivilegesAt = 8;
        const byte Select = 2;
        if (Get("relacl").IsEmpty)
            return [GetNumber("relowner")];
        var array = StoredValue.Unpack(Get("relacl")).ToArray();
        if (array.Length <= StoredValue.FirstElementAt)
            return [];
        var items = array[StoredValue.FirstElementAt..];
        return
        [
            .. from item in items.Chunk(items.Length / BitConverter.ToInt32(array, CountAt))
            where (item[PrivilegesAt] & Select) != 0
            select BitConverter.ToUInt32(item),
        ];
    }

    public ReadOnlySpan<byte> Get(string? column) => values.GetValueOrDefault(column ?? "");
}
