using Microsoft.Extensions.Time.Testing;
using Npgsql;
using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Monitoring;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>A smart shutdown of a real server, which waits for all sessions and refuses new ones.</summary>
public sealed class SmartShutdownTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Shutdown_WithAClient_IsProbedAndFenced_AndEndsAfterwards(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        var (fixture, login) = (server.Fixture, server.Login);
        await using var sessions = new KeptSessions(TimeProvider.System);
        var cluster = fixture.Configure(RepairOptions.Default).Clusters[0] with { RepairLogin = login };
        var fence = new SqlFence(new ServerLookup(() => [cluster]), TimeProvider.System, sessions: sessions);
        sessions.Keep(server.Target, login.ApplyTo(fixture.Settings), Cancellation);
        await HasKeptSessionAsync(fixture);
        await using var probe = ProbeExtensions.Of(fixture.Settings);
        await probe.ObserveStateAsync();
        await using var client = await server.ConnectAsync();

        fixture.Servers.Lab.BeginSmartShutdown(1);
        await LabPolling.UntilAsync(async () => !await server.SucceedsAsync("SELECT"));
        for (var i = 0; i < 4; i++)
        {
            await WalEvidenceLab.RunAsync(client, $"SELECT pg_sleep(0.5); {InitializedServer.Write}");
            await probe.ObserveStateAsync();
        }
        var fencing = fence.FenceNowAsync(server.Target, () => null, Cancellation);
        await Eventually.Holds(async () => (await probe.ObserveAsync()).State is null, "the probe has left");

        Assert.True(await fencing is FenceResult.Fenced, $"{await fencing}");
        await Assert.ThrowsAnyAsync<NpgsqlException>(() => WalEvidenceLab.RunAsync(client, InitializedServer.Write));
        await HasEndedAsync(fixture);
    }

    [Fact]
    public async Task Shutdown_WhileTheMembersChange_KeepsTheSessions_UntilTheServerIsRemoved()
    {
        const string Sessions = """
            SELECT count(DISTINCT usename) FROM pg_stat_activity
            WHERE application_name = 'primacy' AND backend_type = 'client backend'
            """;
        await using var server = await InitializedServer.StartAsync();
        await using var other = await FenceLab.StartAsync();
        var (fixture, lab) = (server.Fixture, server.Fixture.Servers.Lab);
        var repair = $"mode: propose, user: {server.Login.User}, passwordFile: {server.Login.PasswordFile}";
        List<int> ports = [fixture.Loser.Port];
        await using var service = await ConfiguredRepairService.StartAsync(ports, lab.Password, repair);
        await HasKeptSessionAsync(fixture);
        await using var client = await fixture.ConnectAsync("later");
        await using var roles = new NpgsqlCommand(Sessions, client);
        lab.BeginSmartShutdown(1);
        await LabPolling.UntilAsync(async () => !await server.SucceedsAsync("SELECT"));

        ports.Add(other.Loser.Port);
        service.Configure(repair);

        await service.PageShowsAsync("/api/v1/clusters/orders", "node-2");
        await Eventually.Holds(() => service.Cycle > 10, "the new members have been probed");
        Assert.Contains("node-1", service.Primaries);
        Assert.Equal(2L, await roles.ExecuteScalarAsync(Cancellation));

        ports.RemoveAt(0);
        service.Configure(repair);

        await Eventually.Holds(async () => await roles.ExecuteScalarAsync(Cancellation) is 0L, "both roles have left");
    }

    [Fact]
    public async Task Check_ClientAppears_IsRepeatedWithEachProbeForOneInterval()
    {
        await using var fixture = await FenceLab.StartAsync();
        await using var session = await PostgresConnection.OpenAsync(
            fixture.Settings,
            ProbeExtensions.GenerousTimeout,
            Cancellation
        );
        var (time, reads) = (new FakeTimeProvider(), 0);
        var unreadable = new ShutdownFlag(_ => Task.FromResult<string?>(null));
        var watch = new ShutdownWatch(
            fixture.Settings,
            session,
            _ => Task.FromResult<string?>(++reads == 1 ? "false" : "true"),
            unreadable,
            time
        );
        Assert.Equal(1, await CheckAfterAsync(1.4));
        await CheckAfterAsync(1.4);
        await Eventually.Holds(async () => reads == 2 || await CheckAfterAsync(0) == 2, "the client is seen");

        Assert.Equal(3, await CheckAfterAsync(0.2));
        Assert.Equal(4, await CheckAfterAsync(1.2));
        Assert.Equal(4, await CheckAfterAsync(0.2));

        async Task<int> CheckAfterAsync(double seconds)
        {
            time.Advance(TimeSpan.FromSeconds(seconds));
            await watch.CheckAsync();
            return reads;
        }
    }

    [Theory]
    [Trait("Category", "Long")]
    [MemberData(nameof(PostgresVersions.Tested), MemberType = typeof(PostgresVersions))]
    public async Task Flag_WithTheRoleOfInit_ShowsTheShutdown_UntilItsFunctionIsDropped(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        var fixture = server.Fixture;
        await using var superuser = await fixture.Servers.ConnectAsync(1, "postgres");
        await using var session = await PostgresConnection.OpenAsync(
            fixture.Settings,
            ProbeExtensions.GenerousTimeout,
            Cancellation
        );
        var flag = new ShutdownFlag(async sql => (await session.QueryRowAsync(sql))[0]);
        Assert.False(await flag.IsSetAsync());

        fixture.Servers.Lab.BeginSmartShutdown(1);

        await Eventually.Holds(async () => await flag.IsSetAsync() is true, "the flag is set");
        await WalEvidenceLab.RunAsync(superuser, "DROP SCHEMA primacy_wal CASCADE");
        Assert.Null(await flag.IsSetAsync());
    }

    [Fact]
    public async Task Shutdown_WithTwoServices_Ends()
    {
        await using var server = await InitializedServer.StartAsync();
        var (fixture, lab) = (server.Fixture, server.Fixture.Servers.Lab);
        var repair = $"mode: propose, user: {server.Login.User}, passwordFile: {server.Login.PasswordFile}";
        // With different ports, neither ends the sessions of the other, as in two processes.
        await using var one = await ConfiguredRepairService.StartAsync([fixture.Loser.Port], lab.Password, repair);
        await using var other = await ConfiguredRepairService.StartAsync(
            [fixture.Loser.RealPort],
            lab.Password,
            repair
        );
        await HasKeptSessionAsync(fixture);

        lab.BeginSmartShutdown(1);

        await HasEndedAsync(fixture);
    }

    [Fact]
    public async Task Shutdown_WithAnIdleScrapeAndNoProbe_Ends_AndChecksAreNotLogged()
    {
        await using var fixture = await FenceLab.StartAsync();
        await using var scrape = await PostgresConnection.OpenAsync(
            fixture.Settings,
            SessionKind.Scraping,
            ProbeExtensions.GenerousTimeout,
            TimeProvider.System,
            Cancellation
        );
        var before = (await File.ReadAllTextAsync(fixture.Loser.LogFile, Cancellation)).Length;
        Assert.False(await ServerPing.IsShuttingDownAsync(fixture.Settings, scrape.IsEncrypted));

        fixture.Servers.Lab.BeginSmartShutdown(1);

        await HasEndedAsync(fixture);
        Assert.DoesNotMatch(
            "authentication|SASL|could not",
            (await File.ReadAllTextAsync(fixture.Loser.LogFile, Cancellation))[before..]
        );
    }

    [Fact]
    public async Task Shutdown_WithASessionThroughPgpool_Ends()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        await using var fixture = await FenceLab.StartAsync();
        await using var pgpool = await PgpoolServer.StartAsync(fixture.Servers.Lab, Cancellation);
        await using var client = new PgpoolClient(
            fixture.Settings with
            {
                Port = pgpool.Port,
            },
            ProbeExtensions.GenerousTimeout,
            TimeProvider.System
        );
        await Eventually.Holds(async () => (await client.GetReportAsync(Cancellation)).Error is null, "pgpool answers");
        await using var probe = ProbeExtensions.Of(fixture.Settings);
        await probe.ObserveStateAsync();

        fixture.Servers.Lab.BeginSmartShutdown(1);

        await Eventually.Holds(async () => (await probe.ObserveAsync()).State is null, "the probe has left");
        await HasEndedAsync(fixture);
    }

    static Task HasKeptSessionAsync(FenceLab fixture) =>
        Eventually.Holds(
            async () =>
                await fixture.Servers.QueryAsync(
                    1,
                    "SELECT count(*)::text FROM pg_stat_activity WHERE usename = 'primacy_repair' AND state = 'idle' AND state_change < now() - interval '0.5 s'"
                ) != "0",
            "the role for repairs keeps a session"
        );

    static Task HasEndedAsync(FenceLab fixture) =>
        Eventually.Holds(
            () => !File.Exists(Path.Combine(fixture.Loser.DataDirectory, "postmaster.pid")),
            "the server has ended"
        );
}
