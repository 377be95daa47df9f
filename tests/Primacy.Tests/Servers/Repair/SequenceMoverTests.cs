using Npgsql;
using Primacy.Configuration.Setup;
using Primacy.Export.Reading;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Sequences;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Moves the sequences of node-2 beside node-1, with nothing but the grants of <c>init</c>.</summary>
public sealed class SequenceMoverTests : IAsyncLifetime
{
    const string Schema = """
        CREATE TABLE named (id int8 GENERATED ALWAYS AS IDENTITY (SEQUENCE NAME "Odd; name"));
        CREATE SEQUENCE down INCREMENT -5; CREATE TABLE downs (id int8 DEFAULT nextval('down'));
        CREATE SEQUENCE ring MAXVALUE 100000000 CYCLE;
        CREATE SEQUENCE narrow; CREATE TABLE narrows (id int2 DEFAULT nextval('narrow'));
        CREATE TABLE parent (id bigserial PRIMARY KEY); CREATE TABLE child (parent int2 REFERENCES parent);
        CREATE TABLE ranged (id serial) PARTITION BY RANGE ((id / 10));
        CREATE TABLE hashed (id serial) PARTITION BY HASH (id);
        CREATE TABLE nested (id serial, kind int) PARTITION BY LIST (kind);
        CREATE TABLE nested_1 PARTITION OF nested FOR VALUES IN (1) PARTITION BY RANGE (id);
        CREATE TABLE checked (id serial CHECK (id BETWEEN -5 AND 999));
        CREATE TABLE positive (id serial CHECK (id >= 0));
        CREATE TABLE either (id serial CHECK (id > 0 AND (id < 500 OR id > 5000000)));
        CREATE TABLE linked (id serial PRIMARY KEY, up int REFERENCES linked CHECK (up IS NULL OR up <> id));
        CREATE TABLE links (a int REFERENCES linked, b int REFERENCES linked, CHECK (a < b));
        CREATE TABLE capped (id serial, cap int, CHECK (id <= cap));
        CREATE SEQUENCE pooled_seq INCREMENT 50; CREATE TABLE pooled (id int2 PRIMARY KEY);
        CREATE SEQUENCE code; CREATE TABLE codes (id text DEFAULT lpad(nextval('code')::text, 4, '0'));
        CREATE SEQUENCE restarted; ALTER SEQUENCE restarted RESTART 50;
        CREATE TABLE restarts (id int8 DEFAULT nextval('restarted')::int);
        CREATE SEQUENCE invoice_seq; CREATE TABLE invoice (id int8 PRIMARY KEY DEFAULT 1);
        CREATE SEQUENCE yearly; CREATE TABLE tickets (id int8 DEFAULT 20270000 + nextval('yearly'))
        """;

    const string Definitions = "SELECT string_agg(s::text, ' ' ORDER BY seqrelid) FROM pg_sequence AS s";

    const string UseAll = "SELECT nextval(seqrelid) FROM pg_sequence, generate_series(1, 100)";

    /// <summary>The next value of each sequence after the loser has taken 100 numbers, and after a gap.</summary>
    static readonly (string Name, long Beyond, long AfterGap)[] Expected =
    [
        ("orders_id_seq", 102, 100_002),
        ("\"Odd; name\"", 101, 100_002),
        ("down", -501, -100_006),
        ("ring", 1, 1),
        ("narrow", 101, 329),
        ("parent_id_seq", 101, 329),
        ("ranged_id_seq", 1, 1),
        ("hashed_id_seq", 101, 100_002),
        ("nested_id_seq", 1, 1),
        ("checked_id_seq", 101, 11),
        ("positive_id_seq", 101, 100_002),
        ("either_id_seq", 101, 1),
        ("linked_id_seq", 101, 100_002),
        ("capped_id_seq", 101, 1),
        ("pooled_seq", 5001, 351),
        ("code", 101, 1),
        ("restarted", 150, 100_051),
        ("invoice_seq", 101, 1),
        ("yearly", 101, 1),
    ];

    readonly ReservedSessions _reserved = new();
    WalEvidenceLab _servers = null!;
    ClusterOptions _cluster = null!;
    RepairTarget _loser = null!;
    RepairTarget _keep = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Lab => _servers.Lab;

    SequenceMover Mover => new(new ServerLookup(() => [_cluster]), _reserved, TimeProvider.System);

    public async ValueTask InitializeAsync()
    {
        _servers = await WalEvidenceLab.StartAsync(instances: 2);
        await Lab.CreateShopAsync(1, Cancellation);
        await _servers.RunAsync(1, "REVOKE CONNECT ON DATABASE shop FROM PUBLIC");
        await RunAsync(1, "CREATE TABLE orders (id serial PRIMARY KEY); SELECT setval('orders_id_seq', 1)");
        _cluster = new ClusterOptions
        {
            Name = "orders",
            Instances = [InstanceOf(1), InstanceOf(2)],
            RepairOptions = new() { SequenceGap = 100_000 },
        };
        var superuser = SettingsOf(1) with { User = LabCluster.SuperuserRole };
        foreach (var (database, sql) in await SequenceGrants.ListAsync(superuser, _cluster, Cancellation))
            await RunAsync(1, sql, LabCluster.SuperuserRole, database);
        await RunAsync(1, Schema);
        await _servers.CatchUpAsync(1, 2);
        await Lab.PromoteAsync(2, Cancellation);
        (_loser, _keep) = (await TargetAsync(1), await TargetAsync(2));
    }

    public async ValueTask DisposeAsync()
    {
        await _reserved.DisposeAsync();
        await _servers.DisposeAsync();
    }

    [Fact]
    public async Task MoveBeyond_ClosedLoser_PassesItsNumbersOnce()
    {
        await RunAsync(1, UseAll);
        await LabPolling.UntilAsync(async () =>
        {
            await _reserved.ReserveAsync(SettingsOf(1), ["shop"], TimeProvider.System);
            return _reserved.ProcessesOn(SettingsOf(1)).Any();
        });
        await _servers.RunAsync(1, "ALTER DATABASE shop ALLOW_CONNECTIONS false");

        var (first, second) = (await MoveAsync(), await MoveAsync());

        const string Omitted =
            "Did not move shop.public.ranged_id_seq, shop.public.nested_id_seq on node-2: "
            + "a partition for later numbers may be missing.";
        Assert.Equal($"Moved 16 sequences of node-2 beyond the numbers that node-1 gave out. {Omitted}", first);
        Assert.Equal(Omitted, second);
        foreach (var (name, next, _) in Expected)
            Assert.Equal((name, next), (name, await NextAsync(name)));
    }

    [Theory]
    [InlineData("function")]
    [InlineData("earlier grants")]
    [InlineData("superuser")]
    [InlineData("hook")]
    [Trait("Category", "Long")]
    public async Task Gap_OfPrimacyOrTheManual_FitsTheColumnsAndCommitsNothing(string way)
    {
        if (way is not "function")
            await RunAsync(2, "DROP SCHEMA primacy_sequences CASCADE", LabCluster.SuperuserRole);
        if (way is "superuser")
            await _servers.RunAsync(2, $"ALTER ROLE {LabCluster.MonitorRole} SUPERUSER");
        var definitions = await RunAsync(2, Definitions);
        var since = await RunAsync(2, "SELECT txid_current()");

        if (way is "hook")
        {
            var script = Path.Combine(Repository.Root, "deploy", "integrations", "sequence-gap.sql");
            await RunAsync(2, await File.ReadAllTextAsync(script, Cancellation), LabCluster.MonitorRole);
        }
        else
        {
            var superuser = SettingsOf(2) with { User = LabCluster.SuperuserRole };
            List<string> withoutGap = [];
            await SequenceGrants.ListAsync(superuser, _cluster, Cancellation, withoutGap);
            Assert.Equal(
                [
                    "public.ring",
                    "public.ranged_id_seq",
                    "public.nested_id_seq",
                    "public.either_id_seq",
                    "public.capped_id_seq",
                    "public.code",
                    "public.invoice_seq",
                    "public.yearly",
                ],
                withoutGap.Select(line => line["shop.".Length..line.IndexOf(':', StringComparison.Ordinal)])
            );
            var result = await LeaveGapAsync();
            Assert.True(result is { IsDone: true });
            Assert.Matches(
                "Did not move shop.public.either_id_seq, shop.public.capped_id_seq, shop.public.code on node-2: a check",
                result.Outcome
            );
        }

        var aborted = $"SELECT bool_or(txid_status(x) = 'aborted') FROM generate_series({since}, txid_current()) AS x";
        Assert.Equal(true, await RunAsync(2, aborted));
        Assert.Equal(definitions, await RunAsync(2, Definitions));
        foreach (var (name, _, next) in Expected)
            Assert.Equal((name, next), (name, await NextAsync(name)));
    }

    [Fact]
    public async Task Gap_ThatIsAuto_FitsTheUse_WritesLittle_AndSurvivesACrash()
    {
        _cluster = _cluster with
        {
            RepairOptions = new() { SequenceGap = 1_000_000, FitsGapToUse = true },
        };
        await RunAsync(2, "SELECT setval('positive_id_seq', 500001), setval('hashed_id_seq', 90000000)");
        var before = await RunAsync(2, "SELECT pg_current_wal_insert_lsn()::text");

        await LeaveGapAsync();

        Assert.Equal(true, await RunAsync(2, $"SELECT pg_current_wal_insert_lsn() - '{before}' < 200000"));
        Assert.Equal(10_002, await NextAsync("orders_id_seq"));
        Assert.Equal(550_002, await NextAsync("positive_id_seq"));
        Assert.Equal(91_000_001, await NextAsync("hashed_id_seq"));
        await RunAsync(2, "INSERT INTO orders DEFAULT VALUES");
        await Lab.KillAsync(2, Cancellation);
        await Lab.StartAsync(2, Cancellation);
        Assert.InRange(await NextAsync("orders_id_seq"), 10_004, 10_100);
    }

    [Fact]
    public async Task Gap_ThatWasReported_SurvivesAnImmediateCrash()
    {
        // Neither the promotion's checkpoint nor the WAL writer may flush the gap by chance.
        await _servers.RunAsync(2, "CHECKPOINT", "ALTER SYSTEM SET wal_writer_delay = '2s'", "SELECT pg_reload_conf()");

        var result = await LeaveGapAsync();
        await Lab.KillAsync(2, Cancellation);
        await Lab.StartAsync(2, Cancellation);

        Assert.True(result is { IsDone: true });
        Assert.InRange(await NextAsync("orders_id_seq"), 100_002, 100_100);
        Assert.InRange(await NextAsync("restarted"), 100_051, 100_150);
    }

    [Fact]
    public async Task Gap_CutShort_HasReachedTheUsedSequencesOfEveryDatabase_AndIsCompletedOnce()
    {
        await RunAsync(
            2,
            "CREATE SEQUENCE busy; SELECT setval('busy', 5); CREATE SEQUENCE idle; "
                + "CREATE TABLE keys (a int8 DEFAULT nextval('busy'), b int8 DEFAULT nextval('idle'))",
            LabCluster.SuperuserRole,
            "postgres"
        );
        await _servers.RunAsync(2, $"GRANT USAGE ON busy, idle TO {LabCluster.MonitorRole}");
        var draws = 0;

        var (result, progress) = await Mover.LeaveGapAsync(
            _keep,
            null,
            new(),
            () => Interlocked.Increment(ref draws) > 2 ? "Vetoed." : null,
            Cancellation
        );

        Assert.StartsWith("Moved 2 sequences", result?.Outcome, StringComparison.Ordinal);
        Assert.Equal(100_002, await NextAsync("orders_id_seq"));
        Assert.Equal("100006", await _servers.QueryAsync(2, "SELECT nextval('busy')::text"));

        var (second, _) = await Mover.LeaveGapAsync(_keep, null, progress, () => null, Cancellation);
        Assert.True(second is { IsDone: true });
        Assert.Equal(100_003, await NextAsync("orders_id_seq"));
        Assert.Equal("100007", await _servers.QueryAsync(2, "SELECT nextval('busy')::text"));
        Assert.Equal("100002", await _servers.QueryAsync(2, "SELECT nextval('idle')::text"));
        Assert.Equal(100_002, await NextAsync("positive_id_seq"));
    }

    [Fact]
    public async Task Gap_ThatAWaitingSessionHasBegun_IsCompletedOnce()
    {
        var (early, begun) = await Mover.AwaitPromotionAsync(_keep, _ => false, () => null, Cancellation);
        Assert.Equal("The gap of node-2 has begun at its promotion, in 1 sequence.", early.Outcome);
        Assert.Equal(100_002, await NextAsync("orders_id_seq"));

        var (result, _) = await Mover.LeaveGapAsync(_keep, null, begun!, () => null, Cancellation);

        Assert.True(result is { IsDone: true });
        Assert.Equal((100_003, 100_002), (await NextAsync("orders_id_seq"), await NextAsync("positive_id_seq")));
    }

    [Fact]
    public async Task Gap_OfAWaitingSession_IsLeftInOneDatabaseBeforeTheNextIsPrepared()
    {
        await RunAsync(
            2,
            "CREATE TABLE keys (id serial); SELECT setval('keys_id_seq', 1); "
                + $"GRANT USAGE ON keys_id_seq TO {LabCluster.MonitorRole}",
            LabCluster.SuperuserRole,
            "postgres"
        );
        var (prepared, isVetoed) = (0, false);

        var (early, _) = await Mover.AwaitPromotionAsync(
            _keep,
            _ => false,
            () => isVetoed ? "Vetoed." : null,
            Cancellation,
            _ => (_, _) => isVetoed = ++prepared == 2
        );

        Assert.Equal(2, prepared);
        Assert.EndsWith("in 1 sequence.", early.Outcome, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Trial_NamesWhatLacksAGrant_ButNotWhatWasRevoked_AndDrawsNothing()
    {
        await RunAsync(2, "REVOKE USAGE ON positive_id_seq FROM primacy");
        Assert.Empty((await Mover.TryGapAsync(_keep, Cancellation)).Omissions);
        await RunAsync(2, "CREATE TABLE later (id serial)", LabCluster.SuperuserRole);

        var (omissions, isUnknown) = await Mover.TryGapAsync(_keep, Cancellation);

        Assert.False(isUnknown);
        var omission = Assert.Single(omissions);
        Assert.StartsWith("A gap would omit shop.public.later_id_seq: Primacy", omission, StringComparison.Ordinal);
        Assert.Equal(2, await NextAsync("orders_id_seq"));
    }

    [Fact]
    public async Task Init_Repeated_KeepsARevocation_AndGrantsWhatWasNeverGranted()
    {
        await RunAsync(2, "REVOKE USAGE ON positive_id_seq FROM primacy");
        await RunAsync(
            2,
            "CREATE TABLE later (id serial); GRANT SELECT ON later_id_seq TO PUBLIC; "
                + $"ALTER TABLE later OWNER TO {LabCluster.ShopRole}",
            LabCluster.SuperuserRole
        );

        var superuser = SettingsOf(2) with { User = LabCluster.SuperuserRole };
        foreach (var (database, sql) in await SequenceGrants.ListAsync(superuser, _cluster, Cancellation))
            await RunAsync(2, sql, LabCluster.SuperuserRole, database);

        Assert.True(await LeaveGapAsync() is { IsDone: true });
        Assert.Equal((1, 100_002), (await NextAsync("positive_id_seq"), await NextAsync("later_id_seq")));
    }

    [Fact]
    public async Task LockedSequence_MakesTheTrialUnknown_AndDelaysOnlyItsOwnGap()
    {
        await using var batch = await _servers.ConnectAsync(2, "shop");
        await using var transaction = await batch.BeginTransactionAsync(Cancellation);
        await using var truncate = new NpgsqlCommand("TRUNCATE positive RESTART IDENTITY", batch);
        await truncate.ExecuteNonQueryAsync(Cancellation);

        Assert.True((await Mover.TryGapAsync(_keep, Cancellation)).IsUnknown);
        var (first, progress) = await Mover.LeaveGapAsync(_keep, null, new(), () => null, Cancellation);
        Assert.True(first is { IsDone: false });
        Assert.Equal(100_002, await NextAsync("orders_id_seq"));

        await transaction.CommitAsync(Cancellation);
        var (second, _) = await Mover.LeaveGapAsync(_keep, null, progress, () => null, Cancellation);
        Assert.True(second is { IsDone: true });
        Assert.Equal((100_003, 100_002), (await NextAsync("orders_id_seq"), await NextAsync("positive_id_seq")));
    }

    [Theory]
    [InlineData("'orders_id_seq'::regclass, -5")]
    [InlineData("'orders_id_seq'::regclass, 0")]
    [InlineData("'code'::regclass, 5")]
    public async Task Function_BackwardsOrWithoutUsage_IsRefused(string arguments)
    {
        await RunAsync(2, "REVOKE USAGE ON code FROM primacy");

        var refusal = await Assert.ThrowsAsync<PostgresException>(() =>
            RunAsync(2, $"SELECT primacy_sequences.skip({arguments})", LabCluster.MonitorRole)
        );

        Assert.Equal(PostgresErrorCodes.InsufficientPrivilege, refusal.SqlState);
        Assert.Equal((2, 1), (await NextAsync("orders_id_seq"), await NextAsync("code")));
    }

    [Fact]
    public async Task MoveBeyond_WhileClientsInsert_GivesOutNoNumberTwice()
    {
        for (var round = 0; round < 5; round++)
        {
            var target = await NextAsync("orders_id_seq") + 5000;
            await RunAsync(1, $"SELECT setval('orders_id_seq', {target})");
            var move = MoveAsync();
            while (!move.IsCompleted)
                await RunAsync(2, "INSERT INTO orders SELECT FROM generate_series(1, 1000)");
            await move;
            Assert.True(await NextAsync("orders_id_seq") > target);
        }
        await Assert.ThrowsAsync<PostgresException>(() =>
            RunAsync(2, "SELECT setval('orders_id_seq', 1)", LabCluster.MonitorRole)
        );
    }

    [Fact]
    public async Task MoveBeyond_WithObstacles_NamesThemAndMovesTheRest()
    {
        await RunAsync(1, $"{UseAll}; SELECT setval('narrow', 32767), setval('down', -1000000000000)");
        await RunAsync(2, "REVOKE USAGE ON code FROM primacy");

        var vetoed = await Mover.MoveBeyondAsync(_keep, _loser, () => "Vetoed.", Cancellation);
        var (other, _) = await Mover.LeaveGapAsync(
            _keep with
            {
                Timeline = _loser.Timeline,
            },
            null,
            new(),
            () => null,
            Cancellation
        );
        Assert.Matches("^Did not move .*: Vetoed", vetoed?.Outcome);
        Assert.Matches("^Did not move .*: node-2 is on timeline", other?.Outcome);
        Assert.Equal(2, await NextAsync("orders_id_seq"));

        var outcome = await MoveAsync();
        Assert.Matches("narrow on node-2: that would take more than half", outcome);
        Assert.Matches("down on node-2: the other side is more than", outcome);
        Assert.Matches("code on node-2: Primacy's role lacks a privilege", outcome);
        Assert.Equal(102, await NextAsync("orders_id_seq"));

        await Lab.KillAsync(1, Cancellation);
        Assert.Matches("^Did not move all sequences of shop on node-2: node-1 cannot be read", await MoveAsync());

        _cluster = _cluster with { RepairOptions = new() { MovesSequences = false } };
        Assert.Null(await MoveAsync());
        Assert.Null(await LeaveGapAsync());
    }

    async Task<string?> MoveAsync() => (await Mover.MoveBeyondAsync(_keep, _loser, () => null, Cancellation))?.Outcome;

    async Task<StepResult?> LeaveGapAsync() =>
        (await Mover.LeaveGapAsync(_keep, null, new(), () => null, Cancellation)).Result;

    async Task<long> NextAsync(string sequence) =>
        Assert.IsType<long>(await RunAsync(2, $"SELECT nextval('{sequence}')"));

    async Task<object?> RunAsync(int number, string sql, string role = LabCluster.ShopRole, string database = "shop")
    {
        await using var source = NpgsqlDataSource.Create(Lab.ConnectionString(number, role, database));
        await using var command = source.CreateCommand(sql);
        return await command.ExecuteScalarAsync(Cancellation);
    }

    ConnectionSettings SettingsOf(int number) => WalEvidenceLab.Settings(Lab, number);

    InstanceOptions InstanceOf(int number) =>
        new(new(WalEvidenceLab.Id(number), SettingsOf(number).Host, SettingsOf(number).Port), SettingsOf(number));

    async Task<RepairTarget> TargetAsync(int number)
    {
        await using var probe = ProbeExtensions.Of(SettingsOf(number));
        var (state, server) = (await probe.ObserveStateAsync(), InstanceOf(number).Instance);
        return new(
            "orders",
            server.Id,
            server.Host,
            server.Port,
            state.System,
            Assert.NotNull(state.Timeline),
            state.StartedAt
        );
    }
}
