using Primacy.Export;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Saving.Copies;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Export;

/// <summary>Exports server 1 alone, merges that into server 2, and asks that for its rows.</summary>
public sealed class LoserExportTests : IDisposable
{
    const string Accounts = """
        CREATE TABLE account (id int PRIMARY KEY, balance int);
        INSERT INTO account SELECT generate_series(1, 3), 100
        """;

    const string Add = "add account.balance";
    const string Switch = "SELECT pg_switch_wal()";

    readonly TemporaryDirectory _directory = new();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    public void Dispose() => _directory.Dispose();

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Export_StandbyAndOnlyTheFork_DecodesOldValues(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        // The standby must not lose the segment before the switch.
        await servers.Lab.KeepWalAsync();
        // Older versions and some builds lack zstd.
        const string Method =
            "SELECT CASE WHEN 'zstd' = ANY (enumvals) THEN 'zstd' ELSE 'on' END FROM pg_settings WHERE name = 'wal_compression'";
        await SetAsync(servers, 1, "wal_compression", await servers.QueryAsync(1, Method));
        await servers.RunAsync(
            1,
            """
            CREATE TYPE mood AS ENUM ('sad', 'fine');
            CREATE TABLE typed (id int PRIMARY KEY, gone int2, large text, packed text, j jsonb, m mood[], f float8,
                                i interval, ip inet[], net cidr, p point, words tsvector, bits varbit, at timetz);
            INSERT INTO typed
            SELECT n, 1, (SELECT string_agg(md5(n || '/' || m), '') FROM generate_series(1, 900) AS m), repeat('ä', 5000),
                   '{"a": [1.0, "ü"]}', '{sad,NULL}', 1e20, '1 day -1s', '{10.0.0.1,::ffff:1.2.3.4/120,fe80::1}',
                   '10.0.0.0/8', '(0.1,-2)', $$a:1A,3 'it''s' 'b\\c':2C,4B ä$$, '1000000011', '12:00:01.5-03:30'
              FROM generate_series(1, 4) AS n;
            ALTER TABLE typed DROP gone, ADD late int DEFAULT 7;
            INSERT INTO t VALUES (1), (1), (2)
            """,
            Switch,
            "CHECKPOINT"
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(
            1,
            "UPDATE typed SET large = 'x', packed = NULL, j = '1', m = '{}', f = 0, i = '0', late = 8 WHERE id = 1",
            "UPDATE typed SET id = 20 WHERE id = 2",
            "DELETE FROM typed WHERE id = 3",
            "UPDATE t SET x = 5 WHERE x = 1; DELETE FROM t WHERE x = 2; INSERT INTO t VALUES (6)",
            "VACUUM"
        );
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.FollowAsync(1, 2, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        var fork = await servers.ForkByHistoryAsync(2);

        var result = await CreateReader().ExportAsync(Server(servers, 1), fork, CreateDirectory(), Cancellation);
        var output = await MergeAsync(servers);

        Assert.Equal([], result.NotCovered);
        Assert.Equal(4, Assert.Single(result.Sides).Commits);
        Assert.True(output.Contains("4 carried, 0 held back", StringComparison.Ordinal), output);
        foreach (var table in (string[])["typed", "t"])
            Assert.Equal(await ListAsync(servers, table, 1), await ListAsync(servers, table));
    }

    /// <summary>The kept side has given the position of row 1 to another row. Only it can print the range.</summary>
    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 1)]
    public async Task Export_KeptSideHasRemovedItsWal_IsComplete(int loser, int kept)
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(
            1,
            Accounts,
            "CREATE TABLE stay AS SELECT int4range(1, 2) AS days",
            "INSERT INTO t VALUES (1)"
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(
            kept,
            "DELETE FROM account WHERE id = 1",
            "VACUUM account",
            "INSERT INTO account VALUES (9, 100)",
            "UPDATE account SET balance = 105 WHERE id = 2",
            "VACUUM FULL t"
        );
        await RemoveWalAsync(servers, kept);
        await servers.RunAsync(
            loser,
            "DELETE FROM account WHERE id = 1",
            "UPDATE account SET balance = 110",
            "UPDATE stay SET days = '[3,4)'",
            "UPDATE t SET x = 2"
        );

        var result = await ExportAsync(servers, loser, kept);
        await MergeAsync(servers, Add, loser, kept);

        Assert.Equal([], result.NotCovered);
        Assert.Equal("(2,115) (3,110) (9,100)", await ListAsync(servers, "account", kept));
        Assert.Equal("(\"[3,4)\")", await ListAsync(servers, "stay", kept));
        Assert.Equal("(2)", await ListAsync(servers, "t", kept));
        Assert.Empty(Directory.GetFiles(_directory["rows/postgres"], $"*node-{kept}*"));
    }

    [Fact]
    public async Task Compare_KeptSideExceedsTheLimit_WritesTheScriptOfTheLoser()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        // The standby must not lose the segment before the switch.
        await servers.Lab.KeepWalAsync();
        await servers.RunAsync(1, Accounts, Switch, "CHECKPOINT");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "UPDATE account SET balance = 110");
        await servers.RunAsync(
            2,
            "INSERT INTO t SELECT generate_series(1, 6000)",
            "UPDATE account SET balance = 105 WHERE id = 2"
        );

        var result = await CreateReader()
            .ReadAsync([Server(servers, 1), Server(servers, 2)], CreateDirectory(), Cancellation);
        await MergeAsync(servers, Add);

        Assert.Contains(result.NotCovered, gap => gap.Contains("node-2 changed more than", StringComparison.Ordinal));
        Assert.Equal("(1,110) (2,115) (3,110)", await ListAsync(servers, "account"));
    }

    /// <summary>No server has a record from before the fork. Servers 2 and 3 have equal histories.</summary>
    [Fact]
    public async Task Compare_ForkAtTheEndOfARemovedSegment_IsComplete()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 3);
        await servers.RunAsync(1, "INSERT INTO t VALUES (0)");
        var end = await servers.QueryAsync(1, "SELECT pg_switch_wal()::text");
        var hasReplayed = $"SELECT (pg_last_wal_replay_lsn() >= '{end}')::text";
        int[] standbys = [2, 3];
        foreach (var standby in standbys)
            await LabPolling.UntilAsync(async () => await servers.QueryAsync(standby, hasReplayed) == "true");
        foreach (var standby in standbys)
            await servers.Lab.PartitionAsync(standby, Cancellation);
        foreach (var standby in standbys)
            await servers.Lab.PromoteAsync(standby, Cancellation);
        foreach (var side in (int[])[1, 2, 3])
            await servers.RunAsync(side, $"UPDATE t SET x = {side}", "CHECKPOINT");

        foreach (var one in (int[])[1, 2])
        {
            var result = await DivergenceReaderTests.ReadAsync(servers, one, 3);

            Assert.Equal([], result.NotCovered);
            Assert.Equal(1, Assert.Single(result.Tables).Conflicts);
        }
    }

    /// <summary>Row 4 of the long transaction looks like a row of the fork. The kept side has its own.</summary>
    [Fact]
    public async Task Export_TransactionBeganInRemovedWal_HoldsBackOnlyWhatItTouches()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        // The standby must not lose the segment before the switch.
        await servers.Lab.KeepWalAsync();
        await servers.RunAsync(1, Accounts);
        await using var open = await servers.ConnectAsync(1);
        await WalEvidenceLab.RunAsync(open, "BEGIN; INSERT INTO account VALUES (4, 100)");
        await servers.RunAsync(1, Switch, "CHECKPOINT");
        await servers.SplitAsync(2);
        await WalEvidenceLab.RunAsync(open, "UPDATE account SET balance = 0 WHERE id = 1; COMMIT");
        await servers.RunAsync(
            1,
            "UPDATE account SET balance = 44 WHERE id = 4",
            "UPDATE account SET balance = 22 WHERE id = 2",
            "INSERT INTO account VALUES (5, 55)"
        );
        await SetAsync(servers, 1, "wal_keep_size", "0");
        await servers.RunAsync(2, "INSERT INTO account VALUES (4, 100)");

        var result = await ExportAsync(servers);
        var output = await MergeAsync(servers, Add);

        Assert.Contains("1 transaction of node-1 may have begun before its oldest WAL.", result.NotCovered);
        Assert.Equal("(1,100) (2,22) (3,100) (4,100) (5,55)", await ListAsync(servers, "account"));
        Assert.Contains("2 carried, 2 held back", output, StringComparison.Ordinal);
    }

    /// <summary>The remaining segment has no record that shows which transactions were running at its start.</summary>
    [Theory]
    [Trait("Category", "Long")]
    [InlineData(false, 0)]
    [InlineData(false, 3)]
    [InlineData(true, 0)]
    [InlineData(true, 3)]
    public async Task Export_CleanStopRemovedEarlierWal_LacksOnlyATransactionThatBeganThere(
        bool beginsEarlier,
        int rollbacks
    )
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, Accounts, "CHECKPOINT");
        await using var open = await servers.ConnectAsync(1);
        await WalEvidenceLab.RunAsync(open, beginsEarlier ? "BEGIN; INSERT INTO t VALUES (1)" : "BEGIN");
        var removed = await servers.QueryAsync(1, "SELECT pg_walfile_name(pg_switch_wal())");
        await servers.SplitAsync(2);
        await WalEvidenceLab.RunAsync(open, "INSERT INTO t VALUES (2); COMMIT");
        await servers.RunAsync(1, "INSERT INTO account VALUES (4, 44)", "UPDATE account SET balance = 22 WHERE id = 2");
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        // The gap in the sequences does this with the first IDs of every new primary.
        await servers.RunAsync(2, [.. Enumerable.Repeat("BEGIN; SELECT pg_current_xact_id(); ROLLBACK", rollbacks)]);
        await servers.RunAsync(2, "INSERT INTO account VALUES (9, 99)");
        Assert.False(File.Exists(Path.Combine(servers.Lab.Instances[0].DataDirectory, "pg_wal", removed)));

        var result = await ExportAsync(servers);
        await MergeAsync(servers, Add);

        string[] gaps = beginsEarlier ? ["1 transaction of node-1 may have begun before its oldest WAL."] : [];
        Assert.Equal(gaps, result.NotCovered.ToArray());
        Assert.Equal(beginsEarlier ? "" : "(2)", await ListAsync(servers, "t"));
        Assert.Equal("(1,100) (2,22) (3,100) (4,44) (9,99)", await ListAsync(servers, "account"));
    }

    /// <summary>An open transaction of its primary looks like an ID that the standby has not used yet.</summary>
    [Fact]
    public async Task Witness_IsAStandby_ProvesNoStart()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        var witness = new ForkWitness(
            WalEvidenceLab.Id(2),
            WalEvidenceLab.Settings(servers.Lab, 2),
            Lsn.Parse(await servers.QueryAsync(2, "SELECT pg_last_wal_replay_lsn()::text")),
            ProbeExtensions.GenerousTimeout,
            TimeProvider.System
        );

        var asStandby = await witness.FindFirstAfterForkAsync([100_000], Cancellation);
        await servers.SplitAsync(2);
        var asPrimary = await witness.FindFirstAfterForkAsync([100_000], Cancellation);

        Assert.Null(asStandby);
        Assert.Equal(100_000u, asPrimary);
    }

    /// <summary>The remaining segment has neither a checkpoint before the fork nor an image of the page.</summary>
    [Fact]
    public async Task Export_BusyServerCrashedAndKeptNoWal_IsComplete()
    {
        const string Deposit = "UPDATE account SET balance = balance + 1 WHERE id = 1";
        await using var servers = await WalEvidenceLab.StartAsync();
        // The standby must not lose the segment before the switch.
        await servers.Lab.KeepWalAsync();
        await servers.RunAsync(1, [Accounts, Switch, .. Enumerable.Repeat(Deposit, 400)]);
        await servers.SplitAsync(2);
        await servers.RunAsync(1, Deposit, Deposit, "ALTER SYSTEM SET wal_keep_size = 0");
        await servers.Lab.KillAsync(1, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        await servers.RunAsync(2, Deposit);

        var result = await ExportAsync(servers);
        await MergeAsync(servers, Add);

        Assert.Equal([], result.NotCovered);
        Assert.Equal("(1,503) (2,100) (3,100)", await ListAsync(servers, "account"));
    }

    [Fact]
    public async Task Export_LargeRowAndDroppedFunction_HoldBackOnlyTheirTransactions()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(
            1,
            Accounts,
            "CREATE TABLE files (id int PRIMARY KEY, large bytea)",
            "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'SELECT 1'"
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(
            1,
            $"INSERT INTO files VALUES (1, repeat('x', {RowSource.RowBytesMax / 2})::bytea); INSERT INTO t VALUES (1)",
            "INSERT INTO files VALUES (20, 'x'); INSERT INTO t VALUES (20)",
            "DROP FUNCTION f; INSERT INTO t VALUES (30)"
        );

        var result = await ExportAsync(servers);
        await MergeAsync(servers, Add);

        Assert.Matches(@"lacks 1 row of public\.files .* ctid: \(0,1\)", Assert.Single(result.NotCovered));
        ExportSummary.Of(result).Write(_directory["rows"]);
        Assert.Equal(
            new OversizedRows(1, RowSource.RowBytesMax, AreOnlyGap: true),
            OversizedRows.Find(ExportSummary.Read(_directory["rows"])!.ListGaps())
        );
        Assert.Equal("(20)", await ListAsync(servers, "(SELECT id FROM files)"));
        Assert.Equal("(20)", await ListAsync(servers, "t"));
    }

    [Fact]
    public async Task Export_WrongPasswordOrNewDatabase_IsAGap()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        var fork = Lsn.Parse(await servers.QueryAsync(1, "SELECT pg_current_wal_lsn()::text"));
        await servers.RunAsync(1, "CREATE DATABASE added");
        var ((instance, settings), directory) = (Server(servers, 1), CreateDirectory());

        var refused = await CreateReader()
            .ExportAsync((instance, settings with { Password = "wrong" }), fork, directory, Cancellation);
        var result = await CreateReader().ExportAsync((instance, settings), fork, directory, Cancellation);

        Assert.Empty(refused.Sides);
        Assert.Contains("password", Assert.Single(refused.NotCovered), StringComparison.Ordinal);
        Assert.Contains(result.NotCovered, gap => gap.Contains("or dropped a database", StringComparison.Ordinal));
    }

    internal static async Task RemoveWalAsync(WalEvidenceLab servers, int number)
    {
        await SetAsync(servers, number, "wal_keep_size", "0");
        await servers.RunAsync(number, Switch, "CHECKPOINT", Switch, "CHECKPOINT");
    }

    /// <summary>Changes a setting by a restart, whose checkpoint already has it.</summary>
    static async Task SetAsync(WalEvidenceLab servers, int number, string name, string value)
    {
        await servers.RunAsync(number, $"ALTER SYSTEM SET {name} = {value}");
        await servers.Lab.KillAsync(number, Cancellation);
        await servers.Lab.StartAsync(number, Cancellation);
    }

    static DivergenceReader CreateReader() => new(TimeProvider.System, ProbeExtensions.GenerousTimeout, sizeMax: 5000);

    static (InstanceId, ConnectionSettings) Server(WalEvidenceLab servers, int number) =>
        (WalEvidenceLab.Id(number), WalEvidenceLab.Settings(servers.Lab, number));

    static Task<string> ListAsync(WalEvidenceLab servers, string table, int number = 2) =>
        servers.QueryAsync(
            number,
            $"SELECT coalesce(string_agg(q::text, ' ' ORDER BY q::text COLLATE \"C\"), '') FROM {table} AS q"
        );

    ExportDirectory CreateDirectory() => ExportDirectory.Create(_directory["rows"]);

    Task<DataDivergence> ExportAsync(WalEvidenceLab servers, int loser = 1, int kept = 2) =>
        CreateReader().ExportAsync(Server(servers, loser), Server(servers, kept), CreateDirectory(), Cancellation);

    Task<string> MergeAsync(WalEvidenceLab servers, string decisions = "", int loser = 1, int kept = 2) =>
        RecoverRun.MergeAsync(
            servers.Lab,
            kept,
            _directory[$"rows/postgres/{MergeLab.NameExport($"node-{loser}")}"],
            decisions
        );
}
