using Primacy.Peers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Saving;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Merge;

/// <summary>Merges exports that were written from the loser's WAL alone.</summary>
public sealed class RecordedMergeTests
{
    const string Database = "postgres";

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Merge_AllDecodedTypes_MakesTheSidesEqual(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1));
        await lab.Servers.RunAsync(
            Lost,
            RecordedRowExportTests.Schema,
            "ALTER TABLE things ADD PRIMARY KEY (id)",
            "CREATE SEQUENCE invoices"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(
            Lost,
            [
                "SELECT setval('invoices', 700)",
                "UPDATE things SET large = large || 'x' WHERE id < 9",
                .. RecordedRowExportTests.Work,
            ]
        );

        Assert.Empty(await lab.ExportRecordingAsync());
        var output = await lab.MergeAsync(Database, "plain *.*");

        Assert.True(output.Contains(" 0 held back", StringComparison.Ordinal), output);
        Assert.Equal(
            await RecordedRowExportTests.DumpAsync(lab.Servers, Lost),
            await RecordedRowExportTests.DumpAsync(lab.Servers, Kept)
        );
        Assert.Equal("701", await lab.RunAsync(Kept, Database, "SELECT nextval('invoices')"));
    }

    /// <summary>From PostgreSQL 17 on, a rewrite logs up to 32 pages in one record.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Merge_TableWasRewrittenSinceTheCheckpoint_AppliesItsUpdates(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1));
        // No service saves the lost WAL, so it is read from pg_wal.
        await lab.Servers.Lab.KeepWalAsync();
        await lab.Servers.RunAsync(
            Lost,
            "CREATE TABLE products (id int PRIMARY KEY, details jsonb, stock int) WITH (fillfactor = 50)",
            "INSERT INTO products SELECT generate_series(1, 500), '[1, 2, 3]', 40",
            "CHECKPOINT",
            "VACUUM FULL products"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(Lost, "UPDATE products SET stock = 39 WHERE id = 400");

        Assert.Empty(await lab.ExportRecordingAsync());
        await lab.MergeAsync(Database);

        Assert.Equal("400", await lab.RunAsync(Kept, Database, "SELECT id FROM products WHERE stock = 39"));
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Merge_WithoutKeysAndAmidMaintenance_MakesTheSidesEqual(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1));
        var newer = major < 18 ? "" : ", twice int GENERATED ALWAYS AS (2 * n) VIRTUAL, CHECK (n < 0) NOT ENFORCED";
        await lab.Servers.RunAsync(
            Lost,
            $"CREATE TABLE counts (n int {newer}); INSERT INTO counts VALUES (1), (2)",
            "CREATE TABLE files AS SELECT 0 AS n, i % 2 = 0 AS is_even, string_agg(md5(i::text), '') AS content "
                + "FROM generate_series(1, 900) AS i GROUP BY 2",
            "ALTER TABLE t ADD PRIMARY KEY (x)",
            "VACUUM FULL pg_statistic"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(
            Lost,
            "UPDATE counts SET n = 3 WHERE n = 1",
            "DELETE FROM counts WHERE n = 2",
            "UPDATE files SET n = 1 WHERE is_even",
            "ANALYZE counts",
            "REINDEX TABLE CONCURRENTLY t"
        );

        await lab.ExportRecordingAsync();

        await lab.AssertMergesAllAsync(Database);
    }

    /// <summary>Each transaction also writes to the table "log", which shows those that were carried.</summary>
    [Fact]
    public async Task Merge_DefinitionsDiffer_CarriesOnlyWhatIsCertain()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        await lab.Servers.RunAsync(
            Lost,
            """
            CREATE TABLE log (what text); CREATE TABLE widened (x int); CREATE TABLE narrowed AS SELECT 1 AS x, 1 AS y;
            CREATE TYPE mood AS ENUM ('sad'); CREATE TABLE moods (m mood);
            CREATE TYPE pair AS (a int); CREATE TABLE pairs (p pair);
            CREATE TABLE parent (id serial PRIMARY KEY); CREATE TABLE child (parent int REFERENCES parent);
            CREATE TABLE place (name text PRIMARY KEY, path jsonpath, n int); INSERT INTO place VALUES ('a', '1', 1)
            """,
            "VACUUM FULL parent"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(
            Kept,
            "ALTER TYPE mood ADD VALUE 'angry'",
            "CREATE TABLE theirs (x int); ALTER TABLE widened ADD y int; ALTER TABLE t ADD y float8",
            "ALTER TABLE t ALTER y SET DEFAULT 7; INSERT INTO parent VALUES (1)",
            "ALTER TYPE pair ADD ATTRIBUTE theirs int",
            "VACUUM FULL parent"
        );
        string[] carried =
        [
            "CREATE TEMP TABLE scratch (id serial PRIMARY KEY, note text)",
            "INSERT INTO t VALUES (50)",
            "UPDATE place SET n = 60",
        ];
        string[] held =
        [
            "ALTER TYPE mood ADD VALUE 'fine'",
            "CREATE TABLE ours (x int)",
            "ALTER TABLE widened ADD z int",
            "ALTER TABLE narrowed DROP y",
            "ALTER TYPE pair ADD ATTRIBUTE ours int",
            "INSERT INTO pairs VALUES ('(1,2)')",
            "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'",
            "ALTER FUNCTION f STABLE",
            "INSERT INTO moods VALUES ('fine')",
            "INSERT INTO ours VALUES (1)",
            "INSERT INTO widened VALUES (1, 2)",
            "UPDATE narrowed SET x = 2",
            "INSERT INTO parent VALUES (1)",
            "INSERT INTO child VALUES (1)",
            "INSERT INTO place VALUES ('b', '2')",
        ];
        await lab.RunAsync(
            Lost,
            Database,
            carried.Concat(held).Select(sql => $"{sql}; INSERT INTO log VALUES ($${sql}$$)")
        );

        Assert.NotEmpty(await lab.ExportRecordingAsync());
        await lab.MergeAsync(Database, "plain *.*");

        Assert.Equal(
            string.Join('|', carried),
            await lab.RunAsync(Kept, Database, "SELECT string_agg(what, '|' ORDER BY what) FROM log")
        );
        Assert.Equal("(50,7,1,60)", await lab.ListAsync(Kept, Database, "SELECT x, y, path, n FROM t, place"));
    }
}
