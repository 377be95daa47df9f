using System.Text;
using Primacy.Analysis;
using Primacy.Monitoring;
using Primacy.Muting;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Web;

/// <summary>Tests that pages stay below 100 KB, so that they load quickly on a phone.</summary>
public sealed class PageSizeTests
{
    const int BytesMax = 100_000;

    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("c", 0)]
    [InlineData("c", 2000)]
    [InlineData("a-name-that-is-as-long-as-the-name-of-a-cluster-may-be-and-", 0)]
    [InlineData("a-name-that-is-as-long-as-the-name-of-a-cluster-may-be-and-", 100)]
    public async Task Overview_2000Clusters_StaysSmall(string name, int split)
    {
        await using var server = await WebServer.Start();
        ManyClusters.Fill(server, 2000, name[..Math.Min(58, name.Length)]);
        var broken = Proofs.Split(at: Now);
        foreach (var cluster in server.Watched.Take(split))
            server.Feed.Publish(broken with { Cluster = cluster.Name });

        var bytes = await BytesOf(server, "/");
        TestContext.Current.TestOutputHelper!.WriteLine($"{bytes} bytes");
        Assert.InRange(bytes, 1000, BytesMax);
    }

    [Fact]
    public async Task Overview_ManyUnhealthyClusters_CountsHiddenOnes()
    {
        await using var server = await WebServer.Start();
        ManyClusters.Fill(server, 100);
        var broken = Proofs.Split(at: Now);
        foreach (var cluster in server.Watched)
            server.Feed.Publish(broken with { Cluster = cluster.Name });

        var html = await server.Client.GetStringAsync("/", Cancellation);
        Assert.Equal(32, html.Split("<article").Length - 1);
        Assert.Contains("68 more unhealthy clusters are not shown", html, StringComparison.Ordinal);
        Assert.Contains("100 of 100 clusters not healthy", html, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Overview_SplitAmongManyOutages_ComesFirstWithItsButton()
    {
        await using var server = await WebServer.Start();
        ManyClusters.Fill(server, 29);
        var refused = Snapshots.Failed(ProbeFailure.Refused);
        foreach (var cluster in server.Watched)
            server.Feed.Publish(
                Snapshots.From(
                    cluster.Name,
                    Now,
                    ("db1", refused),
                    ("db2", Snapshots.Answered(Snapshots.Standby("db1") with { Upstream = null }))
                )
            );
        Assert.Equal(Severity.Critical, server.Feed.Newest["cluster-0000"].Assessment.Headline.Severity);
        server.Feed.Publish(Proofs.Split("cluster-0028", Now));

        var first = (await server.Client.GetStringAsync("/", Cancellation)).Split("<article")[1];

        Assert.StartsWith(" id=\"cluster-0028\"", first, StringComparison.Ordinal);
        Assert.Contains(">Fence db1</a>", first, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Overview_Paged_ShowsEveryHealthyClusterOnce()
    {
        await using var server = await WebServer.Start();
        ManyClusters.Fill(server, 2000, "a-name-that-is-as-long-as-the-name-of-a-cluster-may-be-and");
        var seen = new List<string>();
        var next = "/";
        for (var pages = 0; next is not null && pages < 50; pages++)
        {
            var html = await server.Client.GetStringAsync(next, Cancellation);
            seen.AddRange(
                server.Watched.Select(one => one.Name).Where(one => html.Contains($"<li data-piece=\"{one}\">"))
            );
            next = html.Contains("rel=\"next\"") ? $"/?page={pages + 2}" : null;
        }

        Assert.Equal(server.Watched.Select(one => one.Name).Order(), seen.Order());
    }

    [Theory]
    [InlineData(3)]
    [InlineData(60)]
    [InlineData(400)]
    public async Task ClusterPage_ManyInstances_StaysSmall(int instances)
    {
        await using var server = await WebServer.Start(null, "orders");
        (string, ServerState)[] members =
        [
            .. Enumerable
                .Range(0, instances)
                .Select(i =>
                    (
                        $"instance-with-a-long-name-{i}.database.example.org",
                        i % 20 == 0
                            ? Snapshots.Primary((uint)(i + 1), $"0/{0x3000000 + i:X}")
                            : Snapshots.Standby($"instance-with-a-long-name-{i / 20 * 20}.database.example.org")
                    )
                ),
        ];
        var snapshot = Snapshots.Of("orders", Now, members);
        server.Feed.Publish(snapshot);
        server.Roles =
        [
            .. Enumerable
                .Range(0, 2000)
                .Select(i =>
                    ClusterRoles.FromView(snapshot.View) with
                    {
                        At = Now.AddSeconds(-20_000 + 10 * i),
                        Members =
                        [
                            .. snapshot.View.Members.Select(member => new InstanceRole(
                                member.Id,
                                i % 2 == 0 ? ObservedRole.Unreachable : ObservedRole.Standby,
                                new TimelineId((uint)(i / 100 + 1))
                            )),
                        ],
                    }
                ),
        ];

        var bytes = await BytesOf(server, "/clusters/orders");
        TestContext.Current.TestOutputHelper!.WriteLine($"{bytes} bytes");
        Assert.InRange(bytes, 1000, BytesMax);
    }

    [Fact]
    public async Task SilencesPage_ManyWindows_StaysSmall()
    {
        await using var server = await WebServer.Start();
        server.Access = WebServer.Tokens;
        ManyClusters.Fill(server, 2000, "a-name-that-is-as-long-as-the-name-of-a-cluster-may-be-and");
        var actor = new Actor("anna", "bearer", "::1");
        foreach (var cluster in server.Watched.Take(300))
        {
            server.Acts.ScheduleMaintenance(
                new MaintenanceWindow
                {
                    Id = cluster.Name,
                    Cluster = cluster.Name,
                    From = Now,
                    Until = Now.AddHours(1),
                    By = "anna",
                    Reason = new string('r', 1000),
                },
                actor
            );
        }

        var (_, text, answer) = await server.Send(
            HttpMethod.Get,
            "/silences",
            null,
            $"Authorization: Bearer {WebServer.Token}"
        );
        answer.Dispose();
        TestContext.Current.TestOutputHelper!.WriteLine($"{Encoding.UTF8.GetByteCount(text)} bytes");
        Assert.InRange(Encoding.UTF8.GetByteCount(text), 1000, BytesMax);
        Assert.Contains("more are not shown", text, StringComparison.Ordinal);
    }

    static async Task<int> BytesOf(WebServer server, string path) =>
        (await server.Client.GetByteArrayAsync(path, Cancellation)).Length;
}
