namespace Primacy.Tests.Merge;

/// <summary>A split of one database, and the rows that the kept side must have after the merge.</summary>
/// <param name="Lost">The transactions of the side that loses, separated by "|".</param>
/// <param name="Expected">The result of the query; null if it must be that of the side that loses.</param>
/// <param name="Printed">A part of <see cref="RecoverRun.Text"/>.</param>
internal sealed record MergeCase(string Fork, string Lost, string Kept, string Query, string? Expected, string Printed)
{
    public string Decisions { get; init; } = "";

    /// <summary>Further decisions, without which more work must wait.</summary>
    public string Answer { get; init; } = "";

    public bool AllowsNewKeys { get; init; } = true;

    /// <summary>The lines of all decisions but the answer.</summary>
    public string Unanswered => AllowsNewKeys ? $"{Decisions}\n{MergeLab.NewKeys}" : Decisions;

    public string Answered => $"{Unanswered}\n{Answer}";

    /// <summary>A part of a masked value, which no output may have.</summary>
    public string? Secret { get; init; }
}

internal static class MergeCases
{
    const string Accounts = """
        CREATE TABLE account (id int PRIMARY KEY, balance numeric(9, 2) CHECK (balance >= 0));
        INSERT INTO account VALUES (1, 100), (2, 100), (3, 100)
        """;

    const string Shop = """
        CREATE TABLE customer (id serial PRIMARY KEY, name text UNIQUE);
        CREATE TABLE orders (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY,
                             customer int REFERENCES customer ON DELETE CASCADE, note text);
        INSERT INTO customer (name) VALUES ('old'), ('idle');
        INSERT INTO orders (customer, note) VALUES (1, 'first');
        SELECT setval('customer_id_seq', 10), setval('orders_id_seq', 20)
        """;

    const string Orders = "SELECT name, note FROM customer AS c LEFT JOIN orders ON customer = c.id";

    const string Jobs = """
        CREATE TABLE job (id serial, state text, note text, PRIMARY KEY (id, state)) PARTITION BY LIST (state);
        CREATE TABLE job_open PARTITION OF job FOR VALUES IN ('open');
        CREATE TABLE job_done PARTITION OF job FOR VALUES IN ('done');
        INSERT INTO job (state, note) VALUES ('open', 'a'), ('open', 'b'), ('open', 'c');
        SELECT setval('job_id_seq', 10)
        """;

    /// <summary>The cases by the name of their database.</summary>
    public static Dictionary<string, MergeCase> All { get; } =
        new(
            MergeDecisionCases
                .All.Concat(MergeReferenceCases.All)
                .Concat(MergeLimitCases.All)
                .Concat(MergeRepeatCases.All)
                .Concat(MergeRuleCases.All)
                .Concat(MergeServerCases.All)
                .Concat(MergeStepCases.All)
        )
        {
            ["transfer_is_held_whole"] = new(
                Accounts,
                $"{Transfer(1, 2, 5)} | INSERT INTO account VALUES (4, 0)",
                Transfer(1, 3, 5),
                "TABLE account",
                "(1,95.00) (2,100.00) (3,105.00) (4,0.00)",
                "both sides changed public.account.balance"
            ),
            ["columns_named_like_those_of_the_script"] = new(
                "CREATE TABLE colour (id serial PRIMARY KEY, r int, g int, b int, a int, n int, m int, place int, rel int);"
                    + "INSERT INTO colour (r) VALUES (1), (2)",
                "INSERT INTO colour (r) VALUES (3) | UPDATE colour SET g = 1 WHERE r = 1 | DELETE FROM colour WHERE r = 2",
                "SELECT",
                "SELECT r, g FROM colour",
                null,
                "3 carried, 0 held back"
            ),
            ["prepared_before_the_fork"] = new(
                "CREATE TABLE paid (id serial PRIMARY KEY) | BEGIN; INSERT INTO paid DEFAULT VALUES; PREPARE TRANSACTION 'p'",
                "COMMIT PREPARED 'p'",
                "COMMIT PREPARED 'p'",
                "TABLE paid",
                "(1)",
                "was committed on both sides"
            ),
            ["balances_are_added"] = new(
                Accounts,
                Transfer(1, 2, 30),
                Transfer(1, 3, 5),
                "TABLE account",
                "(1,65.00) (2,130.00) (3,105.00)",
                "1 carried, 0 held back"
            )
            {
                Decisions = "add account.balance",
            },
            ["overdraft_is_held"] = new(
                Accounts,
                Transfer(1, 2, 70),
                Transfer(1, 3, 60),
                "TABLE account",
                "(1,40.00) (2,100.00) (3,160.00)",
                "would violate account_balance_check"
            )
            {
                Decisions = "add public.account.balance",
            },
            ["columns_combine_after_an_answer"] = new(
                """
                CREATE TABLE t (id int PRIMARY KEY, gone int2, a point, big text, b inet, c text);
                INSERT INTO t SELECT n, 1, '(0,0)', (SELECT string_agg(md5(m::text), '') FROM generate_series(1, 300) m),
                                     '10.0.0.1', NULL FROM generate_series(1, 4) AS n;
                ALTER TABLE t DROP gone, ADD late int DEFAULT 7;
                CREATE TABLE no_key AS SELECT 1 AS x, 1 AS y FROM generate_series(1, 2)
                """,
                "UPDATE t SET a = '(1,1)', late = 8 WHERE id = 1 | UPDATE t SET b = '10.0.0.2' WHERE id = 2 | "
                    + "UPDATE t SET c = 'same' WHERE id = 3 | DELETE FROM t WHERE id = 4 | UPDATE no_key SET x = 2",
                "UPDATE t SET b = '10.0.0.3', c = 'same' | DELETE FROM t WHERE id = 4 | UPDATE no_key SET y = 3",
                "SELECT concat_ws('/', id, a[0], length(big), b, c, late) FROM t UNION ALL SELECT x || '/' || y FROM no_key",
                "(1/1/9600/10.0.0.3/same/8) (1/3) (1/3) (2/0/9600/10.0.0.3/same/7) (3/0/9600/10.0.0.3/same/7)",
                "3 carried, 2 held back"
            )
            {
                Answer = "ignore t.b t.c t.big\nindependent t.c t",
            },
            ["later_time_of_change_wins"] = new(
                """
                CREATE TABLE t (id int PRIMARY KEY, a text, b text, updated timestamptz, due timestamp);
                INSERT INTO t SELECT generate_series(1, 2), '', '', '2020-01-01', '2020-01-01'
                """,
                "UPDATE t SET a = 'lost', updated = now() + '9s' WHERE id = 1 | UPDATE t SET due = '2021-01-01' WHERE id = 2",
                "UPDATE t SET b = 'kept', updated = now() - interval '9s', due = '2022-01-01'",
                "SELECT a, b, updated = (SELECT min(updated) FROM t), date_part('year', due) FROM t",
                "(\"\",kept,t,2022) (lost,kept,f,2022)",
                "both sides changed public.t.due"
            )
            {
                Answer = "ignore t.b t.due",
            },
            ["chosen_keys_are_not_renumbered"] = new(
                Shop,
                "INSERT INTO customer VALUES (77, 'ann') | DELETE FROM customer WHERE id = 2; INSERT INTO customer VALUES (2, 'amy')",
                "INSERT INTO customer VALUES (77, 'bob') | DELETE FROM customer WHERE id = 2; INSERT INTO customer VALUES (2, 'ben')",
                "TABLE customer",
                "(1,old) (2,ben) (77,bob)",
                "0 carried, 2 held back"
            ),
            ["serial_keys_are_followed"] = new(
                Shop,
                $"{Order("ann")} | UPDATE orders SET customer = 11 WHERE note = 'first'",
                Order("bob"),
                Orders,
                "(ann,ann) (ann,first) (bob,bob) (idle,) (old,)",
                "keys: public.customer,id,11,"
            ),
            ["natural_key_holds_its_dependents"] = new(
                Shop,
                "INSERT INTO customer (name) VALUES ('ann') | INSERT INTO orders (customer, note) VALUES (11, 'lost')",
                $"{Order("bob")} | {Order("ann")}",
                Orders,
                "(ann,ann) (bob,bob) (idle,) (old,first)",
                "depends on transaction "
            ),
            ["cascade_spares_kept_rows"] = new(
                Shop,
                "DELETE FROM customer WHERE name = 'idle' | DELETE FROM customer WHERE name = 'old'",
                "INSERT INTO orders (customer, note) VALUES (2, 'kept')",
                Orders,
                "(idle,kept)",
                "removes a row of public.customer that public.orders refers to"
            ),
            ["orphan_is_held"] = new(
                Shop,
                "INSERT INTO orders (customer, note) VALUES (2, 'lost')",
                "DELETE FROM customer WHERE name = 'idle'",
                "SELECT note FROM orders",
                "(first)",
                "refers to a row of public.customer that does not exist"
            ),
            ["sequence_is_set"] = new(
                Shop,
                $"{Order("ann")} | {Order("amy")}",
                "SELECT 1",
                "SELECT pg_sequence_last_value('customer_id_seq'), pg_sequence_last_value('orders_id_seq')",
                "(12,22)",
                "2 carried"
            ),
            ["moved_row_exists_once"] = new(
                Jobs,
                "UPDATE job SET state = 'done' WHERE id = 1 | UPDATE job SET state = 'done' WHERE id = 2 | "
                    + "UPDATE job SET state = 'done' WHERE id = 3 | INSERT INTO job (state, note) VALUES ('done', 'lost')",
                "UPDATE job SET note = 'urgent' WHERE id = 1 | DELETE FROM job WHERE id = 3 | "
                    + "INSERT INTO job (state, note) VALUES ('open', 'kept')",
                "TABLE job",
                "(1,open,urgent) (11,open,kept) (12,done,lost) (2,done,b)",
                "moved a row of public.job_open that this server has updated"
            ),
            ["versions_are_not_renumbered"] = new(
                "CREATE TABLE page (id serial, version int, PRIMARY KEY (id, version)); INSERT INTO page VALUES (DEFAULT, 1)",
                "INSERT INTO page VALUES (1, 2) | INSERT INTO page VALUES (1, 3)",
                "INSERT INTO page VALUES (1, 2)",
                "TABLE page",
                "(1,1) (1,2) (1,3)",
                "1 carried, 1 held back"
            ),
            ["all_kinds_of_keys_clash"] = new(
                """
                CREATE TABLE t (id int PRIMARY KEY, mail text, is_active bool, stay int4range, rank int UNIQUE DEFERRABLE,
                                EXCLUDE USING gist (stay WITH &&));
                CREATE UNIQUE INDEX ON t (lower(mail)) WHERE is_active
                """,
                "INSERT INTO t VALUES (1, 'A', true) | INSERT INTO t VALUES (2, 'A', false) | "
                    + "INSERT INTO t (id, stay) VALUES (3, '[4,6)') | INSERT INTO t (id, rank) VALUES (4, 1)",
                "INSERT INTO t VALUES (9, 'a', true, '[1,5)', 1)",
                "SELECT id FROM t",
                "(2) (9)",
                "1 carried, 3 held back"
            ),
            ["triggers_fire_once"] = new(
                """
                CREATE TABLE t (id int PRIMARY KEY); CREATE TABLE log (what text);
                CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql
                    AS $$ BEGIN INSERT INTO public.log VALUES (TG_NAME); RETURN NEW; END $$;
                CREATE TRIGGER usual AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note();
                CREATE TRIGGER always AFTER INSERT ON t FOR EACH ROW EXECUTE FUNCTION note();
                CREATE RULE rule AS ON INSERT TO t DO ALSO INSERT INTO log VALUES ('rule');
                ALTER TABLE t ENABLE ALWAYS TRIGGER always, ENABLE ALWAYS RULE rule
                """,
                "INSERT INTO t VALUES (1)",
                "SELECT 1",
                "TABLE log UNION ALL SELECT tgname || tgenabled::text FROM pg_trigger WHERE tgrelid = 't'::regclass",
                "(always) (alwaysA) (rule) (usual) (usualO)",
                "1 carried"
            ),
            ["large_rows_are_read_in_parts"] = new(
                "CREATE TABLE t AS SELECT id, repeat(id::text, 1500000) AS note FROM generate_series(1, 9) AS id; "
                    + "ALTER TABLE t ADD PRIMARY KEY (id)",
                "UPDATE t SET note = concat(note, 'x') WHERE id < 6 | DELETE FROM t WHERE id > 5 | "
                    + "INSERT INTO t SELECT id, repeat('y', (id % 2) * 1500000) FROM generate_series(10, 19) AS id",
                "SELECT 1",
                "SELECT id, md5(note) FROM t",
                null,
                "3 carried"
            ),
            ["definitions_are_held"] = new(
                "CREATE TABLE log (what text); CREATE TABLE emptied AS SELECT 1 AS x; CREATE TABLE t (x int)",
                "ALTER TABLE t ADD y int; INSERT INTO log VALUES ('altered') | "
                    + "INSERT INTO t VALUES (1, 2); INSERT INTO log VALUES ('column') | INSERT INTO t VALUES (3) | "
                    + "CREATE TABLE new (x int) | INSERT INTO new VALUES (1); INSERT INTO log VALUES ('table') | "
                    + "TRUNCATE emptied | INSERT INTO emptied VALUES (2); INSERT INTO log VALUES ('truncated') | "
                    + "SELECT lo_from_bytea(0, 'x'); INSERT INTO log VALUES ('large') | INSERT INTO log VALUES ('plain')",
                "SELECT 1",
                "TABLE log UNION ALL SELECT x::text FROM t",
                "(3) (plain)",
                "the column public.t.y does not exist"
            ),
            ["retired_partitions_get_no_rows"] = new(
                """
                CREATE TABLE events (day int, what text) PARTITION BY RANGE (day);
                CREATE TABLE events_1 PARTITION OF events DEFAULT
                """,
                "INSERT INTO events VALUES (1, 'lost')",
                """
                CREATE TABLE next (LIKE events) PARTITION BY RANGE (day); CREATE TABLE next_1 PARTITION OF next DEFAULT |
                ALTER TABLE events RENAME TO retired; ALTER TABLE next RENAME TO events
                """,
                "TABLE events_1",
                "",
                "public.events may have replaced"
            ),
            ["values_stay_values"] = new(
                """
                CREATE EXTENSION citext; CREATE TYPE mood AS ENUM ('sad', 'fine'); CREATE TYPE pair AS (a int, b json);
                CREATE DOMAIN code AS varchar(9) NOT NULL DEFAULT 'x';
                CREATE TABLE U&"a b""\000A\005C! %s:x" (
                    "k'%I" citext PRIMARY KEY, "v\" text, m mood, p pair, j json, b bytea, f float8, c char(3), d code,
                    bits bit(3), a text[], n int, twice int GENERATED ALWAYS AS (n * 2) STORED);
                CREATE VIEW odd AS TABLE U&"a b""\000A\005C! %s:x";
                INSERT INTO odd ("k'%I", m, p, j, b, f, c, bits, a, n)
                SELECT n, 'sad', ROW(1, '[]')::pair, '{"a":  1}', '\x00', 0.1, 'a', '101', '{"a,b",NULL}', n
                  FROM generate_series(1, 4) AS n;
                CREATE TABLE swapped (id int PRIMARY KEY, seat int UNIQUE); INSERT INTO swapped VALUES (1, 1), (2, 2);
                CREATE TABLE no_columns (); INSERT INTO no_columns DEFAULT VALUES;
                CREATE TABLE parent (x int); CREATE TABLE child () INHERITS (parent);
                INSERT INTO parent VALUES (1), (1), (1); INSERT INTO child VALUES (1);
                ALTER DATABASE values_stay_values SET standard_conforming_strings = off
                """,
                """
                UPDATE odd SET "v\" = E'x\\'' \\echo MARKER\n\\.\n\t:dry_run ä', m = 'fine', f = 'NaN', n = 9 WHERE n = 1 |
                UPDATE odd SET "k'%I" = 'Five', p = NULL WHERE n = 2 | DELETE FROM odd WHERE n = 3 |
                INSERT INTO odd ("k'%I", "v\") VALUES ('3', E'\\N') |
                UPDATE swapped SET seat = -seat; UPDATE swapped SET seat = 3 + seat |
                DELETE FROM no_columns; INSERT INTO no_columns SELECT FROM generate_series(1, 2) |
                DELETE FROM ONLY parent WHERE ctid < '(0,3)' |
                CREATE TEMP TABLE scratch (x int) ON COMMIT DROP; INSERT INTO child VALUES (2)
                """,
                "SELECT 1",
                "SELECT o::text FROM odd AS o UNION ALL SELECT s::text FROM swapped AS s UNION ALL "
                    + "SELECT count(*)::text FROM no_columns UNION ALL SELECT tableoid || '/' || x FROM parent",
                null,
                "8 carried, 0 held back"
            ),
        };

    /// <summary>Splits whose tests do more than run the script.</summary>
    public static Dictionary<string, (string Fork, string Lost, string Kept)> Others { get; } =
        new()
        {
            ["changed_later"] = (Accounts, $"{Transfer(1, 2, 30)} | INSERT INTO account VALUES (4, 0)", "SELECT 1"),
            ["exported_again"] = (
                $"{Shop}; {Accounts}",
                $"INSERT INTO customer (name) VALUES ('ann') | {Transfer(1, 2, 30)}; "
                    + "INSERT INTO orders (customer, note) VALUES (11, 'paid')",
                $"{Order("bob")} | {Transfer(1, 3, 5)}"
            ),
            ["other_role"] = (
                """
                CREATE ROLE app; GRANT ALL ON SCHEMA public TO app; CREATE TABLE t (id int PRIMARY KEY, j jsonb);
                INSERT INTO t VALUES (1, '{}'); SET ROLE app;
                CREATE FUNCTION mark() RETURNS bool IMMUTABLE LANGUAGE plpgsql AS $$ BEGIN
                    IF current_user <> 'app' THEN RAISE 'it was called'; END IF; RETURN true; END $$;
                CREATE FUNCTION concat(jsonb) RETURNS text LANGUAGE sql AS 'SELECT public.mark()::text';
                CREATE TABLE checked (x int CHECK (public.mark()));
                CREATE TABLE indexed (x int PRIMARY KEY); CREATE INDEX ON indexed (x) WHERE public.mark();
                CREATE DOMAIN d AS int; CREATE TABLE casted (v d[]); CREATE UNIQUE INDEX ON casted ((v::int[]));
                CREATE FUNCTION convert(d[]) RETURNS int[] IMMUTABLE LANGUAGE sql AS 'SELECT ARRAY[public.mark()::int]';
                CREATE CAST (d[] AS int[]) WITH FUNCTION convert(d[])
                """,
                "UPDATE t SET j = '[1]' | SET ROLE app | INSERT INTO checked VALUES (1) | "
                    + "INSERT INTO indexed VALUES (1) | INSERT INTO casted VALUES ('{1}')",
                "SET ROLE app | INSERT INTO indexed VALUES (2) | INSERT INTO casted VALUES ('{2}')"
            ),
            ["parent_not_exported"] = (
                // Queries cannot read a rewritten table, nor the decoder this type.
                $"{Shop}; ALTER TABLE customer ADD path jsonpath DEFAULT '1'",
                "INSERT INTO customer VALUES (11, 'ann') | INSERT INTO orders (customer, note) VALUES (11, 'ann') | "
                    + "VACUUM FULL customer",
                "INSERT INTO customer VALUES (11, 'bob')"
            ),
            ["drafted"] = (
                """
                CREATE TABLE tickets (id serial PRIMARY KEY, who text);
                CREATE TABLE notes (ticket_id int, owner_type text, owner_id int, stars int, who text)
                """,
                "INSERT INTO tickets (who) VALUES ('ann') | INSERT INTO notes VALUES (1, 'Ticket', 1, 1, E'ann\\nomit notes')",
                "INSERT INTO tickets (who) VALUES ('bob')"
            ),
            ["mistyped_prefix"] = (
                "CREATE TABLE ticket (id serial PRIMARY KEY); CREATE TABLE note (link text)",
                "INSERT INTO ticket DEFAULT VALUES | INSERT INTO note VALUES ('ticket,1')",
                "INSERT INTO ticket DEFAULT VALUES"
            ),
            ["similar_names"] = (
                """
                CREATE SCHEMA a; CREATE SCHEMA "a.b"; CREATE TABLE a."b.c" (x int); CREATE TABLE "a.b".c (x int);
                CREATE TABLE log (x int)
                """,
                """INSERT INTO a."b.c" VALUES (1); INSERT INTO "a.b".c VALUES (2); INSERT INTO log VALUES (3)""",
                "INSERT INTO log VALUES (4) | ALTER TABLE log RENAME TO log_old; CREATE TABLE log AS SELECT 5 AS x"
            ),
        };

    static string Transfer(int from, int to, int amount) =>
        $"UPDATE account SET balance = balance - {amount} WHERE id = {from}; "
        + $"UPDATE account SET balance = balance + {amount} WHERE id = {to}";

    static string Order(string name) =>
        $"INSERT INTO customer (name) VALUES ('{name}'); INSERT INTO orders (customer, note) VALUES (currval('customer_id_seq'), '{name}')";
}
