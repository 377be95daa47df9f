using Primacy.Tests.Evidence;
using Primacy.Tests.Merge;
using Xunit;
using static Primacy.Tests.Merge.MergeLab;

namespace Primacy.Tests.Export;

/// <summary>Decodes with too little memory, disk space or WAL.</summary>
public sealed class DecodingLimitTests
{
    const string Database = "postgres";

    /// <summary>Room for about 1,700 rows, in batches of 128 KiB.</summary>
    const int Memory = 1 << 20;
    const int Space = 2 << 20;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Merge_BulkLoadsAndAHugeValue_CostOnlyTheirTransactionsUntilThereIsRoom()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.Servers.RunAsync(
            Lost,
            "CREATE TABLE product (id int PRIMARY KEY, note text); INSERT INTO product VALUES (1), (2)",
            "CREATE TABLE orders (name text PRIMARY KEY, product int REFERENCES product, note text)"
        );
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(Kept, "INSERT INTO product VALUES (5000, 'another product')");
        await lab.Servers.RunAsync(
            Lost,
            "INSERT INTO orders VALUES ('before', 1); UPDATE product SET note = 'changed' WHERE id = 2",
            "BEGIN; INSERT INTO t SELECT generate_series(1, 20000); ROLLBACK",
            "INSERT INTO product SELECT generate_series(5000, 7000)",
            "INSERT INTO orders VALUES ('refers to the load', 5000)",
            "INSERT INTO orders VALUES ('changes the load', 1); DELETE FROM product WHERE id = 5001",
            "VACUUM product",
            "INSERT INTO product VALUES (3); UPDATE product SET note = 'new' WHERE id = 3",
            "INSERT INTO product SELECT generate_series(100, 199), repeat('wide', 7000)",
            "INSERT INTO product SELECT generate_series(200, 299), repeat('x', 1900)",
            "INSERT INTO orders VALUES ('huge', 1, repeat('x', 3 << 20))",
            "INSERT INTO orders SELECT 'random', 1, string_agg(md5(n::text), '') FROM generate_series(1, 6000) AS n",
            "INSERT INTO orders VALUES ('after', 3, repeat('y', 9000))"
        );

        var gaps = await lab.ExportRecordingAsync(new(Memory, Space));
        var files = new DirectoryInfo(lab.FindFile(Database, "")).GetFiles();
        using var home = new TemporaryDirectory();
        var terminal = new Terminal(
            new() { ["XDG_STATE_HOME"] = home.Path, ["PGPASSWORD"] = lab.Servers.Lab.Password }
        );
        var dryRun = await terminal.RecoverAsync([.. lab.ListRecoverOptions(Database), "--dry-run"], "n");
        await lab.MergeAsync(Database, "plain *.*");

        Terminal.Expect(dryRun, 3, "still missing, because there was no room to decode them");
        Assert.Contains("There was no room for the rows of 1 large transaction.", gaps);
        Assert.Contains(
            "1 row of public.orders with more than 128.0 KiB",
            string.Concat(gaps),
            StringComparison.Ordinal
        );
        Assert.InRange(files.Sum(file => file.Length), 0, Space);
        Assert.Equal("(after) (before)", await lab.ListAsync(Kept, Database, "SELECT name FROM orders"));
        Assert.Equal(
            "(1,) (2,changed) (3,new)",
            await lab.ListAsync(Kept, Database, "SELECT * FROM product WHERE id < 200")
        );

        await lab.Servers.RunAsync(Kept, "DELETE FROM product WHERE id = 5000");
        Assert.Empty(await lab.ExportRecordingAsync(export: "all"));
        await lab.AssertMergesAllAsync(Database, "all");
    }

    [Fact]
    public async Task Merge_BulkLoadBeganBeforeTheRecording_HoldsReferencesToItsFirstRows()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(segmentMebibytes: 1));
        await lab.Servers.RunAsync(
            Lost,
            "CREATE TABLE product (id int PRIMARY KEY); CREATE TABLE orders (product int REFERENCES product)"
        );
        await using var load = await lab.Servers.ConnectAsync(Lost);
        await WalEvidenceLab.RunAsync(load, "BEGIN; INSERT INTO product VALUES (5000)");
        await lab.Servers.RunAsync(Lost, "SELECT pg_switch_wal()", "INSERT INTO t VALUES (1)");
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(Kept, "INSERT INTO product VALUES (5000)");
        await WalEvidenceLab.RunAsync(load, "INSERT INTO product SELECT generate_series(5001, 7000); COMMIT");
        await lab.Servers.RunAsync(Lost, "INSERT INTO orders VALUES (5000)", "INSERT INTO t VALUES (2)");

        await lab.ExportRecordingAsync(new(Memory, Space));
        await lab.MergeAsync(Database, "plain *.*");

        Assert.Empty(await lab.ListAsync(Kept, Database, "TABLE orders"));
        Assert.Equal("(1) (2)", await lab.ListAsync(Kept, Database, "TABLE t"));
    }

    [Fact]
    public async Task Merge_TooManySmallTransactions_HasTheFirstOnesInSeveralBatches()
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync());
        await lab.Servers.RunAsync(Lost, "CREATE TABLE log (id serial PRIMARY KEY, note text)");
        await lab.Servers.SplitAsync(Kept);
        await lab.RunAsync(
            Lost,
            Database,
            Enumerable.Repeat("INSERT INTO log (note) SELECT repeat('x', 15 * generate_series(1, 99))", 20)
        );

        var gaps = await lab.ExportRecordingAsync(new(Memory, long.MaxValue));
        await lab.MergeAsync(Database);

        Assert.StartsWith("There was no room for the transactions after", gaps[0], StringComparison.Ordinal);
        Assert.Equal("(1782,1782)", await lab.ListAsync(Kept, Database, "SELECT count(*), max(id) FROM log"));
        Assert.Empty(await lab.ExportRecordingAsync(export: "all"));
        await lab.AssertMergesAllAsync(Database, "all");
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Merge_NoWalBeforeTheSegmentOfTheFork_TakesUnchangedRowsFromThePrimary(int? major)
    {
        await using var lab = new MergeLab(await WalEvidenceLab.StartAsync(major, segmentMebibytes: 1));
        await lab.Servers.RunAsync(
            Lost,
            """
            CREATE TYPE mood AS ENUM ('sad', 'fine');
            CREATE TABLE account (id int PRIMARY KEY, flag bool, at timestamptz, code char(4), nothing jsonb, mood mood,
                                  balance numeric, tiny numeric, key uuid, note text, count int8);
            INSERT INTO account SELECT n, true, now(), 'é', NULL, 'fine', -n * 10000.25, 1e-80, md5(n::text)::uuid,
                                       repeat('n', 70 * n), 1000 FROM generate_series(1, 4) AS n;
            CREATE TABLE document AS SELECT '{"a": 1}'::jsonb
            """
        );
        await using var open = await lab.Servers.ConnectAsync(Lost);
        await WalEvidenceLab.RunAsync(open, "BEGIN; INSERT INTO t VALUES (-1)");
        var removed = await lab.Servers.QueryAsync(Lost, "SELECT pg_walfile_name(pg_switch_wal())");
        await lab.Servers.RunAsync(Lost, "INSERT INTO t VALUES (1)");
        await lab.Servers.SplitAsync(Kept);
        await lab.Servers.RunAsync(Kept, "UPDATE account SET count = 7 WHERE id = 4", "CHECKPOINT");
        File.Delete(Path.Combine(lab.Servers.Lab.Instances[Kept - 1].DataDirectory, "pg_wal", removed));
        await WalEvidenceLab.RunAsync(open, "INSERT INTO t VALUES (-2); COMMIT");
        await lab.Servers.RunAsync(
            Lost,
            "INSERT INTO t VALUES (2)",
            "UPDATE account SET balance = balance + 1 WHERE id < 3",
            "UPDATE account SET count = count + 1 WHERE id = 2",
            "DELETE FROM account WHERE id = 3; DELETE FROM document",
            "UPDATE account SET flag = false WHERE id = 4; INSERT INTO t VALUES (-3)"
        );

        Assert.NotEmpty(await lab.ExportRecordingAsync());
        await lab.MergeAsync(Database, "plain *.*");

        Assert.Equal("(1) (2)", await lab.ListAsync(Kept, Database, "TABLE t"));
        Assert.Empty(await lab.ListAsync(Kept, Database, "TABLE document"));
        const string Accounts = "SELECT * FROM account WHERE id < 4";
        Assert.Equal(await lab.ListAsync(Lost, Database, Accounts), await lab.ListAsync(Kept, Database, Accounts));
    }
}
