using System.Net;
using System.Net.Sockets;
using System.Threading.Channels;
using Primacy.Peers.Stacks;

namespace Primacy.Bench.Rescues;

/// <summary>Forwards connections to a server, and delays what it sends.</summary>
internal sealed class DelayingRelay(string address, string server, TimeSpan delay, int port = ManagedStack.Port)
    : IDisposable
{
    readonly TcpListener _listener = new(IPAddress.Parse(address), 0);
    volatile bool _hasFailed;

    /// <summary>Returns the port.</summary>
    public int Start()
    {
        _listener.Start();
        _ = AcceptAsync();
        return ((IPEndPoint)_listener.LocalEndpoint).Port;
    }

    /// <summary>Discards the data that is under way, and all that follows.</summary>
    public void Fail() => _hasFailed = true;

    public void Dispose() => _listener.Dispose();

    async Task AcceptAsync()
    {
        while (true)
            _ = RelayAsync(await _listener.AcceptTcpClientAsync());
    }

    async Task RelayAsync(TcpClient accepted)
    {
        using var client = accepted;
        using var upstream = new TcpClient { NoDelay = true };
        client.NoDelay = true;
        await upstream.ConnectAsync(server, port);
        var queue = Channel.CreateUnbounded<(double Due, byte[] Data)>();
        await Task.WhenAny(client.GetStream().CopyToAsync(upstream.GetStream()), ReadAsync(), WriteAsync());
        queue.Writer.Complete();

        async Task ReadAsync()
        {
            var buffer = new byte[1 << 16];
            while (await upstream.GetStream().ReadAsync(buffer) is > 0 and var length)
                queue.Writer.TryWrite((Timeline.Now + delay.TotalSeconds, buffer[..length]));
        }

        async Task WriteAsync()
        {
            await foreach (var (due, data) in queue.Reader.ReadAllAsync())
            {
                await Task.Delay(TimeSpan.FromSeconds(Math.Max(0, due - Timeline.Now)), TimeProvider.System);
                if (_hasFailed)
                    return;
                await client.GetStream().WriteAsync(data);
            }
        }
    }
}
