using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Primacy.Evidence;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

/// <summary>Primacy's logins at a router that neither responds nor closes them.</summary>
public sealed class AbandonedLoginTests : IDisposable
{
    static readonly TimeSpan Timeout = TimeSpan.FromSeconds(4);

    readonly TcpListener _router = new(IPAddress.Loopback, 0);
    readonly FakeTimeProvider _time = new();
    readonly List<Socket> _held = [];

    public AbandonedLoginTests() => _router.Start();

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    ConnectionSettings Login =>
        ProbeExtensions.Settings(((IPEndPoint)_router.LocalEndpoint).Port) with
        {
            SslMode = SslMode.Disable,
        };

    public void Dispose()
    {
        _held.ForEach(socket => socket.Dispose());
        _router.Dispose();
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task Probe_AddressSendsNothing_LogsInAgainUnlessItIsPgpool(bool isPgpool)
    {
        var probe = CreateProbe(isPgpool ? AddressOrigin.Pgpool : AddressOrigin.Configured);

        Assert.True(await ConnectsAsync(probe, admits: false));

        Assert.Equal(!isPgpool, await ConnectsAsync(probe, admits: false));
    }

    [Fact]
    public async Task Probe_QueriesHang_LogsInAgainAfterAPause()
    {
        var probe = CreateProbe(AddressOrigin.Configured);
        Assert.True(await ConnectsAsync(probe));

        foreach (var seconds in (int[])[15, 15, 15])
        {
            _time.Advance(TimeSpan.FromSeconds(seconds - 1));
            Assert.False(await ConnectsAsync(probe));
            _time.Advance(TimeSpan.FromSeconds(1));
            Assert.True(await ConnectsAsync(probe));
        }
    }

    /// <summary>PgBouncer 1.25 and later send a notice to a client that has been queued for 5 seconds.</summary>
    [Fact]
    public async Task Probe_GetsANoticeAfterItsTimeout_WaitsUntilTheConnectionIsClosed()
    {
        var probe = CreateProbe(AddressOrigin.Configured);
        Assert.True(await ConnectsAsync(probe));

        await _held[0].SendAsync("N\0\0\0\u0005\0"u8.ToArray(), Cancellation);
        Assert.False(await ConnectsAsync(probe));

        _held[0].Dispose();
        await Eventually.Holds(() => ConnectsAsync(probe), "the probe logs in again");
    }

    [Fact]
    public async Task Collector_KeptSessionHangs_TriesOneLoginThatShowsTheOutage()
    {
        await using var collector = new PgpoolClient(Login, Timeout, _time);
        var first = collector.GetReportAsync(Cancellation);
        var kept = await AcceptAsync(admits: true);
        // EmptyQueryResponse and ReadyForQuery.
        await kept.SendAsync("I\0\0\0\u0004Z\0\0\0\u0005I"u8.ToArray(), Cancellation);
        await first;

        var query = collector.GetReportAsync(Cancellation);
        _time.Advance(Timeout);
        Assert.False((await query).AcceptsNoClients);
        var login = collector.GetReportAsync(Cancellation);
        Assert.False(login.IsCompleted);
        await AcceptAsync(admits: false);
        _time.Advance(Timeout);

        Assert.True((await login).AcceptsNoClients);
        Assert.True((await collector.GetReportAsync(Cancellation)).AcceptsNoClients);
        Assert.False(_router.Pending());
    }

    AddressProbe CreateProbe(AddressOrigin origin) => new(new(Login, origin), Timeout, _time, null);

    /// <param name="admits">True to complete the login, and to receive the first query.</param>
    async Task<Socket> AcceptAsync(bool admits)
    {
        var socket = await _router.AcceptSocketAsync(Cancellation);
        _held.Add(socket);
        await socket.ReceiveAsync(new byte[1024], Cancellation);
        if (admits)
        {
            // AuthenticationOk and ReadyForQuery.
            await socket.SendAsync("R\0\0\0\b\0\0\0\0Z\0\0\0\u0005I"u8.ToArray(), Cancellation);
            await socket.ReceiveAsync(new byte[1024], Cancellation);
        }
        return socket;
    }

    /// <summary>Lets the probe time out, and returns whether it has opened a connection for that.</summary>
    async Task<bool> ConnectsAsync(AddressProbe probe, bool admits = true)
    {
        var report = probe.AskAsync(Cancellation);
        var connects = !report.IsCompleted;
        if (connects)
        {
            await AcceptAsync(admits);
            _time.Advance(Timeout);
        }
        Assert.True(await report is { HasTimedOut: true, Error: not null }, $"{await report}");
        return connects;
    }
}
