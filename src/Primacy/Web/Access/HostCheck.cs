using System.Net;
using System.Net.Sockets;

namespace Primacy.Web.Access;

/// <summary>
/// Rejects requests of websites whose host name was made to resolve to this machine. To the browser, Primacy then is a
/// part of that website, whose scripts may read everything. See
/// https://developer.mozilla.org/docs/Glossary/DNS_rebinding.
/// </summary>
internal static class HostCheck
{
    /// <summary>Programs reach these through tunnels and aliases.</summary>
    static readonly string[] AnyHost = ["/metrics", "/probe", "/healthz", "/readyz"];

    static readonly Lazy<string[]> MachineNames = new(ReadMachineNames);

    /// <summary>
    /// Returns the reason to reject the request; null if it is allowed. A request through a proxy has the proxy's port,
    /// or none, and one from another machine can reach Primacy without this trick.
    /// </summary>
    public static string? FindProblem(HttpContext context, AccessOptions options)
    {
        var (connection, host) = (context.Connection, context.Request.Host);
        return
            connection.RemoteIpAddress is not { } address
            || !IPAddress.IsLoopback(address)
            || host.Port != connection.LocalPort
            || AnyHost.Contains(context.Request.Path.Value)
            || IsOwn(host.Host, options)
            ? null
            : $"The host name '{host.Host}' is not known for this service: use localhost, or set 'externalUrl'.";
    }

    static bool IsOwn(string name, AccessOptions options) =>
        // Names without a dot are not registered in the public DNS.
        !name.Contains('.', StringComparison.Ordinal)
        || IPAddress.TryParse(name, out _)
        || name.EndsWith(".localhost", StringComparison.OrdinalIgnoreCase)
        || string.Equals(name, options.ExternalHost, StringComparison.OrdinalIgnoreCase)
        || (
            name.StartsWith($"{Environment.MachineName}.", StringComparison.OrdinalIgnoreCase)
            && MachineNames.Value.Contains(name, StringComparer.OrdinalIgnoreCase)
        );

    /// <summary>Complete names only: every domain can have a host that is called like this machine.</summary>
    static string[] ReadMachineNames()
    {
        string[] names = [Dns.GetHostName(), $"{Environment.MachineName}.local"];
        try
        {
            return [.. names, Dns.GetHostEntry("").HostName];
        }
        catch (SocketException)
        {
            return names;
        }
    }
}
