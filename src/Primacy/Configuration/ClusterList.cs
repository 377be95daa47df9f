using Primacy.Configuration.Libpq;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Configuration;

/// <summary>The configured clusters. Reports clusters that share a name or a server.</summary>
internal sealed class ClusterList(Problems problems)
{
    readonly List<ClusterOptions> _all = [];
    readonly HashSet<string> _names = [];
    readonly Dictionary<(string Host, int Port), string> _owners = [];

    public IReadOnlyList<ClusterOptions> All => _all;

    /// <summary>Adds clusters that are already checked against one another.</summary>
    public void AddChecked(IEnumerable<ClusterOptions> clusters)
    {
        foreach (var cluster in clusters)
        {
            _all.Add(cluster);
            _names.Add(cluster.Name);
            foreach (var address in AddressesOf(cluster))
                _owners.TryAdd(address, cluster.Name);
        }
    }

    public void Add(ClusterOptions cluster, SourceLocation at)
    {
        if (!_names.Add(cluster.Name))
        {
            problems.Add(at, $"duplicate cluster name '{cluster.Name}'");
            return;
        }
        _all.Add(cluster);
        foreach (var address in AddressesOf(cluster))
        {
            if (_owners.TryAdd(address, cluster.Name) || _owners[address] == cluster.Name)
                continue;
            var hint = at.Source is "DATA_SOURCE_NAME"
                ? ". To scrape several of its databases, set PG_EXPORTER_AUTO_DISCOVER_DATABASES=true"
                : "";
            problems.Add(
                at,
                $"{address.Host}:{address.Port} is already in cluster '{_owners[address]}': "
                    + $"a server can be in one cluster only{hint}"
            );
        }
    }

    static IEnumerable<(string Host, int Port)> AddressesOf(ClusterOptions cluster) =>
        cluster.Instances.Select(i => (i.Connection.Host.ToLowerInvariant(), i.Connection.Port));
}

/// <summary>The syntax of cluster names, which also appear in labels, file names and URLs.</summary>
internal static class ClusterNames
{
    public const int LengthMax = 63;

    /// <summary>Returns the error of a name; null when it is valid.</summary>
    public static string? FindError(string name) =>
        name.Length is 0 or > LengthMax || !char.IsAsciiLetterOrDigit(name[0]) || !name.All(IsAllowed)
            ? $"invalid name '{name}': use up to {LengthMax} of a-z, 0-9, '.', '_' and '-', starting with a letter or digit"
            : null;

    /// <summary>Derives the default name of a cluster from its first host.</summary>
    public static string FromHost(string host)
    {
        var allowed = host.ToLowerInvariant().Select(c => IsAllowed(c) ? c : '-').ToArray();
        var name = new string(allowed).TrimStart('-', '.', '_');
        return name.Length == 0 ? "local" : name[..Math.Min(name.Length, LengthMax)];
    }

    static bool IsAllowed(char c) => char.IsAsciiLetterLower(c) || char.IsAsciiDigit(c) || c is '.' or '_' or '-';
}

/// <summary>Creates the members of a cluster from its servers and their common connection settings.</summary>
internal static class ClusterMembers
{
    public static EquatableArray<InstanceOptions> Make(
        IReadOnlyList<ServerAddress> servers,
        ConnectionSettings settings,
        Problems problems
    )
    {
        var names = new HashSet<string>(StringComparer.OrdinalIgnoreCase);
        var addresses = new HashSet<string>(StringComparer.OrdinalIgnoreCase);
        foreach (var server in servers)
        {
            if (!addresses.Add(Address(server)))
                problems.Add(server.At, $"duplicate address {Address(server)} in this cluster");
            else if (!names.Add(NameOf(server)))
                problems.Add(server.At, $"duplicate name {NameOf(server)} in this cluster");
        }
        return servers.Select(server => Member(server, settings)).ToEquatableArray();
    }

    /// <summary>Formats the address, "db1:5432" or "[::1]:5432".</summary>
    static string Address(ServerAddress server) => $"{Bracketed(server.Host)}:{server.Port}";

    static string NameOf(ServerAddress server) => server.Name ?? Address(server);

    static string Bracketed(string host) =>
        host.Contains(':', StringComparison.Ordinal) && !host.StartsWith('/') ? $"[{host}]" : host;

    static InstanceOptions Member(ServerAddress server, ConnectionSettings settings) =>
        new(
            new Instance(new InstanceId(NameOf(server)), server.Host, server.Port)
            {
                Security = ConnectionSecurity.Of(settings),
            },
            server.ApplyTo(settings)
        );
}
