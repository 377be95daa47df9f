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

    async Task<InstanceOptions?> FindAsync(string host, int port, string? name, CancellationToken cancellation)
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
