namespace Primacy.Tests.Merge;

/// <summary>Splits after which the lost work was done again, or taken back, on the kept side.</summary>
internal static class MergeRepeatCases
{
    const string Invoices = """
        CREATE TABLE invoice (name text PRIMARY KEY, status text DEFAULT 'open', paid_at timestamptz,
                              credited_at timestamptz, last_billed_at timestamptz DEFAULT now() - interval '30 days',
                              updated_at timestamptz DEFAULT now(), lock_version int DEFAULT 0);
        CREATE TABLE payment (invoice text REFERENCES invoice, payer text DEFAULT 'ann');
        CREATE TABLE job (name text PRIMARY KEY);
        INSERT INTO invoice VALUES ('a'), ('b'), ('c'); INSERT INTO job VALUES ('a'), ('b'), ('c')
        """;

    const string Users = """
        CREATE TABLE person (name text PRIMARY KEY, role text, city text, updated_at timestamptz, lock_version int);
        INSERT INTO person SELECT unnest('{ann,bob,cy,di}'::text[]), 'member', 'Oslo', now(), 0
        """;

    const string Accounts = """
        CREATE TABLE account (id int PRIMARY KEY, balance int, version int, updated_at timestamptz);
        CREATE TABLE payment (token text UNIQUE); INSERT INTO account VALUES (1, 0, 1, now())
        """;

    const string PaidInvoices = "SELECT invoice FROM payment";

    /// <summary>It differs from the lost payment, so only the invoice shows that it may be a second one.</summary>
    const string OtherPayment = "INSERT INTO payment VALUES ('a', 'bob')";
    const string Paid = "status = 'paid'";
    const string Balance =
        "SELECT balance, version, (SELECT string_agg(token, '' ORDER BY token) FROM payment) FROM account";

    public static Dictionary<string, MergeCase> All { get; } =
        new()
        {
            ["repeated_payment_is_held"] = Payments(Paid, "(a) (b)", "same change to public.invoice (status)"),
            ["repeated_event_is_held"] = Payments("paid_at = now()", "(a) (b)", "1 carried, 2 held back"),
            ["repeated_credit_is_held"] = Payments("credited_at = now()", "(a) (b)", "1 carried, 2 held back"),
            ["repeated_billing_is_held"] = Payments("last_billed_at = now()", "(a) (b)", "1 carried, 2 held back"),
            ["time_of_change_is_no_sign"] = Payments("updated_at = now()", "(a) (a) (b)", "3 carried, 0 held back"),
            ["later_update_hides_no_payment"] = new(
                Invoices,
                $"{Touch("paid_at")}; INSERT INTO payment VALUES ('a') | {Touch("updated_at")}",
                $"{Touch("paid_at")}; {OtherPayment}",
                PaidInvoices,
                "(a)",
                "0 carried, 2 held back"
            )
            {
                Decisions = "add invoice.lock_version",
            },
            ["status_that_moved_on_is_asked_about"] = new(
                Invoices,
                $"UPDATE invoice SET {Paid}; INSERT INTO payment VALUES ('a') | UPDATE invoice SET status = 'sent'",
                $"UPDATE invoice SET {Paid}; {OtherPayment}",
                PaidInvoices,
                "(a)",
                "both sides changed public.invoice (status)"
            )
            {
                Decisions = "loser invoice.status",
            },
            ["answer_on_deletions_doubles_nothing"] = Payments(Paid, "(a) (b)", "1 carried, 2 held back") with
            {
                Decisions = "independent invoice",
            },
            ["answer_of_another_loss_is_ignored"] = Payments(Paid, "(a) (b)", "1 carried, 2 held back") with
            {
                Decisions = "independent invoice.status dropped.status at 0/1",
            },
            ["rule_does_not_double_a_payment"] = Payments(Paid, "(a) (b)", "1 carried, 2 held back") with
            {
                Decisions = "kept *.*",
            },
            ["independent_work_is_applied"] = Payments(Paid, "(a) (a) (b)", "3 carried, 0 held back") with
            {
                Decisions = "independent invoice.status",
                Answer = "ignore invoice",
            },
            ["repeated_work_stays_out"] = Payments(Paid, "(a) (b)", "1 carried, 0 held back") with
            {
                Decisions = "repeated invoice.status",
            },
            ["same_key_with_other_content_stays_held"] = new(
                """
                CREATE TABLE page (id serial PRIMARY KEY, path text UNIQUE, title text, at timestamptz DEFAULT now(),
                                   token text DEFAULT md5(random()::text));
                CREATE TABLE revision (page int REFERENCES page)
                """,
                $"{Publish("AA", "Welcome")} | {Publish("AB", "Team")}",
                $"{Publish("AA", "Welcome")} | {Publish("AB", "Prices")}",
                "SELECT title FROM page JOIN revision ON page = id",
                "(Prices) (Welcome)",
                "0 carried, 1 held back"
            )
            {
                Decisions = "repeated page.path",
            },
            ["same_key_with_other_inserts_stays_held"] = new(
                "CREATE TABLE tag (name text PRIMARY KEY); CREATE TABLE post (tag text REFERENCES tag, title text)",
                "INSERT INTO tag VALUES ('news'); INSERT INTO post VALUES ('news', 'Team')",
                "INSERT INTO tag VALUES ('news'); INSERT INTO post VALUES ('news', 'Prices')",
                "SELECT title FROM post",
                "(Prices)",
                "0 carried, 1 held back"
            )
            {
                Decisions = "repeated tag.name",
            },
            ["job_that_both_consumed_is_held"] = new(
                Invoices,
                $"{Consume("a")} | {Consume("b")} | DELETE FROM job WHERE name = 'c'",
                $"{Consume("a")} | DELETE FROM job WHERE name = 'c'",
                PaidInvoices,
                "(a) (b)",
                "1 carried, 2 held back"
            ),
            ["revoked_right_stays_revoked"] = new(
                Users,
                string.Join(" | ", ((string[])["ann", "bob", "cy", "di"]).Select(name => Save(name, "role = 'admin'"))),
                "UPDATE person SET role = 'member' WHERE name = 'ann' | "
                    + $"{Save("bob", "role = 'admin'")} | {Save("bob", "role = 'member'")} | {Save("cy", "city = 'Rome'")}",
                "SELECT name, role, city, lock_version FROM person",
                "(ann,member,Oslo,0) (bob,member,Oslo,2) (cy,member,Rome,1) (di,admin,Oslo,1)",
                "the primary may have set public.person."
            ),
            ["row_that_was_added_again_stays"] = new(
                Invoices,
                "DELETE FROM job WHERE name = 'a' | DELETE FROM job WHERE name = 'b'",
                "DELETE FROM job WHERE name = 'a' | INSERT INTO job VALUES ('a')",
                "TABLE job",
                "(a) (c)",
                "1 carried, 1 held back"
            ),
            ["retry_holds_only_itself"] = Retries("", "(40,5,abcd)", "2 carried, 1 held back") with
            {
                Answer = "add account.version",
            },
            ["kept_version_joins_nothing"] = Retries(
                "kept account.version\nrepeated payment.token",
                "(40,3,abcd)",
                "2 carried, 0 held back"
            ),
        };

    /// <summary>Invoice a is paid on both sides, and b only on the loser. Both sides only mark c.</summary>
    static MergeCase Payments(string change, string expected, string printed)
    {
        return new(
            Invoices,
            $"{Pay("a")} | {Pay("b")} | {Mark("c")}",
            $"{Mark("a")}; {OtherPayment} | {Mark("c")}",
            PaidInvoices,
            expected,
            printed
        );

        string Mark(string name) => $"UPDATE invoice SET {change} WHERE name = '{name}'";

        string Pay(string name) => $"{Mark(name)}; INSERT INTO payment VALUES ('{name}')";
    }

    /// <summary>Three payments are lost, and the client of the second one tries again with its token.</summary>
    static MergeCase Retries(string decisions, string expected, string printed)
    {
        return new(
            Accounts,
            $"{Pay("a")} | {Pay("b")} | {Pay("c")}",
            $"{Pay("b")} | {Pay("d")}",
            Balance,
            expected,
            printed
        )
        {
            Decisions = $"add account.balance\n{decisions}",
        };

        static string Pay(string token) =>
            $"INSERT INTO payment VALUES ('{token}'); "
            + "UPDATE account SET balance = balance + 10, version = version + 1, updated_at = now()";
    }

    static string Publish(string path, string title) =>
        $"INSERT INTO page (path, title) VALUES ('{path}', '{title}'); INSERT INTO revision VALUES (lastval())";

    static string Touch(string time) =>
        $"UPDATE invoice SET {time} = now(), lock_version = lock_version + 1 WHERE name = 'a'";

    static string Consume(string name) =>
        $"DELETE FROM job WHERE name = '{name}'; INSERT INTO payment VALUES ('{name}')";

    static string Save(string name, string change) =>
        $"UPDATE person SET {change}, updated_at = now(), lock_version = lock_version + 1 WHERE name = '{name}'";
}
