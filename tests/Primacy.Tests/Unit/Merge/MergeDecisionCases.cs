namespace Primacy.Tests.Merge;

/// <summary>Splits with references that no foreign key declares, and with conflicts that need a rule.</summary>
internal static class MergeDecisionCases
{
    const string Notes = """
        CREATE TABLE ticket (id serial PRIMARY KEY, who text);
        CREATE TABLE note (what text, n int, f numeric, t text, a int8[], j jsonb, kind text, target varchar(9));
        SELECT setval('ticket_id_seq', 40)
        """;

    const string Mentions = """
        INSERT INTO ticket (who) VALUES ('ann') | INSERT INTO note (what, n) VALUES ('n', 41) |
        INSERT INTO note (what, f) VALUES ('f', 41.0) | INSERT INTO note (what, t) VALUES ('t', '41/t/41') |
        INSERT INTO note (what, a) VALUES ('a', '{7,41}') | INSERT INTO note (what, j) VALUES ('j', '{"t":41,"x":41}') |
        INSERT INTO note (what, kind, target) VALUES ('k', 'Ticket', '41') |
        INSERT INTO note (what, kind, target) VALUES ('k', 'Size', '41') |
        INSERT INTO note (what, kind, target) VALUES ('k', 'Other', '41') |
        INSERT INTO note (what, n, t) VALUES ('old', 7, '2026-01-01 10:41:00')
        """;

    const string Bob = "INSERT INTO ticket (who) VALUES ('bob')";
    const string NoteValues = "SELECT translate(concat(what, n, f, t, a, j, kind, target), ',\" ', ';') FROM note";

    public static Dictionary<string, MergeCase> All { get; } =
        new()
        {
            ["possible_references_are_held"] = new(
                Notes,
                Mentions,
                Bob,
                "SELECT what FROM note",
                "(old)",
                "public.note.j may refer to public.ticket.id"
            ),
            ["decided_references_follow"] = new(
                Notes,
                Mentions,
                Bob,
                $"{NoteValues} WHERE what <> 'old'",
                "(a{7;42}) (f42) (j{t:42;x:41}) (kSize41) (kTicket42) (n42) (t41/t/42)",
                "9 carried, 1 held back"
            )
            {
                Decisions = """
                    reference note.n note.f public.note.a ticket.id  # it's a comment
                    reference note.n ticket.id
                    reference note.t ticket.id after /t/
                    reference note.j ticket.id after '"t": '
                    plain note.t after ''
                    plain note.j after '"x": '
                    reference note.target ticket.id when kind = Ticket
                    plain note.target when kind = Size
                    """,
                Answer = "ignore ticket",
            },
            ["children_of_held_rows_are_held"] = new(
                "CREATE TABLE person (id uuid PRIMARY KEY, mail text UNIQUE); CREATE TABLE post (id int PRIMARY KEY, j json)",
                """
                INSERT INTO person VALUES (md5('a')::uuid, 'a@b.org') |
                INSERT INTO post VALUES (1, json_build_object('by', md5('a')::uuid)) |
                INSERT INTO post VALUES (2, '{"to":"a@b.org"}') | INSERT INTO post VALUES (3, '[1]') |
                INSERT INTO post VALUES (4, '[]')
                """,
                "INSERT INTO person VALUES (md5('b')::uuid, 'a@b.org')",
                "SELECT id FROM post",
                "(4)",
                "1 carried, 4 held back"
            ),
            ["log_of_a_deleted_row_is_held"] = new(
                Notes,
                "INSERT INTO ticket (who) VALUES ('ann') | INSERT INTO ticket (who) VALUES ('amy') | "
                    + "DELETE FROM ticket WHERE id = 42 | INSERT INTO note (n) VALUES (42)",
                $"{Bob} | {Bob}",
                "TABLE note",
                "",
                "public.note.n may refer to public.ticket.id"
            ),
            ["equal_references_may_differ"] = new(
                $"{Notes}; INSERT INTO ticket VALUES (1); CREATE TABLE desk (id int PRIMARY KEY, t int REFERENCES ticket, w text);"
                    + "INSERT INTO desk VALUES (1), (2)",
                "INSERT INTO ticket DEFAULT VALUES | UPDATE desk SET t = 1, w = 'a' WHERE id = 1 | "
                    + "UPDATE desk SET t = 41, w = 'a' WHERE id = 2",
                $"{Bob}; UPDATE desk SET t = 40 * id - 39",
                "TABLE desk",
                "(1,1,a) (2,41,)",
                "both sides changed public.desk.t"
            )
            {
                Decisions = "independent desk.t",
            },
            ["omitted_name_is_printable"] = new(
                "CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE \"cache\e[2J\" (k int)",
                "INSERT INTO t VALUES (1); INSERT INTO \"cache\e[2J\" VALUES (1)",
                "INSERT INTO t VALUES (2)",
                "TABLE t",
                "(1) (2)",
                "omitted: public.\"cache [2J\""
            )
            {
                Decisions = "omit *cache*",
            },
            ["rules_settle_conflicts"] = new(
                "CREATE TABLE t (id int PRIMARY KEY, a int, g int, h int, k text, l text); CREATE TABLE cache (k int UNIQUE);"
                    + "INSERT INTO t VALUES (1, 1, 1, 1, '', '')",
                "UPDATE t SET a = 3, g = 10, h = 9, k = 'lost', l = 'lost'; INSERT INTO cache VALUES (1)",
                "UPDATE t SET a = 4, g = 9, h = 10, k = 'kept', l = 'kept'; INSERT INTO cache VALUES (1)",
                "TABLE t",
                "(1,6,10,10,kept,lost)",
                "omitted: public.cache"
            )
            {
                Decisions = "\uFEFFadd t.a\r\ngreatest t.g t.h\r\nkept *.*\r\nloser t.l\r\nomit cache",
            },
            ["other_times_of_changes"] = new(
                "CREATE TABLE t (id int PRIMARY KEY, x text, y text, unix int8, local timestamp, login timestamptz);"
                    + "INSERT INTO t VALUES (1, '', '', 1700000000, '2024-01-01', '2024-01-01')",
                Stamp("x = 'lost',"),
                Stamp("y = 'kept',"),
                "SELECT x, unix < date_part('epoch', now()) + 2 FROM t",
                "(lost,t)",
                "0 held back"
            )
            {
                Answer = "ignore t.y",
            },
            ["unfit_rows_spare_the_others"] = new(
                """
                CREATE TYPE mood AS ENUM ('sad'); CREATE DOMAIN size AS int; CREATE TABLE t (m mood, s size);
                CREATE TABLE schema_migrations (name text); CREATE TABLE person (name text)
                """,
                "ALTER TYPE mood ADD VALUE 'fine' | INSERT INTO schema_migrations VALUES ('moods') | "
                    + "INSERT INTO t VALUES ('fine') | INSERT INTO t VALUES ('sad', 0) | INSERT INTO t VALUES ('sad', 1) | "
                    + "INSERT INTO person VALUES ('ann')",
                "ALTER TABLE person ADD verified bool NOT NULL; ALTER DOMAIN size ADD CHECK (VALUE > 0); ALTER TABLE t ADD n int NOT NULL DEFAULT 1",
                "SELECT *, (TABLE schema_migrations) FROM t",
                "(sad,1,1,)",
                "public.person.verified needs a value"
            ),
            ["default_partition_stays_empty"] = new(
                """
                CREATE TABLE t (id serial PRIMARY KEY) PARTITION BY RANGE (id); SELECT setval('t_id_seq', 1);
                CREATE TABLE t0 PARTITION OF t FOR VALUES FROM (0) TO (3); CREATE TABLE rest PARTITION OF t DEFAULT
                """,
                "INSERT INTO t DEFAULT VALUES",
                "INSERT INTO t DEFAULT VALUES",
                "TABLE t",
                "(2)",
                "no partition but public.rest"
            ),
        };

    static string Stamp(string more) =>
        $"UPDATE t SET {more} unix = date_part('epoch', now()), local = now() AT TIME ZONE 'UTC-2', login = now()";
}
