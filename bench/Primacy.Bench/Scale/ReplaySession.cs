using System.Buffers;
using System.Buffers.Binary;
using System.Collections.Concurrent;
using System.Net;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Primacy.Postgres;

namespace Primacy.Bench.Scale;

/// <summary>A connection to a <see cref="ReplayServer"/>. Its login costs the client as much as a real one.</summary>
internal sealed class ReplaySession(ReplayServer server, Socket socket)
{
    public const string Password = "replay";

    const int Iterations = 4096;

    /// <summary>The fields of a RowDescription behind a column's name, which probes do not read.</summary>
    const int ColumnDetailBytes = 18;

    static readonly ConcurrentDictionary<IPAddress, byte[]> ServerKeys = [];
    static readonly byte[] Ready = Message('Z', "I"u8);

    IPAddress Address { get; } = ((IPEndPoint)socket.LocalEndPoint!).Address;

    /// <summary>Stores the password of the cluster at an address. Each has its own salt, as real ones do.</summary>
    public static void SetPassword(IPAddress address) =>
        ServerKeys[address] = HMACSHA256.HashData(
            Rfc2898DeriveBytes.Pbkdf2(Password, address.GetAddressBytes(), Iterations, HashAlgorithmName.SHA256, 32),
            "Server Key"u8
        );

    public async Task RunAsync()
    {
        // Messages have the same frame in both directions.
        await using var client = new PostgresConnection(socket, TimeProvider.System);
        var startup = new byte[1024];
        await socket.ReceiveAsync(startup.AsMemory());
        var isReplication = startup.AsSpan().IndexOf("\0replication\0"u8) >= 0;
        await LogInAsync(client);
        var rowsByStatement = new Dictionary<string, byte[]>();
        while (await client.ReadMessageAsync() is var type and not 'X')
        {
            var texts = type is 'P' or 'B' or 'Q' ? TextOf(client).Split('\0', 3) : [];
            if (type is 'P' or 'Q')
            {
                var result = await server.GetResultAsync(type is 'P' ? texts[1] : texts[0], isReplication);
                client.Output.Write(Describe(result));
                rowsByStatement[type is 'P' ? texts[0] : ""] = [.. result.Rows.SelectMany(Row)];
            }
            if (type is 'B' or 'Q')
                client.Output.Write(rowsByStatement[type is 'B' ? texts[1] : ""]);
            if (type is 'S' or 'Q')
                await RespondAsync(client, Ready);
        }
    }

    /// <summary>The server's part of SCRAM, without checking the client's proof.</summary>
    async Task LogInAsync(PostgresConnection client)
    {
        await RespondAsync(client, Request(10, "SCRAM-SHA-256\0\0"));
        await client.ReadMessageAsync();
        var nonce = TextOf(client).Split(",r=")[1];
        var challenge = $"r={nonce}+,s={Convert.ToBase64String(Address.GetAddressBytes())},i={Iterations}";
        await RespondAsync(client, Request(11, challenge));
        await client.ReadMessageAsync();
        var transcript = $"n=,r={nonce},{challenge},{TextOf(client).Split(",p=")[0]}";
        var signature = Convert.ToBase64String(
            HMACSHA256.HashData(ServerKeys[Address], Encoding.UTF8.GetBytes(transcript))
        );
        await RespondAsync(client, [.. Request(12, $"v={signature}"), .. Request(0, ""), .. Ready]);
    }

    async Task RespondAsync(PostgresConnection client, byte[] messages)
    {
        await Task.Delay(server.Delay, TimeProvider.System);
        client.Output.Write(messages);
        await client.SendAsync();
    }

    byte[] Row(string?[] values) =>
        Message('D', [0, (byte)values.Length, .. values.Select(WithOwnAddress).SelectMany(Value)]);

    /// <summary>A server that reports another address than the one that was reached looks like a proxy.</summary>
    string? WithOwnAddress(string? value) =>
        value == server.Original.Host ? $"{Address}"
        : value == $"{server.Original.Port}" ? $"{server.Port}"
        : value;

    static byte[] Value(string? text) =>
        text is null
            ? Int32(MessageFraming.NullLength)
            : [.. Int32(Encoding.UTF8.GetByteCount(text)), .. Encoding.UTF8.GetBytes(text)];

    static byte[] Describe(QueryResult result) =>
        Message(
            'T',
            [
                0,
                (byte)result.Columns.Length,
                .. result.Columns.SelectMany(name =>
                    Encoding.UTF8.GetBytes(name + new string('\0', 1 + ColumnDetailBytes))
                ),
            ]
        );

    static byte[] Request(int code, string data) => Message('R', [.. Int32(code), .. Encoding.UTF8.GetBytes(data)]);

    static byte[] Message(char type, ReadOnlySpan<byte> body) =>
        [(byte)type, .. Int32(sizeof(int) + body.Length), .. body];

    static byte[] Int32(int value)
    {
        var bytes = new byte[sizeof(int)];
        BinaryPrimitives.WriteInt32BigEndian(bytes, value);
        return bytes;
    }

    static string TextOf(PostgresConnection client) => Encoding.UTF8.GetString(client.Message.Span);
}
