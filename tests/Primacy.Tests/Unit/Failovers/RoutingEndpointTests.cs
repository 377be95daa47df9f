using System.Net;
using Microsoft.Extensions.Time.Testing;
using Primacy.Failovers;
using Primacy.Tests.Web;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Failovers;

public sealed class RoutingEndpointTests
{
    [Theory]
    [InlineData("GET", "orders/primary", 0, 200)]
    [InlineData("OPTIONS", "orders/primary", 0, 405)]
    [InlineData("OPTIONS", "orders/primary/db1", 0, 200)]
    [InlineData("HEAD", "orders/primary/db2", 0, 503)]
    [InlineData("GET", "orders/primary/db9", 0, 404)]
    [InlineData("GET", "stock/primary/db1?unknown=last", 0, 503)]
    [InlineData("GET", "orders/primary/db1", 60, 503)]
    [InlineData("GET", "orders/primary/db1?unknown=last", 60, 200)]
    [InlineData("GET", "orders/primary/db2?unknown=last", 60, 503)]
    [InlineData("GET", "orders/primary/db1?unknown=up", 0, 400)]
    [InlineData("GET", "orders/replica/db1", 0, 503)]
    [InlineData("GET", "orders/replica/db2?lag=1kB", 0, 200)]
    [InlineData("GET", "orders/replica/db2?lag=1023", 0, 503)]
    [InlineData("GET", "orders/replica/db2?lag=-1", 0, 400)]
    public async Task Check_ReturnsStatus(string method, string path, int ageSeconds, int status)
    {
        await using var server = await WebServer.Start(new FakeTimeProvider(Snapshots.Start.AddSeconds(ageSeconds)));
        var (snapshot, step) = Snapshots.After(
            ClusterState.Initial,
            "orders",
            Snapshots.Start,
            SupplementaryEvidence.None,
            ("db1", Snapshots.Answered(Snapshots.Primary(1, "0/3000548", "db2"))),
            ("db2", Snapshots.Answered(Snapshots.Standby("db1")))
        );
        server.Feed.Publish(snapshot with { Succession = PrimarySuccession.None.After(step).Next });

        using var request = new HttpRequestMessage(new(method), $"/clusters/{path}");
        using var response = await server.Client.SendAsync(request, TestContext.Current.CancellationToken);

        Assert.Equal((HttpStatusCode)status, response.StatusCode);
    }
}
