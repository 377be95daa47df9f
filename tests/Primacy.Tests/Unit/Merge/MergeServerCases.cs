namespace Primacy.Tests.Merge;

/// <summary>Splits with unusual keys, checks and rows that PostgreSQL accepts.</summary>
internal static class MergeServerCases
{
    const string Prices = """
        CREATE TABLE price (id serial, year int, note text, PRIMARY KEY (id, year)) PARTITION BY RANGE (year);
        CREATE TABLE price_all PARTITION OF price FOR VALUES FROM (2000) TO (3000);
        INSERT INTO price (year) VALUES (2024), (2024); SELECT setval('price_id_seq', 10)
        """;

    static readonly MergeCase UpdatedPrice = new(
        Prices,
        "INSERT INTO price VALUES (2, 2025) | INSERT INTO price (year) VALUES (2026)",
        "UPDATE price SET note = 'seen'",
        "SELECT id, year FROM price",
        "(1,2024) (11,2026) (2,2024)",
        "its public.price.id may be meant to be that of another row"
    );

    public static Dictionary<string, MergeCase> All { get; } =
        new()
        {
            ["old_id_stays_and_new_one_moves"] = UpdatedPrice with
            {
                Kept = "INSERT INTO price (year) VALUES (2027)",
                Expected = "(1,2024) (11,2027) (12,2026) (2,2024) (2,2025)",
                Printed = "2 carried, 0 held back",
            },
            ["old_id_of_an_updated_row_is_asked"] = UpdatedPrice,
            ["old_id_after_setval_is_asked"] = UpdatedPrice with
            {
                Lost = $"SELECT setval('price_id_seq', 10); {UpdatedPrice.Lost}",
            },
            ["reserved_id_is_not_old"] = UpdatedPrice with
            {
                Fork = $"{Prices}; ALTER SEQUENCE price_id_seq INCREMENT 50",
                Lost = "INSERT INTO price VALUES (5, 2025) | INSERT INTO price (year) VALUES (2026)",
                Query = "SELECT year FROM price WHERE id > 10",
                Expected = "(2025) (2026)",
                Printed = "2 carried, 0 held back",
            },
            ["old_id_stays_by_decision"] = UpdatedPrice with
            {
                Decisions = "sequence price.id none",
                Expected = null,
                Printed = "2 carried, 0 held back",
            },
            ["short_copy_keeps_null_despite_new_default"] = new(
                "CREATE TABLE a AS SELECT 1 AS id; ALTER TABLE a ADD ok bool; CREATE TABLE b (LIKE a)",
                "INSERT INTO b SELECT * FROM a",
                "ALTER TABLE b ALTER ok SET DEFAULT true, ADD later int | ALTER TABLE b ALTER later SET DEFAULT 7",
                "TABLE b",
                "(1,,7)",
                "1 carried, 0 held back"
            ),
            ["checks_see_the_row_as_the_server"] = new(
                """
                CREATE TABLE b (id int PRIMARY KEY, gone int, low int, high int CHECK (tableoid <> 0),
                                span int GENERATED ALWAYS AS (high - low) STORED);
                CREATE FUNCTION is_valid(b) RETURNS bool LANGUAGE sql AS 'SELECT $1.span > 0';
                ALTER TABLE b DROP gone, ADD CONSTRAINT valid CHECK (is_valid(b)); INSERT INTO b VALUES (1, 10, 90)
                """,
                "INSERT INTO b VALUES (2, 10, 20) | INSERT INTO b VALUES (3, 10, 200)",
                "ALTER TABLE b ADD state text DEFAULT 'new' CHECK (state IS NOT NULL), ADD CHECK (span < 100)",
                "TABLE b",
                "(1,10,90,80,new) (2,10,20,10,new)",
                "would violate b_span_check"
            ),
            ["table_named_like_a_record_holds_nothing"] = new(
                "CREATE TABLE bird_migrations (bird text); "
                    + "CREATE TABLE immigration_cases (who text); CREATE TABLE t (x int)",
                "INSERT INTO bird_migrations VALUES ('stork') | CREATE INDEX ON t (x) | "
                    + "INSERT INTO immigration_cases VALUES ('ann') | "
                    + "INSERT INTO bird_migrations VALUES ('crane') | INSERT INTO bird_migrations VALUES ('swift')",
                "SELECT",
                "TABLE bird_migrations UNION ALL TABLE immigration_cases",
                null,
                "4 carried, 1 held back"
            ),
            ["table_named_like_that_of_a_tool_needs_its_columns"] = new(
                "CREATE TABLE migrations (bird text); CREATE TABLE t (x int)",
                "CREATE INDEX ON t (x) | INSERT INTO migrations VALUES ('stork') | "
                    + "INSERT INTO migrations VALUES ('crane') | INSERT INTO migrations VALUES ('swift')",
                "SELECT",
                "TABLE migrations",
                null,
                "3 carried, 1 held back"
            ),
            ["record_of_an_unknown_tool_is_held"] = new(
                "CREATE TABLE app_migrations (name text); CREATE TABLE t (x int)",
                "CREATE INDEX ON t (x) | INSERT INTO app_migrations VALUES ('index')",
                "SELECT",
                "SELECT count(*) FROM app_migrations",
                "(0)",
                "may record a migration"
            ),
            ["question_has_no_prefix_of_a_secret"] = new(
                "CREATE TABLE t (id serial PRIMARY KEY, n text); CREATE TABLE login (api_token text); "
                    + "SELECT setval('t_id_seq', 40)",
                "INSERT INTO t (n) VALUES ('lost') | INSERT INTO login VALUES ('sesame-41')",
                "INSERT INTO t (n) VALUES ('kept')",
                "SELECT count(*) FROM login",
                "(0)",
                "1 carried, 1 held back"
            )
            {
                Secret = "sesame",
            },
            ["wide_row_holds_only_itself"] = new(
                $"CREATE TABLE wide (id int PRIMARY KEY {ForEachColumn(i => $", c{i} float8")})",
                $"INSERT INTO wide VALUES (1 {ForEachColumn(_ => ", -1 / 7e9")}) | INSERT INTO wide VALUES (2)",
                "SELECT",
                "SELECT id FROM wide",
                "(2)",
                "a row of public.wide is too wide"
            ),
        };

    static string ForEachColumn(Func<int, string> text) => string.Concat(Enumerable.Range(1, 450).Select(text));
}
