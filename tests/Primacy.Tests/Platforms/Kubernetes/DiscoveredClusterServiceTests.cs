using System.Globalization;
using System.Runtime.InteropServices;
using System.Text;
using System.Text.Json.Nodes;
using Primacy.Kubernetes.Api;
using Primacy.Lab;
using Primacy.Tests.Hosting;
using Xunit;

namespace Primacy.Tests.Kubernetes;

/// <summary>Tests a service that discovers real servers through pods of a real API server.</summary>
public sealed class DiscoveredClusterServiceTests(ServiceLab fixture, ControlPlaneFixture kube)
    : IClassFixture<ServiceLab>
{
    [Fact]
    public async Task A_discovered_cluster_is_monitored_compared_with_its_labels_and_persisted()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        using var directory = new TemporaryDirectory();
        await CreateAsync(plane, ns);
        var file = await ConfigureAsync(plane, ns, directory);
        var path = $"/api/v1/clusters/{ns}.orders";

        using (var watcher = TestService.StartProgram(null, "--config", file))
        {
            await watcher.ReadyAsync();
            await watcher.HoldsAsync(
                () => ContainsAsync(watcher, path, "\"healthy\""),
                "the discovered cluster is healthy"
            );
            await plane.LabelAsync(ns, "orders-1", "role", "primary");
            await plane.LabelAsync(ns, "orders-0", "role", "replica");
            await watcher.HoldsAsync(
                () => ContainsAsync(watcher, path, "Kubernetes (labels of the pods) reports orders-0 as a standby"),
                "the wrong labels are reported"
            );
            await plane.DeleteAsync(ns, ObjectKind.Pod, "orders-2");
            watcher.Signal(PosixSignal.SIGTERM);
            Assert.Equal(0, await watcher.ExitAsync());
            Assert.DoesNotContain(fixture.Lab.Password, watcher.Errors, StringComparison.Ordinal);
        }

        using var again = TestService.StartProgram(null, "--config", file);
        await again.ReadyAsync();
        await again.HoldsAsync(
            () => ContainsAsync(again, path, "\"orders-2\""),
            "the missing instance is still expected"
        );
    }

    [Fact]
    public async Task Secret_RejectedByTheServers_GivesWayToTheConfiguredLogin()
    {
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        using var directory = new TemporaryDirectory();
        await CreateAsync(plane, ns, "outdated");
        var file = await ConfigureAsync(plane, ns, directory);
        await File.AppendAllTextAsync(
            file,
            $"\n  password: '{fixture.Lab.Password}'",
            TestContext.Current.CancellationToken
        );

        using var watcher = TestService.StartProgram(null, "--config", file);
        await watcher.ReadyAsync();

        await watcher.HoldsAsync(
            () => ContainsAsync(watcher, $"/api/v1/clusters/{ns}.orders", "\"healthy\""),
            "the cluster is healthy"
        );
    }

    static async Task<bool> ContainsAsync(WatchProcess watcher, string path, string words) =>
        (await watcher.GetAsync(path))?.Contains(words, StringComparison.Ordinal) is true;

    async Task CreateAsync(ControlPlane plane, string ns, string? password = null)
    {
        var lab = fixture.Lab;
        for (var i = 0; i < lab.Instances.Count; i++)
        {
            var port = lab.Instances[i].Port.ToString(CultureInfo.InvariantCulture);
            var role = i == 0 ? "primary" : "replica";
            await plane.CreateAsync(
                ns,
                Manifest.Pod($"orders-{i}", $"app=db,db/name=orders,db/port={port},role={role}", "127.0.0.1")
            );
        }
        await plane.CreateAsync(
            ns,
            new JsonObject
            {
                ["kind"] = "Secret",
                ["apiVersion"] = "v1",
                ["metadata"] = new JsonObject { ["name"] = "orders-primacy" },
                ["data"] = new JsonObject
                {
                    ["password"] = Convert.ToBase64String(Encoding.UTF8.GetBytes(password ?? lab.Password)),
                },
            }
        );
    }

    static async Task<string> ConfigureAsync(ControlPlane plane, string ns, TemporaryDirectory directory)
    {
        await File.WriteAllTextAsync(
            directory["primacy.yaml"],
            $$"""
            listen: 127.0.0.1:0
            state: state
            kubernetes:
              kubeconfig: {{plane.Kubeconfig}}
              namespaces: [{{ns}}]
              presets: none
              user: postgres
              secret: { name: "{cluster}-primacy" }
              selectors:
                - { name: own, pods: app=db, cluster: db/name, port: db/port, role: role }
            """,
            TestContext.Current.CancellationToken
        );
        return directory["primacy.yaml"];
    }
}
