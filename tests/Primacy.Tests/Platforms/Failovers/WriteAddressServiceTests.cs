using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Npgsql;
using Primacy.Evidence;
using Primacy.Lab;
using Primacy.Lab.Networking;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Tests.Cli;
using Primacy.Tests.DataDirectory;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Primacy.Tests.Repair;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Failovers;

/// <summary>The application's address behind a real PgBouncer and a real pgpool.</summary>
public sealed class WriteAddressServiceTests : IAsyncLifetime
{
    const string PgBouncer = "/usr/sbin/pgbouncer";

    static readonly TimeSpan Brief = TimeSpan.FromSeconds(1);

    /// <summary>Less than the time after which a login is repeated although an earlier one still hangs.</summary>
    static readonly TimeSpan RecoveryMax = TimeSpan.FromSeconds(20);

    readonly int _port = PeerEnvironment.Ports(1)[0];
    PeerEnvironment _files = null!;
    LabCluster _lab = null!;
    string _poolMode = "transaction";
    string _limits = "";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string Address => $"127.0.0.1:{_port}";

    public async ValueTask InitializeAsync()
    {
        (_files, _lab) = (PeerEnvironment.Create(), await RejoinedServer.StartLabAsync());
        await _lab.ExecuteAsync(1, "CREATE TABLE orders (id serial)", Cancellation);
    }

    public async ValueTask DisposeAsync()
    {
        await _files.DisposeAsync();
        await _lab.DisposeAsync();
    }

    [Fact]
    public async Task Pooler_StaysOnTheOldPrimary_IsPagedAcrossARestart_UntilAClientCanCommit()
    {
        var pooler = await StartPoolerAsync();
        await using var service = await StartServiceAsync();
        await service.PageShowsAsync("/metrics", $"address=\"{Address}\",state=\"works\",server=\"node-1\"}} 1");

        await _lab.StopAsync(1, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);
        await _lab.RejoinAsync(1, 2, cancellationToken: Cancellation);
        await service.RestartAsync();

        var finding = $"{Address} leads to node-1, which is a standby.";
        await service.NotifiedAsync($"Clients cannot write through {Address}: it leads to node-1, which is a standby");
        Assert.False(await CanCommitAsync());
        Assert.Contains(finding, Unwrap(await service.CommandAsync("status")), StringComparison.Ordinal);
        await service.PageShowsAsync("/clusters/orders", "leads to node-1, which is a standby");
        Assert.DoesNotContain(
            service.Receiver.Bodies,
            body => body.Contains("node-2 accepts writes. Writes failed", StringComparison.Ordinal)
        );

        WritePooler(server: 2);
        await _files.SignalAsync("HUP", pooler, Cancellation);

        await service.NotifiedAsync("node-2 accepts writes. Writes failed for at least");
        Assert.True(await CanCommitAsync());
        var key = (await service.RunAsync(["incidents"], "--all", "--output", "json"))
            .Out.Split('"')
            .First(word => word.StartsWith("orders/writes-blocked/", StringComparison.Ordinal));
        await service.PageShowsAsync(
            $"/api/v1/incidents/{Uri.EscapeDataString(key)}/report.md",
            "leads to node-2, which accepts writes"
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Pooler_HasNoConnectionLeftForPrimacy_OnlyWarns_UntilItsClientStopsWriting()
    {
        (_poolMode, _limits) = ("session", "max_db_connections = 1");
        await StartPoolerAsync();
        await using var service = await StartServiceAsync();
        await service.PageShowsAsync("/metrics", "state=\"works\"");
        await using var source = CreateClient();
        await using var client = await source.OpenConnectionAsync(Cancellation);
        using var stop = new CancellationTokenSource();

        var writing = WriteAsync();
        await service.NotifiedAsync("It is probably busy");
        await stop.CancelAsync();

        Assert.DoesNotContain(service.Receiver.Bodies, body => body.Contains("critical", StringComparison.Ordinal));
        Assert.Equal(await writing, await _lab.QueryScalarAsync<long>(1, "SELECT count(*) FROM orders", Cancellation));
        await service.NotifiedAsync($"New sessions fail at {Address}");
        await service.NotifiedAsync("This warning has become a critical alert.");

        async Task<long> WriteAsync()
        {
            long rows = 0;
            await using var insert = new NpgsqlCommand(
                "INSERT INTO orders DEFAULT VALUES; SELECT pg_sleep(0.2)",
                client
            );
            for (; !stop.IsCancellationRequested; rows++)
                await insert.ExecuteNonQueryAsync(Cancellation);
            return rows;
        }
    }

    [Fact]
    public async Task SmartShutdown_DoesNotWaitForThePoolersConnectionOfPrimacy()
    {
        await StartPoolerAsync();
        await using var service = await StartServiceAsync();
        await service.PageShowsAsync("/metrics", "state=\"works\"");
        var server = new RejoinedServer(_lab);

        var output = await server.ShellAsync(
            $"{server.Programs}/pg_ctl stop -m smart -t 120 -D {server.DirectoryOf(1)}"
        );

        Assert.Contains("server stopped", output, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("user=nobody", "Admit Primacy's role there")]
    [InlineData("password=wrong", "Admit Primacy's role there")]
    [InlineData("dbname=unknown", "Admit Primacy's role there")]
    [InlineData("port=1", "refuses connections. Correct that")]
    [InlineData("", "leads to node-1, which accepts writes")]
    public async Task Checklist_TriesTheAddress(string parameter, string expected)
    {
        await StartPoolerAsync();
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: observe");
        var port = parameter.StartsWith("port", StringComparison.Ordinal) ? "" : $"port={_port}";
        service.Configure("mode: observe", $"writeAddresses: ['host=127.0.0.1 {port} {parameter}']");

        var run = await CliRun.Of(["config", "check", "--connect", service.ConfigFile]);

        Assert.Contains(expected, Unwrap(run), StringComparison.Ordinal);
        Assert.True(await CanCommitAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Probe_ThroughAPgpoolThatBalancesReads_AlwaysReachesThePrimary()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        await using var pgpool = await PgpoolServer.StartAsync(_lab, Cancellation);
        var probe = new AddressProbe(
            WriteAddress.OfPgpool(LoginAt(pgpool.Port), AddressOrigin.Pgpool),
            ManagerLabs.Timeout,
            TimeProvider.System,
            null
        );
        var started = await _lab.QueryScalarAsync<DateTime>(1, "SELECT pg_postmaster_start_time()", Cancellation);

        for (var round = 0; round < 20; round++)
        {
            var report = await probe.AskAsync(Cancellation);
            Assert.True(
                report.Server == new ReachedServer(started, IsInRecovery: false) { ClientHost = "127.0.0.1" },
                $"{report}"
            );
        }

        Assert.Empty(pgpool.Commands);
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData("session")]
    [InlineData("transaction")]
    [InlineData("statement")]
    public async Task Probe_ThroughPgBouncer_LeavesItNoConnectionForTheNextLogin(string mode)
    {
        const string Kept = "SELECT count(*) FROM pg_stat_activity WHERE usename = 'primacy'";
        _poolMode = mode;
        await StartPoolerAsync();
        var probe = new AddressProbe(
            new(LoginAt(_port), AddressOrigin.Configured),
            ManagerLabs.Timeout,
            TimeProvider.System,
            null
        );

        var report = await probe.AskAsync(Cancellation);

        Assert.True(report.Server is { IsInRecovery: false }, $"{report}");
        await LabPolling.UntilAsync(async () => await _lab.QueryScalarAsync<long>(1, Kept, Cancellation) == 0);
    }

    [Fact]
    public async Task Probe_ThroughAPgBouncerThatAllowsNoTransaction_ReportsTheServer_AlthoughItsSessionCannotStay()
    {
        _poolMode = "statement";
        await StartPoolerAsync();
        WriteAddress address = new(LoginAt(_port), AddressOrigin.Configured);
        var probe = new AddressProbe(address, ManagerLabs.Timeout, TimeProvider.System, null);

        var login = await probe.LogInAsync(_ => true, Cancellation);

        Assert.True(login is { Report.Server.IsInRecovery: false, Session: null }, $"{login}");
    }

    [Fact]
    public async Task Logins_HangInPgpoolOnAFrozenStandby_OccupyOneProcessEach()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        await using var pgpool = await PgpoolServer.StartAsync(_lab, Cancellation);
        var login = LoginAt(pgpool.Port);
        var probe = new AddressProbe(
            WriteAddress.OfPgpool(login, AddressOrigin.Pgpool),
            Brief,
            TimeProvider.System,
            null
        );
        await using var collector = new PgpoolClient(login, Brief, TimeProvider.System) { IsInPod = true };
        await Eventually.Holds(AreAnsweredAsync, "pgpool works");

        _lab.Freeze(2);
        for (var round = 0; round < 4; round++)
        {
            Assert.True((await probe.AskAsync(Cancellation)).HasTimedOut);
            var report = await collector.GetReportAsync(Cancellation);
            Assert.True(report.AcceptsNoClients, $"{report}");
        }
        var abandoned = CountAbandoned(pgpool.Port);
        _lab.Thaw(2);

        Assert.InRange(abandoned, 1, 2);
        await RecoversAsync(AreAnsweredAsync);

        async Task<bool> AreAnsweredAsync() =>
            (await probe.AskAsync(Cancellation)).Server is not null
            && (await collector.GetReportAsync(Cancellation)).Error is null;
    }

    [Fact]
    public async Task Logins_WaitInABusyPgBouncer_LeaveItsSlotsToClients()
    {
        _limits = "max_client_conn = 4\nmax_db_connections = 1";
        await StartPoolerAsync();
        var probe = new AddressProbe(new(LoginAt(_port), AddressOrigin.Configured), Brief, TimeProvider.System, null);
        await Eventually.Holds(IsAnsweredAsync, "PgBouncer works");
        await using var source = CreateClient();
        await using var busy = await source.OpenConnectionAsync(Cancellation);
        await WalEvidenceLab.RunAsync(busy, "BEGIN");

        for (var round = 0; round < 3; round++)
            Assert.True((await probe.AskAsync(Cancellation)).HasTimedOut);

        await using var further = await source.OpenConnectionAsync(Cancellation);
        await WalEvidenceLab.RunAsync(busy, "COMMIT");
        await RecoversAsync(IsAnsweredAsync);
        Assert.True(await CanCommitAsync());

        async Task<bool> IsAnsweredAsync() => (await probe.AskAsync(Cancellation)).Server is not null;
    }

    [Fact]
    public async Task Login_HangsOnTheOldPrimaryBehindAProxy_DoesNotHideTheNewOne()
    {
        using var proxy = new TcpListener(IPAddress.Loopback, _port);
        proxy.Start();
        await using var service = await ConfiguredRepairService.StartAsync(_lab, "mode: observe");
        service.Timeout = "2s";
        service.Configure("mode: observe", $"writeAddresses: ['{Address}']");
        await ForwardUntilReachedAsync(1);

        // A server whose disk hangs still declines TLS.
        using var hanging = await proxy.AcceptSocketAsync(Cancellation);
        await hanging.SendAsync("N"u8.ToArray(), Cancellation);
        await _lab.PartitionAsync(1, Cancellation);
        await _lab.PromoteAsync(2, Cancellation);

        await ForwardUntilReachedAsync(2).WaitAsync(RecoveryMax, Cancellation);

        async Task ForwardUntilReachedAsync(int server)
        {
            var works = service.PageShowsAsync("/metrics", $"state=\"works\",server=\"node-{server}\"}} 1");
            while (!works.IsCompleted)
            {
                await Eventually.Holds(() => works.IsCompleted || proxy.Pending(), "the probe connects");
                if (proxy.Pending())
                    _ = new ProxyConnection(await proxy.AcceptSocketAsync(Cancellation), new()).RunAsync(
                        () => _lab.Instances[server - 1].RealPort,
                        Cancellation
                    );
            }
            await works;
        }
    }

    /// <summary>Counts the connections that their client has closed, in the processes and the listen queue.</summary>
    static int CountAbandoned(int port) =>
        IPGlobalProperties
            .GetIPGlobalProperties()
            .GetActiveTcpConnections()
            .Count(one => one.LocalEndPoint.Port == port && one.State is TcpState.CloseWait);

    static Task RecoversAsync(Func<Task<bool>> isAnswered) =>
        Eventually.Holds(isAnswered, "it responds again").WaitAsync(RecoveryMax, Cancellation);

    ConnectionSettings LoginAt(int port) =>
        new()
        {
            Host = "127.0.0.1",
            Port = port,
            User = "primacy",
            Password = _lab.Password,
            Database = "postgres",
        };

    static string Unwrap(CliRun run) => string.Join(' ', run.Out.Split('\n', StringSplitOptions.TrimEntries));

    Task<ConfiguredRepairService> StartServiceAsync() =>
        ConfiguredRepairService.StartAsync(
            _lab.Instances.Select(one => one.Port),
            _lab.Password,
            "mode: observe",
            $"writeAddresses: ['{Address}']"
        );

    async Task<int> StartPoolerAsync()
    {
        Assert.SkipUnless(File.Exists(PgBouncer), "needs pgbouncer");
        _files.Write("users", $"\"postgres\" \"{_lab.Password}\"\n\"primacy\" \"{_lab.Password}\"\n");
        WritePooler(server: 1);
        var process = _files.Start("pgbouncer", PgBouncer, _files["pgbouncer.ini"]);
        await Eventually.Holds(() => File.Exists(_files[$".s.PGSQL.{_port}"]), "PgBouncer listens");
        return process;
    }

    void WritePooler(int server) =>
        _files.Write(
            "pgbouncer.ini",
            $"""
            [databases]
            postgres = host=127.0.0.1 port={_lab.Instances[server - 1].RealPort}
            [pgbouncer]
            listen_addr = 127.0.0.1
            listen_port = {_port}
            unix_socket_dir = {_files.Directory}
            auth_type = scram-sha-256
            auth_file = {_files["users"]}
            pool_mode = {_poolMode}
            {_limits}

            """
        );

    NpgsqlDataSource CreateClient() =>
        NpgsqlDataSource.Create(
            $"Host=127.0.0.1;Port={_port};Username=postgres;Password={_lab.Password};Pooling=false;GSS Encryption Mode=Disable"
        );

    async Task<bool> CanCommitAsync()
    {
        await using var source = CreateClient();
        await using var insert = source.CreateCommand("INSERT INTO orders DEFAULT VALUES");
        return await Record.ExceptionAsync(() => insert.ExecuteNonQueryAsync(Cancellation)) is null;
    }
}
