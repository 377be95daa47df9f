using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;

namespace Primacy.Postgres;

internal static class HostAddresses
{
    /// <summary>Returns the addresses of a host. The system's resolver itself cannot be cancelled.</summary>
    public static async Task<IPAddress[]> ResolveAsync(string host, CancellationToken cancellation)
    {
        if (IPAddress.TryParse(host, out var address))
            return [address];
        try
        {
            return await Dns.GetHostAddressesAsync(host, cancellation).WaitAsync(cancellation);
        }
        catch (ArgumentException)
        {
            // The name is too long.
            return [];
        }
    }

    /// <summary>Checks whether two names or addresses are equal, or resolve to a common address.</summary>
    public static async Task<bool> AreOfOneHostAsync(string one, string other, CancellationToken cancellation)
    {
        try
        {
            return one == other
                || (await ResolveAsync(one, cancellation)).Intersect(await ResolveAsync(other, cancellation)).Any();
        }
        catch (SocketException)
        {
            return false;
        }
    }

    /// <summary>Checks whether a name, an address or the directory of a socket belongs to this host.</summary>
    public static async Task<bool> IsOfThisHostAsync(string host, CancellationToken cancellation)
    {
        if (host is ['/' or '@', ..])
            return true;
        try
        {
            var own = NetworkInterface
                .GetAllNetworkInterfaces()
                .SelectMany(one => one.GetIPProperties().UnicastAddresses)
                .Select(one => one.Address);
            var addresses = await ResolveAsync(host, cancellation);
            return addresses.Any(IPAddress.IsLoopback) || addresses.Intersect(own).Any();
        }
        catch (Exception fault)
            when (fault is SocketException or NetworkInformationException or OperationCanceledException)
        {
            return false;
        }
    }

    /// <summary>
    /// Returns the addresses of a name that leads to several servers, as a headless Service does; otherwise none. A
    /// single server often has one address for each IP version, and a loopback address for its own name.
    /// </summary>
    public static async Task<EquatableArray<string>> FindSeveralAsync(
        ConnectionSettings settings,
        CancellationToken cancellation
    )
    {
        if (settings.IsSocket || IPAddress.TryParse(settings.Host, out _))
            return [];
        try
        {
            return Select((await KnownAddresses.Shared.ResolveAsync(settings.Host, cancellation)).Addresses);
        }
        catch (SocketException)
        {
            // Connecting reports the error.
            return [];
        }
    }

    internal static EquatableArray<string> Select(IPAddress[] addresses)
    {
        var remote = Array.FindAll(addresses, address => !IPAddress.IsLoopback(address));
        var several = (remote.Length > 0 ? remote : addresses)
            .Distinct()
            .GroupBy(address => address.AddressFamily)
            .FirstOrDefault(family => family.Count() > 1);
        return several is null ? [] : [.. several.Select(address => address.ToString()).Order(StringComparer.Ordinal)];
    }
}
