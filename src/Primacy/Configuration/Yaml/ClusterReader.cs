using Primacy.Configuration.Libpq;
using Primacy.Monitoring;
using Primacy.Repair;

namespace Primacy.Configuration.Yaml;

/// <summary>The settings that a cluster inherits from <c>defaults:</c> and can override.</summary>
/// <param name="Template">The timings and the settings for repairs, as a cluster without a name or members.</param>
internal sealed record ClusterDefaults(ConnectionLayer Connection, ClusterOptions Template)
{
    /// <summary>
    /// Only the clusters of the file inherit these. Any user can create a pod that would receive their credentials.
    /// </summary>
    public ManagerDefaults Managers { get; init; } = new(Item: null);

    public static ClusterDefaults None => new(new ConnectionLayer(), new() { Name = "", Instances = [] });

    /// <summary>Reads the keys of a mapping. The connection is only its own layer, above the inherited one.</summary>
    public static ClusterDefaults Read(MappingReader reader, ClusterDefaults inherited) =>
        new(
            ConnectionKeysReader.Read(reader),
            RepairSettings.Read(reader, ClusterTimings.Read(reader, inherited.Template))
        );
}

/// <summary>Reads an entry of <c>clusters:</c>.</summary>
internal sealed class ClusterReader(ClusterDefaults defaults, ProcessEnvironment environment, Problems problems)
{
    /// <summary>Adds the cluster to the list, unless it has no valid name.</summary>
    public void Read(MappingReader reader, ClusterList clusters)
    {
        var name = reader.TakeName();
        var connection = ReadConnection(reader);
        var (parts, template) = ClusterDefaults.Read(reader, defaults);
        if (reader.Take("host") is YamlNode.Sequence hosts)
            problems.Add(hosts.At, "'host' must not be a list: write 'host: db1,db2' or 'instances: [db1, db2]'");
        else if (reader.TakeText("host") is { } host)
            parts.Set("host", host);
        ConnectionKeysReader.ReportDuplicates(parts, connection, problems);
        ConnectionKeysReader.ResolvePaths(connection, reader.Directory);
        ConnectionLayer[] sources = [parts, connection.AddService(environment, problems), defaults.Connection];
        var layers = new ConnectionLayers(sources, environment, problems);
        var servers = ReadServers(reader, layers);
        var analysis = template.Policy.Analysis with
        {
            OtherStandbys = [.. reader.TakeTexts("otherStandbys").Select(other => other.Value)],
            IsStandbyCluster = reader.TakeFlag("standbyCluster") ?? false,
        };
        var cluster = template with
        {
            Name = name?.Value ?? "",
            Managers = new ManagersReader(sources, environment, problems).Read(reader, defaults.Managers),
            WriteAddresses = new NeighbourReader(sources, environment, problems).ReadWriteAddresses(reader),
            Instances = ClusterMembers.Make(servers, ConnectionReader.Read(layers, problems), problems),
            Labels = [.. reader.TakePairs("labels").Select(label => new ClusterLabel(label.Name, label.Value))],
            Policy = template.Policy with { Analysis = analysis },
        };
        if (name is not null)
            clusters.Add(cluster, name.At);
    }

    ConnectionLayer ReadConnection(MappingReader reader) =>
        reader.TakeText("connection") is { } text ? ConnectionLayer.FromString(text, problems) : new ConnectionLayer();

    /// <summary>
    /// Reads the members from the list <c>instances</c>, or from the host of the keys or the connection string.
    /// </summary>
    IReadOnlyList<ServerAddress> ReadServers(MappingReader reader, ConnectionLayers layers)
    {
        var host = layers.FindExplicit("host") ?? layers.FindExplicit("hostaddr");
        var list = reader.TakeList("instances");
        if (list is { } && host is { })
            problems.Add(list.At, "'instances' and 'host' are mutually exclusive");
        if (reader.Has("instances"))
            return list is null ? [] : ReadInstances(reader, list, ServerAddressReader.Port(layers, problems));
        // A connection string without a host means libpq's default host.
        if (host is { } || reader.Has("connection"))
            return ServerAddressReader.Read(layers, problems);
        if (!reader.Has("host"))
            problems.Add(reader.At, "the cluster has no members: set 'connection', 'instances' or 'host'");
        return [];
    }

    /// <summary>Reads a list of <c>host</c>, <c>host:port</c> or <c>{name, host, port}</c>.</summary>
    List<ServerAddress> ReadInstances(MappingReader cluster, YamlNode.Sequence list, int portDefault)
    {
        var servers = new List<ServerAddress?>();
        foreach (var item in list.Items)
        {
            if (item is YamlNode.Text { Value.Length: > 0 } text)
                servers.Add(ServerAddressReader.Parse(text.ToSetting(), portDefault, problems));
            else if (item is YamlNode.Mapping)
                servers.Add(ReadInstance(cluster.Open(item, "an instance")!, portDefault));
            else
                problems.Add(item.At, $"an instance must be host, host:port or {{name, host, port}}, got {item.Kind}");
        }
        return [.. servers.OfType<ServerAddress>()];
    }

    ServerAddress? ReadInstance(MappingReader reader, int portDefault)
    {
        var name = reader.TakeText("name");
        var host = reader.TakeRequired("host");
        var port = reader.TakeText("port");
        if (name is { } && name.Value.Any(c => char.IsWhiteSpace(c) || char.IsControl(c)))
            problems.Add(name.At, "the name of an instance must not contain spaces");
        var number = port is null
            ? portDefault
            : ServerAddressReader.Port(port.Value, port.At, problems) ?? portDefault;
        if (host is null || ServerAddressReader.Parse(host, number, problems) is not { } server)
            return null;
        if (port is { } && server.Port != number)
            problems.Add(port.At, "'host' has another port: set it once");
        return server with { Name = name?.Value, At = (name ?? host).At };
    }
}

/// <summary>Reads connection parameters that are separate keys of a cluster or of the defaults.</summary>
internal static class ConnectionKeysReader
{
    /// <summary>The keys and the corresponding parameters of libpq.</summary>
    static readonly (string Key, string Keyword)[] Parts =
    [
        ("port", "port"),
        ("user", "user"),
        ("database", "dbname"),
        ("password", "password"),
        ("passwordFile", ConnectionLayer.PasswordFile),
        ("passFile", "passfile"),
        ("sslmode", "sslmode"),
        ("sslrootcert", "sslrootcert"),
        ("sslcert", "sslcert"),
        ("sslkey", "sslkey"),
    ];

    /// <summary>Parameters whose values are paths.</summary>
    static readonly string[] Paths =
    [
        ConnectionLayer.PasswordFile,
        "passfile",
        "servicefile",
        "sslrootcert",
        "sslcert",
        "sslkey",
    ];

    public static ConnectionLayer Read(MappingReader reader)
    {
        var layer = new ConnectionLayer();
        foreach (var (key, keyword) in Parts)
        {
            if (reader.TakeText(key) is { } setting)
                layer.Set(keyword, setting);
        }
        ResolvePaths(layer, reader.Directory);
        return layer;
    }

    /// <summary>Makes paths absolute, relative to the directory of the file.</summary>
    public static void ResolvePaths(ConnectionLayer layer, string directory)
    {
        foreach (var keyword in Paths)
        {
            // "system" means the trusted roots of the system, not a file.
            if (layer[keyword] is { Value: { Length: > 0 } and not "system" } setting)
                layer.Set(keyword, setting with { Value = Path.GetFullPath(setting.Value, directory) });
        }
    }

    /// <summary>Reports parameters that are set both as a key and in the connection string.</summary>
    public static void ReportDuplicates(ConnectionLayer parts, ConnectionLayer connection, Problems problems)
    {
        foreach (var (key, keyword) in Parts)
        {
            if (parts[keyword] is { } part && connection[keyword] is { Value.Length: > 0 })
                problems.Add(part.At, $"'{key}' is also set in 'connection': set it once");
        }
    }
}
