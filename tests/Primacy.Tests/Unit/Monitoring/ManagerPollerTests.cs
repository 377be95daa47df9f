using System.Net;
using System.Net.Sockets;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>Managers are polled independently of one another.</summary>
public sealed class ManagerPollerTests
{
    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task PgpoolInAPod_DoesNotAnswer_GetsARestBeforeTheNextLogin()
    {
        using var pgpool = new TcpListener(IPAddress.Loopback, 0);
        pgpool.Start();
        var settings = ProbeExtensions.Settings(((IPEndPoint)pgpool.LocalEndpoint).Port);
        var time = new FakeTimeProvider();
        var started = time.GetUtcNow();
        await using var poller = new ManagerPoller(
            Cluster(new() { Pgpools = [settings], ReportFeed = new EmptyFeed() }),
            time
        );
        poller.Start();
        using var first = await pgpool.AcceptSocketAsync(TestContext.Current.CancellationToken);

        await Eventually.Holds(
            () =>
            {
                time.Advance(TimeSpan.FromSeconds(0.5));
                return pgpool.Pending();
            },
            "the next login"
        );

        Assert.InRange((time.GetUtcNow() - started).TotalSeconds, 13, double.MaxValue);
    }

    [Fact]
    public async Task Poll_NoManagers_ReturnsNoReports()
    {
        await using var poller = new ManagerPoller(Cluster(ManagerOptions.None), TimeProvider.System);
        poller.Start();

        Assert.Empty(poller.Latest);
        Assert.Empty(await poller.PollOnceAsync(Cancellation));
    }

    [Fact]
    public async Task Poll_OneManagerSilent_ReturnsTheOthers()
    {
        await using var silent = FakePostgresServer.Start(session => session.StaySilentAsync());
        await using var patroni = await PatroniAsync(_ => { });
        var managers = new ManagerOptions
        {
            Patroni = new PatroniOptions { Urls = [new Uri(patroni.Urls.Single())] },
            Pgpools = [ProbeExtensions.Settings(silent.Port)],
        };
        await using var poller = new ManagerPoller(Cluster(managers), new FakeTimeProvider());

        poller.Start();

        await Eventually.Holds(() => poller.Latest.Count == 1, "Patroni has answered");
        Assert.Equal("Patroni", poller.Latest[0].Manager);
    }

    [Fact]
    public async Task Poll_RepeatsAfterInterval()
    {
        var requests = 0;
        await using var patroni = await PatroniAsync(_ => Interlocked.Increment(ref requests));
        var options = new PatroniOptions { Urls = [new Uri(patroni.Urls.Single())] };
        var time = new FakeTimeProvider();
        await using var poller = new ManagerPoller(Cluster(new ManagerOptions { Patroni = options }), time);
        poller.Start();
        await Eventually.Holds(() => poller.Latest.Count == 1, "Patroni has answered");
        var first = poller.Latest[0].At;

        time.Advance(ManagerPoller.Interval);

        await Eventually.Holds(() => poller.Latest[0].At > first, "Patroni has answered again");
        Assert.Equal(2, Volatile.Read(ref requests));
    }

    [Fact]
    public async Task Poll_Repmgr_ReturnsReportOfEachMember()
    {
        var cluster = Cluster(new ManagerOptions { Repmgr = new RepmgrOptions("repmgr") });
        await using var poller = new ManagerPoller(cluster, TimeProvider.System);

        var reports = await poller.PollOnceAsync(Cancellation);

        Assert.Equal(["db1", "db2"], reports.Select(report => report.Source));
        Assert.All(reports, report => Assert.StartsWith("cannot be queried: ", report.Error, StringComparison.Ordinal));
    }

    /// <summary>Nothing listens at port 1.</summary>
    static ClusterOptions Cluster(ManagerOptions managers) =>
        new()
        {
            Name = "orders",
            Instances = [Member("db1"), Member("db2")],
            Managers = managers,
        };

    static InstanceOptions Member(string name) => new(new(new(name), "127.0.0.1", 1), ProbeExtensions.Settings(1));

    static async Task<WebApplication> PatroniAsync(Action<HttpContext> requests)
    {
        var builder = WebApplication.CreateSlimBuilder();
        builder.Logging.ClearProviders();
        var server = builder.Build();
        server.Urls.Add("http://127.0.0.1:0");
        server.MapGet("/leader", () => Results.Text("{}"));
        server.MapGet(
            "/cluster",
            context =>
            {
                requests(context);
                return context.Response.WriteAsync("""{"members":[{"name":"a","role":"leader"}]}""");
            }
        );
        await server.StartAsync(Cancellation);
        return server;
    }

    sealed class EmptyFeed : IManagerReportFeed
    {
        public EquatableArray<ManagerReport> GetReports(string cluster) => [];
    }
}
