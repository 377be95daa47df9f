using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Merges ever longer exports of one branch into random schemas, and takes the merges back. PRIMACY_PROPERTY_SEED
/// selects other schemas and transactions.
/// </summary>
public sealed class RandomSchemaMergeTests
{
    const string Database = "postgres";
    const string Decisions = "plain *.*\nsequence *.* default\nadd totals.total";
    const int TableCount = 6;
    const int Exports = 3;
    const int Steps = 50;

    /// <summary>Types, with an expression that makes a value of the number "n".</summary>
    static readonly (string Type, string Value)[] Types =
    [
        ("text", """repeat(E'"\\,( \n', n)"""),
        ("char(5)", "n::text"),
        ("numeric(9, 2)", "n / 3.0"),
        ("float8", "n / 7.0"),
        ("bool", "n > 1"),
        ("bytea", "int4send(n)"),
        ("jsonb", "jsonb_build_object('a', n)"),
        ("int[]", "ARRAY[n, NULL]"),
        ("timestamptz", "to_timestamp(n)"),
        ("interval", "n * interval '-25 hours'"),
        ("mood", "(enum_range(NULL::mood))[n]"),
        ("small", "n"),
    ];

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Merges_OfLongerExports_CarryEverythingAndAreUndoneInTurn(int? major)
    {
        var random = new Random(100 * (int)SeededProperties.Seed + (major ?? 0));
        var tables = Enumerable.Range(0, TableCount).Select(number => new Table(number, random)).ToArray();
        var content = string.Join(" UNION ALL ", tables.Select(table => table.Content));
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await lab.RunAsync(
            Lost,
            Database,
            [
                "CREATE TYPE mood AS ENUM ('sad', 'fine'); CREATE DOMAIN small AS int CHECK (VALUE < 9)",
                "CREATE TABLE totals (id int PRIMARY KEY, total int); INSERT INTO totals VALUES (1, 0)",
                .. tables.Select(table => table.Definition),
                .. Work("lost"),
                "SELECT setval(seqrelid, 1000) FROM pg_sequence; UPDATE totals SET total = 0",
            ]
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Kept, Database, Work("kept"));
        var (keptRows, keptTotal) = (await ListAsync(Kept, "kept"), await ReadTotalAsync(Kept));
        var states = new Stack<string>();
        var decisions = Decisions;

        for (var export = 0; export < Exports; export++)
        {
            await lab.RunAsync(Lost, Database, Work("lost"));
            await lab.ExportAsync($"rows{export}");
            states.Push(await lab.DumpAsync(Database));
            decisions = await lab.AddDistinctPairsAsync(Database, decisions, $"rows{export}");
            var output = await lab.MergeAsync(Database, decisions, export: $"rows{export}");
            Assert.True(output.Contains(" 0 held back", StringComparison.Ordinal), output);
            Assert.Equal(await ListAsync(Lost, "lost"), await ListAsync(Kept, "lost"));
            Assert.Equal(keptRows, await ListAsync(Kept, "kept"));
            Assert.Equal(keptTotal + await ReadTotalAsync(Lost), await ReadTotalAsync(Kept));
        }
        foreach (var state in states)
        {
            var report = await lab.UndoAsync(Database);
            Assert.True(report.EndsWith(" 0 held", StringComparison.Ordinal), report);
            Assert.Equal(state, await lab.DumpAsync(Database));
        }

        IEnumerable<string> Work(string side) =>
            Enumerable
                .Range(0, Steps)
                .Select(step =>
                    $"{tables[random.Next(TableCount)].Change(side)}; "
                    + $"UPDATE totals SET total = total + {step} WHERE {random.Next(3) == 0}"
                );

        Task<string> ListAsync(int server, string side) =>
            lab.ListAsync(server, Database, $"SELECT * FROM ({content}) AS c WHERE label LIKE '{side}%'");

        Task<int> ReadTotalAsync(int server) =>
            lab.Servers.Lab.QueryScalarAsync<int>(server, "SELECT total FROM totals");
    }

    /// <summary>A table whose rows refer to one of the first two. Each side changes the rows with its label.</summary>
    sealed class Table(int number, Random random)
    {
        static readonly string[] Keys =
        [
            "id serial PRIMARY KEY",
            "id int8 GENERATED ALWAYS AS IDENTITY PRIMARY KEY",
            "PRIMARY KEY (label)",
            "UNIQUE (label)",
            "twice int GENERATED ALWAYS AS (2 * length(label)) STORED",
        ];

        readonly string _name = $"t{number}";
        readonly string _parent = $"t{random.Next(Math.Min(number, 2))}";
        readonly (string Type, string Value)[] _columns = random.GetItems(Types, 2);
        readonly int _key = number < 2 ? 0 : random.Next(Keys.Length);

        public string Definition =>
            $"""
                CREATE TABLE {_name} (label text NOT NULL, a {_columns[0].Type}, b {_columns[1].Type}, {Keys[_key]},
                                      parent int REFERENCES {_parent} ON DELETE SET NULL) {Partitions}
                """;

        /// <summary>A query of the rows without their keys, which a merge may change.</summary>
        public string Content =>
            $"SELECT c.label, (c.a, c.b, p.label)::text FROM {_name} c LEFT JOIN {_parent} p ON p.id = c.parent";

        string Partitions =>
            number != 1
                ? ""
                : """
                    PARTITION BY HASH (id);
                    CREATE TABLE t1_0 PARTITION OF t1 FOR VALUES WITH (MODULUS 2, REMAINDER 0);
                    CREATE TABLE t1_1 PARTITION OF t1 FOR VALUES WITH (MODULUS 2, REMAINDER 1)
                    """;

        /// <summary>There are few values, so that a column often returns to an earlier one.</summary>
        public string Change(string side)
        {
            var label = $"'{side}-{random.Next()}'";
            var any = $"WHERE label LIKE '{side}%' ORDER BY md5(label || {label}) LIMIT 1";
            var (row, parent) = ($"label = (SELECT label FROM {_name} {any})", $"(SELECT id FROM {_parent} {any})");
            return random.Next(8) switch
            {
                0 => $"DELETE FROM {_name} WHERE {row}",
                1 or 2 => $"UPDATE {_name} SET a = {Draw(0)} WHERE {row}",
                3 => $"UPDATE {_name} SET b = {Draw(1)}, parent = {parent} WHERE {row}",
                4 => $"UPDATE {_name} SET label = {label} WHERE {row}",
                _ => $"INSERT INTO {_name} (label, a, b, parent) VALUES ({label}, {Draw(0)}, {Draw(1)}, {parent})",
            };
        }

        string Draw(int column) => $"(SELECT {_columns[column].Value} FROM nullif({random.Next(4)}, 3) AS n)";
    }
}
