using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Primacy.Lab.Servers;

/// <summary>
/// Picks free ports below the ephemeral range, from which the kernel could assign the port of a stopped server to a
/// client. Nor does another picker take such a port, even in another process or container: each picks from blocks that
/// it reserves with a UDP socket on their first port.
/// </summary>
internal sealed class PortPicker(int? limit = null) : IDisposable
{
    const int Lowest = 20_000;
    const int AttemptsMax = 1_000;
    const int BlockSize = 32;

    /// <summary>These have more ports than all concurrent labs of a process use.</summary>
    const int BlocksMax = 128;

    static readonly PortPicker OfThisProcess = new();

    readonly int _limit = limit ?? Math.Max(EphemeralStart(), Lowest + 1_000);
    readonly Lock _picking = new();
    readonly Queue<UdpClient> _reservations = new();
    readonly Queue<int> _unused = new();

    /// <summary>Returns free ports that neither belong to a lab nor were picked recently.</summary>
    public static IReadOnlyList<int> Pick(int count, IReadOnlyCollection<int> owned) =>
        [.. Enumerable.Range(0, count).Select(_ => OfThisProcess.Next(owned))];

    public int Next(IReadOnlyCollection<int> owned)
    {
        lock (_picking)
        {
            for (var attempt = 0; attempt < AttemptsMax; attempt++)
            {
                if (!_unused.TryDequeue(out var port))
                    TryReserve(Lowest + (Random.Shared.Next((_limit - Lowest) / BlockSize) * BlockSize));
                else if (!owned.Contains(port) && IsFree(IPAddress.Loopback, port))
                    return port;
            }
        }
        throw new LabException($"Cannot reserve a port from {Lowest} to {_limit} for TCP and UDP. Stop other labs.");
    }

    public void Dispose()
    {
        foreach (var reservation in _reservations)
            reservation.Dispose();
    }

    void TryReserve(int first)
    {
        try
        {
            _reservations.Enqueue(new UdpClient(new IPEndPoint(IPAddress.Loopback, first)));
        }
        catch (SocketException)
        {
            return;
        }
        for (var port = first + 1; port < first + BlockSize; port++)
            _unused.Enqueue(port);
        if (_reservations.Count > BlocksMax)
            _reservations.Dequeue().Dispose();
    }

    /// <summary>
    /// Binds without listening. A child process that another thread is starting holds a copy of the socket for a
    /// moment, and a listening copy would block the port.
    /// </summary>
    public static bool IsFree(IPAddress address, int port)
    {
        using var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        try
        {
            socket.Bind(new IPEndPoint(address, port));
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }

    static int EphemeralStart()
    {
        const string Range = "/proc/sys/net/ipv4/ip_local_port_range";
        const int StartDefault = 32_768;
        return
            File.Exists(Range)
            && File.ReadAllText(Range).Split((char[]?)null, StringSplitOptions.RemoveEmptyEntries) is [var start, ..]
            && int.TryParse(start, CultureInfo.InvariantCulture, out var port)
            ? port
            : StartDefault;
    }
}
