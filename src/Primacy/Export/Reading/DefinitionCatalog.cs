namespace Primacy.Export.Reading;

/// <summary>A system catalog whose rows define objects. Apart from its name, the properties are SQL on a row.</summary>
/// <remarks>See https://www.postgresql.org/docs/current/catalogs-overview.html.</remarks>
internal sealed record DefinitionCatalog(string Name)
{
    public const string Relations = "pg_class";

    /// <summary>All catalogs that are read. Older versions lack some of them.</summary>
    public static IReadOnlyList<DefinitionCatalog> All { get; } =
    [
        new(Relations)
        {
            Relation = "coalesce((SELECT indrelid FROM pg_index WHERE indexrelid = c.oid), c.oid)",
            Content =
                "ROW(relname, relnamespace, relowner, relacl, reloptions, reltablespace, relpersistence, relreplident, "
                + "relrowsecurity, relforcerowsecurity, relispartition)",
        },
        new("pg_attribute")
        {
            Class = Relations,
            Object = "CASE WHEN NOT attisdropped THEN attrelid END",
            Column = "attnum",
            Relation = "attrelid",
            Content =
                "ROW(attname, atttypid, atttypmod, attcollation, attnotnull, attidentity, attgenerated, attstorage, "
                + "attstattarget, attacl, attoptions)",
        },
        new("pg_constraint") { Relation = "conrelid" },
        new("pg_policy") { Relation = "polrelid" },
        new("pg_publication_rel") { Relation = "prrelid" },
        new("pg_statistic_ext") { Relation = "stxrelid" },
        new("pg_trigger") { Relation = "tgrelid" },
        PartOfRelation("pg_attrdef", "adrelid") with
        {
            Column = "adnum",
        },
        PartOfRelation("pg_foreign_table", "ftrelid"),
        PartOfRelation("pg_inherits", "inhrelid"),
        PartOfRelation("pg_rewrite", "ev_class"),
        PartOfRelation("pg_sequence", "seqrelid"),
        PartOf("pg_auth_members", "pg_authid", "member"),
        PartOf("pg_enum", "pg_type", "enumtypid"),
        PartOf("pg_ts_config_map", "pg_ts_config", "mapcfg"),
        new("pg_am"),
        new("pg_authid"),
        new("pg_cast"),
        new("pg_collation"),
        new("pg_conversion"),
        new("pg_default_acl"),
        new("pg_event_trigger"),
        new("pg_extension"),
        new("pg_foreign_data_wrapper"),
        new("pg_foreign_server"),
        new("pg_language"),
        new("pg_namespace"),
        new("pg_opclass"),
        new("pg_operator"),
        new("pg_opfamily"),
        new("pg_proc"),
        new("pg_publication"),
        new("pg_publication_namespace"),
        new("pg_subscription"),
        new("pg_tablespace"),
        new("pg_ts_config"),
        new("pg_ts_dict"),
        new("pg_type"),
        new("pg_user_mapping"),
    ];

    /// <summary>True if a row is a part of an object in another catalog, as a label is of an enum.</summary>
    public bool IsPart { get; private init; }

    /// <summary>The catalog of the object. With the next two, the arguments of pg_identify_object.</summary>
    string Class { get; init; } = Name;

    string Object { get; init; } = "c.oid";

    string Column { get; init; } = "0";

    /// <summary>The relation that the object belongs to, and is created and dropped with.</summary>
    string Relation { get; init; } = "0";

    /// <summary>
    /// The columns that define the object, if maintenance such as TRUNCATE changes others. Otherwise a hash of the row,
    /// so that passwords and the text of functions stay on the server.
    /// </summary>
    string Content { get; init; } = "sha256(convert_to(c::text, getdatabaseencoding()))";

    /// <summary>
    /// Selects a row's position, object, relation and content, and the object's type and name. Temporary and internal
    /// objects and members of extensions get no name. It takes no locks on the objects.
    /// </summary>
    public string Sql =>
        $"""
            SELECT c.ctid, coalesce(d.id, 0)::int8, d.relation::int8, {Content}::text, o.type, o.identity
              FROM {Name} AS c
             CROSS JOIN LATERAL (SELECT '{Class}'::regclass, ({Object})::oid, ({Column})::int4, ({Relation})::oid)
                   AS d (class, id, attnum, relation)
              LEFT JOIN LATERAL pg_identify_object(d.class, CASE
                   WHEN NOT EXISTS (SELECT FROM pg_class AS r
                                     WHERE r.oid = d.relation AND (r.relpersistence = 't' OR r.relkind IN ('t', 'i', 'I')))
                    AND NOT EXISTS (SELECT FROM pg_depend
                                     WHERE (classid, objid, objsubid) = (d.class, d.id, 0) AND d.attnum = 0
                                       AND deptype IN ('i', 'e'))
                   THEN d.id END, d.attnum) AS o ON coalesce(o.schema, o.identity) !~ '^pg_(temp|toast)'
            """;

    static DefinitionCatalog PartOf(string name, string catalog, string column) =>
        new(name)
        {
            Class = catalog,
            Object = column,
            IsPart = true,
        };

    static DefinitionCatalog PartOfRelation(string name, string column) =>
        PartOf(name, Relations, column) with
        {
            Relation = column,
        };
}
