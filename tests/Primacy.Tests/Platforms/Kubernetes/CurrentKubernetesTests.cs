using System.Text.Json.Nodes;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>
/// Tests the discovery with a current API server, which has EndpointSlices and the operators' custom resources. The
/// other tests run on the oldest supported one.
/// </summary>
public sealed class CurrentKubernetesTests(CurrentControlPlane kube) : IClassFixture<CurrentControlPlane>
{
    [Theory]
    [MemberData(nameof(ClusterDiscoveryTests.Presets), MemberType = typeof(ClusterDiscoveryTests))]
    public async Task Instances_are_found_with_their_port_and_the_Secret_of_the_operator(string preset)
    {
        var (example, ns) = await CreateClusterAsync(preset);
        // PGO creates this Secret, but its role may only log in from the pod itself.
        await kube.Plane.CreateAsync(ns, Secret(example.Secret ?? $"{example.Cluster}-monitoring"));

        await using var discovery = RunningDiscovery.Start(
            kube.Plane,
            ns,
            options => options with { Secret = new SecretOptions(null) }
        );

        await Eventually.Holds(
            () =>
                discovery.Clusters is [var cluster]
                && cluster
                    .Instances.Select(one => (one.Name, one.Port))
                    .SequenceEqual(example.Instances.Select(name => (name, example.Port)))
                && cluster.Credentials?.Password == (example.Secret is null ? null : "s3cret"),
            "instances, ports and password are found"
        );
    }

    [Fact]
    public async Task Pods_of_a_Service_follow_its_EndpointSlices()
    {
        const string Labels = "cnpg.io/cluster=pg";
        var (_, ns) = await CreateClusterAsync("cloudnative-pg");
        await kube.Plane.DeleteAsync(ns, ObjectKind.Endpoints, "pg-ro");
        await kube.Plane.CreateAsync(ns, Manifest.EndpointSlice("a", "pg-ro", Labels, "pg-2=10.1.0.2"));
        await kube.Plane.CreateAsync(ns, Manifest.EndpointSlice("b", "pg-ro", Labels, "pg-4=10.1.0.4", isReady: false));
        await using var discovery = RunningDiscovery.Start(kube.Plane, ns);
        await LeadsToAsync("pg-2");

        await kube.Plane.CreateAsync(ns, Manifest.EndpointSlice("c", "pg-ro", Labels, "pg-1=10.1.0.1"));
        await LeadsToAsync("pg-1", "pg-2");
        await kube.Plane.DeleteAsync(ns, ObjectKind.EndpointSlice, "a");
        await LeadsToAsync("pg-1");

        Task LeadsToAsync(params string[] pods) =>
            Eventually.Holds(
                () =>
                    discovery
                        .Reports.Where(report => report.Source == $"Service {ns}/pg-ro")
                        .SelectMany(report => report.Members.Select(member => member.Name))
                        .ToHashSet()
                        .SetEquals(pods),
                $"the Service leads to {string.Join(" and ", pods)}"
            );
    }

    [Theory]
    [InlineData("cloudnative-pg", "postgresql.cnpg.io")]
    [InlineData("edb", "postgresql.k8s.enterprisedb.io")]
    public async Task Cluster_resource_names_the_primary_and_declares_a_standby_cluster(string preset, string group)
    {
        var (example, ns) = await CreateClusterAsync(preset);
        var path = $"/apis/{group}/v1/namespaces/{ns}/clusters";
        await DefineClusterResourceAsync(group);
        var resource = $$"""
            { "apiVersion": "{{group}}/v1", "kind": "Cluster", "metadata": { "name": "{{example.Cluster}}" },
              "status": { "currentPrimary": "{{example.Primary}}" } }
            """;
        await kube.Plane.SendAsync(HttpMethod.Post, path, Parse(resource));
        await using var discovery = RunningDiscovery.Start(kube.Plane, ns);
        await Eventually.Holds(
            () =>
                discovery.Reports.Any(report =>
                    report.Source == $"status of Cluster {ns}/{example.Cluster}"
                    && report.Members.Any(one => (one.Name, one.Role) == (example.Primary, ServerRole.Primary))
                ),
            "the status names the primary"
        );

        await kube.Plane.PatchAsync($"{path}/{example.Cluster}", Parse("""{"spec":{"replica":{"enabled":true}}}"""));

        await IsStandbyClusterAsync(discovery);
    }

    [Theory]
    [InlineData("crunchy")]
    [InlineData("zalando")]
    [InlineData("stackgres")]
    [InlineData("patroni")]
    public async Task Configuration_of_Patroni_declares_a_standby_cluster(string preset)
    {
        var (example, ns) = await CreateClusterAsync(preset);
        await using var discovery = RunningDiscovery.Start(kube.Plane, ns);
        await Eventually.Holds(() => discovery.Reports is [{ IsStandbyCluster: false }, ..], "the cluster is found");

        if (preset is "zalando")
            await kube.Plane.DeleteAsync(ns, ObjectKind.Endpoints, $"{example.Cluster}-config");
        await kube.Plane.CreateAsync(
            ns,
            PresetTests.PatroniConfiguration(example, """{"standby_cluster":{"host":"10.9.0.1"}}""")
        );

        await IsStandbyClusterAsync(discovery);
    }

    static Task IsStandbyClusterAsync(RunningDiscovery discovery) =>
        Eventually.Holds(
            () =>
                discovery.Reports is { Count: > 0 } reports
                && reports.All(one => one.IsStandbyCluster && one.Members.All(m => m.Role is not ServerRole.Primary)),
            "it is a standby cluster without a primary"
        );

    async Task<(OperatorCluster Example, string Namespace)> CreateClusterAsync(string preset)
    {
        var (example, ns) = (OperatorClusters.All.Single(one => one.Preset == preset), $"test-{Guid.NewGuid():N}");
        await kube.Plane.CreateNamespaceAsync(ns);
        foreach (var manifest in example.Manifests)
            await kube.Plane.CreateAsync(ns, manifest);
        return (example, ns);
    }

    async Task DefineClusterResourceAsync(string group)
    {
        var definition = $$"""
            { "metadata": { "name": "clusters.{{group}}" },
              "spec": { "group": "{{group}}", "scope": "Namespaced",
                "names": { "plural": "clusters", "kind": "Cluster" },
                "versions": [{ "name": "v1", "served": true, "storage": true, "schema": {
                  "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } } }] } }
            """;
        await kube.Plane.SendAsync(
            HttpMethod.Post,
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            Parse(definition)
        );
        await Eventually.Holds(
            async () =>
            {
                using var response = await kube.Plane.Admin.GetAsync($"/apis/{group}/v1/clusters", default);
                return response.IsSuccessStatusCode;
            },
            "the resource is served"
        );
    }

    static JsonObject Secret(string name) =>
        Parse(
            $$"""
            { "apiVersion": "v1", "kind": "Secret", "metadata": { "name": "{{name}}" },
              "stringData": { "username": "postgres", "password": "s3cret",
                "superuser-username": "postgres", "superuser-password": "s3cret" } }
            """
        );

    static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();
}

/// <summary>The control plane that <c>eng/install/kubernetes</c> installs.</summary>
public sealed class CurrentControlPlane : IAsyncLifetime
{
    ControlPlane? _plane;

    /// <summary>The control plane; skips the test if there is none.</summary>
    internal ControlPlane Plane
    {
        get
        {
            Assert.SkipWhen(
                _plane is null,
                $"{ControlPlane.Current} names no control plane (see eng/install/kubernetes)"
            );
            return _plane;
        }
    }

    public async ValueTask InitializeAsync()
    {
        if (Environment.GetEnvironmentVariable(ControlPlane.Current) is { Length: > 0 })
            _plane = await ControlPlane.StartAsync(ControlPlane.Current);
    }

    public ValueTask DisposeAsync() => _plane?.DisposeAsync() ?? ValueTask.CompletedTask;
}
