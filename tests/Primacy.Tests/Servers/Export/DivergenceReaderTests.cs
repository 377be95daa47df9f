using Microsoft.Extensions.Time.Testing;
using Npgsql;
using Primacy.Export;
using Primacy.Export.Reading;
using Primacy.Export.RowComparison;
using Primacy.Export.Writing;
using Primacy.Postgres;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Merge;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Export;

/// <summary>Compares what is read from the WAL of real servers with the content of their tables.</summary>
public sealed class DivergenceReaderTests
{
    static readonly string[] Tables = ["accounts", "no_key", "documents", "parts_1", "parts_2"];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public Task Read_AllKindsOfChanges_EqualsComparisonOfTables(int? major) => CheckAllKindsOfChangesAsync(major, 16);

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public Task Read_SmallSegments_EqualsComparisonOfTables(int? major) => CheckAllKindsOfChangesAsync(major, 1);

    [Fact]
    public Task Read_LargeSegments_EqualsComparisonOfTables() => CheckAllKindsOfChangesAsync(null, 32);

    static async Task CheckAllKindsOfChangesAsync(int? major, int segmentMebibytes)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major, segmentMebibytes: segmentMebibytes);
        Assert.Equal($"{segmentMebibytes}MB", await servers.QueryAsync(1, "SHOW wal_segment_size"));
        await ConfigureAsync(servers, ["wal_compression = on"], 2, 1);
        await servers.RunAsync(1, Schema);
        await using var open = await servers.ConnectAsync(1);
        await WalEvidenceLab.RunAsync(
            open,
            "BEGIN; INSERT INTO accounts (id, note) VALUES (9000, 'open'); UPDATE accounts SET balance = 9 WHERE id = 500"
        );
        await servers.RunAsync(
            1,
            "BEGIN; INSERT INTO accounts (id) VALUES (9001); DELETE FROM accounts WHERE id = 501; PREPARE TRANSACTION 'p'"
        );
        await servers.SplitAsync(2);
        var atFork = await TableDump.ReadAsync(servers, 2, Tables);
        await WalEvidenceLab.RunAsync(open, "COMMIT");
        await servers.RunAsync(1, "COMMIT PREPARED 'p'");
        await servers.RunAsync(2, "ROLLBACK PREPARED 'p'");
        await servers.RunAsync(1, [.. Work(1), "VACUUM FULL rewritten", "DROP TABLE dropped", "TRUNCATE emptied"]);
        await servers.RunAsync(1, "SELECT pg_switch_wal()");
        await CrashAsync(servers, 1);
        await servers.RunAsync(1, "UPDATE accounts SET note = 'after the crash' WHERE id % 90 = 0");
        await servers.RunAsync(
            2,
            [.. Work(2), "UPDATE emptied SET x = 2 WHERE x = 1", "CREATE TABLE created AS SELECT 1"]
        );
        await servers.RunAsync(1, "BEGIN; INSERT INTO accounts (id) VALUES (9002); PREPARE TRANSACTION 'transfer 7'");

        var result = await ReadAsync(servers, 1, 2);

        Assert.Equal(["transfer 7"], result.Sides.SelectMany(side => side.Prepared));
        await AssertExactAsync(servers, result, atFork, 1, 2);
        // Of 100 rows with the same keys, each side has deleted two others; one more is from ON CONFLICT.
        Assert.Equal(97, Find(result, "accounts").ClashingKeys);
        Assert.Equal(
            (TableChangeKind.Truncated, 1),
            (Find(result, "emptied").Sides[0].Kind, Find(result, "emptied").Conflicts)
        );
        Assert.Equal(TableChangeKind.Rewritten, Find(result, "rewritten").Sides[0].Kind);
        Assert.Equal(TableChangeKind.Dropped, Find(result, "dropped").Sides[0].Kind);
        Assert.Equal(
            (TableChangeKind.Created, 1),
            (Find(result, "created").Sides[1].Kind, Find(result, "created").Sides[1].Inserted)
        );
        Assert.Contains(result.Sequences, sequence => sequence.Name == "accounts_serial_seq");
    }

    /// <summary>Both servers have the same timeline number, and byte-identical histories.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Read_TwinPromotion_EqualsComparisonOfTables(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major, instances: 3);
        await ConfigureAsync(servers, ["wal_compression = on"], 3, 2, 1);
        await servers.RunAsync(1, Schema);
        await servers.SplitAsync(2, 3);
        var atFork = await TableDump.ReadAsync(servers, 2, Tables);
        await servers.RunAsync(2, Work(1));
        await servers.RunAsync(3, Work(2));

        var result = await ReadAsync(servers, 2, 3);

        await AssertExactAsync(servers, result, atFork, 2, 3);
    }

    /// <summary>After a failover the old primary returns as a standby, and still has commits that were lost.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Read_OldPrimaryReturnedAsStandby_FindsWhatTheFailoverLost(int? major)
    {
        await using var servers = await WalEvidenceLab.StartAsync(major);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1), (2)");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (3), (4), (5)", "DELETE FROM t WHERE x = 1");
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.FollowAsync(1, 2, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);

        var result = await ReadAsync(servers, 2, 1);

        Assert.Equal([], result.NotCovered);
        Assert.Equal([(0, 0, 0), (3, 0, 1)], Find(result, "t").Sides.Select(Counts));
    }

    /// <summary>Twins, 2 and 3, have identical histories, which do not show the fork.</summary>
    [Theory]
    [InlineData(1, 2)]
    [InlineData(2, 3)]
    public async Task Read_ForkRemovedAndLaterRecordsEqual_DoesNotTakeThemForTheFork(int one, int other)
    {
        const string Insert = "INSERT INTO t VALUES (1)";
        const string Switch = "SELECT pg_switch_wal()";
        await using var servers = await WalEvidenceLab.StartAsync(instances: other);
        await servers.SplitAsync(one == 1 ? [other] : [one, other]);
        Lsn? fork = one == 1 ? await servers.ForkByHistoryAsync(other) : null;
        foreach (var side in (int[])[one, other])
        {
            await servers.RunAsync(side, "ALTER SYSTEM SET wal_keep_size = 0");
            await servers.Lab.StopAsync(side, Cancellation);
            await servers.Lab.StartAsync(side, Cancellation);
            await servers.RunAsync(side, Insert, Switch, Insert, Switch, Insert, "CHECKPOINT");
        }

        Assert.False((await ReadAsync(servers, one, other)).IsComplete);
        var comparison = await servers.CompareAsync(one, other, fork);
        Assert.Equal(fork, comparison.Relation is WalRelation.Forked ? comparison.Fork : null);
    }

    [Fact]
    public async Task Read_OnlySequenceChanged_ListsIt()
    {
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 16);
        // The WAL that is read must not name the database for another reason.
        await servers.RunAsync(1, "CREATE SEQUENCE invoices", "SELECT pg_switch_wal()", "CHECKPOINT");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "SELECT nextval('invoices')");

        Assert.Equal("invoices", Assert.Single((await ReadAsync(servers, 1, 2)).Sequences).Name);
    }

    /// <summary>A promoted server skips up to 32 values of each sequence, so even unused ones differ.</summary>
    [Fact]
    public async Task Read_SequenceUsedOnlyBeforeFork_IsNotListed()
    {
        string[] names = ["dropped", "on_new", "on_old", "quiet", "restarted"];
        await using var servers = await WalEvidenceLab.StartAsync(segmentMebibytes: 16);
        await servers.RunAsync(1, [.. names.Select(name => $"CREATE SEQUENCE {name}; SELECT nextval('{name}')")]);
        // The WAL that is read must not contain their creation.
        await servers.RunAsync(1, "SELECT pg_switch_wal()", "CHECKPOINT");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "SELECT nextval('on_old') FROM generate_series(1, 40)");
        await servers.RunAsync(2, "SELECT nextval('on_new')", "DROP SEQUENCE dropped");
        await servers.RunAsync(2, "ALTER SEQUENCE restarted RESTART");

        var result = await ReadAsync(servers, 1, 2);

        Assert.Equal(["dropped", "on_new", "on_old", "restarted"], result.Sequences.Select(one => one.Name));
        Assert.Equal("41 33", string.Join(' ', result.Sequences[2].Sides.Select(side => side.Value)));
    }

    /// <summary>A row of a child table has the same position as one of its parent.</summary>
    [Fact]
    public async Task Read_InheritedTable_ComparesOnlyItsOwnKeys()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(
            1,
            "ALTER TABLE t ADD UNIQUE (x)",
            "CREATE TABLE child () INHERITS (t)",
            "INSERT INTO child VALUES (7)"
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (2)");

        Assert.Equal(0, Find(await ReadAsync(servers, 1, 2), "t").ClashingKeys);
    }

    /// <summary>Each table gets a pair of keys that its index takes as equal, and a pair that it does not.</summary>
    [Fact]
    public async Task Read_EqualKeysThatAreWrittenDifferently_Clash()
    {
        (string Type, string Collation, string One, string Other)[] keys =
        [
            ("numeric", "", "(1.0), (5)", "(1.00), (-5)"),
            ("float4", "", "('-0'), (0.1)", "(0), (0.10000001)"),
            ("interval", "", "('1 day'), ('1 hour')", "('24 hours'), ('61 minutes')"),
            ("citext", "", "('Anna'), ('b')", "('anna'), ('c')"),
            ("varchar", "COLLATE any_case", "('Anna'), ('b')", "('anna'), ('c')"),
            ("bpchar", "", "('a'), ('b')", "('a '), (' b')"),
        ];
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(
            1,
            [
                "CREATE EXTENSION citext",
                "CREATE COLLATION any_case (provider = icu, locale = 'und-u-ks-level2', deterministic = false)",
                .. keys.Select(key =>
                    $"CREATE TABLE of_{key.Type} (k {key.Type}); CREATE UNIQUE INDEX ON of_{key.Type} (k {key.Collation})"
                ),
            ]
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(1, [.. keys.Select(key => $"INSERT INTO of_{key.Type} VALUES {key.One}")]);
        await servers.RunAsync(2, [.. keys.Select(key => $"INSERT INTO of_{key.Type} VALUES {key.Other}")]);

        var result = await ReadAsync(servers, 1, 2);

        Assert.Equal([], result.NotCovered);
        Assert.All(keys, key => Assert.Equal(1, Find(result, $"of_{key.Type}").ClashingKeys));
    }

    [Fact]
    public async Task Read_UniqueIndexOfOneSide_IsComparedInBothOrders()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "ALTER TABLE t ADD UNIQUE (x)", "INSERT INTO t VALUES (1)");

        Assert.Equal(1, Find(await ReadAsync(servers, 1, 2), "t").ClashingKeys);
        Assert.Equal(1, Find(await ReadAsync(servers, 2, 1), "t").ClashingKeys);
    }

    [Fact]
    public async Task Read_UniqueColumnOfOneSide_KeepsTheClashesOfOtherKeys()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, "ALTER TABLE t ADD PRIMARY KEY (x)");
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "ALTER TABLE t ADD code text UNIQUE", "INSERT INTO t VALUES (1)");

        var result = await ReadAsync(servers, 1, 2);

        Assert.Equal(1, Find(result, "t").ClashingKeys);
        Assert.Contains("t_code_key", Assert.Single(result.NotCovered), StringComparison.Ordinal);
    }

    /// <summary>The check of a domain runs when a literal is parsed, also in an array or a composite type.</summary>
    [Theory]
    [InlineData("checked[]", "'{1}'")]
    [InlineData("wrapped", "'(1)'::wrapped")]
    public async Task Read_IndexWithCheckedLiteral_DoesNotRunTheCheck(string type, string literal)
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(
            1,
            "CREATE FUNCTION own(int) RETURNS bool IMMUTABLE LANGUAGE plpgsql AS "
                + "$$ BEGIN IF current_user <> 'postgres' THEN RAISE 'it was called'; END IF; RETURN true; END $$",
            "CREATE DOMAIN checked AS int CHECK (own(VALUE))",
            "CREATE TYPE wrapped AS (x checked)",
            $"ALTER TABLE t ADD y {type}",
            $"CREATE UNIQUE INDEX ON t (x) WHERE y <> {literal}"
        );
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (1)");

        var result = await ReadAsync(servers, 1, 2);

        Assert.Contains("uses own functions", Assert.Single(result.NotCovered), StringComparison.Ordinal);
    }

    [Fact]
    public async Task Read_CommitWaitsForSynchronousStandby_IsCountedButIncomplete()
    {
        const string Waiting = "FROM pg_stat_activity WHERE wait_event = 'SyncRep'";
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.RunAsync(1, "ALTER SYSTEM SET synchronous_standby_names = '*'");
        await servers.Lab.StopAsync(1, Cancellation);
        await servers.Lab.StartAsync(1, Cancellation);
        await servers.SplitAsync(2);
        var commit = servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(1, $"SELECT count(*)::text {Waiting} AND query_start < now() - interval '1s'")
            == "1"
        );

        var result = await ReadAsync(servers, 1, 2);
        await servers.RunAsync(1, $"SELECT pg_cancel_backend(pid) {Waiting}");
        await commit;

        Assert.Equal(1, Find(result, "t").Sides[0].Inserted);
        Assert.Contains("wait for a synchronous standby", Assert.Single(result.NotCovered), StringComparison.Ordinal);
        Assert.Equal([], (await ReadAsync(servers, 1, 2)).NotCovered);
    }

    [Fact]
    public async Task Session_OpenTransactionHasUnflushedWal_OpensWithoutWaiting()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        await using var client = await servers.ConnectAsync(1);
        await using var insert = new NpgsqlCommand("BEGIN; INSERT INTO t VALUES (1)", client);
        await insert.ExecuteNonQueryAsync(Cancellation);

        // This clock stands still, so that any wait is endless.
        await using var session = await DatabaseSession
            .OpenAsync(
                WalEvidenceLab.Settings(servers.Lab, 1),
                0,
                "postgres",
                ProbeExtensions.GenerousTimeout,
                new FakeTimeProvider(),
                reserved: null,
                Cancellation
            )
            .WaitAsync(ProbeExtensions.GenerousTimeout, TimeProvider.System, Cancellation);

        Assert.Equal(
            "0",
            await session
                .ReadAsync("SELECT count(*) FROM public.t")
                .Select(row => row.Text(0))
                .SingleAsync(Cancellation)
        );
    }

    [Fact]
    public async Task Session_ManyPositions_DoesNotScanTheTable()
    {
        await using var servers = await WalEvidenceLab.StartAsync(instances: 1);
        await servers.RunAsync(1, "INSERT INTO t SELECT generate_series(1, 100000)", "ANALYZE t");
        await using var session = await DatabaseSession.OpenAsync(
            WalEvidenceLab.Settings(servers.Lab, 1),
            0,
            "postgres",
            ProbeExtensions.GenerousTimeout,
            TimeProvider.System,
            reserved: null,
            Cancellation
        );
        var positions = SqlText.TidArray(
            Enumerable
                .Range(0, KeyComparer.RowsPerQuery)
                .Select(n => new RowPosition((uint)n / 25, (ushort)(n % 25 + 1)))
        );

        await session.BeginTableAsync();
        var plan = session.ReadAsync($"EXPLAIN SELECT x FROM public.t WHERE ctid = ANY ({positions})");

        Assert.StartsWith(
            "Tid Scan",
            await plan.Select(row => row.GetString(0)).FirstAsync(Cancellation),
            StringComparison.Ordinal
        );
    }

    internal static async Task AssertExactAsync(
        WalEvidenceLab servers,
        DataDivergence result,
        TableDump[] atFork,
        int one,
        int other
    )
    {
        Assert.Equal([], result.NotCovered);
        var names = atFork.Select(dump => dump.Name).ToArray();
        var ones = await TableDump.ReadAsync(servers, one, names);
        var others = await TableDump.ReadAsync(servers, other, names);
        foreach (var (number, name) in names.Index())
        {
            var table = Find(result, name);
            Assert.Equal((name, ones[number].ChangesSince(atFork[number])), (name, Counts(table.Sides[0])));
            Assert.Equal((name, others[number].ChangesSince(atFork[number])), (name, Counts(table.Sides[1])));
            var conflicts = ones[number].ConflictsWith(others[number], atFork[number]);
            Assert.Equal((name, (long?)conflicts), (name, table.Conflicts));
        }
    }

    /// <summary>Changes settings, and allows prepared transactions. A standby must not allow fewer.</summary>
    internal static async Task ConfigureAsync(WalEvidenceLab servers, string[] settings, params int[] standbysFirst)
    {
        foreach (var number in standbysFirst)
        {
            await servers.RunAsync(
                number,
                [.. settings.Append("max_prepared_transactions = 10").Select(setting => $"ALTER SYSTEM SET {setting}")]
            );
            await servers.Lab.StopAsync(number, Cancellation);
            await servers.Lab.StartAsync(number, Cancellation);
        }
    }

    /// <summary>Kills a server while it writes, so that the last records are cut off.</summary>
    static async Task CrashAsync(WalEvidenceLab servers, int number)
    {
        await using var session = await servers.ConnectAsync(number);
        await WalEvidenceLab.RunAsync(session, "BEGIN; UPDATE accounts SET note = repeat('lost', 100)");
        await servers.Lab.KillAsync(number, Cancellation);
        await servers.Lab.StartAsync(number, Cancellation);
    }

    static readonly string[] Schema =
    [
        "CREATE TABLE accounts (uid uuid DEFAULT gen_random_uuid(), id int PRIMARY KEY, serial serial, balance int, note text)",
        "CREATE TABLE no_key (uid uuid DEFAULT gen_random_uuid(), x int)",
        "CREATE TABLE documents (uid uuid DEFAULT gen_random_uuid(), id int PRIMARY KEY, content text)",
        "CREATE TABLE parts (uid uuid DEFAULT gen_random_uuid(), x int) PARTITION BY LIST (x)",
        "CREATE TABLE parts_1 PARTITION OF parts FOR VALUES IN (1)",
        "CREATE TABLE parts_2 PARTITION OF parts FOR VALUES IN (2)",
        "CREATE TABLE emptied AS SELECT generate_series(1, 10) AS x",
        "CREATE TABLE rewritten AS SELECT generate_series(1, 10) AS x",
        "CREATE TABLE dropped AS SELECT generate_series(1, 10) AS x",
        "INSERT INTO accounts (id, balance, note) SELECT n, 100, 'n' || n FROM generate_series(1, 2000) AS n",
        "INSERT INTO no_key (x) SELECT generate_series(1, 500)",
        "INSERT INTO documents (id, content) SELECT n, repeat(md5(n::text), 500) FROM generate_series(1, 50) AS n",
        "INSERT INTO parts (x) SELECT 1 FROM generate_series(1, 10)",
    ];

    /// <summary>Changes that differ between the sides and overlap.</summary>
    static string[] Work(int side) =>
        [
            "INSERT INTO accounts (id, balance, note) SELECT n, 1, 'new' FROM generate_series(5001, 5100) AS n",
            $"UPDATE accounts SET balance = balance + 1 WHERE id % 10 = {side + 1} OR id % 25 = 0",
            $"UPDATE accounts SET note = repeat('x', 300) WHERE id % 7 = {side}",
            $"DELETE FROM accounts WHERE id % 50 = {side + 10} OR id = 77",
            "VACUUM accounts",
            $"INSERT INTO accounts (id, note) SELECT n, 'reused' FROM generate_series({side}0001, {side}0050) AS n",
            "CHECKPOINT",
            $"UPDATE accounts SET balance = 0 WHERE id > {side}0025",
            "DELETE FROM accounts WHERE id BETWEEN 10010 AND 10020",
            $"COPY no_key (x) FROM PROGRAM 'seq 5000 {side + 6}000'",
            "INSERT INTO accounts (id, note) VALUES (1, 'there') ON CONFLICT (id) DO UPDATE SET note = 'here'",
            "INSERT INTO accounts (id, note) VALUES (7000, 'there') ON CONFLICT (id) DO NOTHING",
            "BEGIN; INSERT INTO accounts (id) VALUES (7001); SAVEPOINT a; UPDATE accounts SET note = 'a' WHERE id = 7001;"
                + "DELETE FROM accounts WHERE id = 3; ROLLBACK TO a; SAVEPOINT b; UPDATE accounts SET note = 'b' "
                + $"WHERE id = 7001; RELEASE b; UPDATE accounts SET id = {side}7001 WHERE id = 7001; COMMIT",
            "BEGIN; UPDATE accounts SET note = 'never'; ROLLBACK",
            $"DELETE FROM no_key WHERE x % 5 = {side}",
            "UPDATE no_key SET x = x + 1000 WHERE x % 3 = 0",
            $"UPDATE documents SET content = content || md5('{side}') WHERE id % 3 = {side}",
            $"INSERT INTO documents (id, content) SELECT {side}00 + n, repeat(md5(n::text), 900) FROM generate_series(1, 9) AS n",
            $"UPDATE parts SET x = 2 WHERE ctid = '(0,{side})'",
            "VACUUM (FREEZE) accounts",
            "ANALYZE",
        ];

    [Fact]
    public async Task Read_VacuumShortensATable_CountsNoTransaction()
    {
        await using var servers = await WalEvidenceLab.StartAsync();
        await servers.SplitAsync(2);
        await servers.RunAsync(1, "BEGIN; INSERT INTO t SELECT generate_series(1, 5000); ROLLBACK", "VACUUM t");
        await servers.RunAsync(1, "INSERT INTO t VALUES (1)");
        await servers.RunAsync(2, "INSERT INTO t VALUES (2)");

        var result = await ReadAsync(servers, 1, 2);

        Assert.Equal([1L, 1L], result.Sides.Select(side => side.Commits));
    }

    internal static async Task<DataDivergence> ReadAsync(
        WalEvidenceLab servers,
        int one,
        int other,
        ExportDirectory? directory = null
    ) =>
        await new DivergenceReader(TimeProvider.System, ProbeExtensions.GenerousTimeout).ReadAsync(
            [
                (WalEvidenceLab.Id(one), WalEvidenceLab.Settings(servers.Lab, one)),
                (WalEvidenceLab.Id(other), WalEvidenceLab.Settings(servers.Lab, other)),
            ],
            directory,
            Cancellation
        );

    static DivergedTable Find(DataDivergence result, string name) =>
        Assert.Single(result.Tables, table => table.Name == name);

    static (long, long, long) Counts(DivergedTableSide side) => (side.Inserted, side.Updated, side.Deleted);
}
