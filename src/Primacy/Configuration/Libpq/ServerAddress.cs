using System.Globalization;
using System.Net;
using Primacy.Postgres;

namespace Primacy.Configuration.Libpq;

/// <summary>A configured server.</summary>
/// <param name="Name">The configured name; null to use the address.</param>
/// <param name="Host">The host, or the directory of a Unix socket.</param>
/// <param name="Address">The IP address to connect to, without resolving the host.</param>
internal sealed record ServerAddress(string? Name, string Host, string? Address, int Port, SourceLocation At)
{
    /// <summary>Returns the settings for a connection to this server.</summary>
    public ConnectionSettings ApplyTo(ConnectionSettings settings) =>
        settings with
        {
            Host = Address ?? Host,
            HostName = Address is null || Address == Host ? null : Host,
            Port = Port,
        };
}

/// <summary>
/// Reads host, hostaddr and port. Commas separate servers, and there is either one port for all or one for each. See
/// https://www.postgresql.org/docs/current/libpq-connect.html#LIBPQ-MULTIPLE-HOSTS.
/// </summary>
internal static class ServerAddressReader
{
    public const int PortDefault = 5432;

    /// <summary>The default directory of Unix sockets on Debian.</summary>
    const string SocketDirectory = "/var/run/postgresql";

    public static IReadOnlyList<ServerAddress> Read(ConnectionLayers layers, Problems problems)
    {
        var (host, address) = HostAndAddress(layers);
        var hosts = Split(host);
        var addresses = Split(address);
        var count = Math.Max(Math.Max(hosts.Length, addresses.Length), 1);
        if (hosts.Length > 0 && addresses.Length > 0 && hosts.Length != addresses.Length)
        {
            problems.Add(
                address!.At,
                $"hostaddr has {addresses.Length} entries and host has {hosts.Length}: specify one address for each host"
            );
            return [];
        }
        foreach (var invalid in addresses.Where(a => a.Length > 0 && !IPAddress.TryParse(a, out _)))
            problems.Add(address!.At, $"hostaddr must be an IP address, got '{PossibleSecrets.ShowPart(invalid)}'");
        // libpq would add the local socket, which is hardly ever a member.
        if (hosts is [_, .., ""] && addresses.Length == 0)
            problems.Add(host!.At, "the list of hosts ends with a comma: remove it, or the space after it");
        if (Ports(layers, count, problems) is not { } ports)
            return [];
        var at = (host ?? address)?.At ?? new SourceLocation("PGHOST");
        var servers = new List<ServerAddress>();
        for (var i = 0; i < count; i++)
        {
            var name = NonEmpty(hosts, i) ?? NonEmpty(addresses, i) ?? DefaultHost(layers.Environment);
            if (Parse(new Setting(name, at with { IsExact = at.IsExact && i == 0 }), ports[i], problems) is { } server)
                servers.Add(server with { Address = NonEmpty(addresses, i) });
        }
        return servers;
    }

    /// <summary>Reads a host with an optional port; null, with an error, if the port is invalid.</summary>
    public static ServerAddress? Parse(Setting text, int portDefault, Problems problems)
    {
        var (host, port) = SplitPort(text.Value);
        if (FindError(host) is { } error)
            problems.Add(text.At, error);
        var number = port is null ? portDefault : Port(port, text.At.Offset(text.Value.Length - port.Length), problems);
        return number is { } known ? new ServerAddress(null, host, null, known, text.At) : null;
    }

    /// <summary>Returns the default port of the instances.</summary>
    public static bool IsAddress(string text) =>
        SplitPort(text) is var (host, port)
        && FindError(host) is null
        && (port is null || ushort.TryParse(port, CultureInfo.InvariantCulture, out var number) && number > 0);

    public static int Port(ConnectionLayers layers, Problems problems) =>
        layers.Find("port") is { } port ? Port(port.Value, port.At, problems) ?? PortDefault : PortDefault;

    public static int? Port(string text, SourceLocation at, Problems problems)
    {
        if (
            int.TryParse(text.Trim(), NumberStyles.None, CultureInfo.InvariantCulture, out var port)
            && port is > 0 and < 65536
        )
            return port;
        problems.Add(at, "the port must be between 1 and 65535");
        return null;
    }

    /// <summary>
    /// The environment is used only if neither host nor hostaddr is configured. Unlike in libpq, a PGHOSTADDR that is
    /// left over in a shell never redirects configured hosts.
    /// </summary>
    static (Setting? Host, Setting? Address) HostAndAddress(ConnectionLayers layers)
    {
        var (host, address) = (layers.FindExplicit("host"), layers.FindExplicit("hostaddr"));
        return host is null && address is null ? (layers.Find("host"), layers.Find("hostaddr")) : (host, address);
    }

    static int[]? Ports(ConnectionLayers layers, int count, Problems problems)
    {
        if (layers.Find("port") is not { } given)
            return [.. Enumerable.Repeat(PortDefault, count)];
        var texts = given.Value.Split(',', StringSplitOptions.TrimEntries);
        if (texts.Length != 1 && texts.Length != count)
        {
            problems.Add(
                given.At,
                $"port has {texts.Length} entries and host has {count}: specify one port for all hosts or one for each"
            );
            return null;
        }
        var ports = texts.Select(text => text.Length == 0 ? PortDefault : Port(text, given.At, problems)).ToArray();
        if (ports.Contains(null))
            return null;
        return [.. Enumerable.Range(0, count).Select(i => ports[texts.Length == 1 ? 0 : i]!.Value)];
    }

    /// <summary>
    /// Splits "db1:5433", "[::1]:5433" or "/var/run/postgresql:5433". An address with several colons and no brackets
    /// has no port.
    /// </summary>
    static (string Host, string? Port) SplitPort(string text)
    {
        var close = text.IndexOf(']', StringComparison.Ordinal);
        if (text.StartsWith('[') && close > 0)
        {
            var rest = text[(close + 1)..];
            return rest.StartsWith(':')
                ? (text[1..close], rest[1..])
                : (rest.Length == 0 ? text[1..close] : text, null);
        }
        var colon = text.LastIndexOf(':');
        // The name of a directory may contain colons, as those of Cloud SQL do.
        if (text is ['/' or '@', ..] && !text[(colon + 1)..].All(char.IsAsciiDigit))
            return (text, null);
        return colon < 0 || (text.IndexOf(':', StringComparison.Ordinal) != colon && !text.StartsWith('/'))
            ? (text, null)
            : (text[..colon], text[(colon + 1)..]);
    }

    static string? FindError(string host) =>
        host switch
        {
            ['/', ..] when Path.GetFileName(host).StartsWith(".s.PGSQL.", StringComparison.Ordinal) =>
                $"invalid host '{host}': use the directory of the socket, and its number as the port",
            ['/' or '@', ..] => null,
            // This is probably the rest of a password, which must not be shown.
            _ when host.Contains('@', StringComparison.Ordinal) =>
                "a host name must not contain '@': in the password of a URI, write '@' as %40",
            [_, ..]
                when host.All(c => char.IsLetterOrDigit(c) || c is '.' or '-' or '_')
                    || IPAddress.TryParse(host, out _) => null,
            _ => $"invalid host '{PossibleSecrets.ShowPart(host)}': "
                + "use a single host name, IP address or socket directory",
        };

    static string DefaultHost(ProcessEnvironment environment) =>
        environment.DirectoryExists(SocketDirectory) ? SocketDirectory : "localhost";

    static string[] Split(Setting? setting) => setting?.Value.Split(',', StringSplitOptions.TrimEntries) ?? [];

    static string? NonEmpty(string[] values, int index) =>
        index < values.Length && values[index].Length > 0 ? values[index] : null;
}
