using System.Globalization;
using System.Net;
using System.Net.Sockets;

namespace Primacy.Lab.Servers;

/// <summary>
/// Picks free ports below the ephemeral range, from which the kernel could assign the port of a stopped server to a
/// client. Ports that were picked are remembered, so that none is picked twice before its server listens.
/// </summary>
internal static class PortPicker
{
    const int Lowest = 20_000;
    const int AttemptsMax = 1_000;

    /// <summary>The number of remembered ports, which is more than all concurrent labs of a process use.</summary>
    const int RememberedMax = 4_096;

    static readonly Lock Picking = new();
    static readonly Queue<int> Remembered = new();

    /// <summary>Returns free ports that neither belong to a lab nor were picked recently by this process.</summary>
    public static IReadOnlyList<int> Pick(int count, IReadOnlyCollection<int> owned)
    {
        lock (Picking)
        {
            var ports = Pick(count, [.. owned, .. Remembered]);
            foreach (var port in ports)
                Remembered.Enqueue(port);
            while (Remembered.Count > RememberedMax)
                Remembered.Dequeue();
            return ports;
        }
    }

    static int[] Pick(int count, HashSet<int> owned)
    {
        var limit = Math.Max(EphemeralStart(), Lowest + 1_000);
        var ports = new HashSet<int>();
        for (var attempt = 0; ports.Count < count && attempt < AttemptsMax; attempt++)
        {
            var port = Random.Shared.Next(Lowest, limit);
            if (!owned.Contains(port) && IsFree(IPAddress.Loopback, port))
                ports.Add(port);
        }
        return ports.Count == count
            ? [.. ports]
            : throw new LabException($"Cannot find {count} free TCP ports between {Lowest} and {limit}.");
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
