namespace Primacy.Tests.Merge;

/// <summary>Splits in which several lost transactions change one row, and only some of them are held back.</summary>
internal static class MergeStepCases
{
    const string Schema = """
        CREATE TABLE person (name text PRIMARY KEY, role text DEFAULT 'member', seat text UNIQUE,
                             credit int DEFAULT 100 CHECK (credit >= 0), updated_at timestamptz DEFAULT now(),
                             expires timestamptz);
        CREATE TABLE post (slug text PRIMARY KEY, side text); CREATE TABLE job (id serial PRIMARY KEY, state text);
        CREATE TABLE history (job_id int); INSERT INTO person (name, seat) VALUES ('ann', 'front'), ('bob', NULL)
        """;

    /// <summary>Holds back the transaction that it ends.</summary>
    const string Clash = "; INSERT INTO post VALUES ('taken', 'lost')";
    const string Touch = "UPDATE person SET updated_at = now(), expires = now() + '30 days'";
    const string Enqueue = "INSERT INTO job (state) VALUES ('waiting')";
    const string Ann = "SELECT role, credit FROM person WHERE name = 'ann'";
    const string Jobs = "SELECT state FROM job";

    public static Dictionary<string, MergeCase> All { get; } =
        new()
        {
            ["touch_ties_nothing"] = Case(
                $"{Touch}; INSERT INTO post VALUES ('a') | {Touch}{Clash} | {Touch}; INSERT INTO post VALUES ('b')",
                "SELECT slug FROM post",
                "(a) (b) (taken)",
                "2 carried, 1 held back"
            ),
            ["settled_conflict_frees_other_columns"] = Case(
                $"{Set("role = 'admin'")} | {Set("credit = 70")} | DELETE FROM person WHERE name = 'ann'",
                Ann,
                "(guest,70)",
                "2 carried, 1 held back"
            ) with
            {
                Kept = Set("role = 'guest'"),
                Decisions = "interim person",
                Answer = "kept person.role",
            },
            ["computed_value_waits"] = Case(
                $"{Spend(1)} | {Spend(10)}{Clash} | {Spend(20)}",
                Ann,
                "(member,99)",
                "its value of public.person.credit may build on transaction"
            ) with
            {
                Answer = "interim person.credit",
            },
            ["overdraft_holds_the_last"] = Case(
                $"{Spend(10)} | {Spend(20)} | {Spend(30)} | {Spend(-1)}",
                Ann,
                "(member,21)",
                "3 carried, 1 held back"
            ) with
            {
                Kept = Spend(50),
                Decisions = "add person.credit",
            },
            ["revoked_right_does_not_return"] = Case(
                $"{Set("role = 'editor'")} | {Set("role = 'admin'")} | {Set("role = 'member'")}{Clash}",
                Ann,
                "(member,100)",
                "its row of public.person was changed later by transaction"
            ) with
            {
                Decisions = "overwrite person.role",
            },
            ["touch_hides_no_revocation"] = Case(
                $"{Set("role = 'admin'")} | {Set("updated_at = now()")}",
                Ann,
                "(member,100)",
                "1 carried, 1 held back"
            ) with
            {
                Kept = $"{Set("role = 'admin'")} | {Set("role = 'member'")}",
            },
            ["other_steps_hide_no_repetition"] = Case(
                Promote,
                "SELECT count(*) FROM history",
                "(1)",
                "0 carried, 3 held back"
            ) with
            {
                Kept = Promote,
            },
            ["changes_that_cancel_out_stay_together"] = Case(
                $"{Spend(5)}{Clash} | {Spend(-5)}",
                Ann,
                "(member,80)",
                "0 carried, 2 held back"
            ) with
            {
                Kept = $"{Spend(20)}; INSERT INTO post VALUES ('taken', 'kept')",
            },
            ["completed_reference_follows"] = new(
                """
                CREATE TABLE cart (id serial PRIMARY KEY, side text, line int DEFAULT 7, UNIQUE (id, line));
                CREATE TABLE note (name text PRIMARY KEY, cart int, line int,
                                   FOREIGN KEY (cart, line) REFERENCES cart (id, line))
                """,
                "INSERT INTO cart (side) VALUES ('lost') | INSERT INTO note VALUES ('a', 1) | UPDATE note SET line = 7",
                "INSERT INTO cart (side) VALUES ('kept')",
                "SELECT side FROM note JOIN cart ON id = note.cart",
                "(lost)",
                "3 carried, 0 held back"
            ),
            ["deleted_job_does_not_return"] = Case(
                $"{Enqueue} | DELETE FROM job{Clash}",
                Jobs,
                "",
                "its row of public.job was deleted by transaction"
            ),
            ["unfinished_job_needs_an_answer"] = Case(
                $"{Enqueue} | UPDATE job SET state = 'done'{Clash}",
                Jobs,
                "(waiting)",
                "1 carried, 1 held back"
            ) with
            {
                Answer = "interim job.state",
            },
            ["cleanup_ties_nothing"] = Case(
                $"{Enqueue}{Clash} | {Enqueue} | DELETE FROM job",
                Jobs,
                "",
                "2 carried, 1 held back"
            ),
            ["key_waits_until_it_is_free"] = Case(
                $"{Set("seat = NULL")}{Clash} | UPDATE person SET seat = 'front' WHERE name = 'bob' | {Spend(1)}",
                "SELECT name, seat, credit FROM person",
                "(ann,front,99) (bob,,100)",
                "unless an earlier transaction frees it"
            ),
            ["history_of_a_deleted_row_follows"] = Case(
                $"{Enqueue} | INSERT INTO history VALUES (1) | DELETE FROM job",
                "SELECT state FROM history LEFT JOIN job ON id = job_id",
                "()",
                "3 carried, 0 held back"
            ) with
            {
                Kept = Enqueue,
                Decisions = "reference history.job_id job.id",
            },
            ["replaced_number_is_no_reference"] = Case(
                $"{Enqueue} | {Set("credit = 1")} | {Set("credit = 50")}",
                Ann,
                "(member,50)",
                "3 carried, 0 held back"
            ) with
            {
                Kept = "INSERT INTO job (state) VALUES ('other')",
            },
        };

    static string Promote =>
        $"{Set("role = 'applicant'")} | {Set("role = 'editor'")}; INSERT INTO history VALUES (7) | "
        + Set("role = 'admin'");

    static MergeCase Case(string lost, string query, string expected, string printed) =>
        new(Schema, lost, "INSERT INTO post VALUES ('taken', 'kept')", query, expected, printed);

    static string Set(string change) => $"UPDATE person SET {change} WHERE name = 'ann'";

    static string Spend(int amount) => Set($"credit = credit - {amount}");
}
