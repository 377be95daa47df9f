using System.Collections.Concurrent;
using Npgsql;
using Primacy.Lab;

namespace Primacy.Bench.Merges;

/// <summary>A shop with a forum. A few members are very active, and many actions have the same content.</summary>
internal sealed class ForumShop(int seed)
{
    const int Clients = 8;
    const int Members = 20_000;
    const int Articles = 300;
    const int Threads = 2_000;
    const string Row = "id bigserial PRIMARY KEY, created_at timestamptz DEFAULT now()";
    const string Owned = $"{Row}, member_id int8 REFERENCES members";

    /// <summary>Counts the rows whose total differs from their children.</summary>
    public const string WrongSums = """
        SELECT count(*) FROM (
            SELECT FROM (
                SELECT 'credit', id, -credit FROM members UNION ALL SELECT 'credit', member_id, cents FROM topups
                UNION ALL SELECT 'votes', id, -votes FROM threads UNION ALL SELECT 'votes', thread_id, 1 FROM votes
                UNION ALL SELECT 'size', id, -size FROM threads UNION ALL SELECT 'size', thread_id, 1 FROM replies
                UNION ALL SELECT 'stock', id, stock - 20000 - 13 * id FROM articles
                UNION ALL SELECT 'stock', article_id, pieces FROM items) AS shares (total, id, amount)
             GROUP BY total, id HAVING sum(amount) <> 0) AS wrong
        """;

    public static readonly string Schema = $"""
        SET ROLE shop;
        CREATE TABLE members ({Row}, email text UNIQUE, name text, last_seen_at timestamptz DEFAULT now(),
                              credit int DEFAULT 0);
        CREATE TABLE articles ({Row}, name text, cents int, stock int);
        CREATE TABLE orders ({Owned}, cents int, status text DEFAULT 'paid');
        CREATE TABLE items ({Row}, order_id int8 REFERENCES orders, article_id int8 REFERENCES articles, pieces int,
                            cents int);
        CREATE TABLE threads ({Owned}, title text, votes int DEFAULT 0, size int DEFAULT 0);
        CREATE TABLE replies ({Owned}, thread_id int8 REFERENCES threads, body text);
        CREATE TABLE votes ({Owned}, thread_id int8 REFERENCES threads, UNIQUE (member_id, thread_id));
        CREATE TABLE newsletters ({Owned}, topic text, UNIQUE (member_id, topic));
        CREATE TABLE topups ({Owned}, cents int);
        CREATE INDEX ON orders (member_id); CREATE INDEX ON items (order_id); CREATE INDEX ON topups (member_id);
        CREATE INDEX ON replies (member_id); CREATE INDEX ON replies (thread_id);
        INSERT INTO members (email, name)
        SELECT n || '@example.org', 'Member ' || n FROM generate_series(1, {Members}) AS n;
        INSERT INTO articles (name, cents, stock)
        SELECT 'Article ' || n, 99 + n * 700 % 4000, 20000 + 13 * n FROM generate_series(1, {Articles}) AS n;
        INSERT INTO threads (member_id, title) SELECT 9 * n, 'Thread ' || n FROM generate_series(1, {Threads}) AS n;
        RESET ROLE
        """;

    static readonly string[] Words = (
        "my your parcel lamp chair came went today never broken fine too small large and but is was not very good "
        + "poor cheap heavy please send another help why how when does it work again since Monday thanks"
    ).Split(' ');

    readonly Random _random = new(seed);

    public ShopAction[] Plan(int count) => [.. Enumerable.Range(0, count).Select(_ => PlanOne())];

    /// <summary>Returns the actions that were committed. One that repeats a unique key is not.</summary>
    public static async Task<CommittedAction[]> RunAsync(LabInstance server, IEnumerable<ShopAction> actions)
    {
        ConcurrentQueue<ShopAction> open = new(actions);
        ConcurrentQueue<CommittedAction> done = [];
        await Task.WhenAll(Enumerable.Range(0, Clients).Select(_ => RunClientAsync()));
        return [.. done];

        async Task RunClientAsync()
        {
            await using var session = await ShopSessions.OpenAsync(server);
            while (open.TryDequeue(out var action))
            {
                await using var command = new NpgsqlCommand(
                    $"{action.Sql}; SELECT ARRAY[currval('{action.Table}_id_seq'), txid_current()]",
                    session
                );
                try
                {
                    var ids = (long[])(await command.ExecuteScalarAsync())!;
                    done.Enqueue(new(action, ids[0], ids[1]));
                }
                catch (PostgresException refusal) when (refusal.SqlState is PostgresErrorCodes.UniqueViolation) { }
            }
        }
    }

    ShopAction PlanOne()
    {
        var (member, thread) = (Popular(Members, 2), Popular(Threads, 3));
        var cents = Pick(1000, 1000, 2000, 5000);
        return _random.Next(100) switch
        {
            < 30 => Order(member),
            < 52 => Act("replies", member, $"{thread}, '{Reply()}'", Add("threads", "size", thread, 1)),
            < 84 => Act("votes", member, $"{thread}", Add("threads", "votes", thread, 1)),
            < 89 => Act("newsletters", member, $"'{Pick("weekly", "sales", "events", "tips")}'"),
            < 96 => Act("topups", member, $"{cents}", Add("members", "credit", member, cents)),
            _ => SignUp(_random.GetString("abdeiklmnorstu", 10)),
        };
    }

    ShopAction Order(int member)
    {
        var articles = Enumerable.Range(0, Pick(1, 1, 1, 2, 3)).Select(_ => Popular(Articles, 3)).Distinct().Order();
        var items = articles
            .Select(id => (Id: id, Pieces: Pick(1, 1, 1, 1, 2, 3), Cents: 99 + (id * 700 % 4000)))
            .ToArray();
        return Act(
            "orders",
            member,
            $"{items.Sum(one => one.Pieces * one.Cents)}",
            [
                .. items.Select(one =>
                    $"{Add("articles", "stock", one.Id, -one.Pieces)}; INSERT INTO items "
                    + $"VALUES (DEFAULT, DEFAULT, currval('orders_id_seq'), {one.Id}, {one.Pieces}, {one.Cents})"
                ),
            ]
        );
    }

    static ShopAction SignUp(string name) =>
        new("members", $"INSERT INTO members (email, name) VALUES ('{name}@example.org', '{name}')");

    static ShopAction Act(string table, int member, string values, params string[] effects) =>
        new(
            table,
            string.Join(
                "; ",
                [
                    $"UPDATE members SET last_seen_at = now() WHERE id = {member}",
                    $"INSERT INTO {table} VALUES (DEFAULT, DEFAULT, {member}, {values})",
                    .. effects,
                ]
            )
        );

    static string Add(string table, string column, int id, int amount) =>
        $"UPDATE {table} SET {column} = {column} + {amount} WHERE id = {id}";

    string Reply() =>
        _random.Next(5) < 2
            ? Pick("ok", "Thank you", "+1", "Me too", "Solved?")
            : string.Join(' ', _random.GetItems(Words, _random.Next(4, 13)));

    int Popular(int count, int skew) => 1 + (int)(count * Math.Pow(_random.NextDouble(), skew));

    T Pick<T>(params T[] choices) => choices[_random.Next(choices.Length)];
}

internal sealed record ShopAction(string Table, string Sql)
{
    /// <summary>True if the database allows it only once, so that an equal action is a repetition.</summary>
    public bool IsUnique => Table is "votes" or "newsletters" or "members";
}

internal sealed record CommittedAction(ShopAction Action, long Id, long Transaction);
