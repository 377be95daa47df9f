using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>
/// Merges random schemas without foreign keys. Each row has a label, and the label of the parent that it was given.
/// PRIMACY_PROPERTY_SEED selects other schemas and transactions.
/// </summary>
public sealed class UndeclaredReferenceTests
{
    const string Database = "postgres";
    const int Steps = 120;

    static readonly KeyForm[] Forms =
    [
        new("int", "id", "c.link", ""),
        new("numeric", "id", "c.link", ""),
        new("text", "id", "c.link::int", ""),
        new("text", "'/show/' || id", "substr(c.link, 7)::int", "after /show/"),
        new("int8[]", "ARRAY[id]", "c.link[1]", ""),
        new("jsonb", "jsonb_build_object('to', id)", "(c.link -> 'to')::int", "after '\"to\": '"),
    ];

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    [Trait("Category", "Long")]
    public async Task Merge_RandomSchema_AttachesNoRowToAnotherParent(int? major)
    {
        var random = new Random(100 * (int)SeededProperties.Seed + (major ?? 0));
        Table[] tables =
        [
            .. Forms
                .OrderBy(_ => random.Next())
                .Select((form, i) => new Table($"t{i}", $"t{random.Next(i + 1)}", form)),
        ];
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await lab.RunAsync(
            Lost,
            Database,
            tables.Select(table =>
                $"""
                    CREATE TABLE {table.Name} (id serial PRIMARY KEY, label text, link {table.Form.Type}, parent_label text);
                    INSERT INTO {table.Name} (label) VALUES ('first'); SELECT setval('{table.Name}_id_seq', {random.Next(
                        1,
                        60
                    )})
                    """
            )
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, Database, Work(random, tables, "lost"));
        await lab.RunAsync(Kept, Database, Work(random, tables, "kept").Take(Steps / 3));
        await lab.ExportAsync();
        await lab.RunAsync(Kept, Database, Work(random, tables, "keptlater").Take(Steps / 3));
        var keptRows = Each(table => $"SELECT t::text FROM {table.Name} AS t WHERE label !~ 'lost'");
        var lostRows = Each(table => $"SELECT label, parent_label FROM {table.Name} WHERE label ~ 'lost'");
        var misplaced = Each(table =>
            $"SELECT c.label FROM {table.Name} AS c LEFT JOIN {table.Parent} AS p ON p.id = {table.Form.Read} "
            + "WHERE p.label IS DISTINCT FROM c.parent_label"
        );
        var before = await ListAsync(keptRows);
        var skipped = await lab.RunAsync(Lost, Database, "SELECT xmin FROM t0 ORDER BY id OFFSET 1");

        Assert.Contains(".link may refer to", await MergeAsync(skipped, []), StringComparison.Ordinal);
        await MergeAsync(skipped, tables[..3]);
        await MergeAsync("none", tables);

        Assert.Equal(await lab.ListAsync(Lost, Database, lostRows), await ListAsync(lostRows));

        string Each(Func<Table, string> query) => string.Join(" UNION ALL ", tables.Select(query));

        Task<string> ListAsync(string query) => lab.ListAsync(Kept, Database, query);

        async Task<string> MergeAsync(string skip, Table[] decided)
        {
            var lines = decided.Select(table => $"reference {table.Name}.link {table.Parent}.id {table.Form.Clause}");
            var output = await lab.MergeAsync(Database, string.Join('\n', lines.Append(NewKeys)), $"--skip {skip}");
            Assert.Equal(("", before), (await ListAsync(misplaced), await ListAsync(keptRows)));
            return output;
        }
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Merge_RowWithAllPartsOfAHeldKey_IsHeldBack(int? major)
    {
        const string Schema = """
            CREATE TABLE issues (project int, number int, title text, PRIMARY KEY (project, number));
            CREATE TABLE feed (project int, content text)
            """;
        string[] lost =
        [
            "INSERT INTO issues VALUES (70, 3, 'clashes')",
            "INSERT INTO feed VALUES (70, '3|clashes')",
            "INSERT INTO issues VALUES (80, 3, 'free')",
            "INSERT INTO feed VALUES (80, '3|free')",
        ];
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major));
        await lab.RunAsync(Lost, Database, Schema);
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(Lost, Database, lost);
        await lab.RunAsync(Kept, Database, "INSERT INTO issues VALUES (70, 3, 'kept')");
        await lab.ExportAsync();

        var output = await lab.MergeAsync(Database);

        Assert.Contains("may refer to public.issues.", output, StringComparison.Ordinal);
        Assert.Equal(
            await lab.ListAsync(Lost, Database, "SELECT content FROM feed WHERE project = 80"),
            await lab.ListAsync(Kept, Database, "SELECT content FROM feed")
        );
    }

    static IEnumerable<string> Work(Random random, Table[] tables, string side)
    {
        for (var step = 0; step < Steps; step++)
        {
            var (table, label) = (tables[random.Next(tables.Length)], $"'{side}{step}'");
            var parent = $"SELECT {table.Form.Write}, label FROM {table.Parent} ORDER BY md5(label || {label}) LIMIT 1";
            yield return random.Next(6) > 0
                ? $"INSERT INTO {table.Name} (label, link, parent_label) SELECT {label}, * FROM ({parent}) AS p"
                : $"UPDATE {table.Name} SET (link, parent_label) = ({parent}) "
                    + $"WHERE label = (SELECT max(label) FROM {table.Name} WHERE label ~ '{side}')";
        }
    }

    /// <summary>A way to store a key: its type, the SQL to write and read it, and the end of its decision.</summary>
    sealed record KeyForm(string Type, string Write, string Read, string Clause);

    sealed record Table(string Name, string Parent, KeyForm Form);
}
