namespace Primacy.Tests.Merge;

/// <summary>Lost work around a migration, in a schema of its own.</summary>
/// <param name="Lost">A transaction on each line. The operator repeats those that begin with "!".</param>
/// <param name="AtOnce">The rows after a merge that precedes that.</param>
internal sealed record LostMigration(string Fork, string Lost, string AtOnce)
{
    public IEnumerable<string> Transactions => Lost.Split('\n').Select(line => line.TrimStart('!'));

    public IEnumerable<string> Repeated => Lost.Split('\n').Where(line => line[0] == '!').Select(line => line[1..]);
}

/// <summary>The cases of <see cref="LostMigrationTests"/> in which every row comes back.</summary>
internal static class LostMigrationCases
{
    const string Keyed = "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 2)";
    const string Keyless = "CREATE TABLE t (id int, n int); INSERT INTO t VALUES (1, 1), (1, 1), (2, 2)";
    const string Long = "(SELECT string_agg(md5(i::text), '') FROM generate_series(1, 300) AS i)";

    public static Dictionary<string, LostMigration> All { get; } =
        new()
        {
            // The cases share a database, and inserts wait if a record of a migration follows them.
            ["own_rows"] = new(
                """
                CREATE TABLE schema_migrations (version text PRIMARY KEY);
                CREATE TABLE django_migrations (id serial PRIMARY KEY, name text, applied timestamptz);
                CREATE TABLE alembic_version (version_num text PRIMARY KEY); INSERT INTO alembic_version VALUES ('a')
                """,
                """
                !CREATE TABLE t AS SELECT 1 AS x; INSERT INTO schema_migrations VALUES ('1')
                !INSERT INTO django_migrations (name, applied) VALUES ('t', now())
                !UPDATE alembic_version SET version_num = 'b'
                INSERT INTO schema_migrations VALUES ('by hand')
                INSERT INTO t VALUES (1)
                """,
                "alembic_version(a)"
            ),
            ["copied_rows"] = new(
                $"{Keyed}; ALTER TABLE t ADD ok bool; ALTER TABLE t ALTER ok SET DEFAULT true; "
                    + "CREATE TABLE short (LIKE t INCLUDING ALL); CREATE TABLE mixed (LIKE t INCLUDING ALL)",
                """
                INSERT INTO short SELECT * FROM t
                INSERT INTO mixed SELECT * FROM t; INSERT INTO mixed VALUES (3, 3, false)
                """,
                "mixed(1,1,) mixed(2,2,) mixed(3,3,f) short(1,1,) short(2,2,) t(1,1,) t(2,2,)"
            ),
            ["statistics"] = new(
                Keyed,
                """
                !ALTER TABLE t ALTER n SET STATISTICS 5; CREATE INDEX ON t (n)
                UPDATE t SET n = 7
                """,
                "t(1,7) t(2,7)"
            ),
            ["added_columns"] = new(
                Keyed,
                $$"""
                INSERT INTO t VALUES (3, 3); UPDATE t SET n = 5 WHERE id = 1
                !ALTER TABLE t ADD tags text[] DEFAULT '{a}', ADD note text
                INSERT INTO t VALUES (4, 4, NULL)
                UPDATE t SET note = {{Long}} WHERE id = 2
                """,
                "t(1,5) t(2,2) t(3,3)"
            ),
            ["backfilled"] = new(
                Keyed,
                """
                !ALTER TABLE t ADD verified bool DEFAULT false; UPDATE t SET verified = true
                INSERT INTO t VALUES (3, 3)
                """,
                "t(1,1) t(2,2)"
            ),
            ["added_without_key"] = new(
                Keyless,
                """
                UPDATE t SET n = 5 WHERE id = 2
                !ALTER TABLE t ADD m int8 NOT NULL DEFAULT 9
                UPDATE t SET m = 8 WHERE id = 1
                """,
                "t(1,1) t(1,1) t(2,5)"
            ),
            ["dropped_column"] = new(
                $"{Keyed}; ALTER TABLE t ADD m int, ALTER n SET NOT NULL",
                """
                INSERT INTO t VALUES (3, 3, 3); UPDATE t SET n = 5 WHERE id = 1
                !ALTER TABLE t DROP n
                INSERT INTO t VALUES (4, 4)
                UPDATE t SET m = 6 WHERE id = 2
                """,
                "t(1,5,) t(2,2,) t(3,3,3)"
            ),
            ["replaced_column"] = new(
                Keyless,
                """
                INSERT INTO t VALUES (3, 3)
                !ALTER TABLE t DROP n, ADD n text
                INSERT INTO t VALUES (4, '4')
                DELETE FROM t WHERE id = 2
                """,
                "t(1,1) t(1,1) t(2,2) t(3,3)"
            ),
            ["renamed_columns"] = new(
                Keyed,
                """
                INSERT INTO t VALUES (3, 3)
                !ALTER TABLE t RENAME n TO former; ALTER TABLE t ADD n int; ALTER TABLE t RENAME id TO key
                INSERT INTO t VALUES (4, 4, 5)
                UPDATE t SET former = 6 WHERE key = 1
                """,
                "t(1,6) t(2,2) t(3,3)"
            ),
            ["new_tables"] = new(
                "CREATE TABLE t (day int) PARTITION BY LIST (day); CREATE TABLE t1 PARTITION OF t FOR VALUES IN (1)",
                $$"""
                !CREATE TABLE t2 PARTITION OF t FOR VALUES IN (2)
                !CREATE TYPE kind AS ENUM ('a', 'b'); CREATE DOMAIN size AS int2
                !CREATE TABLE u (id serial PRIMARY KEY, kinds kind[], s size, note text)
                INSERT INTO t VALUES (1)
                INSERT INTO t VALUES (2)
                INSERT INTO u (kinds, s, note) VALUES ('{b}', 1, {{Long}}), ('{a}', 2, ''), (NULL, 3, NULL)
                UPDATE u SET s = 7 WHERE id = 1; DELETE FROM u WHERE id = 2
                """,
                "t1(1)"
            ),
            ["new_label"] = new(
                "CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE t (m mood)",
                """
                INSERT INTO t VALUES ('sad')
                !ALTER TYPE mood ADD VALUE 'fine'
                INSERT INTO t VALUES ('fine')
                """,
                "t(sad)"
            ),
            ["renamed_label"] = new(
                "CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE t (m mood, more mood[])",
                """
                INSERT INTO t VALUES ('sad', '{sad}')
                !ALTER TYPE mood RENAME VALUE 'sad' TO 'not fine'
                INSERT INTO t VALUES ('not fine')
                """,
                "t(sad,) t(sad,{sad})"
            ),
            ["truncated"] = new(
                $"{Keyed}; CREATE TABLE log (x int)",
                """
                INSERT INTO t VALUES (3, 3); UPDATE t SET n = 5 WHERE id = 1; INSERT INTO log VALUES (1)
                !TRUNCATE t
                INSERT INTO t VALUES (4, 4); INSERT INTO log VALUES (2)
                !TRUNCATE t; INSERT INTO t VALUES (8, 8), (9, 9); TRUNCATE t; INSERT INTO t VALUES (7, 7)
                INSERT INTO t VALUES (1, 6); INSERT INTO log VALUES (3)
                """,
                "log(1) t(1,5) t(2,2) t(3,3)"
            ),
            ["dropped_table"] = new(
                $"{Keyed}; CREATE TABLE log (x int)",
                """
                INSERT INTO t VALUES (3, 3); INSERT INTO log VALUES (1)
                !DROP TABLE t; CREATE TABLE scratch (x int)
                INSERT INTO scratch VALUES (1); INSERT INTO log VALUES (2)
                !DROP TABLE scratch
                """,
                "log(1) t(1,1) t(2,2) t(3,3)"
            ),
            ["replaced_table"] = new(
                Keyed,
                """
                INSERT INTO t VALUES (3, 3)
                !ALTER TABLE t RENAME TO retired; CREATE TABLE t (id int, n int)
                INSERT INTO t VALUES (4, 4)
                """,
                "t(1,1) t(2,2) t(3,3)"
            ),
            ["compacted"] = new(
                $"{Keyed}; ALTER TABLE t ADD note text DEFAULT 'x'; UPDATE t SET note = {Long} WHERE id = 1",
                $"""
                INSERT INTO t VALUES (3, 3, {Long}), (4, 4, ''); UPDATE t SET n = 5 WHERE id = 1
                VACUUM FULL t
                UPDATE t SET n = n + 1; DELETE FROM t WHERE id = 4
                CLUSTER t USING t_pkey
                INSERT INTO t VALUES (4, 8); UPDATE t SET note = 'y' WHERE id IN (1, 3); DELETE FROM t WHERE id = 2
                """,
                "t(1,6,y) t(3,4,y) t(4,8,x)"
            ),
            ["compacted_without_key"] = new(
                Keyless,
                """
                INSERT INTO t VALUES (1, 1), (3, 3)
                !VACUUM FULL t
                UPDATE t SET n = 5 WHERE id = 1; DELETE FROM t WHERE id = 3
                """,
                "t(1,5) t(1,5) t(1,5) t(2,2)"
            ),
            ["wider_key"] = new(
                Keyed,
                """
                INSERT INTO t VALUES (3, 3); DELETE FROM t WHERE id = 2
                INSERT INTO t VALUES (4, 4)
                !ALTER TABLE t ALTER id TYPE int8
                INSERT INTO t VALUES (5000000000, 5)
                UPDATE t SET n = 7 WHERE id IN (1, 4)
                """,
                "t(1,1) t(3,3)"
            ),
            // PostgreSQL 19 also updates the columns after an altered one, which then cannot identify a row.
            ["wider_without_key"] = new(
                Keyless,
                """
                INSERT INTO t VALUES (1, 1), (3, 1); DELETE FROM t WHERE id = 2
                !ALTER TABLE t ALTER n TYPE int8
                UPDATE t SET n = 7
                """,
                "t(1,1) t(1,1) t(2,2)"
            ),
            ["large_value_without_key"] = new(
                $"CREATE TABLE t (note text, n int); INSERT INTO t VALUES ({Long}, 1), ('', 2)",
                """
UPDATE t SET n = 5 WHERE n = 1
!ALTER TABLE t ALTER n TYPE int8
UPDATE t SET note = 'x'
""",
                "t(\"\",2) t4a3b376a8c4c653bf057f972f9dee1e6"
            ),
            ["converted"] = new(
                Keyed,
                """
                INSERT INTO t VALUES (3, 3), (4, 4)
                !ALTER TABLE t ALTER n TYPE int USING n * 100
                INSERT INTO t VALUES (5, 500)
                !ALTER TABLE t ALTER n TYPE text USING n || ' ct'
                DELETE FROM t WHERE id IN (2, 4)
                """,
                "t(1,1) t(2,2)"
            ),
            ["finer_type"] = new(
                "CREATE TABLE t (at time(0))",
                """
                INSERT INTO t VALUES ('10:00')
                !ALTER TABLE t ALTER at TYPE time(3)
                INSERT INTO t VALUES ('11:00:00.25')
                """,
                "t(10:00:00)"
            ),
        };
}
