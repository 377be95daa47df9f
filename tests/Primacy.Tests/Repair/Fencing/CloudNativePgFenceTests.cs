using System.Text.Json.Nodes;
using Primacy.Kubernetes.Api;
using Primacy.Repair;
using Primacy.Repair.Fencing;
using Primacy.Repair.Rejoiners;
using Primacy.Tests.Kubernetes;
using Xunit;

namespace Primacy.Tests.Repair.Fencing;

/// <summary>
/// The fencing annotation on a real API server. The test plays the operator, as its manual describes it.
/// </summary>
public sealed class CloudNativePgFenceTests(ControlPlaneFixture kube)
{
    const string Definition = """
        {
          "apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
          "metadata": { "name": "clusters.postgresql.cnpg.io" },
          "spec": {
            "group": "postgresql.cnpg.io", "scope": "Namespaced", "names": { "plural": "clusters", "kind": "Cluster" },
            "versions": [{
              "name": "v1", "served": true, "storage": true,
              "schema": { "openAPIV3Schema": { "type": "object", "x-kubernetes-preserve-unknown-fields": true } }
            }]
          }
        }
        """;

    const string Cluster = """
        {
          "apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "status": { "targetPrimary": "pg-1" },
          "metadata": { "name": "pg", "annotations": { "cnpg.io/fencedInstances": "[\"pg-3\"]" } }
        }
        """;

    const string Pod = """
        {
          "apiVersion": "v1", "kind": "Pod", "metadata": { "name": "pg-1", "labels": { "cnpg.io/cluster": "pg" } },
          "spec": { "containers": [{ "name": "postgres", "image": "postgres" }] }, "status": { "phase": "Running" }
        }
        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    [Fact]
    public async Task FenceAndRejoin_ChangeOnlyTheEntryOfTheLoser()
    {
        var (plane, space) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        var (clusters, pod) = ($"/{ObjectKind.CnpgCluster.PathIn(space)}", new PodName(space, "pg-1"));
        await plane.SendAsync(
            HttpMethod.Post,
            "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
            Parse(Definition)
        );
        await using var lab = await FenceLab.StartAsync();
        await Eventually.Holds(async () => await ReadAsync(clusters) is not null, "the resource is served");
        await plane.SendAsync(HttpMethod.Post, clusters, Parse(Cluster));
        await plane.CreateAsync(space, Parse(Pod));
        var lookup = lab.Configure(RepairOptions.Default, new(pod, plane.Admin));
        var fence = new CloudNativePgFence(lookup, TimeProvider.System);
        var rejoiner = new CloudNativePgRejoiner(lookup, TimeProvider.System);
        var order = await FenceLab.OrderAsync(fence, await lab.GetTargetAsync());
        var approved = (ActionAvailability.Possible)
            await rejoiner.CheckAvailabilityAsync(order.Loser, order.Loser, Cancellation);

        Assert.Equal(
            new FenceResult.Refused("The operator wants pg-1 to be the primary."),
            await fence.FenceAsync(order, Cancellation)
        );
        await plane.PatchAsync($"{clusters}/pg", Parse("""{ "status": { "targetPrimary": "pg-2" } }"""));
        var fencing = fence.FenceAsync(order, Cancellation);
        await Eventually.Holds(async () => await FencedAsync() == """["pg-3","pg-1"]""", "the loser is annotated");
        Assert.False(fencing.IsCompleted);
        await lab.Servers.Lab.StopAsync(1, Cancellation);
        Assert.IsType<FenceResult.Fenced>(await fencing);

        var rejoining = rejoiner.RejoinAsync(new(order.Loser, order.Loser, approved, () => null), Cancellation);
        await Eventually.Holds(
            async () => await new PodClient(plane.Admin, pod).FindAsync(Cancellation) is null,
            "the pod is deleted"
        );
        Assert.Equal("""["pg-3","pg-1"]""", await FencedAsync());
        await plane.CreateAsync(space, Parse(Pod));
        Assert.True((await rejoining).IsDone);
        Assert.Equal("""["pg-3"]""", await FencedAsync());

        async Task<string?> FencedAsync() =>
            (string?)(await ReadAsync($"{clusters}/pg"))!["metadata"]!["annotations"]!["cnpg.io/fencedInstances"];

        async Task<JsonObject?> ReadAsync(string path)
        {
            using var response = await plane.Admin.GetAsync(path, Cancellation);
            return response.IsSuccessStatusCode ? Parse(await response.Content.ReadAsStringAsync(Cancellation)) : null;
        }
    }

    static JsonObject Parse(string json) => JsonNode.Parse(json)!.AsObject();
}
