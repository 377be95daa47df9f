using Primacy.Merge;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Skips random transactions, and compares the merge with a database that has run only those which do not need a
/// skipped one. PRIMACY_PROPERTY_SEED selects other transactions.
/// </summary>
public sealed class RandomSkipTests
{
    const string Merged = "merged";
    const int Count = 150;

    /// <summary>The column "chain" has no decision, since each of its values builds on the former one.</summary>
    const string Decisions = """
        plain *.*
        sequence owner.id default
        add *.total
        ignore owner
        overwrite *.note *.body item.owner
        interim *
        """;

    const string Schema = """
        CREATE TABLE owner (id serial PRIMARY KEY, label text, note text, body text, chain text DEFAULT '',
                            total numeric(9, 2) DEFAULT 0, updated_at timestamptz) PARTITION BY HASH (id);
        CREATE TABLE owner_0 PARTITION OF owner FOR VALUES WITH (MODULUS 2, REMAINDER 0);
        CREATE TABLE owner_1 PARTITION OF owner FOR VALUES WITH (MODULUS 2, REMAINDER 1);
        CREATE TABLE item (LIKE owner INCLUDING DEFAULTS, owner int REFERENCES owner, PRIMARY KEY (label));
        ALTER TABLE item DROP id; CREATE TABLE done (number int, transaction int8 DEFAULT txid_current());
        INSERT INTO owner (label) VALUES ('a'), ('b'), ('c'); INSERT INTO item (label) SELECT label FROM owner;
        SELECT setval('owner_id_seq', 3)
        """;

    /// <summary>Takes the keys of lost rows, and changes the same sums and times.</summary>
    const string KeptWork = """
        UPDATE owner SET total = total + 1000, updated_at = now();
        INSERT INTO owner (label) SELECT 'kept' FROM generate_series(1, 9)
        """;

    const string Content = """
        SELECT label, note, md5(body), chain, total, updated_at IS NULL, '' FROM owner UNION ALL
        SELECT label, note, md5(body), chain, total, updated_at IS NULL, (SELECT label FROM owner WHERE id = item.owner)
          FROM item
        """;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Merge_WithRandomSkips_EqualsRunningOnlyTheOthers(int? major)
    {
        var random = new Random(100 * (int)SeededProperties.Seed + (major ?? 0));
        var work = new Workload(random).Draw().Take(Count).ToArray();
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await lab.SplitDatabasesAsync(
            new() { [Merged] = (Schema, string.Join(" | ", work.Select(one => one.Sql)), KeptWork) },
            "autovacuum = off"
        );
        var ids = await lab.RunAsync(
            Lost,
            Merged,
            "SELECT string_agg(transaction::text, ',' ORDER BY number) FROM done"
        );
        await lab.ExportAsync("queried");
        await lab.ExportRecordingAsync(export: "decoded");
        var states = new Stack<string>();
        var skipped = work.Where(_ => random.Next(8) == 0).ToArray();

        // Each run frees some of the skipped transactions, which are then older than applied ones.
        foreach (var (export, left) in new[] { ("decoded", skipped), ("queried", skipped[^4..]), ("decoded", []) })
        {
            states.Push(await lab.DumpAsync(Merged));
            var options = new MergeOptions
            {
                Decisions = Decisions,
                Skips = new([.. left.Select(one => long.Parse(ids.Split(',')[one.Number], null))], Replaces: true),
            };
            var script = lab.FindExport(Merged, export);
            var report = await lab.SendAsync(Merged, MergeStatements.ForMerge(script, options), options);

            const string Reset = "DROP TABLE IF EXISTS item, owner, done";
            await lab.RunAsync(Kept, "postgres", [Reset, Schema, KeptWork, .. Without(work, left)]);
            foreach (var query in (string[])["SELECT number FROM done", Content])
            {
                var expected = (await lab.ListAsync(Kept, "postgres", query)).Split(' ');
                var found = (await lab.ListAsync(Kept, Merged, query)).Split(' ');
                var differences = expected.Except(found).Append("are missing, unlike").Concat(found.Except(expected));
                Assert.True(expected.SequenceEqual(found), $"{string.Join(' ', differences)}\n{report}");
            }
        }
        foreach (var state in states)
        {
            Assert.Matches("^[0-9]+ done, 0 held$", await lab.UndoAsync(Merged));
            Assert.Equal(state, await lab.DumpAsync(Merged));
        }
    }

    static IEnumerable<string> Without(Transaction[] work, Transaction[] skipped)
    {
        var missing = skipped.Select(one => one.Number).ToHashSet();
        foreach (var transaction in work)
        {
            if (missing.Overlaps([transaction.Number, .. transaction.Needs]))
                missing.Add(transaction.Number);
            else
                yield return transaction.Sql;
        }
    }

    /// <param name="Needs">The numbers of the transactions without which it has another effect.</param>
    sealed record Transaction(int Number, string Sql, int[] Needs);

    sealed class Row(string table, string label, int creator)
    {
        public string Table => table;

        public int Creator { get; } = creator;

        public string Where => $"WHERE label = '{label}'";

        /// <summary>The last transaction that has set the column "chain".</summary>
        public int Chained { get; set; } = creator;

        public Row? Owner { get; set; }
    }

    sealed class Workload(Random random)
    {
        const int AtFork = -1;

        readonly List<Row> _owners = [.. "abc".Select(label => new Row("owner", $"{label}", AtFork))];
        readonly List<Row> _items = [.. "abc".Select(label => new Row("item", $"{label}", AtFork))];

        public IEnumerable<Transaction> Draw()
        {
            for (var number = 0; ; number++)
            {
                List<int> needs = [];
                var changes = $"{Change(_owners, number, needs)}; {Change(_items, number, needs)}";
                yield return new(number, $"{changes}; INSERT INTO done VALUES ({number})", [.. needs]);
            }
        }

        /// <summary>Prefers old rows, so that some have many versions.</summary>
        Row Pick(List<Row> rows) => rows[random.Next(1 + random.Next(rows.Count))];

        string Change(List<Row> rows, int number, List<int> needs)
        {
            var (row, kind) = (Pick(rows), random.Next(12));
            if (kind < 2)
            {
                rows.Add(new(row.Table, $"n{number}", number));
                return $"INSERT INTO {row.Table} (label) VALUES ('n{number}')";
            }
            needs.Add(row.Creator);
            if (kind == 2 && rows == _items && rows.Count > 1 && rows.Remove(row))
                return $"DELETE FROM item {row.Where}";
            return $"UPDATE {row.Table} SET {Assign(row, number, needs)}, updated_at = now() {row.Where}";
        }

        /// <summary>Each value differs from the former one. WAL does not show an assignment of the same.</summary>
        string Assign(Row row, int number, List<int> needs)
        {
            switch (random.Next(8))
            {
                case 0:
                    needs.Add(row.Chained);
                    row.Chained = number;
                    return $"chain = concat(chain, '/{number}')";
                case 1:
                    return $"body = (SELECT string_agg(md5(concat(n, '-{number}')), '') FROM generate_series(1, 150) n)";
                case 2 or 3 when row.Table is "item" && Pick(_owners) is var owner && owner != row.Owner:
                    needs.Add(owner.Creator);
                    row.Owner = owner;
                    return $"owner = (SELECT id FROM owner {owner.Where})";
                case 4 or 5:
                    return $"note = 'by{number}'";
                default:
                    return $"total = total + {random.Next(-9, 10)}.25";
            }
        }
    }
}
