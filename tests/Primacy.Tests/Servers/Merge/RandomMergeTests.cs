using Primacy.Merge;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Runs random transactions of a bank and a shop on both sides, and checks the invariants of these applications after
/// the merge. PRIMACY_PROPERTY_SEED selects other transactions.
/// </summary>
public sealed class RandomMergeTests
{
    const int Steps = 300;
    const string Database = "postgres";

    /// <summary>All references to new rows have foreign keys. Each side edits its own column of customers.</summary>
    const string Decisions = """
        plain *.*
        sequence *.* default
        add accounts.balance tellers.balance branches.balance
        ignore customers 'customers.by 1' 'customers.by 2'
        independent history notes
        """;

    /// <summary>TPC-B, and a shop in which each row has a label, and the label of the row that it refers to.</summary>
    const string Schema = """
        CREATE TABLE accounts AS SELECT id, 0 AS balance, ''::char(84) AS filler FROM generate_series(1, 1000) AS id;
        CREATE TABLE tellers AS SELECT id, 0::int8 AS balance FROM generate_series(1, 10) AS id;
        CREATE TABLE branches AS SELECT 1 AS id, 0.00 AS balance;
        CREATE TABLE history (account int, delta int);
        ALTER TABLE accounts ADD PRIMARY KEY (id); ALTER TABLE tellers ADD PRIMARY KEY (id);
        ALTER TABLE branches ADD PRIMARY KEY (id);
        CREATE TABLE customers (id serial PRIMARY KEY, label text, parent int REFERENCES customers, parent_label text,
                                "by 1" text, "by 2" text);
        CREATE TABLE orders (id int8 GENERATED ALWAYS AS IDENTITY PRIMARY KEY, label text,
                             parent int NOT NULL REFERENCES customers, parent_label text);
        CREATE TABLE items (id serial PRIMARY KEY, label text, parent int8 REFERENCES orders ON DELETE CASCADE,
                            parent_label text) PARTITION BY HASH (id);
        CREATE TABLE items_0 PARTITION OF items FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE items_1 PARTITION OF items FOR VALUES WITH (MODULUS 2, REMAINDER 1);
        CREATE TABLE parcels (id int PRIMARY KEY REFERENCES items ON DELETE CASCADE, label text, parent_label text);
        CREATE TABLE documents (name text PRIMARY KEY, version int, body text);
        CREATE TABLE notes (label text);
        CREATE RULE noted AS ON UPDATE TO customers DO ALSO INSERT INTO notes VALUES (old.label);
        INSERT INTO customers (label) VALUES ('first');
        """;

    const string Sums = """
        SELECT (SELECT sum(balance) FROM accounts), (SELECT sum(balance) FROM tellers),
               (SELECT sum(balance)::int FROM branches), (SELECT sum(delta) FROM history)
        """;

    const string Labels = """
        SELECT label FROM customers UNION ALL SELECT label FROM orders UNION ALL SELECT label FROM items
        UNION ALL SELECT label FROM parcels
        """;

    const string Violations = """
        SELECT c.label FROM (SELECT label, parent, parent_label, 'c' AS kind FROM customers WHERE parent IS NOT NULL
                             UNION ALL SELECT label, parent, parent_label, 'c' FROM orders
                             UNION ALL SELECT label, parent, parent_label, 'o' FROM items
                             UNION ALL SELECT label, id, parent_label, 'i' FROM parcels) AS c
          LEFT JOIN (SELECT id, label, 'c' AS kind FROM customers UNION ALL SELECT id, label, 'o' FROM orders
                     UNION ALL SELECT id, label, 'i' FROM items) AS p ON (p.kind, p.id) = (c.kind, c.parent)
         WHERE p.label IS DISTINCT FROM c.parent_label
        UNION ALL SELECT 'account ' || id FROM accounts
         WHERE balance <> (SELECT coalesce(sum(delta), 0) FROM history WHERE account = id)
        """;

    /// <summary>The rows that only the kept side has written, with the transaction that did.</summary>
    const string KeptRows = """
        SELECT * FROM (SELECT xmin::text, c::text AS whole, label FROM customers AS c UNION ALL
                       SELECT xmin::text, o::text, label FROM orders AS o UNION ALL
                       SELECT xmin::text, i::text, label FROM items AS i) AS r WHERE label LIKE '2-%'
        """;

    const string Everything = $"""
        SELECT (SELECT s::text FROM ({Sums}) AS s), (SELECT count(*) FROM ({Labels}) AS l), (SELECT count(*) FROM notes),
               (SELECT count(*) FROM history), (SELECT sum(last_value) FROM pg_sequences)
        """;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public Task Merge_RandomTransactions_KeepsTheInvariants(int? major) => CheckAsync(major, isRecorded: false);

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public Task Merge_RecordedRandomTransactions_KeepsTheInvariants(int? major) => CheckAsync(major, isRecorded: true);

    static async Task CheckAsync(int? major, bool isRecorded)
    {
        var random = new Random(100 * (int)SeededProperties.Seed + (major ?? 0));
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1));
        await RunAsync(Lost, "ALTER SYSTEM SET wal_compression = on", "SELECT pg_reload_conf()", Schema);
        // The images of the busiest pages are several segments older than the fork.
        await RunAsync(
            Lost,
            [.. Work(random, 0), .. Enumerable.Repeat($"{Transfer(random)}; SELECT pg_switch_wal()", 3)]
        );
        var editor = new Random((int)SeededProperties.Seed);
        await RunAsync(Lost, [.. Edit(editor)]);
        await lab.Servers.SplitAsync(Kept);
        var atFork = await ReadAsync(Kept);
        await RunAsync(Lost, [.. Edit(editor), .. Work(random, Lost)]);
        await RunAsync(Kept, [.. Work(random, Kept)]);
        var gaps = isRecorded ? await lab.ExportRecordingAsync() : (await lab.ExportAsync()).NotCovered;
        // Only the script gets the images that are older than a recording.
        Assert.All(gaps, gap => Assert.Contains("which the JSON lacks", gap, StringComparison.Ordinal));
        if (isRecorded)
        {
            await lab.ExportAsync("live");
            Assert.Equal(ReadChanges(lab, "live"), ReadChanges(lab, "rows"));
        }
        // The kept side goes on writing.
        await RunAsync(Kept, [.. Work(random, Kept).Take(Steps / 5)]);
        var (lost, kept) = (await ReadAsync(Lost), await ReadAsync(Kept));
        var (keptRows, before) = (await ListAsync(KeptRows), await ListAsync(Everything));
        var tables = await lab.DumpAsync(Database);

        var decisions = await lab.AddDistinctPairsAsync(Database, Decisions);
        var rehearsal = await lab.MergeAsync(Database, decisions, "--dry-run");
        Assert.Equal(before, await ListAsync(Everything));
        var output = await lab.MergeAsync(Database, decisions);

        Assert.True(output.Contains(" 0 held back", StringComparison.Ordinal), output);
        Assert.Equal(output, rehearsal);
        var (merged, sum) = (await ReadAsync(Kept), lost.Sum + kept.Sum - atFork.Sum);
        Assert.Equal($"({sum},{sum},{sum},{sum})", await ListAsync(Sums));
        Assert.Equal(lost.Labels.Union(kept.Labels).Order(), merged.Labels.Order());
        Assert.Equal(lost.Notes + kept.Notes - atFork.Notes, merged.Notes);
        Assert.Equal((lost.ByLost, kept.ByKept), (merged.ByLost, merged.ByKept));
        Assert.Equal(("", keptRows), (await ListAsync(Violations), await ListAsync(KeptRows)));

        var after = await ListAsync(Everything);
        Assert.StartsWith(
            "0 carried, 0 held back",
            await lab.MergeAsync(Database, decisions),
            StringComparison.Ordinal
        );
        Assert.Equal(after, await ListAsync(Everything));
        Assert.Matches("^[0-9]+ done, 0 held$", await lab.UndoAsync(Database));
        Assert.Equal(tables, await lab.DumpAsync(Database));
        Assert.Contains(" 0 held back, 0", await lab.MergeAsync(Database, decisions), StringComparison.Ordinal);
        await RunAsync(Kept, [.. Work(random, Kept).Take(Steps / 5)]);

        Task RunAsync(int number, params string[] statements) => lab.RunAsync(number, Database, statements);

        Task<string> ListAsync(string query) => lab.ListAsync(Kept, Database, query);

        async Task<(long Sum, long Notes, string[] Labels, string ByLost, string ByKept)> ReadAsync(int number) =>
            (
                await lab.Servers.Lab.QueryScalarAsync<long>(number, "SELECT sum(delta) FROM history"),
                await lab.Servers.Lab.QueryScalarAsync<long>(number, "SELECT count(*) FROM notes"),
                (await lab.ListAsync(number, Database, Labels)).Split(' '),
                await lab.ListAsync(number, Database, """SELECT label, "by 1" FROM customers WHERE "by 1" <> ''"""),
                await lab.ListAsync(number, Database, """SELECT label, "by 2" FROM customers WHERE "by 2" <> ''""")
            );
    }

    /// <summary>Returns the transactions and changed rows of an export, without the numbers of its rows.</summary>
    static List<string> ReadChanges(MergeLab lab, string export)
    {
        var changes = new List<string>();
        foreach (var statement in MergeStatements.ForMerge(lab.FindExport(Database, export), new()))
        {
            // The number in the name of a table depends on the order of the export, so its columns identify it.
            var table = statement.Sql.Split(' ', 3) switch
            {
                ["COPY", "merge_transactions", _] => "transactions",
                ["COPY", var name, var columns] when name.StartsWith("merge_rows_", StringComparison.Ordinal) =>
                    columns,
                _ => null,
            };
            foreach (var line in statement.Data ?? [])
            {
                if (table is not null && line.Split('\t', 4) is [_, _, var group, var values])
                    changes.Add($"{table} {(group.StartsWith('-') ? "base" : group)} {values}");
            }
        }
        Assert.Contains(changes, change => change.Length > 10_000);
        return [.. changes.Order(StringComparer.Ordinal)];
    }

    /// <summary>Writes values that are short, compressed, stored out of line, or both.</summary>
    static IEnumerable<string> Edit(Random random)
    {
        for (var step = 0; step < Steps / 5; step++)
        {
            var (name, repeats, parts) = ($"'d{random.Next(25)}'", 1 << random.Next(5), 1 << random.Next(11));
            yield return random.Next(5) switch
            {
                0 => $"DELETE FROM documents WHERE name = {name}",
                1 => $"UPDATE documents SET version = version + 1 WHERE name = {name}",
                _ => $"""
                    INSERT INTO documents
                    SELECT {name}, 0, string_agg(repeat(md5(n || '-{step}'), {repeats}), '')
                      FROM generate_series(1, {parts}) AS n ON CONFLICT (name) DO UPDATE SET body = excluded.body
                    """,
            };
        }
    }

    /// <param name="side">The server; 0 before the fork.</param>
    static IEnumerable<string> Work(Random random, int side)
    {
        for (var step = 0; step < Steps; step++)
        {
            var label = $"'{side}-{random.NextInt64()}'";
            yield return random.Next(12) switch
            {
                0 =>
                    $"INSERT INTO customers (label, parent, parent_label) SELECT {label}, id, label {Any("customers")}",
                1 or 2 or 3 => $"""
                    INSERT INTO orders (label, parent, parent_label) SELECT {label}, id, label {Any("customers")};
                    INSERT INTO items (label, parent, parent_label)
                    SELECT {label} || '-' || n, currval('orders_id_seq'), {label} FROM generate_series(1, 2) AS n
                    """,
                4 =>
                    $"INSERT INTO parcels SELECT id, {label}, label {Any("items", $"label LIKE '{side}-%'")} ON CONFLICT DO NOTHING",
                5 when side > 0 =>
                    $"""UPDATE customers SET "by {side}" = {label} WHERE id = (SELECT id {Any("customers")})""",
                6 => $"DELETE FROM orders WHERE id = (SELECT id {Any("orders", $"label LIKE '{side}-%'")})",
                7 when step % 7 == 0 => side == 0 ? "VACUUM" : "CHECKPOINT",
                8 => $"BEGIN; {Transfer(random)}; ROLLBACK",
                _ => Transfer(random),
            };

            string Any(string table, string condition = "true") =>
                $"FROM {table} WHERE {condition} ORDER BY md5(label || {label}) LIMIT 1";
        }
    }

    static string Transfer(Random random)
    {
        // Small amounts, so that both sides often arrive at the same balance.
        var (account, delta) = (random.Next(1, 100) * 10, random.Next(-2, 4));
        return $"""
            UPDATE accounts SET balance = balance + {delta} WHERE id = {account};
            UPDATE tellers SET balance = balance + {delta} WHERE id = {random.Next(1, 11)};
            UPDATE branches SET balance = balance + {delta};
            INSERT INTO history VALUES ({account}, {delta})
            """;
    }
}
