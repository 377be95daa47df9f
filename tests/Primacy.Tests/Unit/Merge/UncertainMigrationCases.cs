namespace Primacy.Tests.Merge;

/// <summary>A split in a database of its own, with the rows and a part of the output after its merge.</summary>
/// <param name="Lost">Transactions, separated by "|". One that begins with "-" is skipped.</param>
internal sealed record UncertainMigration(string Fork, string Lost, string Kept, string Rows, string Output)
{
    public string Query { get; init; } = "TABLE t";

    public string Decisions { get; init; } = "";

    /// <summary>A text that the output must not have.</summary>
    public string? Unwanted { get; init; }
}

/// <summary>The cases of <see cref="LostMigrationTests"/> in which the kept side differs from the lost one.</summary>
internal static class UncertainMigrationCases
{
    const string Nothing = "SELECT";
    const string Empty = "CREATE TABLE t (id serial PRIMARY KEY, n int DEFAULT 7)";
    const string Filled = $"{Empty}; INSERT INTO t (n) VALUES (1)";
    const string Insert = "INSERT INTO t VALUES (2, 2)";
    const string Widen = "ALTER TABLE t ALTER n TYPE int8";
    const string Scale = $"{Widen} USING n * 100";
    const string Wide = $"{Filled}; ALTER TABLE t ADD m int";
    const string Work = $"{Insert} | UPDATE t SET m = 5 WHERE id = 1";
    const string Recorded = $"{Filled}; CREATE TABLE schema_migrations (v text PRIMARY KEY)";
    const string Multiply = "UPDATE t SET n = n * 100; INSERT INTO schema_migrations VALUES ('a')";
    const string Raise = "UPDATE t SET n = n + 10 | INSERT INTO schema_migrations VALUES ('a')";
    const string Sale = "UPDATE t SET stock = stock - 1";
    const string Index = "CREATE INDEX ON t (n)";

    /// <summary>It is too large for the search for pairs, which would ask first.</summary>
    const string Seed = $"{Empty} | INSERT INTO t (n) VALUES (1); INSERT INTO t SELECT FROM generate_series(1, 1000)";
    const string ReplacedColumn =
        "INSERT INTO t VALUES (2, 2) | -ALTER TABLE t DROP n; ALTER TABLE t ADD n int8 | "
        + "UPDATE t SET m = 5 | INSERT INTO t (id, n) VALUES (3, 30) | UPDATE t SET n = 10 WHERE id = 1";
    const string ReplacedTable =
        "-DROP TABLE t; CREATE TABLE t (id serial PRIMARY KEY, n int8) | INSERT INTO t (n) VALUES (20) | "
        + "UPDATE t SET n = 30";
    const string Swap =
        "CREATE TABLE u (id int PRIMARY KEY, n int) | INSERT INTO u TABLE t | DROP TABLE t; ALTER TABLE u RENAME TO t";

    public static Dictionary<string, UncertainMigration> All { get; } =
        new()
        {
            ["skipped_restart"] = new(
                Filled,
                "INSERT INTO t (n) SELECT generate_series(2, 100) | -TRUNCATE t RESTART IDENTITY | "
                    + "INSERT INTO t (n) VALUES (0)",
                Nothing,
                "(101,t)",
                "2 carried, 0 held back, 0 carried by an earlier run, 1 skipped"
            )
            {
                Query = "SELECT count(*), nextval('t_id_seq') > max(id) FROM t",
            },
            ["only_compacted"] = new(Filled, $"{Insert} | TRUNCATE t", "VACUUM FULL t", "(1,1)", "0 carried, 2 held"),
            ["only_converted"] = new(Filled, $"{Insert} | TRUNCATE t | {Widen}", Widen, "(1,1)", "1 carried, 2 held"),
            ["skipped_drop_of_new_table"] = new(
                Filled,
                "CREATE TABLE u (n int) | INSERT INTO u VALUES (1) | ALTER TABLE u ALTER n TYPE int8 | -DROP TABLE u",
                "CREATE TABLE u (n int8)",
                "(1,1)",
                "1 carried, 2 held back, 0 carried by an earlier run, 1 skipped"
            ),
            ["skipped_drop_of_column"] = new(
                $"{Filled}; ALTER TABLE t ADD m int",
                $"{Insert} | INSERT INTO t VALUES (4, 4) | -ALTER TABLE t DROP n | INSERT INTO t VALUES (3, 3) | "
                    + "UPDATE t SET m = 5 WHERE id = 1 | UPDATE t SET m = 5 WHERE id = 4",
                Nothing,
                "(1,1,5) (2,2,) (3,7,3) (4,4,5)",
                "5 carried, 0 held back, 0 carried by an earlier run, 1 skipped"
            ),
            ["replaced_column"] = new(Wide, ReplacedColumn, Nothing, "(1,1,5) (2,2,5)", "written to a new column")
            {
                Decisions = "interim t t.*",
            },
            ["replaced_column_is_decided"] = new(
                Wide,
                ReplacedColumn,
                Widen,
                "(1,10,5) (2,2,5) (3,30,)",
                "4 carried, 0 held back, 0 carried by an earlier run, 1 skipped"
            )
            {
                Decisions = "verbatim t.n",
            },
            ["replaced_column_is_erased"] = new(
                Filled,
                "-ALTER TABLE t DROP n, ADD n int8 | UPDATE t SET n = NULL",
                Widen,
                "(1,1)",
                "where they set it to NULL"
            ),
            ["replaced_column_is_renamed"] = new(
                $"{Filled}; {Insert}; INSERT INTO t VALUES (4, 4)",
                "-ALTER TABLE t DROP n, ADD m int; UPDATE t SET m = 0 | UPDATE t SET m = 10 WHERE id = 1 | "
                    + "INSERT INTO t VALUES (3, NULL) | DELETE FROM t WHERE id = 4",
                "ALTER TABLE t RENAME n TO m",
                "(1,10) (2,2) (3,)",
                "3 carried, 0 held back, 0 carried by an earlier run, 1 skipped"
            )
            {
                Decisions = "verbatim t.m",
            },
            ["replaced_table"] = new(Filled, ReplacedTable, Nothing, "(1,1)", "changed the new table"),
            ["replaced_table_is_decided"] = new(
                Filled,
                $"INSERT INTO t (n) VALUES (2) | {ReplacedTable}",
                Nothing,
                "(1) (2) (30)",
                "3 carried, 0 held back, 0 carried by an earlier run, 1 skipped"
            )
            {
                Decisions = "into t",
                Query = "SELECT n FROM t WHERE id <= (SELECT last_value FROM t_id_seq)",
            },
            ["skipped_drop_of_new_column"] = new(
                Filled,
                "ALTER TABLE t ADD m int | INSERT INTO t VALUES (2, 2, 5) | -ALTER TABLE t DROP m",
                "ALTER TABLE t ADD m int",
                "(1,1,)",
                "that the export lacks"
            ),
            ["skipped_drop_beside_an_undecodable_column"] = new(
                $"{Filled}; ALTER TABLE t ADD words tsquery",
                "INSERT INTO t VALUES (2, 2, 'a') | UPDATE t SET n = 9 WHERE id = 1 | -ALTER TABLE t DROP n",
                Nothing,
                "(1,1,)",
                "0 carried, 2 held back, 0 carried by an earlier run, 1 skipped"
            ),
            ["label_is_reused"] = new(
                "CREATE TYPE state AS ENUM ('active'); CREATE TABLE t (one state, many state[])",
                "INSERT INTO t VALUES ('active') | ALTER TYPE state RENAME VALUE 'active' TO 'former' | "
                    + "ALTER TYPE state ADD VALUE 'active' | INSERT INTO t VALUES ('active') | "
                    + "INSERT INTO t VALUES (NULL, '{active}')",
                Nothing,
                "(active,)",
                "renaming of a label"
            ),
            ["skipped_drop_of_serials"] = new(
                "CREATE SEQUENCE codes; CREATE DOMAIN size AS int DEFAULT 7; "
                    + "CREATE TABLE t (id int PRIMARY KEY, a serial UNIQUE, b int GENERATED ALWAYS AS IDENTITY, "
                    + "c text DEFAULT 'x' || nextval('codes'), d size)",
                "INSERT INTO t VALUES (1) | -ALTER TABLE t DROP a, DROP b, DROP c, DROP d | "
                    + "INSERT INTO t VALUES (2), (3) | UPDATE t SET id = 4 WHERE id = 3",
                Nothing,
                "(1,1,1,x1,7,t) (2,2,2,x2,7,t) (4,3,3,x3,7,t)",
                "3 carried, 0 held back, 0 carried by an earlier run, 1 skipped"
            )
            {
                Query = "SELECT *, nextval('t_b_seq') > 3 FROM t",
            },
            ["converted_here"] = new(Wide, Work, Scale, "(1,100,5)", "altered that column and rewritten its table")
            {
                Decisions = "ignore t.n",
            },
            ["widened_here"] = new(Wide, Work, Widen, "(1,1,5) (2,2,)", "may have missed")
            {
                Decisions = "verbatim t.n",
            },
            // Of the fork, t keeps only a row, u a default, and v its TOAST table.
            ["compacted_here"] = new(
                $"{Filled}; ALTER TABLE t ADD m int DEFAULT 3; ALTER TABLE t ALTER m DROP DEFAULT; "
                    + "CREATE TABLE u (id int PRIMARY KEY); ALTER TABLE u ADD m int DEFAULT 3; "
                    + "CREATE TABLE v (id text PRIMARY KEY); ALTER TABLE v ADD m int DEFAULT 3; "
                    + "ALTER TABLE v ALTER m DROP DEFAULT",
                $"{Work} | INSERT INTO u VALUES (1, 1) | INSERT INTO v VALUES ('a', 1)",
                "VACUUM FULL t, v | CLUSTER u USING u_pkey",
                "(1,1,5) (2,2,)",
                "4 carried, 0 held back"
            )
            {
                Unwanted = "may have missed",
            },
            ["converted_and_compacted"] = new(
                $"{Filled}; ALTER TABLE t ADD m text DEFAULT 'x'; INSERT INTO t VALUES (3, 0), (4, 4)",
                $"{Work} | DELETE FROM t WHERE id = 3 | DELETE FROM t WHERE id = 4",
                "ALTER TABLE t ALTER n TYPE int USING n * 100 | ALTER TABLE t ALTER n SET NOT NULL | VACUUM FULL t",
                "(1,100,x) (4,400,x)",
                "altered that column and rewritten its table"
            ),
            ["migrated_here"] = new(Recorded, Insert, Multiply, "(1,100) (2,2)", "a new migration in public.schema_"),
            ["replaced_here"] = new(
                Wide,
                Work,
                "ALTER TABLE t ADD c int | UPDATE t SET c = n * 100 | ALTER TABLE t RENAME n TO former | "
                    + "ALTER TABLE t RENAME c TO n",
                "(1,1,5,100)",
                "has given that name to another column"
            )
            {
                Decisions = "ignore t.n",
            },
            ["skipped_conversion"] = new(Wide, $"-{Scale} | {Work}", Nothing, "(1,1,5)", "follow its conversion")
            {
                Decisions = "ignore t.n",
            },
            ["skipped_conversion_is_decided"] = new(
                Wide,
                $"INSERT INTO t VALUES (3, 3) | -{Scale} | {Work}",
                Nothing,
                "(1,1,5) (2,2,)",
                "has converted them"
            )
            {
                Decisions = "verbatim t.n\nignore t.n",
            },
            ["data_is_migrated"] = new(Recorded, $"{Insert} | {Multiply}", Multiply, "(1,100) (2,200)", " 0 held")
            {
                Unwanted = "may have missed",
            },
            ["sum_is_migrated"] = new(Recorded, Multiply, Multiply, "(1,100)", "would count it twice")
            {
                Decisions = "add t.n",
            },
            ["step_beside_a_sale"] = new(
                Recorded,
                $"{Index} | {Raise}",
                $"UPDATE t SET n = n + 3 | {Index} | {Raise}",
                "(1,14)",
                "may be a step of the repeated migration"
            )
            {
                Decisions = "add t.n",
            },
            ["step_of_a_total"] = RepeatedInFull(
                $"{Recorded}; ALTER TABLE t RENAME n TO total",
                "CREATE INDEX ON t (total) | UPDATE t SET total = 5 | INSERT INTO schema_migrations VALUES ('a')",
                "(1,5)",
                "both sides changed public.t.total"
            ) with
            {
                Query = "TABLE t",
            },
            // The rewrite ties the sale to the migration.
            ["sale_before_a_rewrite"] = new(
                $"{Recorded}; ALTER TABLE t ADD stock int; UPDATE t SET stock = 10; CREATE TABLE orders (who text)",
                $"{Sale}; INSERT INTO orders VALUES ('ann') | ALTER TABLE t ALTER id TYPE int8; {Multiply}",
                $"{Sale}; INSERT INTO orders VALUES ('bob') | ALTER TABLE t ALTER id TYPE int8; {Multiply}",
                "(9,1)",
                "both sides changed public.t.stock"
            )
            {
                Query = "SELECT stock, (SELECT count(*) FROM orders) FROM t",
                Decisions = "kept t.n",
            },
            ["swapped_in_steps"] = new(Filled, $"{Insert} | {Swap}", Swap, "(1,1)", "1 carried, 3 held back"),
            ["swapped_at_once"] = new(
                Filled,
                $"{Insert} | {Swap.Replace('|', ';')}",
                Swap.Replace('|', ';'),
                "(1,1)",
                "0 carried, 2 held back"
            ),
            ["truncated_and_undecodable"] = new(
                Nothing,
                "CREATE TABLE t (words tsquery) | INSERT INTO t VALUES ('a') | TRUNCATE t | INSERT INTO t VALUES ('b')",
                "CREATE TABLE t (words tsquery)",
                "('b')",
                "4 carried, 0 held back"
            ),
            ["seed_is_rewritten"] = RepeatedInFull(
                Filled,
                $"{Index} | INSERT INTO t (n) VALUES (5) | {Widen}",
                "(1) (5)",
                "1 held back"
            ),
            ["seed_comes_first"] = RepeatedInFull(
                Filled,
                $"INSERT INTO t (n) VALUES (5) | {Widen}",
                "(1) (5)",
                "1 held back"
            ),
            ["seed_is_backfilled"] = RepeatedInFull(
                Empty,
                $"{Index} | INSERT INTO t (n) VALUES (5) | ALTER TABLE t ADD m int; UPDATE t SET m = 1",
                "(5)",
                "2 held back"
            ),
            ["version_moves_twice"] = RepeatedInFull(
                "CREATE TABLE alembic_version AS SELECT 1 AS n",
                $"{Empty}; UPDATE alembic_version SET n = 2 | {Index}; UPDATE alembic_version SET n = 3",
                "(3)",
                "2 carried, 0 held back"
            ) with
            {
                Query = "TABLE alembic_version",
            },
            ["record_is_completed"] = RepeatedInFull(
                "CREATE TABLE _prisma_migrations (id uuid PRIMARY KEY, n int)",
                $"INSERT INTO _prisma_migrations VALUES (gen_random_uuid(), 0) | {Empty} | "
                    + "UPDATE _prisma_migrations SET n = 1",
                "(1)",
                "3 carried, 0 held back"
            ) with
            {
                Query = "SELECT n FROM _prisma_migrations",
            },
            ["seed_is_held"] = Seeded("", "(1) (2)", "2 carried, 1 held back"),
            ["seed_is_repeated"] = Seeded("repeated t.n", "(1) (2)", "2 carried, 0 held back"),
            ["seed_is_independent"] = Seeded("independent t.n", "(1) (1) (2)", "3 carried, 0 held back"),
        };

    static UncertainMigration RepeatedInFull(string fork, string migration, string rows, string output) =>
        new(fork, migration, migration, rows, output) { Query = "SELECT n FROM t" };

    static UncertainMigration Seeded(string decisions, string rows, string output) =>
        new(Nothing, $"{Seed} | INSERT INTO t (n) VALUES (2)", Seed, rows, output)
        {
            Query = "SELECT n FROM t WHERE n < 7",
            Decisions = decisions,
        };
}
