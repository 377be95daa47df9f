using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Primacy.Kubernetes.Presets;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Transactions counted in WAL, compared with those that were run.</summary>
public sealed class WalTransactionCountTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_Housekeeping_CountsNoClientCommits(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(
            1,
            "CREATE TABLE wide (x int, y int, words text)",
            "CREATE STATISTICS both_columns ON x, y FROM wide",
            "INSERT INTO wide SELECT n % 100, n % 10, repeat(md5(n::text), 90) FROM generate_series(1, 2000) AS n",
            "DELETE FROM wide WHERE x = 1"
        );
        await servers.SplitAsync(2);
        foreach (var number in (int[])[1, 2])
            await servers.RunAsync(
                number,
                "ANALYZE",
                "VACUUM",
                "VACUUM (FREEZE) wide",
                "CHECKPOINT",
                "SELECT txid_current()",
                "ALTER DATABASE template1 ALLOW_CONNECTIONS false",
                "SELECT count(*) FROM wide",
                "BEGIN; SELECT * FROM wide LIMIT 1 FOR UPDATE; COMMIT",
                "BEGIN; INSERT INTO t VALUES (1); ROLLBACK",
                "ANALYZE wide",
                "SELECT pg_switch_wal()",
                "ANALYZE wide"
            );

        var comparison = await servers.CompareAsync(1, 2, await servers.ForkByHistoryAsync(2));

        Assert.Null(comparison.UnknownReason);
        Assert.Equal((0, 0), (comparison.OneWrote!.ClientCommits, comparison.OtherWrote!.ClientCommits));
        Assert.True(comparison.OneWrote.Commits >= 4, "all commits are counted");
        Assert.Null(comparison.OneWrote.FirstCommitAt);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_OldPrimaryIdle_CountsCommitsOfTheOther(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, "CREATE TABLE beside (x int)");
        await servers.SplitAsync(2);
        await servers.RunAsync(2, "INSERT INTO beside VALUES (1)", "INSERT INTO beside VALUES (2)");
        var fork = await servers.ForkByHistoryAsync(2);

        var comparison = await servers.CompareAsync(1, 2, fork);

        Assert.Null(comparison.UnknownReason);
        Assert.Equal((2, fork), (comparison.OtherWrote!.ClientCommits, comparison.OtherWrote.From));
        // Housekeeping may have written on the idle server in the meantime.
        Assert.Equal(0, comparison.OneWrote?.ClientCommits ?? 0);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_AllKindsOfTransactions_CountsClientCommits(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await PrepareAsync(servers);
        await using var open = await servers.ConnectAsync(1);
        await WalEvidenceLab.RunAsync(open, "BEGIN; INSERT INTO t VALUES (-1)");
        await using var prepared = await servers.ConnectAsync(1);
        await WalEvidenceLab.RunAsync(prepared, "BEGIN; INSERT INTO t VALUES (-2); PREPARE TRANSACTION 'before'");
        await servers.RunAsync(1, "CHECKPOINT");
        await servers.SplitAsync(2);

        var before = DateTimeOffset.Parse(
            await servers.QueryAsync(1, "SELECT clock_timestamp()::text"),
            System.Globalization.CultureInfo.InvariantCulture
        );
        await WalEvidenceLab.RunAsync(open, "COMMIT");
        await servers.RunAsync(1, [.. Work, "COMMIT PREPARED 'before'"]);
        await servers.RunAsync(2, "ROLLBACK PREPARED 'before'", "INSERT INTO t VALUES (1)");

        var comparison = await servers.CompareAsync(1, 2, await servers.ForkByHistoryAsync(2));

        Assert.Null(comparison.UnknownReason);
        Assert.Equal(ClientCommits + 2, comparison.OneWrote!.ClientCommits);
        Assert.Equal(1, comparison.OtherWrote!.ClientCommits);
        Assert.True(comparison.OneWrote.FirstCommitAt >= before);
        Assert.True(comparison.OneWrote.LastCommitAt >= comparison.OneWrote.FirstCommitAt);
        Assert.True(comparison.OneWrote.Bytes > 0);
    }

    [Fact]
    public async Task Compare_UnderAnOperator_CountsCreatedRolesButNotAlteredOnes()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "CREATE ROLE app", "ALTER ROLE app PASSWORD 'again'");

        var comparison = await CompareUnderAsync(CloudNativePgPreset.CloudNativePg, servers);

        Assert.Equal(1, comparison.OtherWrote?.ClientCommits);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Compare_ScriptOfAnOperatorAtThePromotion_IsNoClientWork(int? major)
    {
        string[] script =
        [
            "ALTER ROLE watcher NOLOGIN",
            "DROP SCHEMA IF EXISTS helpers CASCADE; CREATE SCHEMA helpers",
            "CREATE TYPE helpers.pair AS (name text, value text)",
            "CREATE OR REPLACE FUNCTION answer() RETURNS int LANGUAGE sql AS 'SELECT 42'",
            "CREATE OR REPLACE VIEW answers AS SELECT answer(), * FROM pg_stat_activity",
            "COMMENT ON VIEW answers IS 'for the watcher'",
            "REVOKE ALL ON answers FROM watcher; GRANT SELECT ON answers TO watcher",
        ];
        string[] work = ["INSERT INTO t VALUES (1)", "SELECT lo_from_bytea(0, 'x')", "CREATE ROLE app", "DROP TABLE u"];
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, ["CREATE ROLE watcher", "CREATE TABLE u (x int)", .. script]);
        await servers.SplitAsync(2);
        await servers.RunAsync(2, [.. script, .. work]);
        await servers.RunAsync(1, "ALTER TABLE t ADD COLUMN y int");

        var withScript = await CompareUnderAsync(new ZalandoPreset(), servers);
        var without = await CompareUnderAsync(new PatroniPreset(), servers);

        Assert.Equal((1, work.Length), (withScript.OneWrote?.ClientCommits, withScript.OtherWrote?.ClientCommits));
        Assert.Equal(script.Length + work.Length, without.OtherWrote?.ClientCommits);
    }

    /// <summary>The reader and the server have the same time limit, and either can reach it first.</summary>
    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Compare_BookkeepingWasNotReadInTime_CountsAgain(bool isServerFirst)
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (2)");
        var settings = Enumerable
            .Range(1, 2)
            .ToDictionary(WalEvidenceLab.Id, number => WalEvidenceLab.Settings(servers.Lab, number));
        var time = isServerFirst ? new FakeTimeProvider() : TimeProvider.System;
        var reader = new WalEvidenceReader(settings, time) { Bookkeeping = [new(null, "public", "t")] };
        EvidenceRequest.CompareWal pair = new(
            WalEvidenceLab.Id(1),
            WalEvidenceLab.Id(2),
            await servers.ForkByHistoryAsync(2)
        );
        await using var blocker = await servers.ConnectAsync(2);
        await WalEvidenceLab.RunAsync(blocker, "BEGIN; LOCK pg_depend");

        var first = await reader.CompareAsync(pair, null, Cancellation);
        await WalEvidenceLab.RunAsync(blocker, "ROLLBACK");
        var second = await reader.CompareAsync(pair, first, Cancellation);

        Assert.Equal(1, first.OtherWrote?.ClientCommits);
        Assert.Equal(0, second.OtherWrote?.ClientCommits);
    }

    [Fact]
    public async Task Compare_AfterAPreparation_DoesNotReadTheCatalogOfThatServer()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, "CREATE TABLE sold (x int)");
        await servers.SplitAsync(2);
        var settings = Enumerable
            .Range(1, 2)
            .ToDictionary(WalEvidenceLab.Id, number => WalEvidenceLab.Settings(servers.Lab, number));
        var reader = new WalEvidenceReader(settings, TimeProvider.System) { Bookkeeping = [new(null, "public", "t")] };
        await reader.PrepareAsync(WalEvidenceLab.Id(2), Cancellation);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)", "INSERT INTO sold VALUES (1)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (2)");
        var fork = await servers.ForkByHistoryAsync(2);
        await using var blocker = await servers.ConnectAsync(2);
        await WalEvidenceLab.RunAsync(blocker, "BEGIN; LOCK pg_depend");

        var found = await reader.CompareAsync(
            new(WalEvidenceLab.Id(1), WalEvidenceLab.Id(2), fork),
            null,
            Cancellation
        );

        Assert.Equal((1, 0), (found.OneWrote?.ClientCommits, found.OtherWrote?.ClientCommits));
    }

    static async Task<WalComparison> CompareUnderAsync(IPreset preset, WalEvidenceLab servers)
    {
        var settings = Enumerable
            .Range(1, 2)
            .ToDictionary(WalEvidenceLab.Id, number => WalEvidenceLab.Settings(servers.Lab, number));
        var reader = new WalEvidenceReader(settings, TimeProvider.System) { OperatorWrites = preset.OperatorWrites };
        return await reader.CompareAsync(
            new(WalEvidenceLab.Id(1), WalEvidenceLab.Id(2), await servers.ForkByHistoryAsync(2)),
            null,
            Cancellation
        );
    }

    /// <summary>Transactions of all kinds; the last three commit nothing.</summary>
    static readonly string[] Work =
    [
        "INSERT INTO t VALUES (1)",
        "INSERT INTO t SELECT generate_series(1, 5000)",
        "UPDATE t SET x = x + 1 WHERE x < 10",
        "DELETE FROM t WHERE x = 5",
        "TRUNCATE u",
        "CREATE TABLE v (x serial PRIMARY KEY, y text)",
        "INSERT INTO v (y) SELECT repeat('x', 100000) FROM generate_series(1, 10)",
        "INSERT INTO v (x, y) VALUES (1, 'there') ON CONFLICT (x) DO UPDATE SET y = 'here'",
        "SELECT nextval('v_x_seq') FROM generate_series(1, 40)",
        "DO 'BEGIN BEGIN INSERT INTO t VALUES (7); EXCEPTION WHEN others THEN NULL; END; END'",
        "BEGIN; SAVEPOINT s; INSERT INTO t VALUES (8); RELEASE s; COMMIT",
        "CREATE ROLE somebody",
        "SELECT lo_from_bytea(0, 'large')",
        "BEGIN; INSERT INTO t VALUES (9); PREPARE TRANSACTION 'within'; COMMIT PREPARED 'within'",
        "COMMENT ON TABLE t IS 'a table'",
        "DROP TABLE u",
        // Rolled back, as a whole or in the only part that wrote anything.
        "BEGIN; INSERT INTO t VALUES (10); ROLLBACK",
        "BEGIN; SELECT txid_current(); SAVEPOINT s; INSERT INTO t VALUES (11); ROLLBACK TO s; COMMIT",
        "BEGIN; INSERT INTO t VALUES (12); PREPARE TRANSACTION 'gone'; ROLLBACK PREPARED 'gone'",
    ];

    const int Nothing = 3;

    static int ClientCommits => Work.Length - Nothing;

    static async Task PrepareAsync(WalEvidenceLab servers)
    {
        await servers.RunAsync(1, "CREATE TABLE u (x int)", "INSERT INTO u VALUES (1)");
        foreach (var number in (int[])[2, 1])
        {
            await servers.RunAsync(
                number,
                "ALTER SYSTEM SET max_prepared_transactions = 5",
                "ALTER SYSTEM SET wal_compression = on",
                "ALTER SYSTEM SET wal_keep_size = 0"
            );
            await servers.Lab.StopAsync(number, Cancellation);
            await servers.Lab.StartAsync(number, Cancellation);
        }
        await Primacy.Tests.Lab.LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(1, "SELECT count(*)::text FROM pg_stat_replication WHERE state = 'streaming'")
            == "1"
        );
    }
}
