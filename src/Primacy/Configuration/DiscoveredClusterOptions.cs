using System.Net;
using System.Security.Cryptography;
using System.Text;
using Primacy.Evidence;
using Primacy.Hooks.Pods;
using Primacy.Kubernetes.Discovery;
using Primacy.Monitoring;
using Primacy.Postgres;
using Primacy.Topology;

namespace Primacy.Configuration;

/// <summary>Converts clusters discovered in Kubernetes into the options of their watchers.</summary>
internal static class DiscoveredClusterOptions
{
    /// <summary>The kubelet waits up to five minutes before it restarts a container.</summary>
    static readonly TimeSpan RestartTime = TimeSpan.FromMinutes(6);

    /// <summary>
    /// The time for routers that are all known and asked. A longer one lets pgpool send clients to both sides.
    /// </summary>
    static readonly TimeSpan PgpoolTime = TimeSpan.FromSeconds(1);

    /// <summary>
    /// Assigns each cluster the name "namespace.name", with the preset appended if that name is taken. A cluster is
    /// left out if both names are taken.
    /// </summary>
    public static IReadOnlyDictionary<string, ClusterTarget> AssignNames(
        IEnumerable<ClusterTarget> clusters,
        IEnumerable<string> taken
    )
    {
        var names = taken.ToHashSet();
        var named = new Dictionary<string, ClusterTarget>();
        foreach (var cluster in clusters)
        {
            if (NamesOf(cluster.Key).FirstOrDefault(names.Add) is { } name)
                named[name] = cluster;
        }
        return named;
    }

    /// <summary>Returns the names that a cluster can get, the preferred one first.</summary>
    public static IEnumerable<string> NamesOf(ClusterKey key) =>
        [NameOf(key.Namespace, key.Name), NameOf(key.Namespace, $"{key.Name}-{key.Preset}")];

    /// <summary>Returns the default name of a cluster.</summary>
    public static string NameOf(string ns, string name) => Shorten($"{ns}.{name}");

    public static ClusterOptions ToOptions(
        string name,
        ClusterTarget cluster,
        DiscoveredClusterDefaults defaults,
        IManagerReportFeed? reports
    )
    {
        if (UsesConfiguredLogin(cluster, defaults))
            cluster = cluster with { Credentials = null };
        var connection = Connection(cluster, defaults);
        var managers = Managers(cluster, defaults, connection, reports);
        var (template, repair) = (defaults.Template, defaults.Template.RepairOptions);
        repair = repair with
        {
            OffersPodHook = PodPlatform.Find(cluster.Key.Preset) is not null,
            UnguardedPods = cluster.UnguardedPods,
            HasGuardSidecar = cluster.HasGuardSidecar,
        };
        if (cluster.SplitTolerance is { } tolerance)
            repair = repair.WithSplitTolerance(tolerance);
        if (managers.Pgpools.Count > 0 && !repair.HasRouterTime)
            repair = repair with { RouterTime = PgpoolTime };
        return template with
        {
            Name = name,
            Labels =
            [
                new ClusterLabel("namespace", cluster.Key.Namespace),
                new ClusterLabel("preset", cluster.Key.Preset),
            ],
            Instances =
            [
                .. cluster.Instances.Select(instance => new InstanceOptions(
                    new Instance(new InstanceId(instance.Name), Host(cluster.Key, instance), instance.Port)
                    {
                        Security = ConnectionSecurity.Of(defaults.Connection),
                    },
                    connection with
                    {
                        Host = Host(cluster.Key, instance),
                        Port = instance.Port,
                    }
                )),
            ],
            // Kubernetes declares the members, so other standbys belong to other clusters.
            Policy = template.Policy with
            {
                InPods = true,
                Analysis = template.Policy.Analysis with { OtherStandbys = ["*"] },
                Incidents = template.Policy.Incidents with
                {
                    RestartTime = RestartTime,
                    IsInstalling = cluster.IsInstalling,
                    RestartsUntil = cluster.RestartsUntil,
                    IsStopping = cluster.IsStopping,
                    CreatedAt = cluster.CreatedAt,
                    GrownAt = cluster.GrownAt,
                    Replacements = cluster.Replacements,
                },
            },
            // Otherwise every user who can create a pod could have the commands run against it.
            RepairOptions = IsTrusted(cluster, defaults) ? repair : repair.WithoutCommands(),
            RepairLogin = template.RepairLogin is { } login
                ? login with
                {
                    PasswordRefusal = IsTrusted(cluster, defaults) ? null : RefusalFor(cluster),
                }
                : null,
            Managers = managers,
            WriteAddresses = defaults.ReachesServices ? [.. ListAddresses(cluster, defaults, connection)] : [],
            OperatorWrites = cluster.OperatorWrites,
        };
    }

    /// <summary>
    /// A Secret comes first if it has more privileges, but never replaces a login that works by one that fails.
    /// </summary>
    static bool UsesConfiguredLogin(ClusterTarget cluster, DiscoveredClusterDefaults defaults) =>
        cluster.Credentials is { } secret
        && defaults.Connection is not { Password: null, PasswordFile: null }
        && IsTrusted(cluster, defaults)
        && secret.IsLastResort != cluster.UsesOtherLogin;

    /// <summary>
    /// Returns connection settings for discovered servers. Every user who can create a pod can pretend that it belongs
    /// to a cluster. So it gets no password in clear text, and the shared password only in a configured namespace.
    /// Without a list of namespaces, all get it by SCRAM, which does not reveal it.
    /// </summary>
    static ConnectionSettings Connection(ClusterTarget cluster, DiscoveredClusterDefaults defaults)
    {
        var shared = defaults.Connection;
        var connection = shared with
        {
            User = cluster.Credentials?.User ?? shared.User,
            Password = cluster.Credentials?.Password ?? shared.Password,
            RequireAuth = shared.RequireAuth & ~AuthenticationMethods.Password,
        };
        return cluster.Credentials?.Password is { } || IsTrusted(cluster, defaults) ? connection
            : defaults.TrustedNamespaces.Count > 0 ? connection with { PasswordRefusal = RefusalFor(cluster) }
            : connection with
            {
                Md5Refusal =
                    "the server requests MD5, which is only allowed in listed namespaces: "
                    + $"add 'namespaces: [{cluster.Key.Namespace}]' to 'kubernetes', or use SCRAM",
            };
    }

    static bool IsTrusted(ClusterTarget cluster, DiscoveredClusterDefaults defaults) =>
        defaults.TrustedNamespaces.Contains(cluster.Key.Namespace);

    static string RefusalFor(ClusterTarget cluster) =>
        $"the server requests a password, and the configured one is not sent to the namespace {cluster.Key.Namespace}: "
        + "add it to 'namespaces' of 'kubernetes', or use 'secret'";

    /// <summary>Returns null if pgpool is not to be asked.</summary>
    static ConnectionSettings? FindPgpoolLogin(
        ClusterTarget cluster,
        DiscoveredClusterDefaults defaults,
        ConnectionSettings connection
    ) =>
        !(defaults.QueriesPgpool ?? (cluster.Credentials ?? cluster.PgpoolCredentials) is not null) ? null
        : cluster.PgpoolCredentials is { } login ? Connection(cluster with { Credentials = login }, defaults)
        : connection;

    static IEnumerable<WriteAddress> ListAddresses(
        ClusterTarget cluster,
        DiscoveredClusterDefaults defaults,
        ConnectionSettings connection
    ) =>
        from service in cluster.WriteServices
        let login = service.IsPgpool ? FindPgpoolLogin(cluster, defaults, connection) : connection
        where login is not null
        let address = login with
        {
            Host = service.Host,
            Port = service.Port,
        }
        select service.IsPgpool
            ? WriteAddress.OfPgpool(address, AddressOrigin.Service)
            : new(address, AddressOrigin.Service);

    static ManagerOptions Managers(
        ClusterTarget cluster,
        DiscoveredClusterDefaults defaults,
        ConnectionSettings connection,
        IManagerReportFeed? reports
    )
    {
        var hasSecret = cluster.Credentials is not null;
        var database = defaults.QueriesRepmgr ?? hasSecret ? cluster.RepmgrDatabase : null;
        var login = FindPgpoolLogin(cluster, defaults, connection);
        return new ManagerOptions
        {
            ReportFeed = reports,
            Patroni = defaults.QueriesPatroni && cluster.PatroniPort is { } port ? Patroni(cluster, port) : null,
            Repmgr = database is null ? null : new RepmgrOptions(database),
            Pgpools = login is null
                ? []
                : [.. cluster.Pgpools.Select(pool => login with { Host = pool.Address, Port = pool.Port })],
            Pcp = cluster.PcpCredentials is { User: { } user, Password: { } password }
                ? new(PcpOptions.PortDefault, user, PasswordFile: null) { Password = password }
                : null,
            HostAliases =
            [
                .. from instance in cluster.Instances
                where instance.DnsName is not null
                select new HostAlias(instance.DnsName!, Host(cluster.Key, instance)),
            ],
        };
    }

    /// <summary>
    /// Returns the address of an instance. One that never had an address gets a host name that cannot be resolved, so
    /// it is reported as unreachable. See https://www.rfc-editor.org/rfc/rfc6761#section-6.4.
    /// </summary>
    static string Host(ClusterKey key, ExpectedInstance instance) =>
        instance.Address ?? instance.DnsName ?? $"{instance.Name}.{key.Namespace}.invalid";

    static PatroniOptions? Patroni(ClusterTarget cluster, int port)
    {
        var urls = cluster
            .Instances.Select(instance => instance.Address)
            .OfType<string>()
            .Where(address => IPAddress.TryParse(address, out _))
            .Select(address => new UriBuilder(Uri.UriSchemeHttp, address, port).Uri)
            .ToEquatableArray();
        return urls.Count == 0 ? null : new PatroniOptions { Urls = urls };
    }

    /// <summary>
    /// Shortens names that are too long: a Kubernetes namespace and name can each have 63 characters, which is the
    /// limit for the whole cluster name.
    /// </summary>
    static string Shorten(string name)
    {
        if (ClusterNames.FindError(name) is null)
            return name;
        var hash = Convert.ToHexStringLower(SHA256.HashData(Encoding.UTF8.GetBytes(name)).AsSpan(0, 4));
        var head = ClusterNames.FromHost(name);
        return $"{head[..Math.Min(head.Length, ClusterNames.LengthMax - 9)]}-{hash}";
    }
}
