using System.Net;
using System.Net.Sockets;
using System.Runtime.InteropServices;
using Primacy.Files;
using Primacy.Topology;

namespace Primacy.Postgres;

/// <summary>Opens the TCP connection or the Unix socket to a server.</summary>
internal static partial class ServerSocket
{
    /// <summary>
    /// Leaves time to send a lost packet again. It applies to every connection until its login, because an attempt
    /// holds up all others to the same server.
    /// </summary>
    public static readonly TimeSpan NetworkTimeoutMin = TimeSpan.FromSeconds(2);

    /// <summary>Idle time before TCP keepalives, so that a dead peer is also detected between two queries.</summary>
    public const int KeepAliveSeconds = 15;

    /// <summary>TCP_USER_TIMEOUT of Linux, see tcp(7).</summary>
    const int UserTimeoutOption = 18;

    /// <summary>TCP_INFO of Linux, whose first byte is the state of the connection.</summary>
    const int InfoOption = 11;

    /// <summary>The place of tcpi_bytes_received in that structure, see linux/tcp.h.</summary>
    const int BytesReceivedOffset = 128;

    static readonly Lock s_users = new();

    /// <summary>Tries the addresses of the host in their order, and throws the error of the last one.</summary>
    public static async Task<Socket> ConnectAsync(
        ConnectionSettings settings,
        SessionParameters session,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        if (settings.IsSocket)
            return await ConnectAsync(
                GetUnixEndPoint($"{settings.Host}/.s.PGSQL.{settings.Port}"),
                session,
                cancellation
            );
        var (addresses, dnsFailure) = await KnownAddresses.Shared.ResolveAsync(settings.Host, cancellation);
        if (addresses is [])
            throw new ConnectionFailureException(ProbeFailure.NameNotFound, $"{settings.Host} has no address in DNS");
        try
        {
            var endpoints = Array.ConvertAll(addresses, address => new IPEndPoint(address, settings.Port));
            return await ConnectAsync(endpoints, session, time, cancellation);
        }
        // The server may have moved, so a refusal at its last address does not prove that it is down.
        catch (SocketException e)
            when (dnsFailure is not null
                && e.SocketErrorCode is not (SocketError.TimedOut or SocketError.TooManyOpenSockets)
            )
        {
            throw new ConnectionFailureException(
                ProbeFailure.NameNotFound,
                $"{dnsFailure}, and its last address {addresses[^1]} fails: {e.Message}"
            );
        }
    }

    static async Task<Socket> ConnectAsync(
        IPEndPoint[] endpoints,
        SessionParameters session,
        TimeProvider time,
        CancellationToken cancellation
    )
    {
        foreach (var endpoint in endpoints[..^1])
        {
            // Each address gets an equal share of the time, so that an unreachable one does not hide the others.
            using var share = new Deadline(session.ConnectTimeout / endpoints.Length, time, cancellation);
            try
            {
                return await ConnectAsync(endpoint, session, share.Token);
            }
            catch (Exception e) when (e is SocketException or OperationCanceledException)
            {
                cancellation.ThrowIfCancellationRequested();
            }
        }
        return await ConnectAsync(endpoints[^1], session, cancellation);
    }

    static async Task<Socket> ConnectAsync(EndPoint endpoint, SessionParameters session, CancellationToken cancellation)
    {
        var protocol = endpoint is IPEndPoint ? ProtocolType.Tcp : ProtocolType.Unspecified;
        var socket = new Socket(endpoint.AddressFamily, SocketType.Stream, protocol);
        try
        {
            if (!OpenFiles.IsForServers(socket.SafeHandle.DangerousGetHandle()))
                throw new SocketException((int)SocketError.TooManyOpenSockets);
            Configure(socket, keepAliveSeconds: 1, session.NetworkTimeout ?? NetworkTimeoutMin);
            await socket.ConnectAsync(endpoint, cancellation);
            return socket;
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>Throws unless a user runs the process behind a Unix socket. See SO_PEERCRED in unix(7).</summary>
    public static void CheckPeer(Socket socket, string user)
    {
        const int SocketLevel = 1,
            PeerCredentials = 17;
        // The IDs of the process, the user and the group.
        Span<uint> peer = stackalloc uint[3];
        socket.GetRawSocketOption(SocketLevel, PeerCredentials, MemoryMarshal.AsBytes(peer));
        string? name;
        // The entry begins with the name, and is overwritten by the next call.
        lock (s_users)
            name = FindUser(peer[1]) is not 0 and var entry ? Marshal.PtrToStringUTF8(Marshal.ReadIntPtr(entry)) : null;
        if (name != user)
            throw new ConnectionFailureException(
                ProbeFailure.Authentication,
                $"requirepeer is {user}, but the server runs as {name ?? "an unknown user"}"
            );
    }

    [LibraryImport("libc", EntryPoint = "getpwuid")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.SafeDirectories)]
    private static partial nint FindUser(uint id);

    /// <summary>Ends the frequent checks of the network that apply during the login.</summary>
    public static void ConfigureForSession(Socket socket, SessionParameters session) =>
        Configure(socket, KeepAliveSeconds, session.NetworkTimeout ?? TimeSpan.Zero);

    /// <summary>Resumes the frequent checks of the network, by which a connection to a silent host fails.</summary>
    public static void ConfigureForLogin(Socket socket) => Configure(socket, keepAliveSeconds: 1, NetworkTimeoutMin);

    /// <summary>Checks for a TCP connection that is shut down here, and still open at its other end.</summary>
    public static bool IsHeldByPeer(Socket socket)
    {
        const byte FinWait1 = 4,
            FinWait2 = 5;
        return ReadTcpInfo(socket)[0] is FinWait1 or FinWait2;
    }

    /// <summary>Checks whether the peer of a TCP connection has ever sent data.</summary>
    public static bool HasReceived(Socket socket) =>
        BitConverter.ToUInt64(ReadTcpInfo(socket), BytesReceivedOffset) > 0;

    /// <summary>Returns the start of struct tcp_info; zeros if there is none.</summary>
    static byte[] ReadTcpInfo(Socket socket)
    {
        var info = new byte[BytesReceivedOffset + sizeof(ulong)];
        if (OperatingSystem.IsLinux() && socket is { ProtocolType: ProtocolType.Tcp, SafeHandle.IsClosed: false })
            socket.GetRawSocketOption((int)ProtocolType.Tcp, InfoOption, info);
        return info;
    }

    /// <param name="timeout">The time within which packets must be acknowledged; zero for the default.</param>
    static void Configure(Socket socket, int keepAliveSeconds, TimeSpan timeout)
    {
        if (socket.ProtocolType is not ProtocolType.Tcp)
            return;
        socket.NoDelay = true;
        socket.SetSocketOption(SocketOptionLevel.Socket, SocketOptionName.KeepAlive, true);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveTime, keepAliveSeconds);
        socket.SetSocketOption(SocketOptionLevel.Tcp, SocketOptionName.TcpKeepAliveInterval, keepAliveSeconds);
        if (OperatingSystem.IsLinux())
        {
            var milliseconds = BitConverter.GetBytes((int)timeout.TotalMilliseconds);
            socket.SetRawSocketOption((int)ProtocolType.Tcp, UserTimeoutOption, milliseconds);
        }
    }

    static UnixDomainSocketEndPoint GetUnixEndPoint(string path) =>
        path is ['@', .. var name] ? new($"\0{name}")
        : File.Exists(path) ? new(path)
        : throw new ConnectionFailureException(ProbeFailure.Refused, $"there is no socket {path}");
}
