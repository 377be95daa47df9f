using Npgsql;
using Primacy.Evidence;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Lab;
using Primacy.Peers;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Tests.Evidence;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Repair.Fencing;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Repair;

/// <summary>Queries and fences beside a pgpool that is run as in Bitnami's chart.</summary>
public sealed class DiscoveredPgpoolTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    [Trait("Category", "Long")]
    public async Task Report_FirstBackendReturnsBeforeItIsDetached_ShowsThatPgpoolIsStuck()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        await using var lab = await StartLabAsync();
        await lab.StopAsync(1, Cancellation);
        await lab.PromoteAsync(2, Cancellation);
        await lab.RejoinAsync(1, primaryNumber: 2, Cancellation);
        await using var pgpool = await PgpoolServer.StartAsync(lab, Cancellation);
        await pgpool.RestartWithSlowHealthCheckAsync(Cancellation);
        await using var client = CreateClient(lab, pgpool);
        await UntilAsync(client, report => report is { Error: null, MissesBackend: false });

        await lab.KillAsync(1, Cancellation);
        await UntilAsync(client, report => report.MissesBackend);
        await lab.StartAsync(1, Cancellation);

        await UntilAsync(client, report => report is { IsStuck: true, AcceptsNoClients: true, Error: not null });
        await pgpool.RestartDiscardingAsync(Cancellation);
        await UntilAsync(client, report => report is { Error: null, MissesBackend: false, IsStuck: false });
    }

    [Fact]
    public async Task Report_BackendCannotBeConnected_ShowsThatPgpoolRefusesSessions()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        await using var lab = await StartLabAsync();
        await using var pgpool = await PgpoolServer.StartAsync(lab, Cancellation);
        await pgpool.RestartWithSlowHealthCheckAsync(Cancellation);
        await using var client = CreateClient(lab, pgpool);
        await UntilAsync(client, report => report is { Error: null, RefusesSessions: false });

        await lab.KillAsync(1, Cancellation);

        await UntilAsync(client, report => report is { RefusesSessions: true, IsStuck: false });
    }

    [Fact]
    public async Task SmartShutdown_OfAQueriedPgpool_Ends()
    {
        ManagerLabs.SkipIfMissing(PeerKind.Pgpool);
        await using var lab = await StartLabAsync();
        await using var pgpool = await PgpoolServer.StartAsync(lab, Cancellation);
        await using var client = CreateClient(lab, pgpool);
        await UntilAsync(client, report => report.Error is null);

        await pgpool.StopAsync("TERM");

        Assert.NotNull((await client.GetReportAsync(Cancellation)).Error);
    }

    [Theory]
    [InlineData("127.0.0.1", true)]
    [InlineData("127.0.0.9", false)]
    [Trait("Category", "Long")]
    public async Task Fence_SparesOnlySessionsOfPgpoolThatHaveNotWritten(string pgpool, bool isSpared)
    {
        await using var server = await InitializedServer.StartAsync();
        var cluster = server.Fixture.Configure(RepairOptions.Default).Clusters[0] with
        {
            RepairLogin = server.Login,
            Managers = new() { Pgpools = [server.Fixture.Settings] },
        };
        var fence = new SqlFence(new ServerLookup(() => [cluster], new PgpoolAt(pgpool)), TimeProvider.System);
        await server.AdministerAsync("ALTER ROLE shop PASSWORD 'shop'");
        await using var reader = await ConnectByTcpAsync(server, "BEGIN; TABLE sold");
        await using var writer = await ConnectByTcpAsync(server, "BEGIN; INSERT INTO sold VALUES (1)");

        Assert.IsType<FenceResult.Fenced>(await fence.FenceNowAsync(server.Target, () => null, Cancellation));

        Assert.False(await SucceedsAsync(writer, "SELECT"));
        Assert.Equal(isSpared, await SucceedsAsync(reader, "SELECT"));
        var commit = SucceedsAsync(reader, "INSERT INTO sold VALUES (2); COMMIT");
        await Eventually.Holds(
            async () =>
            {
                await fence.MaintainAsync(server.Target, () => null, Cancellation);
                return commit.IsCompleted;
            },
            "the commit has ended"
        );
        Assert.False(await commit);
    }

    static async Task<NpgsqlConnection> ConnectByTcpAsync(InitializedServer server, string sql)
    {
        var port = server.Fixture.Loser.RealPort;
        var client = new NpgsqlConnection(
            $"Host=127.0.0.1;Port={port};Username=shop;Password=shop;Database=later;Pooling=false"
        );
        await client.OpenAsync(Cancellation);
        await WalEvidenceLab.RunAsync(client, sql);
        return client;
    }

    static async Task<bool> SucceedsAsync(NpgsqlConnection client, string sql) =>
        await Record.ExceptionAsync(() => WalEvidenceLab.RunAsync(client, sql)) is null;

    static Task<LabCluster> StartLabAsync() =>
        LabCluster.StartAsync(
            new LabOptions { Name = $"pgpool-{Guid.NewGuid().ToString("N")[..12]}" },
            cancellationToken: Cancellation
        );

    static PgpoolClient CreateClient(LabCluster lab, PgpoolServer pgpool)
    {
        var login = ProbeExtensions.Settings(pgpool.Port) with
        {
            User = LabCluster.MonitorRole,
            Password = lab.Password,
        };
        return new(login, ManagerLabs.Timeout, TimeProvider.System) { IsInPod = true };
    }

    static Task UntilAsync(PgpoolClient client, Func<ManagerReport, bool> condition) =>
        Eventually.Holds(async () => condition(await client.GetReportAsync(Cancellation)), "pgpool has that state");

    sealed class PgpoolAt(string address) : IPodDiscovery
    {
        public KubernetesConnection? Connection => null;

        public PodName? FindPod(string cluster, InstanceId instance) => null;

        public EquatableArray<PgpoolAddress> FindPgpools(string cluster) => [new(address, 5432)];
    }
}
