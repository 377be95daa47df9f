using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Primacy.Postgres;
using Xunit;

namespace Primacy.Tests.Postgres;

/// <summary>The addresses of servers while DNS fails. No connection is opened.</summary>
public sealed class KnownAddressesTests
{
    readonly ConcurrentDictionary<string, Task<IPAddress[]>> _dns = new();
    readonly FakeTimeProvider _time = new();

    KnownAddresses Known => field ??= new(host => _dns[host], _time);

    [Fact]
    public async Task Resolver_Fails_LastAddressIsUsedUntilItAnswers()
    {
        await AnswerAsync("db1.example", "192.0.2.1");
        Fail("db1.example", SocketError.TryAgain);

        Assert.Equal("192.0.2.1", await ResolveAsync("db1.example"));
        Assert.StartsWith("DNS fails for db1.example", Known.FindFailure("db1.example"), StringComparison.Ordinal);

        await AnswerAsync("db1.example", "192.0.2.9");
        Assert.Null(Known.FindFailure("db1.example"));
    }

    [Fact]
    public async Task Resolver_Hangs_LastAddressIsUsed_AndItsLateAnswerReplacesThat()
    {
        await AnswerAsync("db1.example", "192.0.2.1");
        var late = new TaskCompletionSource<IPAddress[]>();
        _dns["db1.example"] = late.Task;

        var resolving = ResolveAsync("db1.example");
        _time.Advance(KnownAddresses.WaitMax);
        Assert.Equal("192.0.2.1", await resolving);

        late.SetResult([IPAddress.Parse("192.0.2.9")]);
        await Eventually.Holds(() => Known.FindFailure("db1.example") is null, "the answer has arrived");
        Fail("db1.example", SocketError.TryAgain);
        Assert.Equal("192.0.2.9", await ResolveAsync("db1.example"));
    }

    [Theory]
    [InlineData("example", true, "192.0.2.1")]
    [InlineData("example", false, null)]
    [InlineData("db.shop.svc.cluster.local", true, null)]
    public async Task NoSuchName_IsAnAnswer_UnlessTheWholeDomainOfHostsIsGone(string domain, bool isAll, string? used)
    {
        await AnswerAsync($"db1.{domain}", "192.0.2.1");
        await AnswerAsync($"db2.{domain}", "192.0.2.2");
        await AnswerAsync("db1.elsewhere", "192.0.2.3");
        Fail($"db1.{domain}", SocketError.HostNotFound);
        if (isAll)
            Fail($"db2.{domain}", SocketError.HostNotFound);

        Assert.Equal(used, await ResolveAsync($"db1.{domain}"));
        Fail($"db1.{domain}", SocketError.TryAgain);
        Assert.Equal(used, await ResolveAsync($"db1.{domain}"));
    }

    [Fact]
    public async Task Domain_IsGoneForADay_ItsAddressesAreForgotten()
    {
        await AnswerAsync("db1.example", "192.0.2.1");
        await AnswerAsync("db2.example", "192.0.2.2");
        Fail("db1.example", SocketError.HostNotFound);
        Fail("db2.example", SocketError.HostNotFound);
        Assert.Equal("192.0.2.1", await ResolveAsync("db1.example"));

        _time.Advance(TimeSpan.FromHours(23));
        Assert.Equal("192.0.2.1", await ResolveAsync("db1.example"));
        _time.Advance(TimeSpan.FromHours(1));
        Assert.Null(await ResolveAsync("db1.example"));
    }

    [Fact]
    public async Task Address_ToWhichAnotherServerHasMoved_IsNotUsed()
    {
        await AnswerAsync("db-0.db", "192.0.2.1");
        await AnswerAsync("db-1.db", "192.0.2.2");
        await AnswerAsync("db-1.db", "192.0.2.1");
        Fail("db-0.db", SocketError.TryAgain);

        Assert.Null(await ResolveAsync("db-0.db"));
    }

    [Fact]
    public void Failure_OfALookup_NamesDns() =>
        Assert.StartsWith(
            "the DNS lookup of its name failed",
            ConnectionErrors.Describe(new SocketException((int)SocketError.TryAgain)),
            StringComparison.Ordinal
        );

    async Task AnswerAsync(string host, string address)
    {
        _dns[host] = Task.FromResult<IPAddress[]>([IPAddress.Parse(address)]);
        Assert.Equal(address, await ResolveAsync(host));
    }

    void Fail(string host, SocketError error) =>
        _dns[host] = Task.FromException<IPAddress[]>(new SocketException((int)error));

    async Task<string?> ResolveAsync(string host)
    {
        try
        {
            return $"{Assert.Single((await Known.ResolveAsync(host, TestContext.Current.CancellationToken)).Addresses)}";
        }
        catch (SocketException)
        {
            return null;
        }
    }
}
