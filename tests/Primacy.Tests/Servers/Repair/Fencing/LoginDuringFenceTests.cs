using System.Buffers.Binary;
using System.Net.Sockets;
using System.Text;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>Logins that begin before the reload of a fence, and that complete soon after it.</summary>
[Collection(nameof(Alone))]
public sealed class LoginDuringFenceTests
{
    const string Setting = "default_transaction_read_only";

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    /// <summary>PgBouncer 1.26 repeats a reported change on all later servers of the same client.</summary>
    [Theory]
    [MemberData(nameof(PostgresVersions.Newest), MemberType = typeof(PostgresVersions))]
    public async Task Fence_PoolReplacesEachEndedSession_NoSessionReportsAChange(int? major)
    {
        await using var server = await InitializedServer.StartAsync(major);
        if (!server.HasSettingsFence)
            return;

        // On a busy machine, a login can take longer than the 0.1 s for which the fence looks for it.
        await Eventually.Holds(() => ReportsNoChangeAsync(server), "no session reports a change");
    }

    static async Task<bool> ReportsNoChangeAsync(InitializedServer server)
    {
        using var first = await PooledSession.ConnectAsync(server);
        using var second = await PooledSession.ConnectAsync(server);
        // The postmaster accepts connections in order, so this login shows that it has forked the other two.
        using var open = await PooledSession.ConnectAsync(server);
        Assert.True(await open.LogInAsync());

        var fencing = server.FenceAsync();
        await open.UseAfterAsync(fencing);
        foreach (var replacement in new[] { first, second })
        {
            // After a failed login, PgBouncer would not connect for 15 s, not even to the new primary.
            Assert.True(await replacement.LogInAsync());
            await replacement.UseAfterAsync(fencing);
        }
        await fencing;

        Assert.False(await server.SucceedsAsync("INSERT INTO sold VALUES (1)"));
        await server.LiftAsync();
        return Array.TrueForAll([open, first, second], session => session.Reported is ["off"]);
    }

    /// <summary>A client that can pause between its connection and its login, which Npgsql cannot.</summary>
    sealed class PooledSession(Socket socket) : IDisposable
    {
        readonly NetworkStream _stream = new(socket, ownsSocket: true);

        /// <summary>The values of the setting in all ParameterStatus messages.</summary>
        public List<string> Reported { get; } = [];

        public static async Task<PooledSession> ConnectAsync(InitializedServer server)
        {
            var path = Path.Combine(server.Fixture.Loser.SocketDirectory, $".s.PGSQL.{server.Fixture.Loser.RealPort}");
            var socket = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
            await socket.ConnectAsync(new UnixDomainSocketEndPoint(path), Cancellation);
            return new(socket);
        }

        public async Task<bool> LogInAsync()
        {
            await SendAsync([], "\0\u0003\0\0user\0shop\0database\0later\0\0");
            return await ReadUntilReadyAsync();
        }

        /// <summary>Runs a statement after the fence, unless the server ends the session earlier.</summary>
        public async Task UseAfterAsync(Task fencing)
        {
            var reading = ReadUntilReadyAsync();
            if (await Task.WhenAny(reading, fencing) != reading)
                await SendAsync([(byte)'Q'], "SELECT\0");
            await reading;
        }

        public void Dispose() => _stream.Dispose();

        async Task SendAsync(byte[] type, string body)
        {
            byte[] message = [.. type, 0, 0, 0, 0, .. Encoding.ASCII.GetBytes(body)];
            BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(type.Length), message.Length - type.Length);
            await _stream.WriteAsync(message, Cancellation);
        }

        /// <summary>Returns false if the server ends the session.</summary>
        async Task<bool> ReadUntilReadyAsync()
        {
            var header = new byte[5];
            do
            {
                await _stream.ReadExactlyAsync(header, Cancellation);
                var body = new byte[BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1)) - 4];
                await _stream.ReadExactlyAsync(body, Cancellation);
                if (header[0] == 'S' && Encoding.ASCII.GetString(body).Split('\0') is [Setting, var value, ..])
                    Reported.Add(value);
            } while ((char)header[0] is not ('Z' or 'E'));
            return header[0] == 'Z';
        }
    }
}
