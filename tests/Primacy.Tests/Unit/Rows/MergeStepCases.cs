namespace Primacy.Tests.Rows;

/// <summary>Splits in which several lost transactions change one row, and only some of them are held back.</summary>
internal static class MergeStepCases
{
    const string Schema = """
        CREATE TABLE person (name text PRIMARY KEY, role text DEFAULT 'member', seat text UNIQUE,
                             credit int DEFAULT 100 CHECK (credit >= 0), updated_at timestamptz, expires timestamptz);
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
            ["conflict_spares_other_columns"] = Case(
                $"{Set("role = 'admin'")} | {Set("credit = 70")} | DELETE FROM person WHERE name = 'ann'",
                Ann,
                "(guest,70)",
                "1 carried, 2 held back"
            ) with { Kept = Set("role = 'guest'"), Decisions = "interim person" },
            ["computed_value_waits"] = Case(
                $"{Spend(1)} | {Spend(10)}{Clash} | {Spend(20)}",
                Ann,
                "(member,99)",
                "its value of public.person.credit may build on transaction"
            ),
            ["overdraft_holds_the_last"] = Case(
                $"{Spend(10)} | {Spend(20)} | {Spend(30)} | {Set("role = 'admin'")}",
                Ann,
                "(admin,20)",
                "3 carried, 1 held back"
            ) with { Kept = Spend(50), Decisions = "add person.credit" },
            ["revoked_right_does_not_return"] = Case(
                $"{Set("role = 'admin'")} | {Set("role = 'member'")}{Clash}",
                Ann,
                "(member,100)",
                "its change of public.person.role was taken back by transaction"
            ),
            ["deleted_job_does_not_return"] = Case(
                $"{Enqueue} | DELETE FROM job{Clash}",
                Jobs,
                "",
                "its row of public.job was deleted by transaction"
            ),
            ["unfinished_job_is_named"] = Case(
                $"{Enqueue} | UPDATE job SET state = 'done'{Clash}",
                Jobs,
                "(waiting)",
                "rows of public.job come back in an earlier state"
            ),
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
            ) with { Kept = Enqueue, Decisions = "reference history.job_id job.id" },
            ["replaced_number_is_no_reference"] = Case(
                $"{Enqueue} | {Set("credit = 1")} | {Set("credit = 50")}",
                Ann,
                "(member,50)",
                "3 carried, 0 held back"
            ) with { Kept = Enqueue },
        };

    static MergeCase Case(string lost, string query, string expected, string printed) =>
        new(Schema, lost, "INSERT INTO post VALUES ('taken', 'kept')", query, expected, printed);

    static string Set(string change) => $"UPDATE person SET {change} WHERE name = 'ann'";

    static string Spend(int amount) => Set($"credit = credit - {amount}");
}
