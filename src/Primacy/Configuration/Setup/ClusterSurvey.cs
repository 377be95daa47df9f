using System.Globalization;
using System.Net;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Repair.Readiness;
using Primacy.Topology;

namespace Primacy.Configuration.Setup;

/// <summary>The members of a cluster, as a superuser finds them. Only the primary has to admit that user.</summary>
/// <param name="Primary">In a declared standby cluster without a primary, a standby that admits the user.</param>
/// <param name="Cluster">The name of the cluster in the existing file; null if the file does not have it.</param>
internal sealed record ClusterSurvey(IReadOnlyList<SurveyedServer> Members, SurveyedServer Primary, string? Cluster)
{
    const string ListAll = "list all members in CONNINFO, as in 'host=db1,db2,db3 port=5432,5432,5433'";

    /// <summary>Finds the other members from one server. Several servers are taken as the whole cluster.</summary>
    /// <exception cref="SetupException">The members or the primary cannot be determined.</exception>
    public static async Task<ClusterSurvey> RunAsync(
        ConnectionSettings[] given,
        DeclaredMembers declared,
        CancellationToken cancellation
    )
    {
        List<SurveyedServer> servers =
        [
            .. await Task.WhenAll(given.Select(one => SurveyedServer.ReadAsync(one, cancellation))),
        ];
        if (servers.TrueForAll(one => one.Fault is not null))
        {
            var remedy =
                HbaLine.For(servers[0].Fault, given[0], given[0].QuotedUser) is { } line
                    ? $"Add to its pg_hba.conf, until Primacy is set up: {line}"
                : servers[0].IsSilent ? "Name a member that runs"
                : "A superuser is required, whose password may be in PGPASSWORD or ~/.pgpass";
            throw new SetupException($"{servers[0]}: {ConnectionErrors.Describe(servers[0].Fault!)}. {remedy}");
        }
        if (given.Length == 1)
            servers = await DiscoverAsync(servers[0], declared, cancellation);
        if (servers.Select(one => one["system"]).OfType<string>().Distinct().Count() > 1)
            throw new SetupException($"{string.Join(", ", servers)} are not of the same cluster: {ListAll}");
        var own = await declared.FindClusterAsync(servers, cancellation);
        var standbys = 0;
        foreach (var link in servers.SelectMany(one => one.Standbys))
            standbys += await declared.IsOutsideAsync(own, link, cancellation) ? 0 : 1;
        if (standbys >= servers.Count)
            throw new SetupException($"the cluster has more standbys than are listed: {ListAll}");
        var primaries = servers.FindAll(one => one.IsPrimary);
        if (primaries is [] && own is { Policy.Analysis.IsStandbyCluster: true })
            return new(servers, servers.First(one => one.Fault is null), own.Name);
        return primaries is [var primary]
            ? new(servers, primary, own?.Name)
            : throw new SetupException(
                $"exactly one of {string.Join(", ", servers)} must be a primary that admits the user"
            );
    }

    public static bool IsAt(SurveyedServer server, Instance instance) =>
        (server.Host, server.Login.Port) == (instance.Host, instance.Port);

    /// <summary>
    /// Returns the members that a configured cluster lacks. One server can have several addresses, so none is returned
    /// if a configured instance runs and cannot be identified. The checklist then reports the undeclared standbys.
    /// </summary>
    /// <param name="all">The clusters of the file. A standby that another one lists is at another site.</param>
    public async Task<SurveyedServer[]> FindUnlistedAsync(
        ClusterOptions cluster,
        IEnumerable<ClusterOptions> all,
        CancellationToken cancellation
    )
    {
        var unlisted = Members.ToList();
        foreach (var (instance, _) in cluster.Instances)
        {
            var matches = unlisted.RemoveAll(one => IsAt(one, instance) || NameOf(one) == instance.Id.Name);
            if (matches > 0 || unlisted.Count == 0)
                continue;
            var login = await new DeclaredMembers([cluster]).LoginAtAsync(
                Primary,
                instance.Host,
                instance.Port,
                null,
                cancellation
            );
            var server = await SurveyedServer.ReadAsync(login, cancellation);
            if (server["identity"] is { } identity)
                unlisted.RemoveAll(one => one["identity"] == identity);
            else if (!server.IsSilent || server.FailsTls)
                return [];
        }
        // Their addresses are compared, because the superuser's login must not go to servers of other databases.
        foreach (var (instance, _) in all.Where(one => one.Name != cluster.Name).SelectMany(one => one.Instances))
        {
            foreach (var server in unlisted.FindAll(one => one.Login.Port == instance.Port))
            {
                if (await HostAddresses.AreOfOneHostAsync(server.Host, instance.Host, cancellation))
                    unlisted.Remove(server);
            }
        }
        var others = cluster.Policy.Analysis.OtherStandbys;
        return [.. unlisted.Where(one => !others.Any(name => name is "*" || name == one.Host || name == NameOf(one)))];
    }

    /// <summary>Returns the name of a member: its name in replication, else its host, else its address.</summary>
    public string NameOf(SurveyedServer member)
    {
        // Patroni has the same cluster_name on all members.
        string? Own(SurveyedServer one) =>
            one.ApplicationName
            ?? (IPAddress.TryParse(one.Host, out _) && Primary["has_patroni"] is "f" ? one["cluster_name"] : null);
        return Own(member) is { } name and not "walreceiver"
            && ClusterNames.FindError(name) is null
            && Members.Count(one => Own(one) == name || one.Host == name) == 1
                ? name
            : Members.Count(one => one.Host == member.Host) == 1 ? member.Host
            : member.ToString();
    }

    static async Task<List<SurveyedServer>> DiscoverAsync(
        SurveyedServer top,
        DeclaredMembers declared,
        CancellationToken cancellation
    )
    {
        var own = await declared.FindClusterAsync([top], cancellation);
        for (var hops = 0; hops < 10 && top["sender_host"] is { } host; hops++)
        {
            var port = int.Parse(top["sender_port"]!, CultureInfo.InvariantCulture);
            // The source of a standby cluster is at the other site.
            if (
                own is { Policy.Analysis.IsStandbyCluster: true }
                && await new DeclaredMembers([own]).FindAsync(host, port, null, cancellation) is null
            )
                break;
            var upstream = await ReadAsync(top, host, port, null);
            top = upstream.Fault is not { } fault
                ? upstream
                : throw new SetupException(
                    $"{top} is a standby of {upstream}, where the login fails: {ConnectionErrors.Describe(fault)}"
                );
        }
        own = await declared.FindClusterAsync([top], cancellation) ?? own;
        List<SurveyedServer> servers = [top];
        for (var i = 0; i < servers.Count; i++)
        {
            foreach (var link in servers[i].Standbys)
            {
                // PostgreSQL does not know the port of a standby.
                var standby = await ReadAsync(servers[i], link[0] ?? "localhost", top.Login.Port, link[1]);
                var isKnown = servers.Exists(one =>
                    $"{one}" == $"{standby}" || (one["identity"] is { } identity && identity == standby["identity"])
                );
                if (!isKnown && !standby.IsSilent && !standby.FailsTls)
                    servers.Add(standby with { ApplicationName = link[1] });
                else if (!await declared.IsOutsideAsync(own, link, cancellation))
                    throw new SetupException(
                        standby.FailsTls
                            ? $"TLS to {link[1]} at {standby} fails: {ConnectionErrors.Describe(standby.Fault!)}. "
                                + $"With the names in their certificates, {ListAll}"
                            : $"the standby {link[1]} does not respond at {standby}: {ListAll}"
                    );
            }
        }
        return servers;

        async Task<SurveyedServer> ReadAsync(SurveyedServer from, string host, int port, string? name) =>
            await SurveyedServer.ReadAsync(
                await declared.LoginAtAsync(from, host, port, name, cancellation),
                cancellation
            );
    }
}

/// <summary>A server with its answers to a superuser, or with the error of the login.</summary>
internal sealed record SurveyedServer(ConnectionSettings Login, QueryResult? Facts, Exception? Fault)
{
    public static readonly TimeSpan Timeout = TimeSpan.FromSeconds(15);

    const string Sql = $"""
        SELECT pg_is_in_recovery() AS is_standby, system_identifier AS system, sender_host, sender_port,
               pg_postmaster_start_time() || current_setting('data_directory') AS identity,
               current_setting('cluster_name') AS cluster_name, current_setting('data_directory') AS directory,
               current_setting('server_version_num') AS version,
               {SessionQueries.HasPgAutoFailover} AS has_monitor,
               current_setting('shared_preload_libraries') AS libraries,
               EXISTS (SELECT FROM pg_stat_activity WHERE {SessionQueries.IsPatroni}) AS has_patroni,
               current_database() = 'postgres' AND {DatabaseQueries.HasPrivilegedApplication} AS has_application,
               coalesce((SELECT min(datname::text) FROM pg_stat_activity WHERE {SessionQueries.IsRepmgr}),
                        (SELECT datname::text FROM pg_database WHERE {DatabaseQueries.IsOfRepmgr} LIMIT 1)) AS repmgr
          FROM pg_control_system() LEFT JOIN pg_stat_wal_receiver ON true
        """;

    /// <summary>Subscriptions have a database, and backup tools replay nothing.</summary>
    const string StandbysSql = """
        SELECT coalesce(r.client_hostname, host(r.client_addr)), r.application_name, r.usename
          FROM pg_stat_replication AS r JOIN pg_stat_activity AS a USING (pid)
         WHERE a.datid IS NULL AND r.replay_lsn IS NOT NULL ORDER BY 2, 1
        """;

    /// <summary>The address, the application_name and the role of each standby.</summary>
    public IReadOnlyList<string?[]> Standbys { get; init; } = [];

    /// <summary>The name under which its upstream lists it; null if it was not discovered there.</summary>
    public string? ApplicationName { get; init; }

    /// <summary>The host for Primacy's roles, which do not use the superuser's socket.</summary>
    public string Host => Login.IsSocket ? Dns.GetHostName() : Login.ServerName;

    public bool IsPrimary => this["is_standby"] is "f";

    public bool LacksPassword => Fault is ConnectionFailureException { Failure: ProbeFailure.Authentication };

    public bool FailsTls => Fault is not null && ProbeFailureClassifier.Classify(Fault, "").Failure is ProbeFailure.Tls;

    public bool IsSilent => Fault is not (null or ServerErrorException) && !LacksPassword;

    /// <summary>Returns a column of the query; null without a login.</summary>
    public string? this[string column] => Facts?.Get(Facts.Rows[0], column);

    /// <exception cref="SetupException">The role is not a superuser.</exception>
    public static async Task<SurveyedServer> ReadAsync(ConnectionSettings login, CancellationToken cancellation)
    {
        try
        {
            await using var session = await PostgresConnection.OpenAsync(login, Timeout, cancellation);
            if (await session.QueryRowAsync("SHOW is_superuser") is not ["on"])
                throw new SetupException($"{login.User} is not a superuser: use one, as in 'host=db1 user=postgres'");
            var facts = await session.QueryAsync(Sql);
            return new(login, facts, null) { Standbys = (await session.QueryAsync(StandbysSql)).Rows };
        }
        catch (Exception fault) when (!cancellation.IsCancellationRequested && ConnectionErrors.IsExpected(fault))
        {
            return new(login, null, fault);
        }
    }

    public override string ToString() => $"{Host}:{Login.Port}";
}

/// <summary>An error that ends <c>primacy init</c>. Its message includes the remedy.</summary>
internal sealed class SetupException(string message) : Exception(message);
