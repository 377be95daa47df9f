using System.Net;
using System.Text.Json.Nodes;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Lab;
using Primacy.Tests.Evidence;
using Primacy.Tests.Lab;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>
/// Plays the steps that CloudNativePG 1.30 was seen to take, with two real servers and a real API server. The test
/// decides when each one happens.
/// </summary>
sealed class CloudNativePgStandIn(ControlPlane plane, string ns, WalEvidenceLab servers)
{
    const string Label = "cnpg.io/cluster=orders";

    const string EndSessions = """
        SELECT pg_terminate_backend(pid) FROM pg_stat_activity
        WHERE pid <> pg_backend_pid() AND backend_type = 'client backend'
        """;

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
          "apiVersion": "postgresql.cnpg.io/v1", "kind": "Cluster", "metadata": { "name": "orders" },
          "spec": { "instances": 2 }, "status": { "currentPrimary": "node-1", "targetPrimary": "node-1" }
        }
        """;

    static CancellationToken Cancellation => TestContext.Current.CancellationToken;

    string Clusters => $"/{ObjectKind.CnpgCluster.PathIn(ns)}";

    LabCluster Lab => servers.Lab;

    public async Task CreateAsync()
    {
        await PostAsync("/apis/apiextensions.k8s.io/v1/customresourcedefinitions", Definition);
        await Eventually.Holds(() => PostAsync(Clusters, Cluster), "the resource is served");
        await Lab.CreateShopAsync(1, Cancellation);
        // The operator's way to disable ALTER SYSTEM before PostgreSQL 17.
        File.SetAttributes(
            Path.Combine(Lab.Instances[0].DataDirectory, "postgresql.auto.conf"),
            FileAttributes.ReadOnly
        );
        foreach (var server in Lab.Instances)
        {
            var labels = $"{Label},cnpg.io/podRole=instance,role={(server.Number == 1 ? "primary" : "replica")}";
            await plane.CreateAsync(
                ns,
                Manifest.Pod(server.Name, labels, "127.0.0.1", ports: $"postgresql={server.Port}")
            );
        }
    }

    /// <summary>The primary loses its standby, but keeps its clients and Primacy.</summary>
    public async Task CutAsync()
    {
        await servers.CatchUpAsync(1, 2);
        await servers.RunAsync(2, "ALTER SYSTEM SET primary_conninfo = ''", "SELECT pg_reload_conf()");
        await LabPolling.UntilAsync(async () =>
            await servers.QueryAsync(2, "SELECT count(*)::text FROM pg_stat_wal_receiver") == "0"
        );
    }

    /// <summary>The current primary and the labels still name the former one afterwards.</summary>
    public async Task PromoteAsync()
    {
        await SetStatusAsync(new() { ["targetPrimary"] = "pending" });
        await SetStatusAsync(new() { ["targetPrimary"] = "node-2" });
        await Lab.PromoteAsync(2, Cancellation);
        await servers.RunAsync(2, "CHECKPOINT", EndSessions, $"ALTER ROLE shop PASSWORD '{Lab.Password}'");
    }

    /// <summary>Discards the branch of the former primary, whatever it contains.</summary>
    public async Task HealAsync()
    {
        await SetStatusAsync(new() { ["currentPrimary"] = "node-2" });
        await plane.LabelAsync(ns, "node-2", "role", "primary");
        await plane.LabelAsync(ns, "node-1", "role", "replica");
        await Lab.RejoinAsync(1, 2, Cancellation);
    }

    /// <summary>The last step of a rolling update, which by default has no switchover.</summary>
    public async Task StopPrimaryForUpdateAsync()
    {
        await SetStatusAsync(new() { ["phase"] = "Primary instance is being restarted without a switchover" });
        await Lab.StopAsync(1, Cancellation);
    }

    public async Task HibernateAsync()
    {
        var condition = new JsonObject { ["type"] = "cnpg.io/hibernation", ["reason"] = "DeletingPods" };
        await SetStatusAsync(new() { ["conditions"] = new JsonArray(condition) });
        foreach (var server in Lab.Instances)
            await plane.DeleteAsync(ns, ObjectKind.Pod, server.Name);
    }

    Task SetStatusAsync(JsonObject status) => plane.PatchAsync($"{Clusters}/orders", new() { ["status"] = status });

    /// <summary>Returns false if the object exists already, or its kind does not yet.</summary>
    async Task<bool> PostAsync(string path, string json)
    {
        try
        {
            await plane.Admin.SendAsync(HttpMethod.Post, path, JsonNode.Parse(json), Cancellation);
            return true;
        }
        catch (ApiStatusException fault) when (fault.Status is HttpStatusCode.Conflict or HttpStatusCode.NotFound)
        {
            return false;
        }
    }
}
