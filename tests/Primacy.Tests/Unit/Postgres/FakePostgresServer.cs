using System.Buffers.Binary;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Security.Authentication;
using System.Security.Cryptography.X509Certificates;
using System.Text;

namespace Primacy.Tests.Postgres;

/// <summary>
/// A server for behaviour that a real one cannot be made to show. It counts connections, queries and cancel requests.
/// </summary>
internal sealed class FakePostgresServer : IAsyncDisposable
{
    readonly TcpListener _listener = new(IPAddress.Loopback, 0);
    readonly CancellationTokenSource _closing = new();
    readonly Func<FakePostgresSession, Task> _script;
    readonly Task _accepting;
    int _accepted;
    int _open;
    int _queries;
    int _cancelRequests;

    FakePostgresServer(Func<FakePostgresSession, Task> script)
    {
        _script = script;
        _listener.Start();
        _accepting = AcceptAsync();
    }

    public int Port => ((IPEndPoint)_listener.LocalEndpoint).Port;

    public int Accepted => Volatile.Read(ref _accepted);

    public int Open => Volatile.Read(ref _open);

    /// <summary>Number of queries received on authenticated connections.</summary>
    public int Queries => Volatile.Read(ref _queries);

    public int CancelRequests => Volatile.Read(ref _cancelRequests);

    public CancellationToken Closing => _closing.Token;

    /// <summary>Starts a server that runs a script for each connection and then closes it.</summary>
    public static FakePostgresServer Start(Func<FakePostgresSession, Task> script) => new(script);

    public void CountQuery() => Interlocked.Increment(ref _queries);

    public void CountCancelRequest() => Interlocked.Increment(ref _cancelRequests);

    public async ValueTask DisposeAsync()
    {
        await _closing.CancelAsync();
        await _accepting;
        _listener.Stop();
        _closing.Dispose();
    }

    async Task AcceptAsync()
    {
        var connections = new List<Task>();
        try
        {
            while (true)
                connections.Add(ServeAsync(await _listener.AcceptTcpClientAsync(_closing.Token)));
        }
        catch (OperationCanceledException)
        {
            await Task.WhenAll(connections);
        }
    }

    async Task ServeAsync(TcpClient client)
    {
        Interlocked.Increment(ref _accepted);
        Interlocked.Increment(ref _open);
        try
        {
            using (client)
                await _script(new FakePostgresSession(this, client.GetStream()));
        }
        catch (Exception e) when (e is IOException or OperationCanceledException or AuthenticationException)
        {
            // The client has disconnected, or the test has ended.
        }
        finally
        {
            Interlocked.Decrement(ref _open);
        }
    }
}

/// <summary>
/// A connection to a <see cref="FakePostgresServer"/>. Messages follow
/// https://www.postgresql.org/docs/current/protocol-message-formats.html.
/// </summary>
internal sealed class FakePostgresSession(FakePostgresServer server, Stream stream)
{
    Stream _stream = stream;

    const int CancelRequest = (1234 << 16) | 5678;
    const int TlsRequest = (1234 << 16) | 5679;
    const int GssEncryptionRequest = (1234 << 16) | 5680;

    /// <summary>Sends nothing until the client disconnects.</summary>
    public async Task StaySilentAsync()
    {
        var buffer = new byte[256];
        while (await _stream.ReadAsync(buffer, server.Closing) > 0) { }
    }

    public async Task WriteAsync(ReadOnlyMemory<byte> bytes) => await _stream.WriteAsync(bytes, server.Closing);

    /// <summary>Waits for the end of a line, as servers of line-based protocols do.</summary>
    public async Task ReceiveLineAsync()
    {
        var character = new byte[1];
        do await _stream.ReadExactlyAsync(character, server.Closing);
        while (character[0] != '\n');
    }

    /// <summary>
    /// Reads the startup message. Requests for encryption are rejected, except for TLS if there is a certificate.
    /// </summary>
    public async Task ReceiveStartupAsync(X509Certificate2? certificate = null)
    {
        while (true)
        {
            var head = await ReadAsync(2 * sizeof(int));
            var length = BinaryPrimitives.ReadInt32BigEndian(head);
            var code = BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(sizeof(int)));
            await ReadAsync(length - head.Length);
            if (code is CancelRequest)
            {
                server.CountCancelRequest();
                throw new EndOfStreamException();
            }
            if (code is not (TlsRequest or GssEncryptionRequest))
                return;
            var acceptsTls = code is TlsRequest && certificate is { };
            await WriteAsync(acceptsTls ? "S"u8.ToArray() : "N"u8.ToArray());
            if (acceptsTls)
                await StartTlsAsync(certificate!);
        }
    }

    /// <summary>
    /// Accepts the client without a password and sends a cancellation key, as every real server does.
    /// </summary>
    public async Task AcceptClientAsync()
    {
        await ReceiveStartupAsync();
        await SendAsync('R', [0, 0, 0, 0]);
        await SendAsync('S', Text("server_version", "18.4"));
        await SendAsync('S', Text("client_encoding", "UTF8"));
        await SendAsync('S', Text("standard_conforming_strings", "on"));
        await SendAsync('K', [0, 0, 1, 0, 1, 2, 3, 4]);
        await SendAsync('Z', "I"u8);
    }

    /// <summary>Accepts the client, prepares its statement and returns when it is executed.</summary>
    public async Task ReceiveQueryAsync()
    {
        await AcceptClientAsync();
        await ReceiveUntilSyncAsync();
        await SendAsync('1', []);
        await SendAsync('t', [0, 0]);
        await SendAsync('n', []);
        server.CountQuery();
    }

    /// <summary>Requests an authentication method, and returns the client's response as text.</summary>
    public async Task<string> AuthenticateAsync(byte method, byte[] details, X509Certificate2? certificate = null)
    {
        await ReceiveStartupAsync(certificate);
        await SendAsync('R', [0, 0, 0, method, .. details]);
        return await ReceiveTextAsync();
    }

    /// <summary>Returns the body of the next message.</summary>
    public async Task<string> ReceiveTextAsync()
    {
        var head = await ReadAsync(1 + sizeof(int));
        return Encoding.UTF8.GetString(await ReadAsync(BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(1)) - 4));
    }

    /// <summary>Reads one message, such as a query of the simple protocol.</summary>
    public async Task ReceiveMessageAsync()
    {
        var head = await ReadAsync(1 + sizeof(int));
        await ReadAsync(BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(1)) - sizeof(int));
        server.CountQuery();
    }

    public async Task RefuseAsync(string sqlState, string message, X509Certificate2? certificate = null)
    {
        await ReceiveStartupAsync(certificate);
        await SendErrorAsync("FATAL", sqlState, message);
    }

    public Task SendErrorAsync(string severity, string sqlState, string message) =>
        SendAsync('E', [.. Text($"S{severity}", $"V{severity}", $"C{sqlState}", $"M{message}"), 0]);

    public Task SendAsync(char type, ReadOnlySpan<byte> body)
    {
        var message = new byte[1 + sizeof(int) + body.Length];
        message[0] = (byte)type;
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), sizeof(int) + body.Length);
        body.CopyTo(message.AsSpan(1 + sizeof(int)));
        return WriteAsync(message);
    }

    async Task StartTlsAsync(X509Certificate2 certificate)
    {
        var tls = new SslStream(_stream);
        await tls.AuthenticateAsServerAsync(certificate);
        _stream = tls;
    }

    async Task ReceiveUntilSyncAsync()
    {
        byte type;
        do
        {
            var head = await ReadAsync(1 + sizeof(int));
            type = head[0];
            await ReadAsync(BinaryPrimitives.ReadInt32BigEndian(head.AsSpan(1)) - sizeof(int));
        } while (type != 'S');
    }

    async Task<byte[]> ReadAsync(int count)
    {
        var bytes = new byte[count];
        await _stream.ReadExactlyAsync(bytes, server.Closing);
        return bytes;
    }

    static byte[] Text(params string[] values) =>
        Encoding.UTF8.GetBytes(string.Concat(values.Select(value => value + '\0')));
}
