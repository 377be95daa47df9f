using System.Text.Json.Nodes;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Kubernetes.Presets;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests every preset with the objects of its own operator and of all others.</summary>
public sealed class PresetTests
{
    public static TheoryData<string> Presets => [.. OperatorClusters.All.Select(example => example.Preset)];

    public static TheoryData<string> WithReadOnlyService =>
        [.. from example in OperatorClusters.All where example.Reading is not null select example.Preset];

    public static TheoryData<string> WithStatefulSet =>
        [
            .. from example in OperatorClusters.All
            where Array.Exists(example.Manifests, manifest => IsKind(manifest, "StatefulSet"))
            select example.Preset,
        ];

    [Fact]
    public void Every_preset_has_an_example_cluster() =>
        Assert.Equal(
            BuiltInPresets.All.Select(p => p.Name).Order(),
            OperatorClusters.All.Select(s => s.Preset).Order()
        );

    [Theory]
    [MemberData(nameof(Presets))]
    public void Instances_are_found_at_the_port_of_PostgreSQL_itself(string preset)
    {
        var example = Of(preset);

        var cluster = Cluster(example, example.Manifests);

        Assert.Equal(example.Instances, cluster.Instances.Select(instance => instance.Name));
        Assert.All(cluster.Instances, instance => Assert.Equal(example.Port, instance.Port));
        Assert.Equal(
            example.Instances.Select(name => Pod(example.Manifests, name)["status"]!["podIP"]!.GetValue<string>()),
            cluster.Instances.Select(instance => instance.Address)
        );
    }

    [Theory]
    [MemberData(nameof(Presets))]
    public void Poolers_exporters_and_backups_are_skipped_with_a_reason(string preset)
    {
        var example = Of(preset);

        var found = ManifestDiscovery.In(OperatorClusters.All.SelectMany(s => s.Manifests));

        var instances = found.Clusters.SelectMany(c => c.Instances.Select(i => i.Name)).ToHashSet();
        Assert.All(example.Others, pod => Assert.DoesNotContain(pod, instances));
        Assert.All(
            example.Others,
            pod => Assert.NotEmpty(found.SkippedPods.First(passed => passed.Name == pod).Reason)
        );
        Assert.All(found.SkippedPods, passed => Assert.DoesNotContain(passed.Name, instances));
    }

    [Fact]
    public void Presets_do_not_match_the_clusters_of_other_operators() =>
        Assert.Equal(
            OperatorClusters.All.Select(example => $"{example.Preset}: {example.Cluster}").Order(),
            ManifestDiscovery
                .In(OperatorClusters.All.SelectMany(s => s.Manifests))
                .Clusters.Select(cluster => $"{cluster.Key.Preset}: {cluster.Key.Name}")
                .Order()
        );

    [Theory]
    [MemberData(nameof(Presets))]
    public void All_manager_reports_name_the_same_primary(string preset)
    {
        var example = Of(preset);

        var claims = Cluster(example, example.Manifests).Reports.Select(stated => stated.Report).ToArray();

        Assert.Equal(example.HasRoles, Array.Exists(claims, claim => claim.Source == "labels of the pods"));
        Assert.Equal(
            example.Writing is not null,
            Array.Exists(claims, c => c.Source == $"Service shop/{example.Writing}")
        );
        Assert.Equal(example.Leader is not null, Array.Exists(claims, c => c.Manager == "Patroni"));
        Assert.All(
            claims.Where(claim => !claim.IsPartial),
            claim =>
                Assert.Equal(
                    [example.Primary],
                    claim.Members.Where(m => m.Role is ServerRole.Primary).Select(m => m.Name)
                )
        );
    }

    [Theory]
    [MemberData(nameof(Presets))]
    public void Reports_from_watched_objects_never_count_as_backed_by_a_quorum(string preset)
    {
        var example = Of(preset);

        Assert.All(Cluster(example, example.Manifests).Reports, stated => Assert.False(stated.Report.HasQuorum));
    }

    [Theory]
    [MemberData(nameof(WithReadOnlyService))]
    public void Pods_behind_the_read_only_Service_are_reported_as_standbys(string preset)
    {
        var example = Of(preset);

        var claim = Cluster(example, example.Manifests)
            .Reports.Select(stated => stated.Report)
            .Single(claim => claim.Source == $"Service shop/{example.Reading}");

        Assert.True(claim.IsPartial);
        Assert.Equal(example.Instances.Except([example.Primary]), claim.Members.Select(member => member.Name));
        Assert.All(claim.Members, member => Assert.Equal(ServerRole.Standby, member.Role));
    }

    [Theory]
    [MemberData(nameof(Presets))]
    public void An_instance_without_an_address_is_expected(string preset)
    {
        var example = Of(preset);
        var manifests = Copy(example);
        Pod(manifests, example.Instances[0])["status"] = new JsonObject { ["phase"] = "Pending" };

        var cluster = Cluster(example, manifests);

        Assert.Equal(example.Instances, cluster.Instances.Select(instance => instance.Name));
        Assert.Null(cluster.Instances[0].Address);
    }

    [Theory]
    [MemberData(nameof(WithStatefulSet))]
    public void A_pod_declared_by_a_StatefulSet_is_expected_before_it_exists(string preset)
    {
        var example = Of(preset);
        var missing = Pod(example.Manifests, example.Instances[^1]);

        var cluster = Cluster(example, [.. example.Manifests.Except([missing])]);

        Assert.Equal(example.Instances, cluster.Instances.Select(instance => instance.Name));
        Assert.EndsWith(".shop.svc", cluster.Instances[^1].DnsName, StringComparison.Ordinal);
        Assert.Equal(example.Port, cluster.Instances[^1].Port);
    }

    [Theory]
    [MemberData(nameof(Presets))]
    public void The_Secret_created_by_the_operator_is_found(string preset)
    {
        var example = Of(preset);

        var secret = Cluster(example, example.Manifests).Secrets is [var first, ..] ? first : null;

        Assert.Equal(example.Secret, secret?.Name);
    }

    [Theory]
    [InlineData("REPMGR_PASSWORD")]
    [InlineData("postgresql-creds")]
    public void Bitnami_WithOwnSecretAndUsers_LogsInAsRepmgrAndAsksPgpoolAsTheApplication(string reference)
    {
        var set = new Primacy.Kubernetes.Api.StatefulSet(new() { Namespace = "shop", Name = "pg" })
        {
            Users = [new("POSTGRES_USER", "test"), new("REPMGR_USERNAME", "manager")],
            Secrets = [new(reference, "existing")],
        };

        Assert.Equal(
            [("existing", "manager", false), ("existing", "test", true)],
            new BitnamiPreset().GetSecrets("story", [set]).Select(one => (one.Name, one.User, one.IsForPgpool))
        );
    }

    [Fact]
    public void The_status_of_a_CloudNativePG_cluster_names_the_primary()
    {
        var status = new JsonObject
        {
            ["apiVersion"] = "postgresql.cnpg.io/v1",
            ["kind"] = "Cluster",
            ["metadata"] = new JsonObject { ["name"] = "pg" },
            ["status"] = new JsonObject { ["currentPrimary"] = "pg-1", ["targetPrimary"] = "pg-2" },
        };

        var cluster = Cluster(OperatorClusters.CloudNativePg, [.. OperatorClusters.CloudNativePg.Manifests, status]);

        var claim = cluster.Reports.Single(stated => stated.Report.Manager == "CloudNativePG").Report;
        Assert.Equal("status of Cluster shop/pg", claim.Source);
        Assert.Equal("pg-2", claim.Members.Single(m => m.Role is ServerRole.Primary).Name);
    }

    [Theory]
    [InlineData("true", true)]
    [InlineData("\"On\"", true)]
    [InlineData("1", true)]
    [InlineData("\"off\"", false)]
    [InlineData("null", false)]
    [InlineData("\"\\ud800\"", false)]
    public void Patroni_HasOneLock_WhichShowsAPause(string pause, bool isPaused)
    {
        const string Labels = "application=patroni,cluster-name=demo";
        var example = OperatorClusters.Patroni;
        var config = Manifest.Endpoints("demo-config", Labels, "", $$"""config={"pause":{{pause}}}""");
        var sync = Manifest.Endpoints("demo-sync", Labels, "", "leader=demo-0");

        var reports = Cluster(example, [.. example.Manifests, config, sync]).Reports;

        Assert.Equal(isPaused, Assert.Single(reports, one => one.Report.IsLock).Report.IsPaused);
    }

    /// <summary>Endpoints are outdated here, to show that they are not used.</summary>
    [Fact]
    public void The_pods_of_a_Service_are_read_from_all_of_its_EndpointSlices()
    {
        var example = OperatorClusters.CloudNativePg;
        const string Labels = "cnpg.io/cluster=pg";
        JsonObject[] slices =
        [
            Manifest.EndpointSlice("pg-ro-a", "pg-ro", Labels, "pg-1=10.1.0.1"),
            Manifest.EndpointSlice("pg-ro-b", "pg-ro", Labels, "pg-4=10.1.0.4"),
            Manifest.EndpointSlice("pg-ro-c", "pg-ro", Labels, "pg-2=10.1.0.2", isReady: false),
        ];

        var reports = Cluster(example, [.. example.Manifests, .. slices]).Reports;

        var report = Assert.Single(reports, stated => stated.Report.Source == "Service shop/pg-ro");
        Assert.Equal(ObjectKind.EndpointSlice, report.SourceKind);
        Assert.Equal(["pg-1", "pg-4"], report.Report.Members.Select(member => member.Name));
        Assert.Equal(
            ObjectKind.Endpoints,
            Assert.Single(reports, stated => stated.Report.Source == "Service shop/pg-rw").SourceKind
        );
    }

    /// <summary>Envoy and PgBouncer can be disabled in StackGres, which changes the names of the ports.</summary>
    [Theory]
    [InlineData("pgport=7432,pgreplication=7433", 7433)]
    [InlineData("pgport=6432,pgreplication=5432", 5432)]
    [InlineData("pgport=5432", 5432)]
    public void The_port_of_StackGres_is_that_of_PostgreSQL(string ports, int expected)
    {
        var example = OperatorClusters.StackGres;
        const string Labels =
            "app=StackGresCluster,stackgres.io/cluster-name=web,stackgres.io/cluster=true,role=master";

        var cluster = Cluster(example, [Manifest.Pod("web-0", Labels, "10.4.0.1", "web", ports)]);

        Assert.Equal(expected, Assert.Single(cluster.Instances).Port);
    }

    /// <summary>Operators label the head of a standby cluster as its primary, although it is in recovery.</summary>
    [Theory]
    [InlineData("cloudnative-pg")]
    [InlineData("crunchy")]
    [InlineData("zalando")]
    [InlineData("stackgres")]
    [InlineData("patroni")]
    public void A_standby_cluster_is_found_and_has_no_primary(string preset)
    {
        var example = Of(preset);
        var declaration = preset is "cloudnative-pg"
            ? ReplicaCluster("""{"enabled":true,"source":"far"}""")
            : PatroniConfiguration(example, """{"ttl":30,"standby_cluster":{"host":"10.9.0.1"}}""");

        var reports = Cluster(example, [.. example.Manifests, declaration]).Reports.Select(r => r.Report).ToArray();

        Assert.NotEmpty(reports);
        Assert.All(reports, report => Assert.True(report.IsStandbyCluster));
        Assert.DoesNotContain(reports.SelectMany(r => r.Members), member => member.Role is ServerRole.Primary);
    }

    [Theory]
    [InlineData("""{"ttl":30}""")]
    [InlineData("""{"standby_cluster":null}""")]
    [InlineData("""{"standby_cluster":{"create_replica_methods":["basebackup"]}}""")]
    [InlineData("""{"standby_cluster":{"host":"","port":0,"restore_command":null}}""")]
    [InlineData("[]")]
    [InlineData("standby_cluster")]
    public void Other_configurations_of_Patroni_declare_no_standby_cluster(string configuration)
    {
        var example = OperatorClusters.Patroni;
        var manifests = example.Manifests.Append(PatroniConfiguration(example, configuration));

        Assert.DoesNotContain(Cluster(example, manifests).Reports, r => r.Report.IsStandbyCluster);
    }

    [Theory]
    [InlineData("""{"enabled":false,"source":"far"}""", false)]
    [InlineData("""{"primary":"far","source":"far"}""", true)]
    [InlineData("""{"primary":"pg","source":"far"}""", false)]
    [InlineData("""{"primary":"here","self":"here","source":"far"}""", false)]
    public void The_primary_of_a_distributed_CloudNativePG_cluster_is_no_standby_cluster(string replica, bool isStandby)
    {
        var example = OperatorClusters.CloudNativePg;

        var cluster = Cluster(example, [.. example.Manifests, ReplicaCluster(replica)]);

        Assert.All(cluster.Reports, r => Assert.Equal(isStandby, r.Report.IsStandbyCluster));
    }

    [Fact]
    public void Groups_of_Citus_under_Patroni_are_separate_clusters()
    {
        JsonObject[] pods =
        [
            Manifest.Pod("citus-0-0", "cluster-name=citus,citus-group=0,role=primary", "10.9.0.1"),
            Manifest.Pod("citus-0-1", "cluster-name=citus,citus-group=0,role=replica", "10.9.0.2"),
            Manifest.Pod("citus-1-0", "cluster-name=citus,citus-group=1,role=primary", "10.9.0.3"),
        ];

        var found = ManifestDiscovery.In(pods).Clusters;

        Assert.Equal(
            ["citus-0: 2", "citus-1: 1"],
            found.Select(one => $"{one.Key.Name}: {one.Instances.Count}").Order()
        );
    }

    [Fact]
    public void A_selector_reads_cluster_and_port_from_the_configured_labels()
    {
        var preset = new SelectorPreset(
            new SelectorOptions
            {
                Name = "own",
                Pods = "app=db",
                Cluster = "db.example/name",
                Port = "db.example/port",
            }
        );
        var pods = new[]
        {
            Manifest.Pod("a", "app=db,db.example/name=orders,db.example/port=5433", "10.9.0.1"),
            Manifest.Pod("b", "app=db,db.example/name=orders", "10.9.0.2", ports: "postgres=5444"),
            Manifest.Pod("c", "app=db,db.example/name=orders,db.example/port=ssh", "10.9.0.3"),
            Manifest.Pod("d", "app=db", "10.9.0.4"),
            Manifest.Pod("e", "app=web,db.example/name=orders", "10.9.0.5"),
        };

        var found = ManifestDiscovery.In([.. pods.Select(ManifestDiscovery.Read)], [preset]);

        Assert.Equal(["a:5433", "b:5444"], Assert.Single(found.Clusters).Instances.Select(i => $"{i.Name}:{i.Port}"));
        Assert.Equal(["c", "d"], found.SkippedPods.Select(passed => passed.Name));
    }

    static OperatorCluster Of(string preset) => OperatorClusters.All.Single(example => example.Preset == preset);

    static DiscoveredCluster Cluster(OperatorCluster example, IEnumerable<JsonObject> manifests) =>
        Assert.Single(ManifestDiscovery.In(manifests).Clusters, cluster => cluster.Key.Name == example.Cluster);

    static JsonObject ReplicaCluster(string replica) =>
        new()
        {
            ["apiVersion"] = "postgresql.cnpg.io/v1",
            ["kind"] = "Cluster",
            ["metadata"] = new JsonObject { ["name"] = "pg" },
            ["spec"] = new JsonObject { ["replica"] = JsonNode.Parse(replica) },
        };

    /// <summary>Patroni writes its configuration beside the leader key, with the same labels.</summary>
    internal static JsonObject PatroniConfiguration(OperatorCluster example, string configuration)
    {
        var manifest = example.Manifests.First(m => IsKind(m, "Endpoints")).DeepClone().AsObject();
        manifest["metadata"]!["name"] = $"{example.Cluster}-config";
        manifest["metadata"]!["annotations"] = new JsonObject { ["config"] = configuration };
        manifest.Remove("subsets");
        return manifest;
    }

    static JsonObject[] Copy(OperatorCluster example) =>
        [.. example.Manifests.Select(manifest => manifest.DeepClone().AsObject())];

    static JsonObject Pod(IEnumerable<JsonObject> manifests, string name) =>
        manifests.Single(m => IsKind(m, "Pod") && m["metadata"]!["name"]!.GetValue<string>() == name);

    static bool IsKind(JsonObject manifest, string kind) => manifest["kind"]!.GetValue<string>() == kind;
}
