using System.Net.Sockets;
using Primacy.Files;

namespace Primacy.Web.Access;

/// <summary>
/// The Unix socket beside the <see cref="LocalToken"/>, on which commands of this host reach the service whatever the
/// address and the TLS of its listener are. The permissions of the files authenticate both sides.
/// </summary>
/// <param name="Token">The local token of the service.</param>
internal sealed record LocalSocket(UnixDomainSocketEndPoint EndPoint, string Token)
{
    public const string FileName = "primacy.sock";

    /// <summary>Creates the socket in a state directory that this process has locked. Disposing deletes it.</summary>
    /// <exception cref="IOException">The path is too long, or its file system has no sockets.</exception>
    public static Socket Bind(string stateDirectory)
    {
        var (path, socket) = (PathIn(stateDirectory), CreateSocket());
        try
        {
            File.Delete(path);
            socket.Bind(new UnixDomainSocketEndPoint(path));
            // Nobody can connect before the socket listens.
            if (!OperatingSystem.IsWindows())
                File.SetUnixFileMode(path, PrivateFile.Mode);
            return socket;
        }
        catch (Exception fault) when (IsUnusable(fault))
        {
            socket.Dispose();
            throw new IOException($"{path}: {fault.Message}", fault);
        }
    }

    /// <summary>Returns the socket of the first state directory whose service runs; null if there is none.</summary>
    public static LocalSocket? Find(IEnumerable<string> stateDirectories) =>
        stateDirectories.Select(TryOpen).FirstOrDefault(found => found is not null);

    /// <summary>Returns a handler that sends every request to this socket, whatever its URL is.</summary>
    public SocketsHttpHandler CreateHandler() =>
        new()
        {
            AllowAutoRedirect = false,
            UseCookies = false,
            UseProxy = false,
            ConnectCallback = (_, cancellation) => ConnectAsync(cancellation),
        };

    /// <summary>Never prints the token.</summary>
    public override string ToString() => $"{EndPoint}";

    async ValueTask<Stream> ConnectAsync(CancellationToken cancellation)
    {
        var socket = CreateSocket();
        try
        {
            await socket.ConnectAsync(EndPoint, cancellation);
            return new NetworkStream(socket, ownsSocket: true);
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }

    /// <summary>A service that was killed leaves its files, so only a connection shows that it runs.</summary>
    static LocalSocket? TryOpen(string stateDirectory)
    {
        try
        {
            var token = File.ReadAllText(Path.Combine(stateDirectory, LocalToken.FileName));
            var endPoint = new UnixDomainSocketEndPoint(PathIn(stateDirectory));
            using var socket = CreateSocket();
            // The full backlog of a frozen service would block the call.
            socket.Blocking = false;
            socket.Connect(endPoint);
            return new(endPoint, token);
        }
        catch (Exception fault) when (IsUnusable(fault))
        {
            return null;
        }
    }

    static bool IsUnusable(Exception fault) =>
        fault is IOException or UnauthorizedAccessException or SocketException or ArgumentOutOfRangeException;

    static string PathIn(string stateDirectory) => Path.GetFullPath(Path.Combine(stateDirectory, FileName));

    static Socket CreateSocket() => new(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
}
