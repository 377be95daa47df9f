using Npgsql;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>The fence by SQL with the roles of <c>primacy init</c>, judged by clients that could pass it.</summary>
public sealed class FenceClientTests
{
    const string WriteUnwaited = $"SET synchronous_commit = off; {InitializedServer.Write}";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Fence_ClientsOverrideIt_AcknowledgesNoCommit(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        Assert.Empty(await server.Fence.FindGapsAsync(server.Target, Cancellation));
        await server.FenceAsync();
        Assert.Equal(server.HasSettingsFence, await server.SucceedsAsync("TABLE sold"));
        Assert.False(await MaintainAsync());

        var held = server.SucceedsAsync();
        if (server.HasSettingsFence)
            await Eventually.Holds(MaintainAsync, "the waiting commit is found");
        Assert.False(await held);
        Assert.IsType<FenceResult.Fenced>(await server.Fence.TightenAsync(server.Target, () => null, Cancellation));
        Assert.False(await server.SucceedsAsync(WriteUnwaited));
        await server.LiftAsync();

        foreach (var scope in (string[])["ROLE shop", "SYSTEM"])
        {
            await server.AdministerAsync($"ALTER {scope} SET synchronous_commit = off", "SELECT pg_reload_conf()");
            await server.FenceAsync();
            Assert.False(await server.SucceedsAsync());
            await server.LiftAsync();
            await server.AdministerAsync($"ALTER {scope} RESET synchronous_commit");
        }

        Task<bool> MaintainAsync() => server.Fence.MaintainAsync(server.Target, () => null, Cancellation);
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task OrdinaryRole_NeitherFakesNorPreventsAFence(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        await server.AdministerAsync("GRANT CREATE ON SCHEMA public TO PUBLIC");
        await using var owner = await server.ConnectAsync(
            """
            ALTER DATABASE "bil ling" ALLOW_CONNECTIONS false; ALTER DATABASE "bil ling" SET application_name = primacy_fence;
            ALTER ROLE shop IN DATABASE "bil ling" SET application_name = primacy_fence;
            ALTER ROLE shop IN DATABASE template0 SET application_name = primacy_chosen;
            ALTER DATABASE orders CONNECTION LIMIT 0;
            ALTER ROLE shop SET synchronous_commit = off; ALTER DATABASE orders IS_TEMPLATE true; CREATE TABLE here ()
            """,
            "postgres"
        );
        await WalEvidenceLab.RunAsync(owner, "BEGIN; ALTER DATABASE orders CONNECTION LIMIT 50");
        await using var patroni = await server.ConnectAsync("SET application_name = 'Patroni-report'");
        await using var repmgr = await server.ConnectAsync("SET application_name = repmgr");
        await using var primacy = await server.ConnectAsync("SET application_name = primacy");

        Assert.False(
            await server.SucceedsAsync($"SELECT {FenceFunctions.AllowConnections}('later', false)", "postgres")
        );
        Assert.False(await server.SucceedsAsync($"SELECT {FenceFunctions.Terminate}({patroni.ProcessID})", "postgres"));
        Assert.True(
            await server.ProbeAsync()
                is { IsFenced: false, HasMarkedDatabases: false, Managers: HaManagers.None, Clients: >= 4 }
        );
        Assert.IsType<FenceResult.Refused>(await server.Fence.TightenAsync(server.Target, () => null, Cancellation));
        await server.FenceAsync();

        foreach (var client in new[] { patroni, repmgr, primacy })
            await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(client, WriteUnwaited));
        var fenced = await server.ProbeAsync();
        Assert.Equal("later, orders, postgres", fenced.ClosedDatabases);
        Assert.False(fenced.IsFenceChosen);
        await server.FenceAsync(isChosen: true);
        await server.FenceAsync();
        Assert.True((await server.ProbeAsync()).IsFenceChosen);
        await server.LiftAsync();
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task FullServer_IsProbedFencedAndReopened(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        await server.RestartWithAsync("max_connections = 8");
        List<NpgsqlConnection> pool = [];
        await FillAsync("later");
        await using (
            var probe = new InstanceProbe(
                server.Target.ToInstance(),
                server.Fixture.Settings,
                ProbeExtensions.GenerousTimeout,
                new AdmissionControl(TimeProvider.System),
                TimeProvider.System
            )
            {
                EntersFullServer = true,
            }
        )
            Assert.True(
                await probe.ObserveStateAsync() is { Role: ServerRole.Primary, Usage.Free: <= 0, Standbys.Count: 0 }
            );

        await server.FenceAsync();

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(pool[0], WriteUnwaited));
        await FillAsync("postgres");
        Assert.Null(await server.Fence.LiftAsync(server.Target, opensAll: false, () => null, Cancellation));
        pool.ForEach(client => client.Dispose());
        await Eventually.Holds(() => server.SucceedsAsync("INSERT INTO sold VALUES (1)"), "the application commits");

        // Three connections are reserved for superusers.
        async Task FillAsync(string database)
        {
            for (var i = 0; i < 5; i++)
                await LabPolling.UntilAsync(async () =>
                    await Record.ExceptionAsync(async () => pool.Add(await server.ConnectAsync("SELECT", database)))
                        is null
                );
            Assert.False(await server.SucceedsAsync("SELECT", database));
        }
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Fence_Subscriber_LeavesTheSlotOfItsPublisher(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        await server.RestartWithAsync("wal_level = logical");
        await server.AdministerAsync(
            "CREATE PUBLICATION feed",
            "SELECT pg_create_logical_replication_slot('feed', 'pgoutput')"
        );
        var publisher =
            $"host={server.Fixture.Loser.SocketDirectory} port={server.Target.Port} user=postgres dbname=postgres";
        await using (var subscriber = await server.Fixture.ConnectAsync("later"))
            await WalEvidenceLab.RunAsync(
                subscriber,
                $"CREATE SUBSCRIPTION feed CONNECTION '{publisher}' PUBLICATION feed WITH (create_slot = false)"
            );
        await SlotIsActiveAsync("true");

        await server.FenceAsync();

        await SlotIsActiveAsync("false");
        Assert.Equal("postgres", await server.Fixture.OpenAsync());

        Task SlotIsActiveAsync(string value) =>
            LabPolling.UntilAsync(async () =>
                await server.Fixture.Servers.QueryAsync(
                    1,
                    "SELECT active::text FROM pg_replication_slots WHERE slot_name = 'feed'"
                ) == value
            );
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Fence_EndsSessionsOnlyAfterTheRouterHasMoved(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        await using var routed = await server.ConnectAsync();

        var unmoved = await server.Fence.FenceNowAsync(
            server.Target,
            () => null,
            Cancellation,
            moveRouter: () => MoveAsync(isDone: false)
        );
        Assert.IsType<FenceResult.Unknown>(unmoved);
        Assert.Null((await server.ProbeAsync()).ClosedDatabases);
        await server.FenceAsync(move: () => MoveAsync(isDone: true));

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(routed, "SELECT"));

        async Task<StepResult> MoveAsync(bool isDone)
        {
            await WalEvidenceLab.RunAsync(routed, "SELECT");
            Assert.False(await server.SucceedsAsync("INSERT INTO sold VALUES (1)"));
            return new(isDone, "");
        }
    }

    /// <summary>PgBouncer 1.26 repeats a reported value on all later servers of the same client.</summary>
    [Fact]
    public async Task Fence_BusySessionsOfAPooler_EndBeforeTheyReportTheReadOnlyDefault()
    {
        const string Setting = "default_transaction_read_only";
        await using var server = await InitializedServer.StartAsync();
        Assert.SkipUnless(server.HasSettingsFence, "the role for repairs changes settings from 15 on");
        var pool = await Task.WhenAll(Enumerable.Range(0, 4).Select(_ => server.ConnectAsync()));
        var reported = Task.WhenAll(pool.Select(ReadLastReportAsync));

        await server.FenceAsync();

        Assert.Equal(["off", "off", "off", "off"], await reported);
        Assert.False(await server.SucceedsAsync("INSERT INTO sold VALUES (1)"));
        // libpq skips a server that reports this at the login.
        await using (var later = await server.ConnectAsync())
            Assert.Equal("on", later.PostgresParameters[Setting]);
        await server.LiftAsync();

        static async Task<string> ReadLastReportAsync(NpgsqlConnection session)
        {
            await using (session)
            {
                var last = session.PostgresParameters[Setting];
                while (
                    last is "off"
                    && await Record.ExceptionAsync(() => WalEvidenceLab.RunAsync(session, "SELECT")) is null
                )
                    last = session.PostgresParameters[Setting];
                return last;
            }
        }
    }

    [Fact]
    public async Task Fence_SessionsCannotBeEnded_SetsTheSettingsAllTheSame()
    {
        await using var server = await InitializedServer.StartAsync();
        Assert.SkipUnless(server.HasSettingsFence, "the role for repairs changes settings from 15 on");
        await server.AdministerAsync(
            $"CREATE OR REPLACE FUNCTION {FenceFunctions.Terminate}(int4) RETURNS bool LANGUAGE plpgsql SECURITY DEFINER "
                + "AS 'BEGIN RAISE insufficient_privilege; END'"
        );
        await using var client = await server.ConnectAsync();

        Assert.IsType<FenceResult.Unknown>(await server.Fence.FenceNowAsync(server.Target, () => null, Cancellation));

        Assert.False(await server.SucceedsAsync("INSERT INTO sold VALUES (1)"));
    }

    [Fact]
    public async Task Confirm_FenceWasInterrupted_EndsTheSessionsThatStillCommit()
    {
        await using var server = await InitializedServer.StartAsync();
        Assert.IsType<FenceResult.Refused>(await server.Fence.ConfirmAsync(server.Target, () => null, Cancellation));
        await using var client = await server.ConnectAsync("INSERT INTO sold VALUES (1)");
        await server.Fence.FenceNowAsync(
            server.Target,
            () => null,
            Cancellation,
            moveRouter: () => Task.FromResult(StepResult.Failed("Interrupted."))
        );
        await WalEvidenceLab.RunAsync(client, WriteUnwaited);

        Assert.IsType<FenceResult.Fenced>(await server.Fence.ConfirmAsync(server.Target, () => null, Cancellation));

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(client, WriteUnwaited));
        await server.LiftAsync();
    }

    [Theory]
    [InlineData("SELECT")]
    [InlineData("DROP SCHEMA primacy_fence CASCADE; ALTER ROLE primacy_repair SUPERUSER")]
    public async Task Tighten_ApplicationInTheDatabaseOfPrimacy_LocksItOutUntilTheLift(string setup)
    {
        const string Settings = "SELECT string_agg(s::text, ' ' ORDER BY s::text) FROM pg_db_role_setting AS s";
        await using var server = await InitializedServer.StartAsync();
        await server.AdministerAsync(
            setup,
            "CREATE TABLE sold (x int); GRANT ALL ON sold TO shop",
            "ALTER ROLE shop IN DATABASE postgres SET work_mem = '5MB'"
        );
        var before = await server.Fixture.Servers.QueryAsync(1, Settings);
        await server.FenceAsync();
        await using var client = await server.ConnectAsync(WriteUnwaited, "postgres");

        Assert.IsType<FenceResult.Fenced>(await server.Fence.TightenAsync(server.Target, () => null, Cancellation));

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(client, WriteUnwaited));
        await server.RestartWithAsync("work_mem = '6MB'");
        Assert.False(await server.SucceedsAsync(WriteUnwaited, "postgres"));
        Assert.EndsWith("postgres", (await server.ProbeAsync()).ClosedDatabases, StringComparison.Ordinal);
        await server.LiftAsync();
        Assert.True(await server.SucceedsAsync("INSERT INTO sold VALUES (1)", "postgres"));
        Assert.Equal(before, await server.Fixture.Servers.QueryAsync(1, Settings));
    }

    [Fact]
    public async Task Fence_AlterSystemIsNotAllowed_ClosesTheDatabases()
    {
        await using var server = await InitializedServer.StartAsync();
        Assert.SkipWhen(server.Fixture.Servers.Lab.PostgresMajor < 17, "allow_alter_system exists from 17 on");
        await File.AppendAllTextAsync(
            Path.Combine(server.Fixture.Loser.DataDirectory, "postgresql.conf"),
            "\nallow_alter_system = off\n",
            Cancellation
        );
        await server.AdministerAsync("SELECT pg_reload_conf()");

        await server.FenceAsync();

        Assert.False(await server.SucceedsAsync(WriteUnwaited));
        await server.LiftAsync();
    }

    [Theory]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Fence_WithoutAlterSystem_LocksClientsOutOfTheDatabaseOfPrimacy(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        var data = server.Fixture.Loser.DataDirectory;
        if (server.Fixture.Servers.Lab.PostgresMajor < 17)
            File.SetAttributes(Path.Combine(data, "postgresql.auto.conf"), FileAttributes.ReadOnly);
        else
            await File.AppendAllLinesAsync(
                Path.Combine(data, "postgresql.conf"),
                ["allow_alter_system = off"],
                Cancellation
            );
        await server.AdministerAsync(
            "SELECT pg_reload_conf()",
            "ALTER ROLE primacy_repair SUPERUSER",
            "CREATE TABLE sold (x int); GRANT ALL ON sold TO shop"
        );
        await using var client = await server.ConnectAsync(WriteUnwaited, "postgres");

        await server.FenceAsync();

        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(client, WriteUnwaited));
        Assert.False(await server.SucceedsAsync(WriteUnwaited));
        Assert.False(await server.SucceedsAsync(WriteUnwaited, "postgres"));
        Assert.True((await server.ProbeAsync()).IsFenced);
        await server.LiftAsync();
        Assert.True(await server.SucceedsAsync(WriteUnwaited, "postgres"));
    }

    [Fact]
    public async Task RoleOfAnEarlierRelease_GetsTheGrantsThatLetItTighten()
    {
        await using var server = await InitializedServer.StartAsync();
        await server.AdministerAsync("DROP SCHEMA primacy_fence CASCADE", "ALTER ROLE primacy_repair NOREPLICATION");
        await server.FenceAsync();
        Assert.True(
            await server.Fence.TightenAsync(server.Target, () => null, Cancellation)
                is FenceResult.Refused { IsUnavailable: true }
        );
        await server.LiftAsync();

        var gaps = await server.Fence.FindGapsAsync(server.Target, Cancellation);
        await server.AdministerAsync([.. gaps.Select(gap => gap.Detail.Split(": ", 2)[1])]);

        Assert.Equal(["closing", "full"], gaps.Select(gap => gap.Name));
        Assert.Empty(await server.Fence.FindGapsAsync(server.Target, Cancellation));
    }

    [Fact]
    public async Task DatabasesClosedByAnEarlierRelease_AreRecognisedAndOpened()
    {
        await using var server = await InitializedServer.StartAsync();
        foreach (var name in (string[])["orders", "\"bil ling\"", "later"])
            await server.AdministerAsync(
                $"ALTER DATABASE {name} ALLOW_CONNECTIONS false",
                $"ALTER DATABASE {name} SET application_name = primacy_fence"
            );

        await Eventually.Holds(
            async () => await server.ProbeAsync() is { IsFenced: true, HasMarkedDatabases: true },
            "the fence is recognised"
        );
        await server.LiftAsync();
    }

    [Fact]
    public async Task MarkOfAnEarlierRelease_IsAFenceOnlyWithoutAnApplicationInPostgres()
    {
        await using var server = await InitializedServer.StartAsync();
        await server.AdministerAsync("CREATE DATABASE monitor", "CREATE TABLE here (); GRANT ALL ON here TO shop");
        await using var client = await server.ConnectAsync(database: "postgres");
        foreach (var name in (string[])["orders", "\"bil ling\"", "later"])
            await server.AdministerAsync($"ALTER DATABASE {name} ALLOW_CONNECTIONS false");
        await server.AdministerAsync("ALTER DATABASE later SET application_name = primacy_fence");

        await using var probe = ProbeExtensions.Of(server.Fixture.Settings with { Database = "monitor" });
        var state = await probe.ObserveStateAsync();

        await WalEvidenceLab.RunAsync(client, "INSERT INTO here DEFAULT VALUES");
        Assert.Equal((false, false), (state.IsFenced, state.HasMarkedDatabases));

        await client.CloseAsync();
        await using var administrator = await server.Fixture.ConnectAsync("postgres");
        await Eventually.Holds(
            async () =>
            {
                await using var again = ProbeExtensions.Of(server.Fixture.Settings with { Database = "monitor" });
                return await again.ObserveStateAsync() is { IsFenced: true, HasMarkedDatabases: true };
            },
            "the fence is recognised"
        );
    }
}
