namespace Primacy.Tests.Merge;

/// <summary>
/// Cases for the four rules. Each has a table {t} with the value v, and a child table {c}. Each transaction runs once
/// for each of three rows, whose key is {k}. No name says what a value means.
/// </summary>
internal static class ProposalCases
{
    const string Session = "timestamptz DEFAULT now() + '50 minutes'";
    const string Voter = "ALTER TABLE {c} ADD UNIQUE (parent, note)";

    static readonly string Renew = Set("now() + '1 hour'");

    public static IReadOnlyDictionary<string, ProposalCase> All { get; } =
        new Dictionary<string, ProposalCase>
        {
            ["count"] = new("int DEFAULT 20", [Count(71), Count(72)], [Count(73)], "v = 23 AND children = 3"),
            ["recount"] = new("int DEFAULT 20", [Count(71)], [Count(72), Set("1")], "v = 2"),
            ["deletion"] = new("int DEFAULT 20", [Count(71), $"{Set("v - 1")}; {Remove(70)}"], [Count(72)], "v = 22")
            {
                Before = [Count(70)],
            },
            ["money"] = new("numeric(9,2) DEFAULT 300", [Book("8.5"), Book("-4")], [Book("60")], "v = 364.5"),
            ["sales"] = new("int DEFAULT 300", [Sell(8)], [Sell(60)], "v = 232"),
            ["inventory"] = new("int", [Ship(8)], [Ship(60)], "(SELECT v FROM inventory WHERE article = r.id) = 232")
            {
                Constraint =
                    "CREATE TABLE inventory (id serial PRIMARY KEY, article int UNIQUE REFERENCES {t}, v int); "
                    + "INSERT INTO inventory (article, v) SELECT id, 300 FROM {t}",
            },
            ["debt"] = new("int DEFAULT -300", [Book("-8")], [Book("-60")], "v = -368"),
            ["one_delivery"] = new(
                "int DEFAULT 300",
                [Sell(8)],
                [Sell(60), $"{Set("v + 9")} AND id = 5001"],
                "v = CASE id WHEN 5001 THEN 249 ELSE 232 END"
            ),
            ["one_lost_correction"] = new(
                "int DEFAULT 300",
                [Sell(8), $"{Set("99")} AND id = 5001"],
                [Sell(60)],
                "v = CASE id WHEN 5001 THEN 240 ELSE 232 END"
            ),
            ["last_debit_too_many"] = new("int DEFAULT 300", [Sell(8), Sell(250)], [Sell(60)], "v = 232"),
            ["stocktaking"] = new("int DEFAULT 300", [Sell(8)], [Set("292"), Sell(60)]),
            ["reset"] = new("int DEFAULT 20", [Count(71)], [Set("0")]) { Before = [Count(70)] },
            ["overdraft"] = new("int DEFAULT 300", [Sell(250)], [Sell(60)]),
            ["capacity"] = new("int DEFAULT 20, w int DEFAULT 30", [Book("8")], [Book("9")]),
            ["lowered_capacity"] = new("int DEFAULT 20, w int DEFAULT 40", [Book("15")], [Book("9"), Set("v, w = 30")]),
            ["same_child"] = new("int DEFAULT 300", [Correct(5)], [Correct(7)]) { Before = [Book("70")] },
            ["late_logout"] = new(Session, [$"{Renew}; {Add(71)}"], [Set("now() + '55 min'")]),
            ["free_days"] = new(Session, [$"{Renew}; {Add(71)}"], [Set("v + '3 days'")]),
            ["no_children"] = new("int DEFAULT 20", [Set("v + 1")], [Set("v + 1")]),
            ["reading"] = new("int DEFAULT 0", [Book("8")], [Book("9")]),
            ["logged_price"] = new(
                "int DEFAULT 300",
                [$"{Set("308")}; {Add(8, "'now 308'")}"],
                [$"{Set("360")}; {Add(60, "'now 360'")}"]
            ),
            ["numbering"] = new(
                "int DEFAULT 20",
                [$"{Set("21")}; {Add(71, "'R-0021'")}"],
                [$"{Set("21")}; {Add(72, "'R-0021'")}"]
            ),
            ["renewal"] = new(Session, [$"{Renew}; {Add(71)}", Renew], [Renew], "children = 1"),
            ["logout"] = new(Session, [$"{Renew}; {Add(71)}"], [Set("now()")], "children = 1 AND v < now()"),
            ["lost_logout"] = new(Session, [Renew, Renew, $"{Set("now()")}; {Add(71)}"], [Renew]),
            ["paid_month"] = new(Session, [$"{Set("v + '30 days'")}; {Add(71)}"], [Set("v + '90 days'")]),
            ["lapsed"] = new("timestamptz DEFAULT '2001-01-01'", [$"{Renew}; {Add(71)}"], [Set("now() + '9 days'")]),
            ["words"] = new("text DEFAULT 'first'", [$"{Set("'lost'")}; {Add(71)}"], [Set("'newer'")]),
            ["instalment"] = new("int DEFAULT 300", [Book("8"), Book("9")], [Book("8")], "v = 317 AND children = 2"),
            ["vote"] = Twins(Voter, Add(0, "'ann'")) with { IsLeftOut = true },
            ["vote_with_an_amount"] = Twins(Voter, Add(71, "'ann'")),
            ["vote_with_another_value"] = new("int", [Add(71, "'ann'")], [Add(72, "'ann'")]) { Constraint = Voter },
            ["vote_that_was_changed"] = new(
                "int",
                [Add(0, "'ann'"), "UPDATE {c} SET n = 72 WHERE parent = {k}"],
                [Add(0, "'ann'")]
            )
            {
                Constraint = Voter,
            },
            ["second_charge"] = Twins(
                "CREATE TABLE member (email text UNIQUE)",
                "INSERT INTO member VALUES (translate('{k}', '01235', 'abcde')); " + Add(0, "md5(random()::text)")
            ),
            ["counted_number"] = Twins("ALTER TABLE {c} ADD UNIQUE (parent, n)", Add(81, "'ann'")),
            ["counted_text"] = Twins(Voter, Add(0, "'R-0021'")),
            ["partial_key"] = Twins("CREATE UNIQUE INDEX ON {c} (parent, note) WHERE n = 1", Add(0, "'ann'")),
        };

    /// <summary>Returns the transactions of some cases before the fork, on the loser and on the primary.</summary>
    public static (string Fork, string Lost, string Kept) Combine(params string[] names)
    {
        var tables = names.Select(name =>
            Fill(
                name,
                $$"""
                CREATE TABLE {t} (id int PRIMARY KEY, v {{All[
                    name
                ].Column}}); INSERT INTO {t} VALUES (5001), (5002), (5003);
                CREATE TABLE {c} (id serial PRIMARY KEY, parent int REFERENCES {t}, n numeric, note text);
                SELECT setval('{c}_id_seq', 90000); {{All[name].Constraint}}
                """
            )
        );
        return (
            Join([.. tables, .. List(one => one.Before)]),
            Join(List(one => one.Lost)),
            Join(List(one => one.Kept))
        );

        IEnumerable<string> List(Func<ProposalCase, string[]> side) =>
            from name in names
            from sql in side(All[name])
            from key in Enumerable.Range(5001, 3)
            select Fill(name, sql).Replace("{k}", $"{key}", StringComparison.Ordinal);

        static string Join(IEnumerable<string> transactions) => string.Join(" | ", transactions);
    }

    /// <summary>Returns a query of the rows of a case, each with the number of its children.</summary>
    public static string RowsOf(string name) =>
        Fill(name, "SELECT *, (SELECT count(*) FROM {c} WHERE parent = t.id) AS children FROM {t} AS t");

    static string Fill(string name, string sql) =>
        sql.Replace("{t}", $"t_{name}", StringComparison.Ordinal).Replace("{c}", $"c_{name}", StringComparison.Ordinal);

    static ProposalCase Twins(string constraint, string work) => new("int", [work], [work]) { Constraint = constraint };

    static string Set(string value) => $"UPDATE {{t}} SET v = {value} WHERE id = {{k}}";

    static string Add(object n, string note = "NULL") => $"INSERT INTO {{c}} VALUES (DEFAULT, {{k}}, {n}, {note})";

    static string Remove(int n) => $"DELETE FROM {{c}} WHERE (parent, n) = ({{k}}, {n})";

    static string Count(int mark) => $"{Set("v + 1")}; {Add(mark)}";

    static string Book(string amount) => $"{Set($"v + {amount}")}; {Add(amount)}";

    static string Correct(int by) => $"{Set($"v + {by}")}; UPDATE {{c}} SET n = n + {by} WHERE parent = {{k}}";

    static string Ship(int pieces) => $"UPDATE inventory SET v = v - {pieces} WHERE article = {{k}}; {Add(pieces)}";

    static string Sell(int pieces) => $"{Set($"v - {pieces}")}; {Add(pieces)}";
}

/// <param name="Expected">A condition for each row after the merge; null if no row may change.</param>
internal sealed record ProposalCase(string Column, string[] Lost, string[] Kept, string? Expected = null)
{
    public string[] Before { get; init; } = [];

    public string Constraint { get; init; } = "";

    /// <summary>True if its lost work stays out for good. All other work is applied, or waits.</summary>
    public bool IsLeftOut { get; init; }
}
