using System.Buffers.Binary;
using System.Globalization;
using System.Net.Sockets;
using System.Security.Cryptography;
using System.Text;
using Primacy.Evidence;

namespace Primacy.Repair.Routers;

/// <summary>
/// A session at the administration port of pgpool. Messages are framed like PostgreSQL's: a type, a length, and strings
/// that end with zero. See https://www.pgpool.net/docs/latest/en/html/pcp-commands.html.
/// </summary>
internal sealed class PcpConnection(Socket socket) : IDisposable
{
    const int MessageLengthMax = 16 * 1024;
    const int BackendsMax = 128;
    const int SettingsMax = 4096;

    readonly NetworkStream _stream = new(socket, ownsSocket: true);

    public async Task LogInAsync(string user, string password, CancellationToken cancellation)
    {
        static string Hash(byte[] data) => Convert.ToHexStringLower(MD5.HashData(data));

        await SendAsync('M', "", cancellation);
        var salt = await ReceiveAsync('m', cancellation);
        var stored = Hash(Encoding.UTF8.GetBytes(Hash(Encoding.UTF8.GetBytes(password)) + user));
        await SendAsync('R', $"{user}\0{Hash([.. Encoding.ASCII.GetBytes(stored), .. salt])}\0", cancellation);
        await ExpectAsync('r', "AuthenticationOK", cancellation);
    }

    /// <summary>Reads all backends. Unlike <c>SHOW POOL_NODES</c>, this works while all are detached.</summary>
    public async Task<PcpBackend[]> ReadBackendsAsync(CancellationToken cancellation)
    {
        var backends = new PcpBackend[await CountBackendsAsync(cancellation)];
        for (var id = 0; id < backends.Length; id++)
            backends[id] = await ReadBackendAsync(id, cancellation);
        return backends;
    }

    public async Task<int> CountBackendsAsync(CancellationToken cancellation)
    {
        await SendAsync('L', "", cancellation);
        return
            await ExpectAsync('l', "CommandComplete", cancellation) is [_, var text, ..]
            && byte.TryParse(text, CultureInfo.InvariantCulture, out var count)
            && count <= BackendsMax
            ? count
            : throw UnknownProtocol();
    }

    public async Task<PcpBackend> ReadBackendAsync(int id, CancellationToken cancellation)
    {
        await SendAsync('I', $"{id}\0", cancellation);
        var fields = Split(await ReceiveAsync('i', cancellation));
        // From 4.3 on, the answer is a list with a beginning and an end.
        if (fields is ["ArraySize", ..])
        {
            fields = await ExpectAsync('i', "NodeInfo", cancellation);
            await ExpectAsync('i', "CommandComplete", cancellation);
        }
        return ParseBackend(id, fields);
    }

    /// <summary>Checks for a script that pgpool runs for each other backend after a change of its primary.</summary>
    public async Task<bool> HasFollowCommandAsync(CancellationToken cancellation) =>
        // The second name is that of versions before 4.2.
        (await ReadSettingsAsync(cancellation)).Any(one =>
            one is { Key: "follow_primary_command" or "follow_master_command", Value: not "" }
        );

    /// <summary>Reads pgpool's settings by name, as <c>pcp_pool_status</c> does. It contacts no backend.</summary>
    public async Task<Dictionary<string, string>> ReadSettingsAsync(CancellationToken cancellation)
    {
        await SendAsync('B', "", cancellation);
        Dictionary<string, string> settings = [];
        while (Split(await ReceiveAsync('b', cancellation)) is var fields and not ["CommandComplete", ..])
        {
            if (fields is ["ProcessConfig", var name, var value, ..])
                settings[name] = value;
            if (settings.Count > SettingsMax)
                throw UnknownProtocol();
        }
        return settings;
    }

    /// <summary>Sends a request, which pgpool queues and carries out later.</summary>
    public async Task RequestAsync(PcpRequest request, int backend, CancellationToken cancellation)
    {
        // The option "n", which 4.3 introduced, only changes pgpool's own state.
        var text = request is PcpRequest.Promote ? $"{backend} \0n\0" : $"{backend}\0";
        await SendAsync((char)request, text, cancellation);
        await ExpectAsync(request is PcpRequest.Attach ? 'c' : 'd', "CommandComplete", cancellation);
    }

    /// <summary>Ends the session. Without this, pgpool logs an error.</summary>
    public Task CloseAsync(CancellationToken cancellation) => SendAsync('X', "", cancellation);

    public void Dispose() => _stream.Dispose();

    /// <summary>
    /// Even minor versions have inserted fields before the role. It always follows the weight, the only decimal number.
    /// </summary>
    static PcpBackend ParseBackend(int id, string[] fields) =>
        fields is [_, var host, var port, var status, .. var rest]
        && int.TryParse(port, CultureInfo.InvariantCulture, out var number)
        && rest.SkipWhile(field => !field.Contains('.') && !field.Contains("nan")).ElementAtOrDefault(1) is { } role
            ? new(id, UntrustedText.Sanitize(host), number, IsAttached: status is "1" or "2", IsPrimary: role is "2")
            {
                IsReachable = rest.FirstOrDefault(field => field is "up" or "down") is { } ping ? ping is "up" : null,
            }
            : throw UnknownProtocol();

    async Task SendAsync(char type, string text, CancellationToken cancellation)
    {
        byte[] message = [(byte)type, 0, 0, 0, 0, .. Encoding.UTF8.GetBytes(text)];
        BinaryPrimitives.WriteInt32BigEndian(message.AsSpan(1), message.Length - 1);
        await _stream.WriteAsync(message, cancellation);
    }

    async Task<string[]> ExpectAsync(char type, string code, CancellationToken cancellation)
    {
        var fields = Split(await ReceiveAsync(type, cancellation));
        return fields[0] == code ? fields : throw UnknownProtocol();
    }

    async Task<byte[]> ReceiveAsync(char type, CancellationToken cancellation)
    {
        var header = new byte[5];
        while (true)
        {
            await _stream.ReadExactlyAsync(header, cancellation);
            var length = BinaryPrimitives.ReadInt32BigEndian(header.AsSpan(1));
            if (length is < 4 or > MessageLengthMax || (header[0] != type && (char)header[0] is not ('E' or 'N')))
                throw UnknownProtocol();
            var body = new byte[length - 4];
            await _stream.ReadExactlyAsync(body, cancellation);
            if (header[0] == type)
                return body;
            if (header[0] == 'E')
            {
                var parts = Split(body).Where(field => field is ['M' or 'D', ..]).Select(field => field[1..]);
                throw new ManagerClientException(UntrustedText.Sanitize(string.Join(": ", parts)));
            }
        }
    }

    static string[] Split(byte[] body) => Encoding.UTF8.GetString(body).Split('\0');

    static IOException UnknownProtocol() => new("the response is not in the pcp protocol");
}

/// <summary>A change of a backend. The values are the types of the messages.</summary>
internal enum PcpRequest
{
    None,
    Attach = 'C',
    Detach = 'D',
    Promote = 'J',
}

/// <summary>A backend as pgpool sees it.</summary>
internal sealed record PcpBackend(int Id, string Host, int Port, bool IsAttached, bool IsPrimary)
{
    /// <summary>True if pgpool has just resolved and reached it; null before 4.3, or without a health check.</summary>
    public bool? IsReachable { get; init; }

    /// <summary>Returns a backend of which nothing is known, because pgpool still waits for its answer.</summary>
    public static PcpBackend Silent(int id) => new(id, "", 0, false, false) { IsReachable = false };
}
