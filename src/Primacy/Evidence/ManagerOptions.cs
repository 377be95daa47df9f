using Primacy.Files;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Evidence;

/// <summary>HA managers and poolers whose reports on a cluster are taken into account.</summary>
internal sealed record ManagerOptions
{
    public static ManagerOptions None { get; } = new();

    /// <summary>
    /// True for <c>managers: none</c>, the statement that there is no HA manager. False if the key is missing.
    /// </summary>
    public bool IsNone { get; init; }

    public PatroniOptions? Patroni { get; init; }

    public RepmgrOptions? Repmgr { get; init; }

    /// <summary>All pgpool instances; each is queried separately.</summary>
    public EquatableArray<ConnectionSettings> Pgpools { get; init; }

    /// <summary>True for a cluster that was discovered in Kubernetes; no other has a feed.</summary>
    public bool IsDiscovered => ReportFeed is not null;

    /// <summary>The login with which repairs move every pgpool; null if they cannot.</summary>
    public PcpOptions? Pcp { get; init; }

    public PgAutoFailoverOptions? PgAutoFailover { get; init; }

    /// <summary>Names under which repmgr and pgpool may know the members.</summary>
    public EquatableArray<HostAlias> HostAliases { get; init; }

    /// <summary>The connections that have settings of their own.</summary>
    public IEnumerable<ConnectionSettings> Connections =>
        PgAutoFailover is { } monitor ? Pgpools.Append(monitor.Monitor) : Pgpools;

    /// <summary>Source of reports that need no query; null if there is none.</summary>
    public IManagerReportFeed? ReportFeed { get; init; }
}

/// <summary>Manager reports that are pushed to Primacy, such as those from watched Kubernetes objects.</summary>
internal interface IManagerReportFeed
{
    /// <summary>Returns the current reports on a cluster. Safe for concurrent use.</summary>
    EquatableArray<ManagerReport> GetReports(string cluster);

    /// <summary>Has the reports that can have a quorum confirmed in the background, for a decision.</summary>
    /// <param name="since">The last promotion, before which no response counts.</param>
    void RequestQuorum(string cluster, DateTimeOffset since, CancellationToken stop) { }
}

/// <summary>Address and credentials of Patroni's REST API.</summary>
internal sealed record PatroniOptions
{
    /// <summary>
    /// The REST API of some or all members. <see cref="PatroniAddresses"/> adds those of the others.
    /// </summary>
    public required EquatableArray<Uri> Urls { get; init; }

    public ClientTls Tls { get; init; } = ClientTls.None;

    /// <summary>
    /// User name for basic authentication. Patroni requires it for changes, and a proxy in front of it may for reading.
    /// </summary>
    public string? Username { get; init; }

    /// <summary>File that contains only the password; read for every request.</summary>
    public string? PasswordFile { get; init; }
}

/// <summary>The login at the administration port of pgpool, the same on the host of each.</summary>
/// <param name="Port">The value of pcp_port.</param>
/// <param name="User">A user in pcp.conf.</param>
/// <param name="PasswordFile">File that contains only the password; read for every connection. Null in pods.</param>
internal sealed record PcpOptions(int Port, string User, string? PasswordFile)
{
    public const int PortDefault = 9898;

    /// <summary>The password from a Secret, if there is no file. It is never printed.</summary>
    public string Password { get; init; } = "";

    public override string ToString() => $"user={User} port={Port}";
}

/// <summary>Location of repmgr's metadata, the same on every member.</summary>
/// <param name="Database">The database in which the extension is installed.</param>
internal sealed record RepmgrOptions(string Database)
{
    public const string DatabaseDefault = "repmgr";
}

/// <summary>The monitor of pg_auto_failover, and the part of it that manages the cluster.</summary>
/// <param name="Group">The number of the group, which is 0 except for the workers of Citus.</param>
internal sealed record PgAutoFailoverOptions(ConnectionSettings Monitor, string Formation, int Group)
{
    public const string DatabaseDefault = "pg_auto_failover";
    public const string FormationDefault = "default";
}

/// <summary>
/// A DNS name under which managers know a server that is declared by its address, as pods are. Managers may write it
/// with more or fewer parent domains. See https://kubernetes.io/docs/concepts/services-networking/dns-pod-service/.
/// </summary>
/// <param name="Full">The name without the cluster domain, such as <c>db-0.db.shop.svc</c>.</param>
/// <param name="Host">The declared host.</param>
internal sealed record HostAlias(string Full, string Host)
{
    /// <summary>Returns whether a host is this name, with or without parent domains.</summary>
    public bool Matches(string host) =>
        host.Contains('.')
        && (
            Full == host
            || Full.StartsWith($"{host}.", StringComparison.Ordinal)
            || host.StartsWith($"{Full}.", StringComparison.Ordinal)
        );
}
