using System.Buffers;
using System.Net;
using System.Net.Sockets;

namespace Primacy.Lab.Networking;

/// <summary>
/// Forwards a port of the proxy to a server. It refuses connections when the server does. During a partition it accepts
/// them and holds all data, which is the closest that a process can come to lost packets.
/// </summary>
/// <param name="front">The listen address.</param>
internal sealed class ProxyLink(IPEndPoint front) : IAsyncDisposable
{
    readonly AsyncGate _gate = new();
    readonly CancellationTokenSource _stopping = new();
    CancellationTokenSource _connections = new();
    Socket? _listener;
    Task _accepting = Task.CompletedTask;
    int? _target;

    public ProxyLink(int port)
        : this(new IPEndPoint(IPAddress.Loopback, port)) { }

    /// <summary>Sets the target port; null for none. Connections to the former target are closed.</summary>
    public void Route(int? target, bool isCutOff)
    {
        if (target != _target)
        {
            _target = target;
            // Not disposed, as a connection that was just accepted may still read its token.
            Interlocked.Exchange(ref _connections, new CancellationTokenSource()).Cancel();
        }
        _gate.Set(isCutOff);
    }

    /// <summary>
    /// Listens only while the target does, except during a partition, which hides that the target is down. If listening
    /// fails, usually because the port was taken in the meantime, it is retried with the next call and does not affect
    /// other links.
    /// </summary>
    public async Task MirrorAsync(HashSet<int> listening)
    {
        var isWanted = _gate.IsClosed || (_target is { } target && listening.Contains(target));
        if (isWanted && _listener is null)
            TryListen();
        else if (!isWanted && _listener is { } idle)
        {
            _listener = null;
            // A child process that is just being started has a copy of the socket, which would go on listening.
            if (OperatingSystem.IsLinux())
                idle.Shutdown(SocketShutdown.Both);
            idle.Dispose();
            await _accepting;
        }
    }

    public async ValueTask DisposeAsync()
    {
        await _stopping.CancelAsync();
        await _connections.CancelAsync();
        _listener?.Dispose();
        await _accepting;
        _connections.Dispose();
        _stopping.Dispose();
    }

    void TryListen()
    {
        Socket? listener = null;
        try
        {
            listener = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
            listener.Bind(front);
            listener.Listen();
        }
        catch (SocketException)
        {
            listener?.Dispose();
            return;
        }
        _listener = listener;
        _accepting = AcceptAsync(listener);
    }

    async Task AcceptAsync(Socket listener)
    {
        try
        {
            while (true)
            {
                var client = await listener.AcceptAsync(_stopping.Token);
                _ = new ProxyConnection(client, _gate).RunAsync(() => _target, _connections.Token);
            }
        }
        catch (Exception closed)
            when (closed is OperationCanceledException or ObjectDisposedException or SocketException)
        {
            // The listener was closed.
        }
    }
}

/// <summary>
/// Forwards a client connection to the server. While the gate is closed nothing is forwarded, including the end or
/// reset of a connection.
/// </summary>
internal sealed class ProxyConnection(Socket client, AsyncGate gate)
{
    const int BufferBytes = 64 * 1024;

    public async Task RunAsync(Func<int?> target, CancellationToken cancellationToken)
    {
        using var server = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        using (client)
        {
            try
            {
                await gate.PassAsync(cancellationToken);
                if (target() is not { } port)
                    throw new SocketException((int)SocketError.ConnectionRefused);
                client.NoDelay = server.NoDelay = true;
                await server.ConnectAsync(new IPEndPoint(IPAddress.Loopback, port), cancellationToken);
                await Task.WhenAll(
                    PumpAsync(client, server, cancellationToken),
                    PumpAsync(server, client, cancellationToken)
                );
            }
            catch (Exception broken) when (broken is SocketException or OperationCanceledException)
            {
                Reset(client);
                Reset(server);
            }
        }
    }

    async Task PumpAsync(Socket from, Socket to, CancellationToken cancellationToken)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(BufferBytes);
        try
        {
            int count;
            do
            {
                count = await from.ReceiveAsync(buffer, cancellationToken);
                await gate.PassAsync(cancellationToken);
                for (var sent = 0; sent < count; )
                    sent += await to.SendAsync(buffer.AsMemory(sent, count - sent), cancellationToken);
            } while (count > 0);
            to.Shutdown(SocketShutdown.Send);
        }
        catch (SocketException)
        {
            // Resetting both sockets also ends the other direction, but only once the gate is open.
            await gate.PassAsync(cancellationToken);
            Reset(from);
            Reset(to);
            throw;
        }
        catch (ObjectDisposedException)
        {
            throw new SocketException((int)SocketError.ConnectionReset);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Closing a socket with a linger time of zero sends a reset.</summary>
    static void Reset(Socket socket)
    {
        if (socket.SafeHandle.IsClosed)
            return;
        socket.LingerState = new LingerOption(enable: true, seconds: 0);
        socket.Dispose();
    }
}

/// <summary>An asynchronous gate: callers pass while it is open and wait while it is closed.</summary>
internal sealed class AsyncGate
{
    /// <summary>Completed when the gate opens; null while it is open.</summary>
    TaskCompletionSource? _opened;

    public bool IsClosed => _opened is not null;

    public Task PassAsync(CancellationToken cancellationToken) =>
        _opened?.Task.WaitAsync(cancellationToken) ?? Task.CompletedTask;

    public void Set(bool isClosed)
    {
        if (isClosed)
            Interlocked.CompareExchange(ref _opened, new(TaskCreationOptions.RunContinuationsAsynchronously), null);
        else
            Interlocked.Exchange(ref _opened, null)?.SetResult();
    }
}
