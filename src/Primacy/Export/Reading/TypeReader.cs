using Primacy.Export.RowDecoding;
using Primacy.Postgres;

namespace Primacy.Export.Reading;

/// <summary>Reads the types and settings that are needed to print the stored values of a database.</summary>
internal static class TypeReader
{
    /// <summary>The <see cref="StoredType.Output"/> of the type "t". The languages are "internal" and C.</summary>
    public const string OutputSql = """
        (SELECT concat(substring(probin, '([a-z]+)[^/]*$') || ':', prosrc)
           FROM pg_proc WHERE oid = t.typoutput AND prolang IN (12, 13))
        """;

    /// <summary>Each table has a composite type. Only those count that a column or another type uses.</summary>
    const string IsUsedSql = """
        EXISTS (SELECT FROM pg_depend
                 WHERE refclassid = 'pg_type'::regclass AND refobjid IN (c.oid, c.typarray) AND deptype = 'n')
        """;

    const string ElementsSql = $"""
        SELECT t.oid::int8, {OutputSql}, t.typlen::int4, t.typalign::text, t.typdelim::text
          FROM pg_type AS t JOIN pg_type AS c USING (oid) WHERE c.typarray <> 0 AND (c.typtype <> 'c' OR {IsUsedSql})
        """;

    /// <summary>PostgreSQL 13 has no multiranges.</summary>
    const string BoundsSql = $"""
        SELECT id, {OutputSql}, t.typlen::int4, t.typalign::text
          FROM pg_range AS r JOIN pg_type AS t ON t.oid = rngsubtype,
               unnest(ARRAY[rngtypid::int8, (to_jsonb(r) ->> 'rngmultitypid')::int8]) AS id
         WHERE id IS NOT NULL
        """;

    const string FieldsSql = $"""
        SELECT c.oid::int8, {OutputSql}, attlen::int4, attalign::text, attisdropped, attrelid::int8,
               CASE WHEN atthasmissing THEN attnum ELSE 0 END
          FROM pg_type AS c JOIN pg_attribute ON attrelid = c.typrelid AND attnum > 0
          LEFT JOIN pg_type AS t ON t.oid = atttypid
         WHERE c.typtype = 'c' AND {IsUsedSql} ORDER BY attnum
        """;

    const string LabelsSql = "SELECT oid::int8, enumlabel::text FROM pg_enum";

    /// <summary>With SQL_ASCII, the server passes texts on unchanged. It accepts no decimal point but ASCII.</summary>
    const string SettingsSql = """
        SELECT getdatabaseencoding() IN ('UTF8', 'SQL_ASCII'), scale(1::money::numeric),
               coalesce(substring(1::money::text, '1(.)0'), ''), current_setting('server_version_num')::int4 >= 150000
        """;

    /// <summary>
    /// Lets the server convert every possible character, because its tables differ from those of .NET. The encodings
    /// with several bytes are all EUC, in which 8E and 8F introduce further planes. PL/pgSQL extends an array in
    /// place only if the assignment has no other use of it.
    /// </summary>
    const string ConvertSql = """
        DO $$
        DECLARE
            name text := getdatabaseencoding();
            code text;
            known text[];
        BEGIN
            FOR code IN
                WITH high (byte) AS (SELECT to_hex(generate_series(161, 254)))
                SELECT to_hex(generate_series(128, 255)) WHERE name !~ '^EUC'
                UNION ALL SELECT '8e' || byte FROM high WHERE name ~ '^EUC_J'
                UNION ALL SELECT plane || a.byte || b.byte FROM high AS a, high AS b, unnest(CASE
                    WHEN name = 'EUC_TW' THEN '{"",8ea1,8ea2,8ea3,8ea4,8ea5,8ea6,8ea7}'
                    WHEN name ~ '^EUC_J' THEN '{"",8f}' WHEN name ~ '^EUC' THEN '{""}' END::text[]) AS plane
            LOOP
                BEGIN
                    code := code || ':' || encode(convert(decode(code, 'hex'), name, 'UTF8'), 'hex');
                    known := array_append(known, code);
                EXCEPTION WHEN data_exception THEN
                END;
            END LOOP;
            PERFORM set_config('primacy.characters', array_to_string(known, ' '), true);
        END $$
        """;

    const string CanConvertSql =
        "SELECT FROM pg_language WHERE lanname = 'plpgsql' AND has_language_privilege(oid, 'USAGE')";

    const string CharactersSql = "SELECT unnest(string_to_array(current_setting('primacy.characters'), ' '))";

    /// <param name="query">Runs a query, within a transaction.</param>
    public static async Task<ValuePrinter> ReadAsync(
        Func<string, IAsyncEnumerable<ResultRow>> query,
        CancellationToken cancellation
    )
    {
        var (isUtf8, money, hasOctalChars) = await query(SettingsSql)
            .Select(row => (row.GetBoolean(0), (row.GetInt32(1), row.GetString(2)), row.GetBoolean(3)))
            .SingleAsync(cancellation);
        var fields = await query(FieldsSql)
            .ToLookupAsync(
                row => (Type: ReadOid(row), Relation: (uint)row.GetInt64(5)),
                row => (Field: new StoredColumn("", ReadType(row), row.GetBoolean(4)), StoredMin: row.GetInt32(6)),
                null,
                cancellation
            );
        var types = new TypeCatalog
        {
            Elements = await query(ElementsSql)
                .ToDictionaryAsync(
                    ReadOid,
                    row => ReadType(row) with { Delimiter = row.GetString(4) },
                    null,
                    cancellation
                ),
            Bounds = await query(BoundsSql).ToDictionaryAsync(ReadOid, ReadType, null, cancellation),
            Composites = fields.ToDictionary(
                type => type.Key.Type,
                type => new CompositeType(
                    type.Key.Relation,
                    [.. type.Select(one => one.Field)],
                    type.Max(one => one.StoredMin)
                )
            ),
            Labels = await query(LabelsSql).ToDictionaryAsync(ReadOid, row => row.GetString(1), null, cancellation),
            Encoding = new(isUtf8 ? null : await ReadCharactersAsync(query, cancellation)),
            Money = money,
            HasOctalChars = hasOctalChars,
        };
        return new(types, RowSource.RowBytesMax);
    }

    /// <summary>Reads the output function, length and alignment that follow the first column.</summary>
    public static StoredType ReadType(ResultRow row) =>
        StoredType.Of(row.Text(1) ?? "", row.GetInt32(2), row.GetString(3));

    static uint ReadOid(ResultRow row) => (uint)row.GetInt64(0);

    static async Task<Dictionary<uint, string>> ReadCharactersAsync(
        Func<string, IAsyncEnumerable<ResultRow>> query,
        CancellationToken cancellation
    )
    {
        if (!await query(CanConvertSql).AnyAsync(cancellation))
            return [];
        _ = await query(ConvertSql).AnyAsync(cancellation);
        return await query(CharactersSql)
            .Select(row => row.GetString(0).Split(':'))
            .ToDictionaryAsync(
                pair => Convert.ToUInt32(pair[0], 16),
                pair => System.Text.Encoding.UTF8.GetString(Convert.FromHexString(pair[1])),
                null,
                cancellation
            );
    }
}
