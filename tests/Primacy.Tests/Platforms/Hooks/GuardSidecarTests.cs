using System.Text.Json.Nodes;
using Primacy.Hooks;
using Primacy.Hooks.Pods;
using Primacy.Kubernetes.Discovery;
using Primacy.Peers.Kubernetes;
using Primacy.Tests.Cli;
using Primacy.Tests.Deployment;
using Primacy.Tests.Tidy;
using Xunit;

namespace Primacy.Tests.Hooks;

/// <summary>The guard's sidecar in the values for Bitnami's chart, as Helm renders it.</summary>
public sealed class GuardSidecarTests
{
    const string Name = "orders-postgresql-ha-postgresql";
    const string Image = "registry.example/primacy:1";

    static readonly DiscoveredCluster Cluster = new(new("bitnami", "shop", "orders"))
    {
        StatefulSets = [new(Name, 0, 3)],
    };

    [Fact]
    public async Task Sidecar_IsAddedOnce_AndKeepsItsImageWithoutANewOne()
    {
        var values = Install(await RenderAsync(""), Image);
        var set = await RenderAsync(values);

        var sidecar = ContainersOf(set)[1]!;
        Golden.Verify("postgresql-ha-sidecar", $"{sidecar}");
        string[] arguments = ChartValues.ReadWords(sidecar["args"]);
        Assert.Empty(CliRun.RootFor(arguments).Parse(arguments).Errors);
        Assert.Equal(values, Install(set, image: null));
        Assert.Single(ContainersOf(await RenderAsync(Remove(set))));
    }

    [Fact]
    public async Task Members_OfAScaledRelease_FollowItsPodsAndWitnesses()
    {
        var values = Install(await RenderAsync(""), Image);

        var set = await RenderAsync(values, "postgresql.replicaCount=2,witness.create=true,witness.replicaCount=1");

        Assert.Equal(
            $"host=127.0.0.1,{Name}-0.{Name}-headless.shop.svc.cluster.local,{Name}-1.{Name}-headless.shop.svc.cluster.local,"
                + $"{Name}-witness-0.{Name}-witness.shop.svc.cluster.local",
            $"{ContainersOf(set)[1]!["args"]![3]}"
        );
    }

    [Fact]
    public async Task OtherSidecars_StayAsText_WithoutTheChartsExporter()
    {
        var set = await RenderAsync("");
        var own = Parse("""{ name: own, image: own, args: ["{{{ .Release.Name }}", "a: 'b'\n# c"] }""");
        ContainersOf(set).Add(Parse("{ name: metrics, env: [{ name: DATA_SOURCE_URI, value: here }] }"));
        ContainersOf(set).Add(own);

        var installed = await RenderAsync(Install(set, Image));
        var removed = await RenderAsync(Remove(installed));

        Assert.Equal(["postgresql", "primacy-guard", "own"], ContainersOf(installed).Select(one => $"{one!["name"]}"));
        Assert.Equal($"{own}", $"{ContainersOf(installed)[2]}");
        Assert.Equal([$"{own}"], ContainersOf(removed).Skip(1).Select(one => $"{one}"));
    }

    [Theory]
    [InlineData("mountPath: /secrets/repmgr-password, subPath: repmgr-password", "", "repmgr-password")]
    [InlineData("mountPath: /secrets/", "", "repmgr-password")]
    [InlineData("mountPath: /secrets", "items: [{ key: other, path: repmgr-password }]", "other")]
    public async Task Password_InAFile_ComesFromTheSameSecret(string mount, string items, string key)
    {
        var set = await RenderAsync("");
        var server = ContainersOf(set)[0]!;
        server["env"]!.AsArray().Add(Parse("{ name: REPMGR_PASSWORD_FILE, value: /secrets/repmgr-password }"));
        server["volumeMounts"]!.AsArray().Add(Parse($"{{ name: files, {mount} }}"));
        Assert.Contains("does not come from a Secret", Install(set, Image), StringComparison.Ordinal);
        server.Parent!.Parent!["volumes"]!
            .AsArray()
            .Add(Parse($"{{ name: files, secret: {{ secretName: own, {items} }} }}"));

        var sidecar = ContainersOf(await RenderAsync(Install(set, Image)))[1]!;

        Assert.Equal(
            $"{Parse($"{{ key: {key}, name: own }}")}",
            $"{Sorted(sidecar["env"]![3]!["valueFrom"]!["secretKeyRef"]!)}"
        );
    }

    [Fact]
    public async Task Sidecar_BesideARestrictedServer_HasItsUserAndItsClassOfService()
    {
        var set = await RenderAsync("");
        var server = ContainersOf(set)[0]!;
        server["securityContext"] = Parse(
            "{ runAsUser: 26, readOnlyRootFilesystem: true, capabilities: { drop: [ALL] } }"
        );
        server["resources"] = Parse("limits: { cpu: 2, memory: 1Gi }");

        var sidecar = ContainersOf(await RenderAsync(Install(set, Image)))[1]!;

        Assert.Equal($"{Sorted(server["securityContext"]!)}", $"{Sorted(sidecar["securityContext"]!)}");
        Assert.Equal($"{sidecar["resources"]!["limits"]}", $"{sidecar["resources"]!["requests"]}");
    }

    static string Install(JsonObject set, string? image) =>
        string.Join('\n', new BitnamiValues(image).WriteInstallation(Cluster, set, addsLogin: false));

    static string Remove(JsonObject set) => string.Join('\n', new BitnamiValues(null).WriteRemoval(Cluster, set));

    static JsonArray ContainersOf(JsonObject set) => set["spec"]!["template"]!["spec"]!["containers"]!.AsArray();

    static JsonObject Sorted(JsonNode mapping) =>
        new(
            mapping
                .AsObject()
                .OrderBy(one => one.Key, StringComparer.Ordinal)
                .Select(one => KeyValuePair.Create(one.Key, one.Value?.DeepClone()))
        );

    static JsonNode Parse(string yaml) => PatroniFile.Read("test", yaml).Value!;

    /// <summary>Returns the StatefulSet of the chart that stands for Bitnami's.</summary>
    static async Task<JsonObject> RenderAsync(string values, string settings = "")
    {
        Helm.Need();
        var result = await Helm.RunAsync(
            "helm",
            new Dictionary<string, string?>(),
            values,
            "template",
            $"{Repository.Root}/{DatabaseRelease.Chart}",
            "--values=-",
            $"--set={settings}"
        );
        Assert.True(result.IsSuccess, result.StandardError);
        return Parse(result.StandardOutput)["items"]!
            .AsArray()
            .Single(one => $"{one!["kind"]}" is "StatefulSet")!
            .AsObject();
    }
}
