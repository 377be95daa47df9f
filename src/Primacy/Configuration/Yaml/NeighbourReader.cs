using Primacy.Configuration.Libpq;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Configuration.Yaml;

/// <summary>Reads the servers beside a cluster's members, which get the members' login and TLS settings.</summary>
/// <param name="layers">The connection parameters of the members, in order of precedence.</param>
internal sealed class NeighbourReader(
    IReadOnlyList<ConnectionLayer> layers,
    ProcessEnvironment environment,
    Problems problems
)
{
    public const string AddressesKey = "writeAddresses";

    /// <summary>Parameters that such a server never inherits from the members.</summary>
    static readonly string[] AddressKeywords = ["host", "hostaddr", "port"];

    /// <summary>Reads a cluster's list of <c>host</c>, <c>host:port</c> or connection strings.</summary>
    public EquatableArray<WriteAddress> ReadWriteAddresses(MappingReader cluster)
    {
        List<WriteAddress> addresses = [];
        foreach (var text in cluster.TakeTexts(AddressesKey))
        {
            var isConnectionString = text.Value.Contains('=') || text.Value.Contains("://", StringComparison.Ordinal);
            var connection = isConnectionString ? text : ToConnectionString(text);
            if (connection is null)
                continue;
            var servers = Read(cluster, connection, new(), "an address", "host=orders.example port=6432").ToArray();
            // A client tries such hosts in turn, so the failure of one of them is no outage.
            if (servers.Length > 1)
                problems.Add(
                    text.At,
                    "an address must have one host: leave it out if the application lists the members"
                );
            else if (servers is [var server] && addresses.Exists(one => one.Name == server.HostAndPort))
                problems.Add(text.At, $"duplicate address {server.HostAndPort}");
            else
                addresses.AddRange(servers.Select(one => new WriteAddress(one, AddressOrigin.Configured)));
        }
        return [.. addresses];
    }

    /// <summary>Reads the servers of a connection string, which overrides the settings of the cluster.</summary>
    /// <param name="defaults">The parameters that apply if neither the string nor the cluster sets them.</param>
    /// <param name="uninherited">Further parameters of the members that do not apply.</param>
    public IEnumerable<ConnectionSettings> Read(
        MappingReader reader,
        Setting text,
        ConnectionLayer defaults,
        string name,
        string example,
        params string[] uninherited
    )
    {
        var inherited = layers.Select(layer => layer.Without([.. AddressKeywords, .. uninherited])).Append(defaults);
        var own = ConnectionLayer.FromString(text, problems);
        ConnectionKeysReader.ResolvePaths(own, reader.Directory);
        var all = new ConnectionLayers([own.AddService(environment, problems), .. inherited], environment, problems);
        if (all.FindExplicit("host") is null && all.FindExplicit("hostaddr") is null)
        {
            problems.Add(text.At, $"the host of {name} is required: use a connection string such as '{example}'");
            return [];
        }
        var settings = ConnectionReader.Read(all, problems);
        return ServerAddressReader.Read(all, problems).Select(server => server.ApplyTo(settings));
    }

    Setting? ToConnectionString(Setting address) =>
        ServerAddressReader.Parse(address, ServerAddressReader.PortDefault, problems) is { } server
            ? address with
            {
                Value = $"host={server.Host} port={server.Port}",
            }
            : null;
}
