namespace Primacy.Tests.Merge;

/// <summary>Splits with references that names and existing rows only suggest, and keys that clients draw.</summary>
internal static class MergeReferenceCases
{
    /// <summary>Both sides go on with ticket 41 and person 501.</summary>
    const string Tables = """
        CREATE TABLE ticket (id serial PRIMARY KEY); CREATE TABLE person (id serial PRIMARY KEY);
        INSERT INTO ticket SELECT generate_series(1, 40); INSERT INTO person SELECT generate_series(1, 500);
        SELECT setval('ticket_id_seq', 40), setval('person_id_seq', 500)
        """;

    const string NewKeys = """
        INSERT INTO ticket SELECT FROM generate_series(1, 3); INSERT INTO person SELECT FROM generate_series(1, 3)
        """;

    const string NotedTickets =
        "WITH t AS (INSERT INTO ticket SELECT FROM generate_series(1, 3) RETURNING id) INSERT INTO note TABLE t";

    const string DrawKeys =
        "INSERT INTO a DEFAULT VALUES; INSERT INTO b VALUES (nextval('owned')); INSERT INTO c VALUES (nextval('c_seq'))";

    const string Held = "1 carried, 1 held back";
    const string Back = "2 carried, 0 held back";

    public static Dictionary<string, MergeCase> All { get; } =
        new()
        {
            ["name_and_rows_only_suggest"] = Notes("n AS ticket_id", "(41)", "(44)", Back) with
            {
                Answer = "reference note.ticket_id ticket.id",
            },
            ["name_alone_decides_nothing"] = Notes("1000 + n AS ticket_id", "(41)", "", Held),
            ["rows_alone_decide_nothing"] = Notes("n AS size", "(41), (42), (43)", "", Held),
            ["few_rows_decide_nothing"] = Notes("CASE WHEN n < 5 THEN n END AS ticket_id", "(41)", "", Held),
            ["chance_match_needs_an_answer"] = Notes("7 * n AS price", "(41)", "(41)", Back) with
            {
                Answer = "plain note.price",
            },
            ["digits_of_an_address_need_an_answer"] = Notes(
                "translate(md5(n::text), '0123456789', '') || '.' || 7 * n || '@example.org' AS mail",
                "('ann.41@example.org')",
                "(ann.41@example.org)",
                "0 held back"
            ) with
            {
                Answer = "plain note.mail",
            },
            ["one_special_value_rules_out_nothing"] = Notes(
                "CASE WHEN n < 9 THEN 999 ELSE n END AS about",
                "(41)",
                "",
                Held
            ),
            ["deleted_parents_rule_out_nothing"] = Notes("n AS about", "(41)", "", Held) with
            {
                Kept = $"DELETE FROM ticket; {NewKeys}",
            },
            ["second_parent_rules_out_nothing"] = Notes(
                "n < 5 AS is_urgent, CASE WHEN n < 5 THEN n ELSE 7 * n END AS about",
                "(true, 41)",
                "",
                Held
            ),
            ["own_transaction_decides_nothing"] = Notes(
                "n AS about",
                "",
                "(41) (42) (43) (47) (48) (49)",
                "0 held back"
            ) with
            {
                Lost = "SELECT setval('ticket_id_seq', 43) | " + NotedTickets,
                Kept = $"{NotedTickets}; {NewKeys}",
                Answer = "reference note.about ticket.id",
            },
            ["kind_selects_the_parent"] = Notes(
                "(ARRAY['Ticket', 'Person'])[1 + n % 2] AS owner_type, n * (1 + n % 2) AS owner_id",
                "('Ticket', 41), ('Person', 41), ('Person', 501)",
                "(Person,41) (Person,504) (Ticket,44)",
                Back
            ) with
            {
                Answer =
                    "reference note.owner_id ticket.id when owner_type = Ticket\n"
                    + "reference note.owner_id person.id when owner_type = Person",
            },
            ["table_name_selects_the_parent"] = Notes(
                "(ARRAY['ticket', 'person'])[1 + n % 2] AS collection, (n * (1 + n % 2))::text AS item",
                "('ticket', '41'), ('ticket', '42'), ('ticket', '43'), "
                    + "('person', '41'), ('person', '501'), ('person', '502'), ('person', '503')",
                "(person,41) (person,504) (person,505) (person,506) (ticket,44) (ticket,45) (ticket,46)",
                Back
            ) with
            {
                Answer =
                    "reference note.item ticket.id when collection = ticket\n"
                    + "reference note.item person.id when collection = person",
            },
            ["path_is_not_rewritten"] = Notes(
                "'files/tickets/' || n || '/a.pdf' AS path",
                "('files/tickets/41/a.pdf'), ('files/tickets/42/a.pdf'), ('files/tickets/43/a.pdf')",
                "",
                Held
            ),
            ["prefix_selects_the_parent"] = Notes(
                "format('ticket_id=%s&grams=%s', n, 7 * n) AS link",
                "('ticket_id=41&grams=41')",
                "(ticket_id=44&grams=41)",
                "0 held back"
            ) with
            {
                Decisions = "reference note.link ticket.id after ticket_id=",
                Answer = "plain note.link after grams=",
            },
            ["longer_prefix_is_not_changed"] = Notes(
                "'ticket_id=' || n AS link",
                "('ticket_id=41&air_ticket_id=42')",
                "",
                Held
            ),
            ["decision_overrules_the_rows"] = Notes("n AS ticket_id", "(41)", "(41)", "0 held back") with
            {
                Decisions = "plain note.ticket_id",
            },
            ["other_prefix_stays_open"] = Notes(
                "NULL::text AS link",
                "('ticket:41') | INSERT INTO note VALUES ('person:501')",
                "(ticket:44)",
                "public.note.link may refer to public.person.id"
            ) with
            {
                Decisions = "reference note.link ticket.id after ticket:",
            },
            ["escaped_byte_is_not_a_number"] = new(
                "CREATE TABLE t (id serial PRIMARY KEY); CREATE TABLE file (b bytea); SELECT setval('t_id_seq', 199)",
                @"INSERT INTO t DEFAULT VALUES | INSERT INTO file VALUES ('\x80')",
                "INSERT INTO t DEFAULT VALUES",
                "TABLE file",
                null,
                "0 held back"
            ),
            ["keys_of_clients_are_renumbered"] = new(
                """
                CREATE SEQUENCE late; CREATE TABLE a (id int PRIMARY KEY DEFAULT nextval('late'::text));
                CREATE TABLE b (id int PRIMARY KEY); CREATE SEQUENCE owned OWNED BY b.id;
                CREATE TABLE c (id int PRIMARY KEY); CREATE SEQUENCE c_seq
                """,
                DrawKeys,
                DrawKeys,
                "TABLE a UNION ALL TABLE b UNION ALL TABLE c",
                "(1) (1) (1) (2) (2) (2)",
                "0 held back"
            ),
            ["key_from_another_table_is_a_mention"] = new(
                $"{Tables}; CREATE TABLE detail (id serial PRIMARY KEY)",
                $"{NewKeys} | INSERT INTO detail VALUES (41)",
                NewKeys,
                "TABLE detail",
                "",
                Held
            ),
            ["reserved_keys_are_renumbered"] = Blocks("t_seq", "(1) (101) (51)", "0 held back"),
            ["reserved_keys_of_any_sequence_are_held"] = Blocks("pool", "(1)", "may have reserved the key public.t.id"),
            ["decided_sequence_gives_new_keys"] = Blocks("pool", "(1) (101) (51)", "0 held back") with
            {
                Decisions = "sequence t.id pool",
            },
            ["key_without_sequence_stays"] = Blocks("pool", "(1) (2)", Held) with { Decisions = "sequence t.id none" },
            ["skipped_block_is_not_reserved"] = Blocks("t_seq", "(1) (2) (5051)", "0 held back") with
            {
                Kept = "SELECT setval('t_seq', 5001); INSERT INTO t VALUES (nextval('t_seq'))",
            },
        };

    /// <summary>Both sides give out the same keys, and the loser writes notes.</summary>
    /// <param name="existing">The columns of the 40 notes before the fork, by their number n.</param>
    /// <param name="expected">The notes that the merge adds.</param>
    static MergeCase Notes(string existing, string lost, string expected, string printed) =>
        new(
            $"{Tables}; CREATE TABLE note AS SELECT {existing} FROM generate_series(1, 40) AS n; "
                + "CREATE TABLE earlier AS TABLE note",
            $"{NewKeys} | INSERT INTO note VALUES {lost}",
            NewKeys,
            "TABLE note EXCEPT ALL TABLE earlier",
            expected,
            printed
        );

    /// <summary>
    /// Both sides reserve the keys 1 to 50. The loser uses two of them, and the kept side one so far.
    /// </summary>
    static MergeCase Blocks(string sequence, string expected, string printed) =>
        new(
            $"CREATE SEQUENCE {sequence} INCREMENT 50; CREATE TABLE t (id int PRIMARY KEY)",
            $"INSERT INTO t VALUES (nextval('{sequence}')) | INSERT INTO t VALUES (2)",
            $"INSERT INTO t VALUES (nextval('{sequence}'))",
            "TABLE t",
            expected,
            printed
        );
}
