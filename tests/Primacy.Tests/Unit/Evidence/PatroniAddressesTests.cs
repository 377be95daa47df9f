using Primacy.Evidence;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>The addresses that are derived from Patroni's list of members. No request is sent.</summary>
public sealed class PatroniAddressesTests
{
    [Theory]
    [InlineData("http", "b", "db2", "http://db2:8009/patroni", "http://db2:8009/")]
    [InlineData("http", "other", "DB2", "https://db2:8008/patroni", "https://db2:8008/")]
    [InlineData("http", "b", "else.invalid", "http://user:pw@else.invalid:8008/x?y", "http://db2:8008/")]
    [InlineData("https", "b", "db2", "http://db2:8008/patroni", "https://db2:8008/")]
    [InlineData("http", "c", "db3", "http://db3:8008/patroni", null)]
    [InlineData("http", "a", "db1", "http://db1:8008/patroni", null)]
    [InlineData("http", "b", "db2", "/patroni", null)]
    [InlineData("http", "b", "db2", null, null)]
    public void Learn_AddsOnlyHostsOfDeclaredMembers(
        string scheme,
        string name,
        string host,
        string? api,
        string? added
    )
    {
        var addresses = Create($"{scheme}://db1:8008/");

        addresses.Learn(new([new(name, "replica", "running", host, 5432, ApiUrl: api)], Pause: false));

        Assert.Equal(added, addresses.All.Skip(1).SingleOrDefault()?.ToString());
    }

    [Fact]
    public void Leader_AtItsOwnAddressAndAtAProxy_IsOneServer()
    {
        var addresses = Create("http://proxy:8008/");
        var (proxy, own) = (Leader("proxy", "a"), Leader("db1", "a"));
        addresses.Learn(own.Cluster!);

        Assert.Equal([proxy], addresses.FindLeaders([proxy, own]));
        Assert.Equal(2, addresses.FindLeaders([proxy, own, Leader("db2", "b")]).Length);
        Assert.Equal("[b]", $"{addresses.FindSilent([proxy, own])}");
    }

    [Fact]
    public void Members_EachAnswersOnlyAtAProxy_AreNotSilent()
    {
        var addresses = Create("http://proxy1:8008/", "http://proxy2:8008/");
        addresses.Learn(Leader("db1", "a").Cluster!);

        Assert.Empty(addresses.FindSilent([Leader("proxy1", "a"), Leader("proxy2", "b")]));
    }

    static PatroniAddresses Create(params string[] urls) =>
        new([.. urls.Select(url => new Uri(url))], [new(new("a"), "db1", 5432), new(new("b"), "db2", 5432)]);

    static PatroniResponse Leader(string host, string name)
    {
        var url = $"http://{host}:8008/";
        var cluster = new PatroniClusterResponse([new(name, "leader", "running", host, 5432, ApiUrl: url)], false);
        return new(new(url), default, HoldsLeaderKey: true, cluster, null)
        {
            Status = new(false, false, $"start of {name}"),
        };
    }
}
