using System.Text.Json.Nodes;
using Primacy.Configuration;
using Primacy.Evidence;
using Primacy.Kubernetes.Discovery;
using Primacy.Postgres;
using Primacy.Tests.Monitoring;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests which HA managers of a discovered cluster are queried.</summary>
public sealed class DiscoveredManagersTests
{
    static readonly DiscoveredClusterDefaults Defaults = new()
    {
        Connection = ProbeExtensions.Settings(5432) with { User = "primacy" },
        Template = new()
        {
            Name = "",
            Instances = [],
            Interval = TimeSpan.FromSeconds(1),
            Timeout = TimeSpan.FromSeconds(1),
        },
    };

    static readonly ClusterTarget Story = new(
        new ClusterKey("bitnami", "shop", "story"),
        [new ExpectedInstance("pg-0", 5432) { Address = "10.5.0.1", DnsName = "pg-0.pg.shop.svc" }]
    )
    {
        RepmgrDatabase = "repmgr",
        Pgpools = [new PgpoolAddress("10.5.0.8", 5433)],
    };

    static readonly ClusterTarget Secretly = Story with { Credentials = new SecretCredentials("postgres", "word") };

    [Fact]
    public void The_pgpools_of_the_Bitnami_chart_are_discovered()
    {
        var cluster = Assert.Single(ManifestDiscovery.In(OperatorClusters.Bitnami.Manifests).Clusters);

        Assert.Equal([("10.5.0.8", 5432)], cluster.Pgpools.Select(pgpool => (pgpool.Address, pgpool.Port)));
    }

    [Fact]
    public void WriteServices_AreThoseThatLeadToThePrimary()
    {
        foreach (var cluster in OperatorClusters.All.Where(one => one.Writing is not null))
        {
            var found = Assert.Single(ManifestDiscovery.In(cluster.Manifests).Clusters);

            Assert.Equal([new($"{cluster.Writing}.{found.Key.Namespace}.svc", 5432, false)], found.WriteServices);
        }
    }

    [Theory]
    [InlineData(true, "pool.shop.svc:5432 app postgres")]
    [InlineData(false, "")]
    public void PgpoolsService_IsAskedWithTheApplicationsLogin_OnlyFromWithinKubernetes(bool isWithin, string expected)
    {
        const string Labels =
            "app.kubernetes.io/name=postgresql-ha,app.kubernetes.io/instance=story,app.kubernetes.io/component=pgpool";
        var manifests = OperatorClusters.Bitnami.Manifests.Append(Manifest.Service("pool", Labels, Labels));
        var service = Assert.Single(Assert.Single(ManifestDiscovery.In([.. manifests]).Clusters).WriteServices);
        var cluster = Secretly with
        {
            PgpoolCredentials = new("app", "word"),
            WriteServices = [service with { Host = "pool.shop.svc" }],
        };

        var options = DiscoveredClusterOptions.ToOptions(
            "shop.story",
            cluster,
            Defaults with
            {
                ReachesServices = isWithin,
            },
            new EmptyFeed()
        );

        var logins = options.Addresses.Select(one => $"{one.Name} {one.Connection.User} {one.Connection.Database}");
        Assert.Equal(expected, string.Concat(logins));
    }

    [Theory]
    [InlineData("probe.sh", 6, 6, false, 5)]
    [InlineData("probe.sh", 6, 6, true, 30)]
    [InlineData("probe.sh", 30, 6, false, 5)]
    [InlineData("probe.sh", 9, 30, false, 20)]
    [InlineData("probe.sh", 11, 11, false, 30)]
    [InlineData("probe.sh", int.MaxValue, int.MaxValue, false, 30)]
    [InlineData("probe.sh", 1, 6, false, 1)]
    [InlineData("other.sh", 6, 6, false, 30)]
    public void VetoTime_UnlessConfigured_EndsBeforeTheProbesOfTheChartAct(
        string script,
        int liveness,
        int readiness,
        bool isConfigured,
        int seconds
    )
    {
        var set = OperatorClusters.Bitnami.Manifests.First(one => (string?)one["kind"] == "StatefulSet").DeepClone();
        foreach (var (kind, threshold) in new[] { ("liveness", liveness), ("readiness", readiness) })
        {
            set["spec"]!["template"]!["spec"]!["containers"]![0]![$"{kind}Probe"] = JsonNode.Parse(
                $$"""{ "exec": { "command": ["/{{kind}}-{{script}}"] }, "failureThreshold": {{threshold}} }"""
            );
        }
        var found = Assert.Single(ManifestDiscovery.In([set.AsObject()]).Clusters);
        var cluster = Story with { SplitTolerance = found.SplitTolerance };
        var template = Defaults.Template with { RepairOptions = new() { HasVetoTime = isConfigured } };
        var defaults = Defaults with { Template = template };

        var options = DiscoveredClusterOptions.ToOptions("shop.story", cluster, defaults, new EmptyFeed());

        Assert.Equal(TimeSpan.FromSeconds(seconds), options.RepairOptions.VetoTime);
    }

    [Theory]
    [InlineData("primacy-guard", true)]
    [InlineData("metrics", false)]
    public void RunningGuard_IsExpected_IfAPodHasItsSidecar(string container, bool isExpected)
    {
        var bitnami = OperatorClusters.Bitnami;
        var pod = bitnami.Manifests.First(one => $"{one["metadata"]!["name"]}" == bitnami.Instances[0]).DeepClone();
        pod["spec"]!["containers"]!.AsArray().Add(JsonNode.Parse($$"""{ "name": "{{container}}" }"""));
        var found = Assert.Single(ManifestDiscovery.In([pod.AsObject()]).Clusters);
        var cluster = Story with { HasGuardSidecar = found.HasGuardSidecar };

        var options = DiscoveredClusterOptions.ToOptions("shop.story", cluster, Defaults, new EmptyFeed());

        Assert.Equal(isExpected, options.RepairOptions.HasGuardSidecar);
    }

    [Fact]
    public void Repmgr_and_pgpool_are_queried_with_credentials_from_a_Secret()
    {
        var managers = Managers(Secretly, Defaults);

        Assert.Equal(new RepmgrOptions("repmgr"), managers.Repmgr);
        var pgpool = Assert.Single(managers.Pgpools);
        Assert.Equal(("10.5.0.8", 5433, "postgres", "word"), (pgpool.Host, pgpool.Port, pgpool.User, pgpool.Password));
        Assert.Equal([new HostAlias("pg-0.pg.shop.svc", "10.5.0.1")], managers.HostAliases);
    }

    [Theory]
    [InlineData(null, false, false, "app")]
    [InlineData(null, true, true, "app")]
    [InlineData("own", false, false, "app")]
    [InlineData("own", false, true, "primacy")]
    [InlineData("own", true, false, "primacy")]
    [InlineData("own", true, true, "app")]
    public void Login_IsThePreferredOneUntilItIsRejected(
        string? password,
        bool isLastResort,
        bool isRejected,
        string user
    )
    {
        var cluster = Story with
        {
            Credentials = new("app", "word") { IsLastResort = isLastResort },
            UsesOtherLogin = isRejected,
        };
        var defaults = Defaults with
        {
            Connection = Defaults.Connection with { Password = password },
            TrustedNamespaces = ["shop"],
        };

        var options = DiscoveredClusterOptions.ToOptions("shop.story", cluster, defaults, new EmptyFeed());

        Assert.Equal(user, options.Instances[0].Connection.User);
    }

    [Fact]
    public void Repmgr_and_pgpool_are_queried_with_configured_credentials_only_if_enabled()
    {
        var silent = Managers(Story, Defaults);
        var enabled = Managers(Story, Defaults with { QueriesRepmgr = true, QueriesPgpool = true });
        var forbidden = Managers(Secretly, Defaults with { QueriesRepmgr = false, QueriesPgpool = false });

        Assert.Null(silent.Repmgr);
        Assert.Empty(silent.Pgpools);
        Assert.NotNull(enabled.Repmgr);
        Assert.Single(enabled.Pgpools);
        Assert.Null(forbidden.Repmgr);
        Assert.Empty(forbidden.Pgpools);
    }

    [Theory]
    [InlineData("pg-0.pg", true)]
    [InlineData("pg-0.pg.shop", true)]
    [InlineData("pg-0.pg.shop.svc", true)]
    [InlineData("pg-0.pg.shop.svc.cluster.local", true)]
    [InlineData("pg-0", false)]
    [InlineData("pg-0.p", false)]
    [InlineData("pg-0.pg.other", false)]
    [InlineData("pg-0.pg.shop.svcs", false)]
    [InlineData("10.5.0.1", false)]
    public void Server_names_match_with_more_or_fewer_domain_parts(string host, bool isIt) =>
        Assert.Equal(isIt, new HostAlias("pg-0.pg.shop.svc", "10.5.0.1").Matches(host));

    [Fact]
    public async Task Host_names_in_manager_reports_are_mapped_to_declared_hosts()
    {
        await using var named = new HostAliasResolver(
            new Spoken("pg-0.pg", "elsewhere", null),
            [new HostAlias("pg-0.pg.shop.svc", "10.5.0.1")]
        );

        var report = await named.GetReportAsync(TestContext.Current.CancellationToken);

        Assert.Equal(["10.5.0.1", "elsewhere", null], report.Members.Select(member => member.Host));
    }

    static ManagerOptions Managers(ClusterTarget cluster, DiscoveredClusterDefaults defaults) =>
        DiscoveredClusterOptions.ToOptions("shop.story", cluster, defaults, new EmptyFeed()).Managers;

    internal sealed class EmptyFeed : IManagerReportFeed
    {
        public EquatableArray<ManagerReport> GetReports(string cluster) => [];
    }

    sealed class Spoken(params IEnumerable<string?> hosts) : IManagerClient
    {
        public Task<ManagerReport> GetReportAsync(CancellationToken cancellation) =>
            Task.FromResult(
                new ManagerReport
                {
                    Manager = "pgpool",
                    Source = "pool",
                    At = DateTimeOffset.UnixEpoch,
                    Members =
                    [
                        .. hosts.Select(host => new ReportedMember("node", host, 5432, ServerRole.Primary, "up")),
                    ],
                }
            );

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
