using System.Text;
using System.Text.Json.Nodes;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Topology;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests the discovery against a real API server while pods come and go.</summary>
public sealed class ClusterDiscoveryTests(ControlPlaneFixture kube)
{
    const string Patroni = "application=patroni,cluster-name=demo";

    public static TheoryData<string> Presets => [.. OperatorClusters.All.Select(example => example.Preset)];

    [Theory]
    [MemberData(nameof(Presets))]
    public async Task The_cluster_of_each_operator_is_discovered(string preset)
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        var example = OperatorClusters.All.Single(example => example.Preset == preset);
        await using var discovery = RunningDiscovery.Start(plane, ns);

        foreach (var manifest in example.Manifests)
            await plane.CreateAsync(ns, manifest);

        await Eventually.Holds(
            () =>
                discovery.Clusters is [var cluster]
                && cluster.Instances.Select(instance => instance.Name).SequenceEqual(example.Instances)
                && cluster.Instances.All(instance => instance.Address is not null),
            $"all instances are found, not {discovery.Text}"
        );
        Assert.Equal(new ClusterKey(preset, ns, example.Cluster), discovery.Clusters[0].Key);
        await Eventually.Holds(
            () =>
                !example.HasRoles
                || discovery.Reports.Any(report =>
                    report.Members.Any(m => (m.Name, m.Role) == (example.Primary, ServerRole.Primary))
                ),
            "the primary is named"
        );
    }

    [Fact]
    public async Task Pod_changes_are_received_by_watches_without_listing_again()
    {
        const int Collections = 5;
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await plane.CreateAsync(ns, Manifest.Pod("demo-0", Patroni, "10.0.0.1"));
        await using var discovery = RunningDiscovery.Start(
            plane,
            ns,
            options => options with { Presets = ["patroni"] }
        );
        await discovery.ShowsAsync("demo-0=10.0.0.1");
        await Eventually.Holds(() => discovery.Requests.Watches == Collections, "each kind is watched");

        await plane.CreateAsync(ns, Manifest.Pod("demo-1", Patroni, "10.0.0.2"));
        await discovery.ShowsAsync("demo-0=10.0.0.1 demo-1=10.0.0.2");
        await plane.SetAddressAsync(ns, "demo-1", "10.0.0.3");
        await discovery.ShowsAsync("demo-0=10.0.0.1 demo-1=10.0.0.3");
        await plane.DeleteAsync(ns, ObjectKind.Pod, "demo-0");
        await plane.CreateAsync(ns, Manifest.Pod("demo-2", Patroni, "10.0.0.4"));
        // The pod is gone from the API, but its server may still be running on an isolated node.
        await discovery.ShowsAsync("demo-0=10.0.0.1 demo-1=10.0.0.3 demo-2=10.0.0.4");

        Assert.Equal((Collections, Collections), (discovery.Requests.Lists, discovery.Requests.Watches));
    }

    [Fact]
    public async Task An_excluded_cluster_is_not_monitored_even_if_it_was_before()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await plane.CreateAsync(ns, Manifest.Pod("demo-0", Patroni, "10.0.0.1"));
        await plane.CreateAsync(ns, Manifest.Pod("other-0", "application=patroni,cluster-name=other", "10.0.0.2"));
        EquatableArray<ExpectedCluster> known =
        [
            new(new ClusterKey("patroni", ns, "other"), [new ExpectedInstance("other-0", 5432)], WasDeclared: false),
        ];

        await using var discovery = RunningDiscovery.Start(
            plane,
            ns,
            options => options with { Excluded = [$"{ns}/other"] },
            known
        );

        await discovery.ShowsAsync("demo-0=10.0.0.1");
    }

    [Fact]
    public async Task A_primary_behind_the_read_only_Service_is_reported_as_a_standby()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        foreach (var manifest in OperatorClusters.CloudNativePg.Manifests)
            await plane.CreateAsync(ns, manifest);
        await using var discovery = RunningDiscovery.Start(plane, ns);

        await Eventually.Holds(() => Behind("pg-ro").SequenceEqual(["pg-2", "pg-4"]), "both standbys are behind it");
        await plane.PatchAsync(
            $"/api/v1/namespaces/{ns}/endpoints/pg-ro",
            new JsonObject { ["subsets"] = Manifest.Endpoints("pg-ro", "", "pg-1=10.1.0.1")["subsets"]!.DeepClone() }
        );

        await Eventually.Holds(() => Behind("pg-ro").SequenceEqual(["pg-1"]), "the primary is behind it");
        IEnumerable<string> Behind(string service) =>
            discovery
                .Reports.Where(report => report.Source == $"Service {ns}/{service}")
                .SelectMany(report => report.Members.Select(member => member.Name));
    }

    [Fact]
    public async Task The_leader_key_counts_from_its_first_observed_renewal()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        foreach (var manifest in OperatorClusters.Zalando.Manifests)
            await plane.CreateAsync(ns, manifest);
        await using var discovery = RunningDiscovery.Start(plane, ns);
        await Eventually.Holds(() => discovery.Reports.Count > 0, "there are manager reports");

        Assert.DoesNotContain(discovery.Reports, report => report.Manager == "Patroni");
        var before = TimeProvider.System.GetUtcNow();
        await plane.PatchAsync(
            $"/api/v1/namespaces/{ns}/endpoints/acid-shop",
            new JsonObject
            {
                ["metadata"] = new JsonObject
                {
                    // The timestamp is years old, because only its change matters.
                    ["annotations"] = new JsonObject { ["renewTime"] = "2019-01-01T00:00:10Z" },
                },
            }
        );

        await Eventually.Holds(() => discovery.Reports.Any(c => c.Manager == "Patroni"), "the leader key is reported");
        Assert.InRange(
            discovery.Reports.Single(c => c.Manager == "Patroni").At,
            before,
            TimeProvider.System.GetUtcNow()
        );
    }

    [Fact]
    [Trait("Category", "Long")]
    public async Task A_changed_Secret_is_read_again_and_never_logged()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await plane.CreateAsync(ns, Manifest.Pod("demo-0", Patroni, "10.0.0.1"));
        await plane.CreateAsync(ns, SecretOf("first-password"));
        await using var discovery = RunningDiscovery.Start(
            plane,
            ns,
            options =>
                options with
                {
                    Presets = ["patroni"],
                    Secret = new SecretOptions(new SecretReference("{cluster}-primacy", "username", ["password"])),
                }
        );
        await Eventually.Holds(() => PasswordOf(discovery) == "first-password", "the password is read");
        var lists = discovery.Requests.Lists;

        await plane.PatchAsync(
            $"/api/v1/namespaces/{ns}/secrets/demo-primacy",
            new JsonObject { ["data"] = SecretOf("second-password")["data"]!.DeepClone() }
        );

        await Eventually.Holds(() => PasswordOf(discovery) == "second-password", "the new password is read");
        Assert.Equal("watcher", discovery.Clusters[0].Credentials!.User);
        Assert.Equal(lists, discovery.Requests.Lists);
        Assert.DoesNotContain("password", discovery.Clusters[0].ToString(), StringComparison.Ordinal);
        Assert.DoesNotContain(discovery.Logs.All, line => line.Contains("password", StringComparison.Ordinal));
    }

    [Fact]
    public async Task Expected_members_survive_a_restart()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await plane.CreateAsync(ns, Manifest.Pod("demo-0", Patroni, "10.0.0.1"));
        await plane.CreateAsync(ns, Manifest.Pod("demo-1", Patroni, "10.0.0.2"));
        EquatableArray<Primacy.Kubernetes.Discovery.ExpectedCluster> known;
        await using (var before = RunningDiscovery.Start(plane, ns))
        {
            await before.ShowsAsync("demo-0=10.0.0.1 demo-1=10.0.0.2");
            known = before.Load();
        }

        await plane.DeleteAsync(ns, ObjectKind.Pod, "demo-1");
        await using var after = RunningDiscovery.Start(plane, ns, known: known);

        await Eventually.Holds(
            () => after.Known.Values.Any(c => c.Instances[1].GoneSince is not null),
            "the missing pod is noticed"
        );
        Assert.Equal("demo-0=10.0.0.1 demo-1=10.0.0.2", after.Text);
    }

    static string? PasswordOf(RunningDiscovery discovery) =>
        discovery.Clusters is [var cluster] ? cluster.Credentials?.Password : null;

    static JsonObject SecretOf(string password) =>
        new()
        {
            ["kind"] = "Secret",
            ["apiVersion"] = "v1",
            ["metadata"] = new JsonObject { ["name"] = "demo-primacy" },
            ["data"] = new JsonObject
            {
                ["username"] = Convert.ToBase64String("watcher"u8),
                ["password"] = Convert.ToBase64String(Encoding.UTF8.GetBytes(password)),
            },
        };
}
