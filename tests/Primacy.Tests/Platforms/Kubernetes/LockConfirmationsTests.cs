using System.Text.Json.Nodes;
using Microsoft.Extensions.Logging;
using Primacy.Kubernetes;
using Primacy.Kubernetes.Api;
using Primacy.Kubernetes.Discovery;
using Primacy.Kubernetes.Presets;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>A watched Lease has a quorum only if a real API server confirms it, and its holder is alive.</summary>
public sealed class LockConfirmationsTests(ControlPlaneFixture kube)
{
    static DateTimeOffset Now => TimeProvider.System.GetUtcNow();

    [Fact]
    public async Task Lease_Confirmed_HasAQuorumUnlessOutdatedOrExpired()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await plane.CreateAsync(ns, LeaseOf(ns, "pg-2"));
        using var logs = new LogLines();
        var (locks, since) = (Create(plane.Admin, logs), Now);
        Assert.False(locks.Apply(Watched(ns, "pg-2"))?.HasQuorum);

        await Eventually.Holds(
            () =>
            {
                locks.Request(Watched(ns, "pg-2"), since, TestContext.Current.CancellationToken);
                return locks.Apply(Watched(ns, "pg-2")) is { HasQuorum: true } report && report.At >= since;
            },
            "the holder is confirmed"
        );

        Assert.True(locks.Apply(Watched(ns, "pg-1")) is { HasQuorum: false } outdated && outdated.At < since);
        Assert.False(locks.Apply(Watched(ns, "pg-2") with { RenewedAt = Now.AddMinutes(-1) })?.HasQuorum);
        Assert.False(locks.Apply(Watched(ns, "pg-2") with { RenewedAt = null })?.HasQuorum);
    }

    [Fact]
    public async Task Lease_ReadRejected_HasNoQuorumAndIsLogged()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await plane.CreateAsync(ns, LeaseOf(ns, "pg-2"));
        using var files = new TemporaryDirectory();
        using var logs = new LogLines();
        using var connection = KubernetesConnection.Open(
            new() { Kubeconfig = plane.WriteKubeconfig(files["config"], "revoked") }
        );
        var locks = Create(connection, logs);

        locks.Request(Watched(ns, "pg-2"), Now, TestContext.Current.CancellationToken);

        await Eventually.Holds(
            () => logs.All.Any(line => line.Contains("cannot list leases pg", StringComparison.Ordinal)),
            "it is logged"
        );
        Assert.False(locks.Apply(Watched(ns, "pg-2"))?.HasQuorum);
    }

    static LockConfirmations Create(KubernetesConnection connection, ILoggerFactory logs) =>
        new(connection, new(new HashSet<string>()), TimeProvider.System, logs.CreateLogger<LockConfirmations>());

    static DatedReport Watched(string ns, string holder)
    {
        var preset = CloudNativePgPreset.CloudNativePg;
        var objects = new ClusterObjects(preset, new(preset.Name, ns, "pg"));
        objects.Add(ManifestDiscovery.Read(LeaseOf(ns, holder)));
        return new(objects.ToCluster().Reports.Single(), new(preset, []), RenewedAt: Now);
    }

    static JsonObject LeaseOf(string ns, string holder) =>
        new()
        {
            ["apiVersion"] = "coordination.k8s.io/v1",
            ["kind"] = nameof(ObjectKind.Lease),
            ["metadata"] = new JsonObject { ["name"] = "pg", ["namespace"] = ns },
            ["spec"] = new JsonObject { ["holderIdentity"] = holder },
        };
}
