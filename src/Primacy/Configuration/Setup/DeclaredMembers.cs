using Primacy.Monitoring;
using Primacy.Postgres;

namespace Primacy.Configuration.Setup;

/// <summary>The clusters of an existing file, which say how the superuser reaches and verifies their members.</summary>
internal sealed class DeclaredMembers(IReadOnlyList<ClusterOptions> clusters)
{
    /// <summary>
    /// Returns the login for a server that the user has not named, which gets no password in clear text. A declared
    /// member is addressed as in the file, because its certificate may lack the address that PostgreSQL reports.
    /// </summary>
    /// <param name="from">A server of the same cluster.</param>
    /// <param name="name">The application_name of a standby, whose port PostgreSQL does not know.</param>
    public async Task<ConnectionSettings> LoginAtAsync(
        SurveyedServer from,
        string host,
        int port,
        string? name,
        CancellationToken cancellation
    )
    {
        var declared = await FindAsync(host, port, name, cancellation);
        var login = from.Login with
        {
            Host = declared?.Connection.Host ?? host,
            HostName = declared?.Connection.HostName,
            Port = declared?.Connection.Port ?? port,
        };
        // If neither server is recognized, they may belong to any cluster of the file.
        var related = declared ?? await FindAsync(from.Host, from.Login.Port, null, cancellation);
        foreach (var member in related is null ? clusters.SelectMany(one => one.Instances) : [related])
            login = login.Require(string.Join(' ', member.Instance.Security));
        return login with { RequireAuth = login.RequireAuth & ~AuthenticationMethods.Password };
    }

    /// <summary>Returns the cluster that has one of the servers, preferably the primary.</summary>
    public async Task<ClusterOptions?> FindClusterAsync(
        IEnumerable<SurveyedServer> servers,
        CancellationToken cancellation
    )
    {
        var candidates =
            from server in servers
            from cluster in clusters
            from member in cluster.Instances
            where member.Instance.Port == server.Login.Port
            orderby !server.IsPrimary, !ClusterSurvey.IsAt(server, member.Instance)
            select (cluster, server.Host, member.Instance.Host);
        foreach (var (cluster, found, declared) in candidates)
        {
            if (await HostAddresses.AreOfOneHostAsync(found, declared, cancellation))
                return cluster;
        }
        return null;
    }

    /// <summary>Checks whether a standby is in another cluster of the file, or in <c>otherStandbys</c>.</summary>
    /// <param name="own">The cluster from which it replicates; null if the file does not have that.</param>
    /// <param name="link">An item of <see cref="SurveyedServer.Standbys"/>.</param>
    public async Task<bool> IsOutsideAsync(ClusterOptions? own, string?[] link, CancellationToken cancellation)
    {
        if (own is null)
            return false;
        var (host, name) = (link[0] ?? "localhost", link[1]);
        if (own.Policy.Analysis.OtherStandbys.Any(other => other is "*" || other == host || other == name))
            return true;
        // PostgreSQL does not know the port of a standby, so its name decides among the members on one host.
        var candidates =
            from cluster in clusters
            from member in cluster.Instances
            orderby member.Instance.Id.Name != name, cluster.Name != own.Name
            select (cluster.Name, member.Connection.Host);
        foreach (var (cluster, declared) in candidates)
        {
            if (await HostAddresses.AreOfOneHostAsync(host, declared, cancellation))
                return cluster != own.Name;
        }
        return false;
    }

    /// <summary>Returns the member at an address. The name of a standby can replace its port.</summary>
    public async Task<InstanceOptions?> FindAsync(string host, int port, string? name, CancellationToken cancellation)
    {
        var candidates =
            from cluster in clusters
            from member in cluster.Instances
            where member.Instance.Port == port || member.Instance.Id.Name == name
            orderby member.Instance.Id.Name == name descending, member.Instance.Port == port descending, member
                .Instance
                .Host == host descending
            select member;
        foreach (var member in candidates)
        {
            if (
                member.Instance.Host == host
                || await HostAddresses.AreOfOneHostAsync(host, member.Connection.Host, cancellation)
            )
                return member;
        }
        return null;
    }
}
