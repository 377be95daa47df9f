using System.Text;
using Microsoft.Extensions.Time.Testing;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Monitoring;

public sealed class ProbeUnexpectedServerTests
{
    static readonly SslMode[] Modes = [SslMode.Disable, SslMode.Prefer, SslMode.Require];

    public static TheoryData<string, string> Greetings { get; } =
        new(
            from text in new[]
            {
                "SSH-2.0-OpenSSH_9.2\r\n",
                "220 mail.example.org ESMTP\r\n",
                "\u0001\u0002\u0003\u0004garbage",
            }
            from mode in Modes
            select (text, mode.ToString())
        );

    [Theory]
    [MemberData(nameof(Greetings))]
    public async Task Probe_GreetingOfOtherProtocol_ReturnsNotPostgres(string text, string mode)
    {
        var ssl = Enum.Parse<SslMode>(mode);
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.WriteAsync(Encoding.Latin1.GetBytes(text));
            await session.StaySilentAsync();
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout, ssl);

        Assert.Equal(ProbeFailure.NotPostgres, (await probe.ObserveFailureAsync()).Failure);
    }

    [Theory]
    [InlineData(SslMode.Disable)]
    [InlineData(SslMode.Prefer)]
    [InlineData(SslMode.Require)]
    internal async Task Probe_WebServer_ReturnsNotPostgres(SslMode ssl)
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveLineAsync();
            await session.WriteAsync("HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n"u8.ToArray());
        });
        var time = new FakeTimeProvider();
        await using var probe = ProbeExtensions.Of(
            ProbeExtensions.Settings(server.Port) with
            {
                SslMode = ssl,
            },
            time: time
        );

        var failing = probe.ObserveFailureAsync();
        await Eventually.Holds(() => server.Accepted == 1, "the probe has connected");
        time.Advance(ProbeExtensions.GenerousTimeout * 0.95);
        var failure = await failing;

        Assert.Equal(ProbeFailure.NotPostgres, failure.Failure);
        Assert.Equal("it responds with \"HTTP/1.1 400 Bad Request\"", failure.Detail);
    }

    /// <summary>With reserved_connections, pgpool sends this before it reads the request for TLS.</summary>
    [Fact]
    public async Task Probe_ErrorInPlaceOfTls_QuotesOnlyItsMessage()
    {
        var fields = "SFATAL\0C53300\0MSorry, too many clients already\0Fprotocol/child.c\0L280\0\0"u8.ToArray();
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.WriteAsync((byte[])[(byte)'E', 0, 0, 0, (byte)(fields.Length + 4), .. fields]);
            await session.ReceiveLineAsync();
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout, SslMode.Prefer);

        var failure = await probe.ObserveFailureAsync();

        Assert.Equal(ProbeFailure.ServerError, failure.Failure);
        Assert.Equal("it rejects the connection with \"Sorry, too many clients already\"", failure.Detail);
    }

    [Theory]
    [InlineData(SslMode.Disable)]
    [InlineData(SslMode.Prefer)]
    [InlineData(SslMode.Require)]
    internal async Task Probe_ClosedWithoutResponse_ReturnsDisconnected(SslMode ssl)
    {
        await using var server = FakePostgresServer.Start(_ => Task.CompletedTask);
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout, ssl);

        Assert.Equal(ProbeFailure.Disconnected, (await probe.ObserveFailureAsync()).Failure);
    }

    [Fact]
    public async Task Probe_ClosedDuringQuery_ReturnsDisconnected()
    {
        await using var server = FakePostgresServer.Start(session => session.ReceiveQueryAsync());
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);

        Assert.Equal(ProbeFailure.Disconnected, (await probe.ObserveFailureAsync()).Failure);
    }

    [Fact]
    public async Task Probe_UnexpectedMessage_ReturnsProtocolFailure()
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.ReceiveQueryAsync();
            await session.SendAsync('R', [0, 0, 0, 0]);
            await session.StaySilentAsync();
        });
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);

        Assert.Equal(ProbeFailure.Protocol, (await probe.ObserveFailureAsync()).Failure);
    }

    [Theory]
    [InlineData("57P03", "the database system is starting up", nameof(ProbeFailure.StartingUp))]
    [InlineData("57P03", "the database system is shutting down", nameof(ProbeFailure.ShuttingDown))]
    [InlineData("53300", "sorry, too many clients already", nameof(ProbeFailure.TooManyClients))]
    [InlineData("28P01", "password authentication failed for user \"primacy\"", nameof(ProbeFailure.Authentication))]
    [InlineData("3D000", "database \"postgres\" does not exist", nameof(ProbeFailure.DatabaseMissing))]
    public async Task Probe_ConnectionRejected_ReturnsServerMessage(string sqlState, string text, string expected)
    {
        await using var server = FakePostgresServer.Start(session => session.RefuseAsync(sqlState, text));
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);

        var failure = await probe.ObserveFailureAsync();

        Assert.Equal(expected, failure.Failure.ToString());
        Assert.Equal(text, failure.Detail);
    }

    /// <summary>The response of PgBouncer 1.18 to a connection with a setting that it does not pass on.</summary>
    [Fact]
    public async Task Probe_PgBouncer_IsRecognized()
    {
        const string Message = "unsupported startup parameter: search_path";
        await using var server = FakePostgresServer.Start(session => session.RefuseAsync("08P01", Message));
        await using var probe = ProbeExtensions.Of(server, ProbeExtensions.GenerousTimeout);

        var failure = await probe.ObserveFailureAsync();

        Assert.Equal(ProbeFailure.NotPostgres, failure.Failure);
        Assert.Equal(
            $"{Message}; this is a connection pooler such as PgBouncer: declare the servers behind it",
            failure.Detail
        );
    }
}
