namespace Primacy.Tests.Merge;

/// <summary>
/// One loss in a shop, with the histories of some customers. Each has lost one transaction, and has then done nothing,
/// the same again, or something else. Half of the losses are short, because those show few signs.
/// </summary>
internal sealed class RandomHistories
{
    const string Schema = """
        CREATE TABLE {orders} (id serial PRIMARY KEY, who text, {item} text, {cents} int, address text,
                               {created} timestamptz DEFAULT now());
        CREATE TABLE logins (id serial PRIMARY KEY, who text UNIQUE, {created} timestamptz DEFAULT now(),
                             {until} timestamptz);
        CREATE TABLE members (id serial PRIMARY KEY, who text UNIQUE, {until} timestamptz, credit int);
        CREATE TABLE payments (id serial PRIMARY KEY, member int REFERENCES members, {cents} int, {provider} uuid UNIQUE);
        CREATE TABLE wallets (member int PRIMARY KEY REFERENCES members, {cents} int);
        CREATE TABLE topups (id serial PRIMARY KEY, member int REFERENCES members, {cents} int)
        """;

    /// <summary>All rows of each customer.</summary>
    const string Rows = """
        SELECT who, o::text FROM {orders} AS o UNION ALL SELECT who, l::text FROM logins AS l
        UNION ALL SELECT who, m::text FROM members AS m
        UNION ALL SELECT who, p::text FROM payments AS p JOIN members AS m ON m.id = member
        UNION ALL SELECT who, w::text FROM wallets AS w JOIN members AS m ON m.id = member
        UNION ALL SELECT who, t::text FROM topups AS t JOIN members AS m ON m.id = member
        """;

    const string Member = "(SELECT id FROM members WHERE who = '{who}')";

    readonly Random _random;
    readonly Dictionary<string, string> _names;

    public RandomHistories(int seed)
    {
        _random = new(seed);
        _names = new()
        {
            ["{orders}"] = Draw("orders", "immigration_cases", "session_cache"),
            ["{item}"] = Draw("item", "status", "token"),
            ["{cents}"] = Draw("cents", "cents_id", "total"),
            ["{created}"] = Draw("created_at", "paid_at", "since"),
            ["{until}"] = Draw("valid_until", "updated_at", "expires_at"),
            ["{provider}"] = Draw("provider", "request_id", "salt"),
        };
        var count = _random.Next(2) == 0 ? _random.Next(1, 6) : _random.Next(30, 100);
        All = [.. Enumerable.Range(0, count).Select(DrawHistory)];
        var gap = Draw("SELECT", "SELECT setval(oid, 10000) FROM pg_class WHERE relkind = 'S'");
        Sides = (
            Join([Fill(Schema), .. All.Select(one => one.Before)]),
            Join(All.Select(one => one.Lost)),
            Join([gap, .. All.SelectMany(one => one.Kept)])
        );

        static string Join(IEnumerable<string> transactions) => string.Join(" | ", transactions);
    }

    public History[] All { get; }

    public (string Fork, string Lost, string Kept) Sides { get; }

    /// <summary>A query of one line for each customer who has rows.</summary>
    public string RowsQuery =>
        Fill(
            $"SELECT json_object_agg(who, list) FROM (SELECT who, string_agg(text, ' ' ORDER BY text) "
                + $"FROM ({Rows}) AS r (who, text) GROUP BY who) AS c (who, list)"
        );

    /// <summary>The application's work after a first merge, which hides the twins from a second search.</summary>
    public string LaterWork =>
        Fill($"UPDATE {{orders}} SET address = 'care of a neighbour' WHERE who IN ({RepeatingCustomers})");

    string RepeatingCustomers =>
        string.Join(
            ", ",
            All.Where(one => one.Repetition is Repetition.Equal).Select(one => $"'{one.Who}'").Append("''")
        );

    History DrawHistory(int number)
    {
        var who = $"{Draw("ann", "bob", "cyd")} {(char)('a' + (number / 26))}{(char)('a' + (number % 26))}son";
        var history = _random.Next(5) switch
        {
            0 => DrawOrder(),
            1 => DrawSignUp(),
            2 => DrawFirstTopUp(),
            3 => DrawPaidYear(),
            _ => DrawCredit(),
        };
        return history with
        {
            Who = who,
            Before = Own(history.Before),
            Lost = Own(history.Lost),
            Kept = [.. history.Kept.Select(Own)],
            LostRow = Own(history.LostRow),
            Effect = Own(history.Effect),
        };

        string Own(string sql) => Fill(sql).Replace("{who}", who, StringComparison.Ordinal);
    }

    History DrawOrder()
    {
        var order = Order(Draw("lamp", "desk for {who}"), _random.Next(1, 9) * 100);
        var (kept, repetition) = _random.Next(4) switch
        {
            0 => (Array.Empty<string>(), Repetition.None),
            1 => ([Order("chair", 50)], Repetition.Different),
            _ => ([.. Enumerable.Repeat(order, _random.Next(1, 3))], Repetition.Equal),
        };
        var habit = _random.Next(4) == 0 ? 1 : 0;
        return new(
            order,
            kept,
            repetition,
            "{orders} WHERE who = '{who}' ORDER BY id DESC",
            $"SELECT count(*) = {habit + kept.Length + 1} FROM {{orders}} WHERE who = '{{who}}'"
        )
        {
            Before = habit > 0 ? order : "SELECT",
            IsTouched = repetition is Repetition.Equal,
        };

        static string Order(string item, int cents) =>
            $"INSERT INTO {{orders}} VALUES (DEFAULT, '{{who}}', '{item}', {cents}, 'street of {{who}}')";
    }

    History DrawSignUp()
    {
        var period = Draw(null, "1 year", "14 days");
        return new(
            SignUp("1 year"),
            period is null ? [] : [SignUp(period)],
            period switch
            {
                null => Repetition.None,
                "1 year" => Repetition.Equal,
                _ => Repetition.Different,
            },
            "logins WHERE who = '{who}'",
            "SELECT {until} > now() + '300 days' FROM logins WHERE who = '{who}'"
        );

        static string SignUp(string period) =>
            $"INSERT INTO logins VALUES (DEFAULT, '{{who}}', DEFAULT, now() + '{period}')";
    }

    History DrawFirstTopUp()
    {
        const string TopUp = $$"""
            INSERT INTO wallets VALUES ({{Member}}, 2500) ON CONFLICT (member) DO UPDATE SET {cents} = wallets.{cents} + 2500
            """;
        var count = _random.Next(2);
        return new(
            TopUp,
            [.. Enumerable.Repeat(TopUp, count)],
            count > 0 ? Repetition.Equal : Repetition.None,
            $"wallets WHERE member = {Member}",
            $"SELECT {{cents}} = {2500 * (count + 1)} FROM wallets WHERE member = {Member}"
        )
        {
            Before = AddMember(),
        };
    }

    History DrawPaidYear()
    {
        var payment =
            $"INSERT INTO payments VALUES (DEFAULT, {Member}, 9900, gen_random_uuid()); {SetEnd("now() + '365 days'")}";
        var extension = Draw(null, "3 days", "400 days");
        var paysAgain = extension is null && _random.Next(2) == 0;
        return new(
            payment,
            paysAgain ? [payment]
                : extension is null ? []
                : [SetEnd($"{{until}} + '{extension}'")],
            paysAgain ? Repetition.Equal : Repetition.None,
            $"payments WHERE member = {Member}",
            $"SELECT {{until}} > now() + '364 days' + '{extension ?? "0"}' AND id IN (SELECT member FROM payments) "
                + "FROM members WHERE who = '{who}'"
        )
        {
            Before = AddMember(),
        };

        static string SetEnd(string time) => $"UPDATE members SET {{until}} = {time} WHERE who = '{{who}}'";
    }

    History DrawCredit()
    {
        var (cents, again) = (_random.Next(1, 4) * 500, _random.Next(0, 4) * 500);
        return new(
            TopUp(cents),
            again == 0 ? [] : [TopUp(again)],
            again == 0 ? Repetition.None
                : again == cents ? Repetition.Equal
                : Repetition.Different,
            $"topups WHERE member = {Member}",
            $"SELECT credit = {100 + cents + again} AND credit = 100 + (SELECT sum({{cents}}) FROM topups WHERE member = m.id) "
                + "FROM members AS m WHERE who = '{who}'"
        )
        {
            Before = AddMember(),
        };

        static string TopUp(int cents) =>
            $"INSERT INTO topups VALUES (DEFAULT, {Member}, {cents}); "
            + $"UPDATE members SET credit = credit + {cents} WHERE who = '{{who}}'";
    }

    string AddMember() =>
        $"INSERT INTO members VALUES (DEFAULT, '{{who}}', now() + '{_random.Next(2, 99)} hours', 100)";

    T Draw<T>(params T[] choices) => choices[_random.Next(choices.Length)];

    string Fill(string sql) =>
        _names.Aggregate(sql, (text, name) => text.Replace(name.Key, name.Value, StringComparison.Ordinal));
}

/// <param name="LostRow">A table and a condition that select a row of the lost transaction on the old primary.</param>
/// <param name="Effect">A query that is true if the lost work is back, whole and once.</param>
internal sealed record History(string Lost, string[] Kept, Repetition Repetition, string LostRow, string Effect)
{
    public string Who { get; init; } = "";

    public string Before { get; init; } = "SELECT";

    /// <summary>
    /// Whether the new primary has touched what the lost transaction touches. All work of a customer has one row or
    /// unique key in common, except orders, which have no parent.
    /// </summary>
    public bool IsTouched { get; init; } = Kept.Length > 0;
}

/// <summary>What a customer has done on the new primary.</summary>
internal enum Repetition
{
    None,

    /// <summary>The same kind of work with other content, which no search can recognise.</summary>
    Different,

    /// <summary>Equal content. Only a person knows whether it is meant once or twice, so it must wait.</summary>
    Equal,
}
