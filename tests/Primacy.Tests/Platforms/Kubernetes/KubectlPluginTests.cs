using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using System.Text.Json.Nodes;
using Primacy.Tests.Deployment;
using Primacy.Tests.Failovers;
using Xunit;

namespace Primacy.Tests.Kubernetes;

public sealed class KubectlPluginTests(ControlPlaneFixture kube)
{
    [Fact]
    [Trait("Category", "Long")]
    public async Task Kubectl_ReadsTheServiceOfTheChartThroughTheApiServer()
    {
        Helm.Need();
        var address = NetworkInterface
            .GetAllNetworkInterfaces()
            .SelectMany(device => device.GetIPProperties().UnicastAddresses)
            .Select(one => one.Address)
            .FirstOrDefault(one =>
                one.AddressFamily is AddressFamily.InterNetwork
                && !IPAddress.IsLoopback(one)
                && one.GetAddressBytes() is not [169, 254, ..]
            );
        Assert.SkipWhen(address is null, "an endpoint of a Service needs an address of this machine besides loopback");
        var (plane, ns) = (await kube.StartedAsync(), await kube.NamespaceAsync());
        await using var lab = await WatchedLab.StartAsync(instances: 2);
        await lab.Servers.Lab.PromoteAsync(2, TestContext.Current.CancellationToken);
        using var watcher = lab.Watch($"{address}");
        await watcher.ReadyAsync();
        File.CreateSymbolicLink(lab.Files["kubectl-primacy"], TestedProgram.Path);
        var environment = new Dictionary<string, string?>
        {
            ["KUBECACHEDIR"] = lab.Files["cache"],
            ["KUBECONFIG"] = plane.Kubeconfig,
            ["PATH"] = $"{lab.Files.Path}:{Helm.Directory}:{Environment.GetEnvironmentVariable("PATH")}",
        };
        await PrintsAsync("found 0", "status");

        var services = await Helm.RunAsync("template", "primacy", Helm.Chart, "-n", ns, "-s", "templates/service.yaml");
        await plane.CreateAsync(ns, Manifest.Pod("primacy-0", "app=primacy", $"{address}"));
        var endpoints = $$"""
            ---
            apiVersion: v1
            kind: Endpoints
            metadata: { name: primacy }
            subsets:
              - addresses: [{ ip: {{address}}, targetRef: { kind: Pod, name: primacy-0, namespace: {{ns}} } }]
                ports: [{ name: http, port: {{watcher.Address!.Port}} }]
            ---
            apiVersion: discovery.k8s.io/v1
            kind: EndpointSlice
            metadata: { name: primacy, labels: { kubernetes.io/service-name: primacy } }
            addressType: IPv4
            endpoints: [{ addresses: [{{address}}], targetRef: { kind: Pod, name: primacy-0, namespace: {{ns}} } }]
            ports: [{ name: http, port: {{watcher.Address.Port}} }]
            """;
        var created = await Helm.RunAsync(
            "kubectl",
            environment,
            $"{services.StandardOutput}\n{endpoints}",
            "create",
            "--validate=false",
            "-n",
            ns,
            "-f",
            "-"
        );
        // Old API servers know only Endpoints, and new ones read only the EndpointSlice.
        Assert.Contains("endpoints/primacy created", created.StandardOutput, StringComparison.Ordinal);

        await PrintsAsync("multiple-primaries", "status");
        await watcher.LogsAsync("multiple-primaries is firing");
        var key = (string)JsonNode.Parse(await watcher.AnswerAsync("/api/v1/incidents?state=firing"))![0]!["key"]!;
        await PrintsAsync("Firing: ", "incidents", "show", key);
        await PrintsAsync("port-forward", "notify", "test");

        Task PrintsAsync(string text, params string[] arguments) =>
            Eventually.Holds(
                async () =>
                {
                    var result = await Helm.RunAsync("kubectl", environment, "", ["primacy", .. arguments, "-n", ns]);
                    TestContext.Current.TestOutputHelper!.WriteLine(result.StandardError);
                    return (result.StandardOutput + result.StandardError).Contains(text, StringComparison.Ordinal);
                },
                $"the plugin prints {text}"
            );
    }
}
