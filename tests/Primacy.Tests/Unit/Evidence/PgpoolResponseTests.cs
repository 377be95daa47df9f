using System.Buffers.Binary;
using System.Text;
using Primacy.Evidence;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Tests.Postgres;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Evidence;

/// <summary>Responses to SHOW POOL_NODES that the installed pgpool does not return.</summary>
public sealed class PgpoolResponseTests
{
    static readonly string[] Columns40 = ["node_id", "hostname", "port", "status", "lb_weight", "role", "select_cnt"];

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task Report_ReadsColumnsByName()
    {
        var report = await ReadReportAsync(async session =>
        {
            await session.SendAsync('T', RowDescription(Columns40));
            await session.SendAsync('D', Row("0", "db1", "5432", "up", "0.5", "primary", "7"));
            await session.SendAsync('D', Row("1", "db2", "5432", "down", "0.5", "standby", "0"));
            await session.SendAsync('D', Row("2", "/tmp", "5433", "waiting", "0.5", "standby", null));
            await session.SendAsync('C', "SELECT 3\0"u8);
            await session.SendAsync('Z', "I"u8);
        });

        Assert.Equal(
            [
                new ReportedMember("node 0", "db1", 5432, ServerRole.Primary, "primary, up"),
                new ReportedMember("node 1", "db2", 5432, null, "standby, down")
                {
                    AttachCommand = "pcp_attach_node -h 127.0.0.1 -p PCP_PORT -U PCP_USER -n 1",
                },
                new ReportedMember("node 2", "/tmp", 5433, ServerRole.Standby, "standby, waiting"),
            ],
            report.Members
        );
    }

    [Fact]
    public async Task Report_TooManyRows_ReturnsError()
    {
        var report = await ReadReportAsync(async session =>
        {
            await session.SendAsync('T', RowDescription(Columns40));
            while (true)
                await session.SendAsync('D', Row("0", "db1", "5432", "up", "0.5", "primary", "7"));
        });

        Assert.Contains("more than 10000 rows", report.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(int.MaxValue)]
    [InlineData(-1)]
    [InlineData(0)]
    public async Task Report_InvalidMessageLength_ReturnsError(int length)
    {
        var report = await ReadReportAsync(async session =>
        {
            var header = new byte[5];
            header[0] = (byte)'T';
            BinaryPrimitives.WriteInt32BigEndian(header.AsSpan(1), length);
            await session.WriteAsync(header);
            await session.StaySilentAsync();
        });

        Assert.Contains("it announces a message of", report.Error, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData('T', new byte[] { 0, 9, (byte)'x' }, "its description of a result is malformed")]
    [InlineData('T', new byte[] { }, "its description of a result is malformed")]
    [InlineData('D', new byte[] { 0, 3, 0, 0, 0, 200 }, "it returns a row with other columns than requested")]
    public async Task Report_TruncatedMessage_ReturnsError(char type, byte[] body, string error)
    {
        var report = await ReadReportAsync(session => session.SendAsync(type, body));

        Assert.Equal($"cannot be queried: {error}", report.Error);
    }

    [Fact]
    public async Task Report_NoResponse_TimesOutWithoutSecondConnection()
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.AcceptClientAsync();
            await session.StaySilentAsync();
        });
        var settings = ProbeExtensions.Settings(server.Port);
        await using var client = new PgpoolClient(settings, ProbeExtensions.ShortTimeout, TimeProvider.System);

        var report = await client.GetReportAsync(Cancellation);

        Assert.Equal("cannot be queried: no response within 0.4 s", report.Error);
        Assert.False(report.AcceptsNoClients);
        Assert.Equal(0, server.CancelRequests);
        await Eventually.Holds(() => server.Open == 0, "the connection is closed");
    }

    [Fact]
    public async Task Report_ConnectionClosed_ReconnectsImmediately()
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.AcceptClientAsync();
            await session.ReceiveMessageAsync();
            await session.SendAsync('T', RowDescription(Columns40));
            await session.SendAsync('D', Row("0", "db1", "5432", "up", "0.5", "primary", "7"));
            await session.SendAsync('Z', "I"u8);
        });
        await using var client = new PgpoolClient(
            ProbeExtensions.Settings(server.Port),
            ProbeExtensions.GenerousTimeout,
            TimeProvider.System
        );

        Assert.Null((await client.GetReportAsync(Cancellation)).Error);
        await Eventually.Holds(() => server.Open == 0, "the connection is closed");
        Assert.Null((await client.GetReportAsync(Cancellation)).Error);
    }

    static async Task<ManagerReport> ReadReportAsync(Func<FakePostgresSession, Task> response)
    {
        await using var server = FakePostgresServer.Start(async session =>
        {
            await session.AcceptClientAsync();
            await session.ReceiveMessageAsync();
            await response(session);
        });
        await using var client = new PgpoolClient(
            ProbeExtensions.Settings(server.Port),
            ProbeExtensions.GenerousTimeout,
            TimeProvider.System
        );
        return await client.GetReportAsync(Cancellation);
    }

    static byte[] RowDescription(string[] columns)
    {
        var body = new List<byte> { 0, (byte)columns.Length };
        foreach (var column in columns)
            body.AddRange([.. Encoding.UTF8.GetBytes(column), 0, .. new byte[18]]);
        return [.. body];
    }

    static byte[] Row(params string?[] values)
    {
        var body = new List<byte> { 0, (byte)values.Length };
        foreach (var value in values)
        {
            var bytes = Encoding.UTF8.GetBytes(value ?? "");
            var length = new byte[sizeof(int)];
            BinaryPrimitives.WriteInt32BigEndian(length, value is null ? -1 : bytes.Length);
            body.AddRange([.. length, .. bytes]);
        }
        return [.. body];
    }
}
