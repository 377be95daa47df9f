using System.Net;
using System.Net.Sockets;
using CliWrap;
using CliWrap.Buffered;
using Primacy.Evidence;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Lab;
using Primacy.Monitoring;
using Primacy.Peers;
using Primacy.Postgres;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Repair.Routers;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Moves of a real pgpool, judged by a client that commits through it.</summary>
public sealed class PgpoolRouterTests : IAsyncDisposable
{
    LabCluster? _lab;
    PgpoolServer? _pgpool;
    ClusterOptions _cluster = null!;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    LabCluster Lab => _lab!;

    PgpoolRouter Router => new(new ServerLookup(() => [_cluster]), TimeProvider.System);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task PointTo_LoserRunsWithLowerNumber_MovesWritesAndKeepsStandby(bool allowsFailover)
    {
        await StartAsync(allowsFailover);
        await SplitAsync(keep: 3, follower: 2);

        var refused = await Router.PointToAsync(await ViewAsync(), Id(3), () => "Repairs are off.", Cancellation);
        Assert.False(refused.IsDone);
        Assert.EndsWith("Repairs are off. Nothing was changed.", refused.Outcome, StringComparison.Ordinal);
        Assert.Equal(1, await CommitAsync());
        await Lab.ExecuteAsync(1, "ALTER SYSTEM SET default_transaction_read_only = on", Cancellation);
        await Lab.ExecuteAsync(1, "SELECT pg_reload_conf()", Cancellation);
        await PointToAsync(3);

        Assert.Equal(3, await CommitAsync());
        Assert.Equal([false, true, true], await ReadAttachedAsync());
        Assert.Empty(_pgpool!.Commands);
        Assert.EndsWith("Nothing was changed.", await PointToAsync(3), StringComparison.Ordinal);
    }

    [Fact]
    public async Task PointTo_PrimaryIsDetached_AttachesItAndLaterTheRejoinedLoser()
    {
        await StartAsync();
        await DetachAsync(2);
        await SplitAsync(keep: 2, follower: 3);

        List<long> requests = [];
        var moved = await Router.PointToAsync(await ViewAsync(), Id(2), NoteRequest, Cancellation);

        Assert.True(moved.IsDone, moved.Outcome);
        // Without this pause after the attachment, pgpool 4.4 and later can delete its sockets.
        Assert.InRange(TimeProvider.System.GetElapsedTime(requests[0], requests[^1]).TotalSeconds, 2, 60);
        Assert.Equal(2, await CommitAsync());
        Assert.Equal([false, true, true], await ReadAttachedAsync());

        await Lab.RejoinAsync(1, primaryNumber: 2, Cancellation);
        var attached = await Router.AttachAsync(await ViewAsync(), Id(1), Cancellation);

        Assert.True(attached.IsDone, attached.Outcome);
        Assert.Equal([true, true, true], await ReadAttachedAsync());
        Assert.Equal(2, await CommitAsync());

        string? NoteRequest()
        {
            requests.Add(TimeProvider.System.GetTimestamp());
            return null;
        }
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task PointTo_InPods_LeavesASilentPrimaryOnlyIfPgpoolCannotReachItEither()
    {
        await StartAsync();
        await _pgpool!.RestartWithSlowHealthCheckAsync(Cancellation);
        await SplitAsync(keep: 3, follower: 2);
        _cluster = _cluster with
        {
            Instances =
            [
                .. Lab.Instances.Select(one => new InstanceOptions(
                    new(Id(one.Number), one.Host, one.RealPort),
                    Settings(one.RealPort)
                )),
            ],
        };
        Lab.Freeze(1);
        var view = await ViewInPodsAsync();
        Lab.Thaw(1);

        var refused = await Router.PointToAsync(view, Id(3), () => null, Cancellation);
        Assert.Contains("may be a working primary", refused.Outcome, StringComparison.Ordinal);
        ClusterView onHosts = new(view.Cluster, view.At, view.System, view.Members, view.Evidence);
        Assert.Equal(refused, await Router.FollowFailoverAsync(onHosts, Id(3), () => null, Cancellation));
        Lab.Freeze(1);
        var moved = await Router.PointToAsync(view, Id(3), () => null, Cancellation);

        Assert.True(moved.IsDone, moved.Outcome);
        Assert.Equal(3, await CommitAsync());
        Lab.Thaw(1);
        Assert.Equal([false, false, true], await ReadAttachedAsync());
    }

    [Fact]
    public async Task Attach_InPods_WaitsUntilPgpoolReachesTheStandby()
    {
        await StartAsync();
        await DetachAsync(3);
        var view = await ViewInPodsAsync();
        await Lab.StopAsync(3, Cancellation);

        Assert.True(await Router.AttachAsync(view, Id(3), Cancellation) is { IsDone: false, IsPassing: true });
        var refused = await Router.ReattachAsync(await ViewAsync(), Id(3), Id(1), () => null, Cancellation);
        Assert.EndsWith("was not attached. Nothing was changed.", refused.Outcome, StringComparison.Ordinal);

        await Lab.StartAsync(3, Cancellation);
        Assert.True((await Router.AttachAsync(view, Id(3), Cancellation)).IsDone);
        Assert.Equal([true, true, true], await ReadAttachedAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task Inspect_FindsSessionsInUse_AndAPgpoolThatHasDetachedThePrimary()
    {
        await StartAsync();
        await _pgpool!.RestartWithFollowCommandAsync(Cancellation);
        var (lookup, time) = (new ServerLookup(() => [_cluster], new UnreadyPgpool()), TimeProvider.System);
        var (router, view) = (
            new PodRouter(lookup, new(lookup, time), new(lookup, time), time),
            await ViewInPodsAsync()
        );
        await using (var client = new ReconnectingConnection(Settings(_pgpool.Port), _cluster.Timeout, time))
        {
            await Eventually.Holds(
                async () =>
                {
                    await client.QueryAsync("SELECT lo_create(0)", Cancellation);
                    return await InspectAsync() is { State: RouterState.UsesPrimary, HasSessions: true };
                },
                "the client is found"
            );
        }
        await Eventually.Holds(async () => !(await InspectAsync()).MayCarryCommits, "the client has left");

        await DetachAsync(1);

        await Eventually.Holds(
            async () => await InspectAsync() is { State: RouterState.Hanging, ReachesPrimary: true },
            "pgpool has no primary"
        );

        async Task<RouterInspection> InspectAsync() =>
            Assert.Single(
                await router.InspectAsync(view, RepairCaseFinder.Target(view, view[Id(1)]!)!, ["pool"], Cancellation)
            );
    }

    [Theory]
    [Trait("Category", "Long")]
    [InlineData(true)]
    [InlineData(false)]
    public async Task LivenessProbe_AttachesAListedStandby_UnlessItWasPromoted(bool isPromoted)
    {
        const string Listed = "SELECT count(*) FROM pg_stat_replication WHERE application_name = '127'";
        await StartAsync();
        // All servers have one host, so this standby's entry stands for a lost one that the primary still lists.
        var source = await Lab.QueryScalarAsync<string>(2, "SHOW primary_conninfo", Cancellation);
        await Lab.ExecuteAsync(
            2,
            $"ALTER SYSTEM SET primary_conninfo = $${source} application_name=127$$",
            Cancellation
        );
        await Lab.ExecuteAsync(2, "SELECT pg_reload_conf()", Cancellation);
        await Eventually.Holds(
            async () => await Lab.QueryScalarAsync<long>(1, Listed, Cancellation) == 1,
            "it streams"
        );
        await DetachAsync(3);
        if (isPromoted)
            await Lab.PromoteAsync(3, Cancellation);

        // On a busy machine, a server may answer too late for one probe. The kubelet repeats it, too.
        var output = "";
        await Eventually.Holds(
            async () =>
                (output = await RunProbeAsync()) is ""
                    ? isPromoted
                    : !output.Contains("not checked", StringComparison.Ordinal),
            "the probe reaches all servers"
        );

        Assert.Equal(1, await Lab.QueryScalarAsync<long>(1, Listed, Cancellation));
        Assert.Equal(isPromoted ? "" : "attach 2", output);
    }

    [Fact]
    public async Task LivenessProbe_AServerHangs_DoesNotRestartPgpool()
    {
        await StartAsync(allowsFailover: false);
        await Lab.PartitionAsync(1, Cancellation);

        Assert.Contains("does not respond", await RunProbeAsync(), StringComparison.Ordinal);
        await Lab.HealAsync(1, Cancellation);
    }

    [Fact]
    public async Task PointTo_InPods_AlsoDetachesTheStandbysOfTheOtherPrimary()
    {
        await StartAsync();
        await SplitAsync(keep: 2, follower: 3);

        var view = await ViewAsync(_cluster with { Policy = _cluster.Policy with { InPods = true } });
        var moved = await Router.PointToAsync(view, Id(1), () => null, Cancellation);

        Assert.True(moved.IsDone, moved.Outcome);
        Assert.Equal([true, false, false], await ReadAttachedAsync());
        Assert.Equal(1, await CommitAsync());
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    [Trait("Category", "Long")]
    public async Task Correct_WithoutPcp_EndsTheSessionsUnlessAScriptMayPromote(bool hasScript)
    {
        await StartAsync();
        if (!hasScript)
            await _pgpool!.RestartWithoutFailoverScriptAsync(Cancellation);
        await SplitAsync(keep: 3, follower: 2);
        var withoutPcp = _cluster with { Managers = _cluster.Managers with { Pcp = null } };
        var (lookup, time, open) = (new ServerLookup(() => [withoutPcp]), TimeProvider.System, await ViewAsync());
        var (fence, loser) = (new SqlFence(lookup, time), RepairCaseFinder.Target(open, open[Id(1)]!)!);
        await Lab.ExecuteAsync(1, "ALTER SYSTEM SET default_transaction_read_only = on", Cancellation);
        await Lab.ExecuteAsync(1, $"ALTER SYSTEM SET synchronous_standby_names = '{FenceSettings.Mark}'", Cancellation);
        await Lab.ExecuteAsync(1, "SELECT pg_reload_conf()", Cancellation);
        await Eventually.Holds(async () => (await ViewAsync())[Id(1)]!.State is { IsFenced: true }, "it is fenced");
        var router = new PodRouter(lookup, new(lookup, time), fence, time);

        var result = await router.CorrectAsync(await ViewAsync(withoutPcp), loser, Id(3), () => null, Cancellation);

        Assert.Contains(
            hasScript ? "failover_command" : "Ended the sessions",
            result.Outcome,
            StringComparison.Ordinal
        );
        Assert.Empty(_pgpool!.Commands);
        if (hasScript)
            return;
        await Eventually.Holds(
            async () =>
                await ViewAsync(withoutPcp) is var view && view.IsNamedPrimary(view.Evidence.ManagerReports[0], Id(3)),
            "pgpool has found the other primary"
        );
        Assert.Equal(3, await CommitAsync());
    }

    [Fact]
    public async Task PointTo_AllBackendsDetached_AttachesOnlyThePrimary()
    {
        await StartAsync();
        for (var number = 3; number >= 1; number--)
            await DetachAsync(number);
        await SplitAsync(keep: 2, follower: 3);
        Assert.False((await Router.AttachAsync(await ViewAsync(), Id(3), Cancellation)).IsDone);

        await PointToAsync(2);

        Assert.Equal(2, await CommitAsync());
        Assert.Equal([false, true, false], await ReadAttachedAsync());
    }

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task PointTo_OtherPrimaryIsAttachedAsStandby_DetachesItIfAllowed(bool allowsFailover)
    {
        await StartAsync(allowsFailover);
        await Lab.PromoteAsync(3, Cancellation);

        var outcome = await PointToAsync(1);

        Assert.Equal(1, await CommitAsync());
        Assert.Equal([true, true, !allowsFailover], await ReadAttachedAsync());
        Assert.Equal(!allowsFailover, outcome.Contains("failover is disallowed", StringComparison.Ordinal));
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task PointTo_WithFollowCommand_RunsItForAllOtherBackends()
    {
        await StartAsync();
        await _pgpool!.RestartWithFollowCommandAsync(Cancellation);
        await SplitAsync(keep: 3, follower: 2);

        await PointToAsync(3);

        Assert.Equal(3, await CommitAsync());
        await Eventually.Holds(() => Task.FromResult(_pgpool.Commands.Length == 2), "the commands have run");
        Assert.Equal(["follow 0 to 2", "follow 1 to 2"], _pgpool.Commands);
    }

    [Fact]
    public async Task PointTo_PgpoolSearchesPrimaryAmongStandbys_WaitsForTheEndOfTheSearch()
    {
        await StartAsync();
        await _pgpool!.RestartWithFollowCommandAsync(Cancellation);
        await DetachAsync(2);
        await SplitAsync(keep: 2, follower: 3);
        await DetachAsync(1);

        await PointToAsync(2);

        Assert.Equal(2, await CommitAsync());
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task PointTo_WithoutWaitingForTheSearch_LeavesItsRequestQueued()
    {
        await StartAsync();
        await _pgpool!.RestartWithFollowCommandAsync(Cancellation);
        await DetachAsync(2);
        await SplitAsync(keep: 2, follower: 3);
        await DetachAsync(1);

        var result = await Router.PointToAsync(await ViewAsync(), Id(2), () => null, Cancellation, awaitsSearch: false);

        Assert.True(result.IsDone, result.Outcome);
        await Eventually.Holds(async () => (await ReadAttachedAsync())[1], "pgpool has attached the primary");
        Assert.Equal(2, await CommitAsync());
    }

    [Theory]
    [InlineData("CommandComplete db1 5432 2 0.500000 2 0 0")]
    [InlineData("CommandComplete db1 5432 2 0 1073741823.500000 2 0 streaming async 0")]
    public async Task ReadBackends_FieldsOfVersionsBefore43_FindsRole(string fields)
    {
        static byte[] Message(char type, string text) =>
            [(byte)type, 0, 0, 0, (byte)(text.Length + 5), .. text.Replace(' ', '\0').Select(one => (byte)one), 0];
        using var listener = new TcpListener(IPAddress.Loopback, 0);
        listener.Start();
        var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
        await socket.ConnectAsync(listener.LocalEndpoint, Cancellation);
        using var connection = new PcpConnection(socket);
        using var server = await listener.AcceptSocketAsync(Cancellation);
        await server.SendAsync((byte[])[.. Message('l', "CommandComplete 1"), .. Message('i', fields)], Cancellation);

        var backend = Assert.Single(await connection.ReadBackendsAsync(Cancellation));

        Assert.Equal(new PcpBackend(0, "db1", 5432, IsAttached: true, IsPrimary: true), backend);
    }

    [Fact]
    public async Task FindObstacle_LoginFails_NamesCauseAndRemedy()
    {
        await StartAsync();
        var pcp = _cluster.Managers.Pcp!;
        var wrong = Path.Combine(Lab.Directory, "wrong.password");
        await File.WriteAllTextAsync(wrong, "wrong", Cancellation);
        using var silent = new TcpListener(IPAddress.Loopback, 0);
        silent.Start();
        Assert.Null(await Router.FindObstacleAsync(_cluster.Name, Cancellation));

        await AssertObstacleAsync(pcp with { PasswordFile = wrong }, "Put admin into pcp.conf");
        await AssertObstacleAsync(pcp with { PasswordFile = $"{wrong}.missing" }, "password file");
        await AssertObstacleAsync(pcp with { Port = PeerEnvironment.Ports(1)[0] }, "pcp_listen_addresses");
        await AssertObstacleAsync(null, "managers: pcp");

        var port = ((IPEndPoint)silent.LocalEndpoint).Port;
        var managers = _cluster.Managers with { Pcp = pcp with { Port = port } };
        _cluster = _cluster with { Managers = managers, Timeout = TimeSpan.FromMilliseconds(200) };
        Assert.Contains(
            "no response",
            await Router.FindObstacleAsync("orders", Cancellation),
            StringComparison.Ordinal
        );
    }

    [Fact]
    public async Task FindObstacle_PodIsNotReady_DoesNotBlameTheNetworkPolicy()
    {
        var port = PeerEnvironment.Ports(1)[0];
        var pods = new UnreadyPgpool();
        ClusterOptions cluster = new()
        {
            Name = "orders",
            Instances = [],
            Managers = new()
            {
                ReportFeed = pods,
                Pgpools = [ProbeExtensions.Settings(port)],
                Pcp = new(port, PgpoolServer.PcpUser, PasswordFile: null) { Password = "unused" },
            },
        };

        var obstacle = await new PgpoolRouter(new(() => [cluster], pods), TimeProvider.System).FindObstacleAsync(
            "orders",
            Cancellation
        );

        Assert.EndsWith("Its pod is not ready.", obstacle, StringComparison.Ordinal);
    }

    public async ValueTask DisposeAsync()
    {
        if (_pgpool is not null)
            await _pgpool.DisposeAsync();
        if (_lab is not null)
            await _lab.DisposeAsync();
    }

    static InstanceId Id(int number) => new(LabInstance.NameOf(number));

    async Task AssertObstacleAsync(PcpOptions? pcp, string expected)
    {
        _cluster = _cluster with { Managers = _cluster.Managers with { Pcp = pcp } };
        var result = await Router.PointToAsync(await ViewAsync(), Id(1), () => null, Cancellation);

        Assert.Contains(expected, await Router.FindObstacleAsync("orders", Cancellation), StringComparison.Ordinal);
        Assert.False(result.IsDone);
        Assert.Contains(expected, result.Outcome, StringComparison.Ordinal);
    }

    async Task StartAsync(bool allowsFailover = true)
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        _lab = await LabCluster.StartAsync(new LabOptions { Name = $"router-{Guid.NewGuid().ToString("N")[..12]}" });
        _pgpool = await PgpoolServer.StartAsync(Lab, Cancellation, allowsFailover);
        var passwordFile = Path.Combine(Lab.Directory, "pcp.password");
        await File.WriteAllTextAsync(passwordFile, $"{Lab.Password}\n", Cancellation);
        _cluster = new ClusterOptions
        {
            Name = "orders",
            Timeout = TimeSpan.FromSeconds(15),
            Instances =
            [
                .. Lab.Instances.Select(server => new InstanceOptions(
                    new Instance(Id(server.Number), server.Host, server.Port),
                    Settings(server.Port)
                )),
            ],
            Managers = new ManagerOptions
            {
                Pgpools = [Settings(_pgpool.Port)],
                Pcp = new PcpOptions(_pgpool.PcpPort, PgpoolServer.PcpUser, passwordFile),
            },
        };
    }

    ConnectionSettings Settings(int port) => ProbeExtensions.Settings(port) with { Password = Lab.Password };

    async Task SplitAsync(int keep, int follower)
    {
        await Lab.PromoteAsync(keep, Cancellation);
        await Lab.FollowAsync(follower, keep, Cancellation);
        await Eventually.Holds(
            async () => await ViewAsync() is var view && view.FollowersOf(view[Id(keep)]!).Any(),
            "the standby follows the new primary"
        );
    }

    Task<ClusterView> ViewAsync() => ViewAsync(_cluster with { Managers = ManagerOptions.None });

    Task<ClusterView> ViewInPodsAsync() =>
        ViewAsync(_cluster with { Managers = ManagerOptions.None, Policy = _cluster.Policy with { InPods = true } });

    /// <summary>Runs check-pgpool without pgpool's socket, and prints the attachments that it requests.</summary>
    async Task<string> RunProbeAsync()
    {
        var script = $$"""
            export PGPOOL_TMP_DIR='{{Lab.Directory}}' PGPOOL_PORT_NUMBER={{_pgpool!.Port}}
            export PGPOOL_POSTGRES_USERNAME={{LabCluster.MonitorRole}} PGPOOL_POSTGRES_PASSWORD='{{Lab.Password}}'
            export PGPOOL_ADMIN_USERNAME=admin PGPOOL_ADMIN_PASSWORD=unused
            export PGPOOL_BACKEND_NODES={{string.Concat(Lab.Instances.Select(one => $"0:{one.Host}:{one.Port},"))}}
            pcp_attach_node() { for number; do :; done; echo "attach $number"; }
            {{EmbeddedFiles.ReadText("hooks/check-pgpool")}}
            """;
        var result = await new Command("sh").WithArguments(["-c", script]).ExecuteBufferedAsync(Cancellation);
        return result.StandardOutput.Trim();
    }

    static async Task<ClusterView> ViewAsync(ClusterOptions cluster) =>
        (await new SingleCheck().RunAsync(cluster, TimeProvider.System, Cancellation)).View;

    async Task<string> PointToAsync(int number)
    {
        var result = await Router.PointToAsync(await ViewAsync(), Id(number), () => null, Cancellation);
        TestContext.Current.TestOutputHelper?.WriteLine(result.Outcome);
        Assert.True(result.IsDone, result.Outcome);
        return result.Outcome;
    }

    /// <summary>Commits a transaction through pgpool, and returns the number of the server that got it.</summary>
    async Task<int> CommitAsync()
    {
        await using var client = new ReconnectingConnection(
            Settings(_pgpool!.Port),
            _cluster.Timeout,
            TimeProvider.System
        );
        string? port = null;
        await Eventually.Holds(
            async () =>
            {
                try
                {
                    var result = await client.QueryAsync("SELECT current_setting('port'), lo_create(0)", Cancellation);
                    port = result.Rows[0][0];
                }
                catch (IOException)
                {
                    // After a change, pgpool restarts its processes, and their clients have to connect again.
                }
                return port is not null;
            },
            "pgpool keeps a connection"
        );
        return Lab.Instances.Single(server => $"{server.RealPort}" == port).Number;
    }

    async Task DetachAsync(int number)
    {
        await UsePcpAsync(async connection =>
        {
            if ((await connection.ReadBackendsAsync(Cancellation))[number - 1].IsAttached)
                await connection.RequestAsync(PcpRequest.Detach, number - 1, Cancellation);
        });
        await Eventually.Holds(async () => !(await ReadAttachedAsync())[number - 1], "the backend is detached");
    }

    async Task<List<bool>> ReadAttachedAsync()
    {
        PcpBackend[] backends = [];
        await UsePcpAsync(async connection => backends = await connection.ReadBackendsAsync(Cancellation));
        return [.. backends.Select(backend => backend.IsAttached)];
    }

    /// <summary>Repeats a session until it is complete: pgpool restarts its pcp process after each change.</summary>
    Task UsePcpAsync(Func<PcpConnection, Task> use) =>
        Eventually.Holds(
            async () =>
            {
                using var socket = new Socket(SocketType.Stream, ProtocolType.Tcp);
                try
                {
                    await socket.ConnectAsync(IPAddress.Loopback, _pgpool!.PcpPort, Cancellation);
                    using var connection = new PcpConnection(socket);
                    await connection.LogInAsync(PgpoolServer.PcpUser, Lab.Password, Cancellation);
                    await use(connection);
                    return true;
                }
                catch (Exception e) when (e is IOException or SocketException or ManagerClientException)
                {
                    TestContext.Current.TestOutputHelper?.WriteLine($"pcp: {e.Message}");
                    return false;
                }
            },
            "pgpool completes a pcp session"
        );

    sealed class UnreadyPgpool : IPodDiscovery, IManagerReportFeed
    {
        public KubernetesConnection? Connection => null;

        public EquatableArray<ManagerReport> GetReports(string cluster) => [];

        public void RequestQuorum(string cluster, DateTimeOffset since, CancellationToken stop) { }

        public PodName? FindPod(string cluster, InstanceId instance) => null;

        public EquatableArray<PgpoolAddress> FindPgpools(string cluster) => [new("127.0.0.1", 5432) { Pod = "pool" }];
    }
}
